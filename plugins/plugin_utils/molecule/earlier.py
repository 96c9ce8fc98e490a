# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the plan of a scenario needs to know about the base. Values can come from a vault, so it has only hashes."""

from __future__ import annotations

import hashlib
import json
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from ..common.report.host_ranges import compact_hosts
from ..common.variables.entry_lists import EXPECT, parts_of
from .calico import CalicoChecks
from .export import Export
from .nodes import Node
from .variables import TRAITS

#: The change of a host that the base does not have.
NEW_HOST = "new"
_MOST_PODS = 500


class EarlierNode(NamedTuple):
    """One Node in the base."""

    host: str
    gets_rules: bool
    #: By the name of a variable or a trait.
    hashes: Mapping[str, str]
    floating_ips: Mapping[str, str]
    pods: Sequence[str]
    nat_address: str
    #: The variables with expectations.
    lists: Sequence[str]
    #: The texts of its expectations, and the effects that it refuses.
    expectations: Sequence[str] = ()
    refused: Sequence[str] = ()

    @classmethod
    def of(cls, export: Export, node: Node) -> EarlierNode:
        """Describe a Node with its host."""
        calico = CalicoChecks(export, node)
        floating_ips = calico.written_floating_ips()
        values = {**node.variables, **node.variables.get(TRAITS, {}), TRAITS: None, "floating IPs": floating_ips}
        hashes = {name: hashlib.sha256(json.dumps(given, sort_keys=True).encode()).hexdigest()[:8]
                  for name, given in values.items()}
        pods = [pod for pod, name in export.layout.node_by_pod.items() if name == node.name]
        return cls(node.host, node.gets_rules, hashes, floating_ips, [*floating_ips.values(), *pods[:_MOST_PODS]],
                   calico.nat_address(), parts_of(EXPECT, node.variables),
                   [entry.text for entry in node.expectations], node.refused)


def changes_of(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode]) -> dict[str, str]:
    """Return a text for each host that has changed. It is equal for hosts with the same old and new values."""
    changes = {}
    for name, node in present.items():
        if name not in earlier:
            changes[node.host] = NEW_HOST
        elif (node.gets_rules or earlier[name].gets_rules) and (
                differences := earlier[name].hashes.items() ^ node.hashes.items()):
            changes[node.host] = json.dumps(sorted(differences))
    return changes


def weaker_checks(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode]) -> Iterator[str]:
    """Yield a sentence for each expectation and each refusal that the change takes from hosts."""
    hosts = defaultdict(list)
    for old, new in ((earlier[name], node) for name, node in present.items() if name in earlier):
        for text in (text for text in old.expectations if text not in new.expectations):
            hosts[f"removes or edits the expectation {text}"].append(new.host)
        for effect in (effect for effect in old.refused if effect not in new.refused):
            hosts[f"no longer refuses {effect}"].append(new.host)
    return (f"The change {text} on {compact_hosts(names)}" for text, names in hosts.items())


def unseen_moves(earlier: Mapping[str, EarlierNode], present: Mapping[str, EarlierNode],
                 tested: Collection[str]) -> dict[str, str]:
    """Return the host of each floating IP that leaves the tested Nodes, and that another Node will have."""
    before, after = ({address for name in tested if name in side for address in side[name].floating_ips}
                     for side in (earlier, present))
    leaving = before - after
    return {address: node.host for node in present.values() for address in node.floating_ips if address in leaving}
