# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The runtime file with the places of Calico's jumps, as the last plan of each module has judged them.

For each module, ``above`` has the result of :func:`digests_above`, and ``rules`` a fingerprint of all rules.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ...reconcile.iptables.markers import HAS_RULE
from ...runtime_files import read_runtime_file, write_runtime_file

JUDGED_PLACES = "jump-places"


def jump_markers(markers: Mapping[str, Any]) -> Iterator[tuple[str, str, str, str]]:
    """Yield family, backend, table and chain of each jump to Calico's chains."""
    for family, backend, table, chain, kind, rule in markers.get("rules", ()):
        if kind == HAS_RULE and rule.endswith(f"-j cali-{chain}"):
            yield family, backend, table, chain


def rules_above(rules: Sequence[str], chain: str) -> Sequence[str] | None:
    """Return the rules of a built-in chain above its jump to Calico's chain; None if it has no such jump."""
    return next((rules[:index] for index, rule in enumerate(rules) if rule.endswith(f"-j cali-{chain}")), None)


def digests_above(markers: Mapping[str, Any],
                  rules_of: Callable[[str, str, str, str], Sequence[str] | None]) -> dict[str, str]:
    """Return a digest of the rules above each jump to Calico's chains; an empty text if there are none.

    ``rules_of`` gets family, backend, table and chain.
    """
    digests = {}
    for family, backend, table, chain in jump_markers(markers):
        above = rules_above(rules_of(family, backend, table, chain) or (), chain) or ()
        digest = hashlib.sha256("\n".join(above).encode("utf-8", "surrogateescape")).hexdigest()
        digests[f"{family} {backend} {table} {chain}"] = digest if above else ""
    return digests


def forget_places(module: str) -> None:
    """Note that the places of a module are no longer good."""
    modules = read_runtime_file(JUDGED_PLACES).get("modules", {})
    write_runtime_file(JUDGED_PLACES, {"modules": {name: modules[name] for name in modules if name != module}})
