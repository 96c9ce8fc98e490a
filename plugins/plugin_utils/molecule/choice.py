# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the hosts that get a container, so that they have as many of the inventory's values as possible."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible.constants import LOCALHOST

from ...module_utils.cluster.kinds import names_of_pods
from ...module_utils.expectations.layout import is_within, valid_networks
from .earlier import NEW_HOST
from .entries.calico import CalicoChecks
from .entries.egress import EgressChecks
from .expected import NodeExpectations
from .export import Export, value, varied
from .nodes import Node
from .playbook.likeness import Likeness
from .settings import Settings
from .variables import DESCRIBING, TRAITS

#: The number of hosts without the setting max_hosts.
_FEWEST, _MOST = 2, 6
_networks = re.compile(r"[0-9a-fA-F.:]{2,45}/[0-9]{1,3}").findall
#: The name and the value of each variable that differs between hosts. An unset variable has an empty text.
_Variant = frozenset[tuple[str, str]]


@dataclass(frozen=True)
class HostChoice:
    """The hosts that get a container, and what that means for each of the others."""

    nodes: list[Node]
    #: The chosen host that has the same variables.
    same_as: dict[str, str] = field(default_factory=dict)
    #: The reason why no packet tests the variables of a host.
    untested: dict[str, str] = field(default_factory=dict)
    #: The variables whose differences were ignored, because each host has its own value.
    identifying: set[str] = field(default_factory=set)
    #: The chosen host that differs least, for each other one that gets rules.
    nearest: dict[str, str] = field(default_factory=dict)


def choose_hosts(export: Export, hosts: Mapping[str, Mapping[str, Any]], settings: Settings,
                 expected: Mapping[str, NodeExpectations], changes: Mapping[str, str]) -> HostChoice:
    """Return the choice. ``hosts`` has the variables of each host, and ``expected`` those with a Node.

    ``changes``: see ``changes_of``.
    """
    nodes = [own.node for own in expected.values()]
    likeness = Likeness(export, nodes)
    variants = _variants(export, nodes, likeness, changes)
    if settings.hosts:
        chosen = [node for node in nodes if node.host in settings.hosts]
    else:
        chosen = _by_variants(export, nodes, variants, changes, settings.max_hosts)
        if not settings.max_hosts:
            chosen = _with_all_expectations(chosen, expected)

    choice = HostChoice(sorted(chosen, key=lambda node: node.host), identifying=likeness.identifying)
    tested = [node.host for node in choice.nodes]
    by_host = {node.host: node for node in nodes}
    for host in sorted(set(hosts) - {*LOCALHOST, *tested}):
        if host not in by_host:
            choice.untested[host] = "no Node in the export"
        elif not by_host[host].gets_rules:
            choice.untested[host] = "no rules, because of node_kube_nat or node_state"
        else:
            nearest, names = _nearest(host, tested, variants)
            choice.nearest[host] = nearest
            if names:
                choice.untested[host] = (f"different from {nearest} in {', '.join(names)}, and left out by "
                                         f"{'the setting hosts' if settings.hosts else 'max_hosts'}")
            else:
                choice.same_as[host] = nearest
    return choice


def _by_variants(export: Export, nodes: Sequence[Node], variants: Mapping[str, _Variant], changes: Mapping[str, str],
                 limit: int | None) -> list[Node]:
    endpoints = Counter(endpoint.node for endpoints in export.endpoints.values() for endpoint in endpoints)
    busiest_first = sorted([node for node in nodes if node.gets_rules] or nodes, key=lambda node: -endpoints[node.name])
    candidates = varied(busiest_first, lambda node: tuple(node.variables.get("group_names", ())))
    # A host can also lose all its rules.
    changed = _one_for_each_change([*candidates, *nodes], changes)
    count = limit or min(max(len({variants[node.host] for node in (*candidates, *changed)}), _FEWEST), _MOST)
    chosen = _most_different(changed[:count] or candidates[:1], candidates, variants, count)
    # Only a host that has rules before and after the change shows what the export has lost.
    lasting = [node for node in candidates if changes.get(node.host) != NEW_HOST]
    return chosen if any(node in lasting for node in chosen) else [*chosen, *lasting[:1]]


def _one_for_each_change(nodes: Sequence[Node], changes: Mapping[str, str]) -> list[Node]:
    """Return the first host of each change, the rarest first. New hosts have nothing to lose, and come last."""
    first: dict[str, Node] = {}
    for node in nodes:
        if node.host in changes and (node.gets_rules or changes[node.host] != NEW_HOST):
            first.setdefault(changes[node.host], node)
    counts = Counter(changes.values())
    return [first[change] for change in sorted(first, key=lambda change: (change == NEW_HOST, counts[change]))]


def _nearest(host: str, tested: Sequence[str], variants: Mapping[str, _Variant]) -> tuple[str, list[str]]:
    """Return the tested host that differs least from another one, and what differs."""
    nearest = min(tested, key=lambda other: len(variants[host] - variants[other]))
    names = sorted(name for name, _text in variants[host] - variants[nearest])
    return nearest, [name for name in names if name.partition("the effect of ")[2] not in names]


def _with_all_expectations(chosen: Sequence[Node], expected: Mapping[str, NodeExpectations]) -> list[Node]:
    """Add a host for each expectation whose connections pass none of the chosen ones."""
    nodes, sent = list(chosen), {entry for node in chosen for entry in expected[node.host].connections}
    for own in expected.values():
        if own.connections.keys() - sent:
            nodes.append(own.node)
            sent.update(own.connections)
    return nodes


def _variants(export: Export, nodes: Sequence[Node], likeness: Likeness,
              changes: Mapping[str, str]) -> dict[str, _Variant]:
    """Return the variant of each host."""
    texts = {node.host: {**_comparable(export, node), **likeness.texts[node.host],
                         "what the change does to it": changes.get(node.host, ""),
                         "the pods that mappings name": _named_floating_ips(export, node),
                         "the pods that node_egress selects": str(EgressChecks(export, node).applying),
                         "its endpoints on the host network": _host_ports(export, node)} for node in nodes}
    names = {name for of_host in texts.values() for name in of_host}
    differing = [name for name in names if len({of_host.get(name) for of_host in texts.values()}) > 1]
    return {host: frozenset((name, of_host.get(name, "")) for name in differing) for host, of_host in texts.items()}


def _named_floating_ips(export: Export, node: Node) -> str:
    """One list of names gives each host other rules."""
    has_names = names_of_pods(node.variables.get("calico_nat_floating_ip_mappings"))
    return " ".join(sorted(CalicoChecks(export, node).written_floating_ips())) if has_names else ""


def _host_ports(export: Export, node: Node) -> str:
    """Return the ports that a firewall in the user's playbook must open on this host."""
    if TRAITS not in node.variables:
        return ""
    addresses = set(node.addresses)
    return str(sorted({(endpoint.port, endpoint.protocol) for endpoints in export.endpoints.values()
                       for endpoint in endpoints if endpoint.address in addresses}))


def _comparable(export: Export, node: Node) -> dict[str, str]:
    """Return the variables as texts that are equal for two hosts if each has the name or address of its own Node."""
    texts = {name: json.dumps(given, sort_keys=True) for name, given in node.variables.items()
             if name not in (*DESCRIBING, TRAITS)}
    own_values = {"name": [node.name], "address": node.addresses, "pods": value(node.item, "spec", "podCIDRs") or ()}
    for kind, values in own_values.items():
        for position, own in enumerate(values):
            texts = {name: text.replace(json.dumps(own), f"<{kind} {position}>") for name, text in texts.items()}
    places = [node.addresses, export.layout.possible_pods_on(node.name)]
    effects = {f"the effect of {name}": _containing(text, places) for name, text in texts.items()}
    for name, given in node.variables.get(TRAITS, {}).items():
        effects[f"the effect of {name}"] = _covered(json.dumps(given), places)
    # A pool of the export can also differ from rack to rack.
    return {**texts, **{name: text for name, text in effects.items() if text},
            "the pools of its pods": _containing(json.dumps(export.layout.pools), places)}


def _containing(value_text: str, places: Sequence[Sequence[str]]) -> str:
    """Return which networks in a value have the addresses of a node, and which have those of its pods."""
    # Ingress entries often share one long list.
    networks = valid_networks(list(dict.fromkeys(_networks(value_text))))
    return " ".join(f"{position}:{network}" for network in networks
                    for position, own in enumerate(places) if any(is_within(text, [network]) for text in own))


def _covered(value_text: str, places: Sequence[Sequence[str]]) -> str:
    """Like ``_containing``, but with only the sizes of the networks, because each host can have its own."""
    return re.sub(r":\S*/", "/", _containing(value_text, places))


def _most_different(first: Sequence[Node], candidates: Sequence[Node], variants: Mapping[str, _Variant],
                    count: int) -> list[Node]:
    """Return the first hosts, and then each time the candidate that adds the most to those before it."""
    values_of = Counter(name for name, _text in frozenset().union(*variants.values()))
    chosen, remaining = list(first), [node for node in candidates if node not in first]

    def gain(node: Node) -> tuple[float, bool]:
        tested = [variants[other.host] for other in chosen]
        # A variable with many values, such as the label of a rack, must not use up all containers.
        new_values = sum(sorted(1 / values_of[name] for name, _text in variants[node.host].difference(*tested)))
        return new_values, variants[node.host] not in tested

    while remaining and len(chosen) < count:
        chosen.append(max(remaining, key=gain))
        remaining.remove(chosen[-1])
    return chosen
