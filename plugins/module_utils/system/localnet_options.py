# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options that decide about the sysctl ``route_localnet``. The controller needs them, too."""

from __future__ import annotations

from collections.abc import Iterable

#: When the module runs: without a task that writes rules, or before or after one.
ALONE, BEFORE_RULES, AFTER_RULES = "alone", "before_rules", "after_rules"


def names_loopback(nodeport_addresses: Iterable[str]) -> bool:
    """Return whether one of the networks has only loopback addresses."""
    return any(str(network).startswith(("127.", "localhost")) for network in nodeport_addresses)
