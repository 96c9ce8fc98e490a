# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the traits that ``own_playbook.py`` has read, without the values that merely identify a host."""

from __future__ import annotations

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ..export import Export, value
from ..nodes import Node
from ..variables import TRAITS

#: Two hosts with two values do not show that each host has its own.
_FEWEST_IDENTIFIED = 3
_WORD = re.compile(r"[\w.:/+=-]+")
_POSITION = re.compile(r" #\d+")
_OF_SERVICES = ("ports", "clusterIP", "clusterIPs", "externalIPs", "loadBalancerSourceRanges")
#: A number, an address, a serial number, a key. A word such as DROP is none.
_is_identifier = re.compile(r"\d|^([a-fA-F]{2}:){5}|^[\w/+]{40,}=*$").search
#: Each single value in a trait, by the keys and positions that lead to it.
_Leaves = dict[str, str]


class Likeness:
    """The traits of each host, as texts that are equal for hosts that are alike."""

    def __init__(self, export: Export, nodes: Sequence[Node]) -> None:
        self.texts: dict[str, dict[str, str]] = {node.host: {} for node in nodes}
        #: The traits in which a difference was taken for an identifier, although the Node does not have that value.
        self.identifying: set[str] = set()
        self._identities = {node.host: _Identity(node) for node in nodes}
        traits: dict[str, dict[str, _Leaves]] = defaultdict(dict)
        for node in nodes:
            for name, given in node.variables.get(TRAITS, {}).items():
                traits[name][node.host] = dict(_leaves(given, ""))
        self._of_traffic = _words_of_traffic(export, nodes) if traits else set()
        for name, by_host in traits.items():
            comparable = self._without_own_names(by_host)
            self._remove_identifiers(name, comparable)
            for host, leaves in comparable.items():
                self.texts[host][name] = json.dumps(leaves, sort_keys=True)

    def _without_own_names(self, by_host: Mapping[str, _Leaves]) -> dict[str, _Leaves]:
        uses = Counter(leaf for leaves in by_host.values() for leaf in leaves.items())
        comparable = {}
        for host, leaves in by_host.items():
            identity = self._identities[host]
            shared = {path: text for path, text in leaves.items() if uses[path, text] > 1}
            own = {identity.replace(path): identity.replace(text)
                   for path, text in leaves.items() if path not in shared}
            comparable[host] = {**shared, **own, **identity.entries_in(shared)}
        return comparable

    def _remove_identifiers(self, name: str, by_host: Mapping[str, _Leaves]) -> None:
        """Replace the identifiers in each leaf of which no two hosts have the same value."""
        owners = defaultdict(list)
        for leaves in by_host.values():
            for path in leaves:
                owners[path].append(leaves)
        for path, of_hosts in owners.items():
            if len({leaves[path] for leaves in of_hosts}) == len(of_hosts) >= _FEWEST_IDENTIFIED:
                for leaves in of_hosts:
                    leaves[path] = _WORD.sub(self._without_identifier, leaves[path])
                if len({leaves[path] for leaves in of_hosts}) < len(of_hosts):
                    self.identifying.add(name)

    def _without_identifier(self, word: re.Match[str]) -> str:
        return "<identifier>" if _is_identifier(word[0]) and word[0] not in self._of_traffic else word[0]


class _Identity:
    """The names, addresses and pod networks of one host."""

    def __init__(self, node: Node) -> None:
        self._kinds = {str(name): "<name>" for name in (
            node.variables.get("ansible_host"), node.host, node.name, node.name.partition(".")[0]) if name}
        for kind, texts in (("address", node.addresses), ("pods", value(node.item, "spec", "podCIDRs") or ())):
            self._kinds.update({text: f"<{kind} {position}>" for position, text in enumerate(texts)})
        longest_first = "|".join(map(re.escape, sorted(self._kinds, key=len, reverse=True)))
        self._pattern = re.compile(rf"(?<![^\W_])({longest_first})(?![^\W_])")

    def replace(self, text: str) -> str:
        """Return a text with placeholders for them."""
        return self._pattern.sub(lambda match: self._kinds[match[0]], text)

    def entries_in(self, shared: _Leaves) -> _Leaves:
        """Return what a value that hosts share says about this one: the keys, list items and lines that name it."""
        is_named = self._pattern.search
        items = {_list_item(path) for path, text in shared.items() if is_named(text)}
        entries: _Leaves = defaultdict(str)
        for path, text in shared.items():
            if is_named(path) or _list_item(path) in items:
                lines = "\n".join(filter(is_named, text.strip('"').splitlines())) or text
                entries[f"own{_POSITION.sub('', self.replace(path))}"] += f"{self.replace(lines)}\n"
        return entries


def _list_item(path: str) -> str:
    """Return the path of the innermost list item that has a leaf. Outside of lists, that is the leaf itself."""
    ends = [match.end() for match in _POSITION.finditer(path)]
    return path[:ends[-1]] if ends else path


def _leaves(given: Any, path: str) -> Iterator[tuple[str, str]]:
    if given and isinstance(given, dict):
        for key, item in given.items():
            yield from _leaves(item, f"{path} {key}")
    elif given and isinstance(given, list):
        for position, item in enumerate(given):
            yield from _leaves(item, f"{path} #{position}")
    else:
        yield path, f'"{given}"' if isinstance(given, str) else json.dumps(given)


def _words_of_traffic(export: Export, nodes: Sequence[Node]) -> set[str]:
    """Return the addresses and ports that packets can have. A firewall that names one does not identify its host."""
    parts = [[value(item, "status"), *(value(item, "spec", key) for key in _OF_SERVICES)]
             for item in export.kinds["Service"]]
    parts += [[endpoint.address, endpoint.port] for endpoints in export.endpoints.values() for endpoint in endpoints]
    parts += [[node.addresses, value(node.item, "spec", "podCIDRs")] for node in nodes]
    parts += [[entry.source, *entry.target] for node in nodes for entry in node.expectations]
    return set(_WORD.findall(json.dumps(parts, default=str)))
