# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""multi-networkpolicy, which enforces policies for the additional networks of Multus."""

from __future__ import annotations

from .engine import PolicyEngine

#: The chains of a policy have its number, as in MULTI-0-INGRESS.
_NUMBERED = tuple(f"MULTI-{digit}" for digit in range(10))

ENGINE = PolicyEngine("multi-networkpolicy", chains=("MULTI-INGRESS", "MULTI-EGRESS", *_NUMBERED),
                      tables=("multi_networkpolicy", "multi-networkpolicy"))
