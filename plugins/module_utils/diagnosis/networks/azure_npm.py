# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Azure Network Policy Manager."""

from __future__ import annotations

from .engine import PolicyEngine

ENGINE = PolicyEngine("Azure Network Policy Manager", chains=("AZURE-NPM",))
