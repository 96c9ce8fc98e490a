# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a comparison can ask about the last run of a module. ``agent/last_rules.py`` has the answers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, TypeVar

#: ``RuleSet``, which a higher layer defines.
_Rules_co = TypeVar("_Rules_co", covariant=True)


class LastRun(Protocol[_Rules_co]):
    """The last run of one module on a node. Each answer is computed once, at the first question."""

    def rules(self) -> Sequence[_Rules_co]:
        """Return the rules of each family as that run would leave them now, if they can take a port from a process."""

    def added_addresses(self) -> Mapping[str, bool]:
        """Of ``floating_ip``: return the addresses that were added to the node, each with whether it had a mapping."""

    def egress_entries(self) -> Mapping[str, str]:
        """Of ``egress_nat``: return the address of each entry, in their order."""
