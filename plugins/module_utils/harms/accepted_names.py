# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The names in ``nodenet_accept``: which losses they cover, and the exact names that a refusal prints.

A bare name, such as ``shop/web``, and a pattern cover each loss of their subjects. An exact name, such as
``shop/web@1a2b3c.4d5e6f``, has one code for each group of lost connections, and covers only those. If the loss is on
only some of the hosts, it ends with them: ``198.51.100.10@7a8b9c@node1+node2``. The name of an egress entry is its
key ``from``.
"""

from __future__ import annotations

import hashlib
import json
import re
import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from ipaddress import ip_network
from typing import NamedTuple

from ..netfilter.nftables.egress_rules import source_name_of
from ..trace.compare.effects import STOPS, Effect
from ..trace.compare.kinds import FrontendChange
from .connections import Change

_is_name = re.compile(r"[\w./:-]+").fullmatch
_is_plain = re.compile(r"[\w./:@+-]+").fullmatch
_exact = re.compile(r"([\w./:-]+\*?)@([0-9a-f]{6}(?:\.[0-9a-f]{6})*)(?:@(.+))?").fullmatch
#: Stands for a subject that only a sentence describes.
_UNNAMED = "connections"
_ALL_CLIENTS = ""
#: The number of kinds of clients: pods, the outside and the node.
_CLIENT_KINDS = 3
#: Ansible would evaluate a template in an extra variable, and a terminal would obey control characters.
_NOT_IN_COMMANDS = re.compile(r"[{}\x00-\x1f\x7f-\x9f]+")


class LostGroup(NamedTuple):
    """Lost connections that are alike on all hosts, wherever the pods are."""

    key: str
    #: The kind of their clients; empty for all kinds.
    clients: str = _ALL_CLIENTS
    #: Whether it depends on the pods which hosts lose them, as with the traffic policy Local.
    moves_with_pods: bool = False
    #: Whether only tracked connections show the loss. A name then covers it on any host.
    is_only_tracked: bool = False

    @property
    def code(self) -> str:
        """What stands for the group in an exact name."""
        return hashlib.sha256(f"{self.key} from {self.clients}".encode(errors="replace")).hexdigest()[:6]

    def is_among(self, codes: Collection[str]) -> bool:
        """Return whether one of the codes stands for these connections."""
        return self.code in codes or self._replace(clients=_ALL_CLIENTS).code in codes


def lost_groups(change: Change, node_port_options: str) -> Iterator[LostGroup]:
    """Yield the groups of a change. ``node_port_options``: the new values of those that select a node's addresses."""
    change = change.for_keys
    is_removed, is_dropped = change.frontend == FrontendChange.REMOVED, Effect.DROPPED in change.effects
    parts = [change.family, change.service, change.protocol, change.failure, change.interfaces, change.covered_hosts,
             *change.foreign_sources, *sorted(STOPS.intersection(change.effects))]
    if is_dropped:
        # It tells one list of source ranges from another.
        parts.append(change.source)
    if change.node_addresses and not is_removed:
        # The addresses differ from host to host, so the options that close them take their place.
        parts.append(node_port_options or " ".join(change.node_addresses))
    targets = [" ".join(change.entries) or change.subject]
    if change.port:
        targets = [f"{address} {change.port}" for address in change.addresses or ["node"]]
    kinds = change.failing_clients
    if is_removed or len(kinds) in (0, _CLIENT_KINDS):
        kinds = (_ALL_CLIENTS,)
    for target in targets:
        for clients in kinds:
            yield LostGroup(" ".join([*parts, target]), clients, bool(change.service) and is_dropped,
                            change.is_only_tracked)


def exact_name(subject: str, groups: Iterable[LostGroup], hosts: Collection[str] = ()) -> str:
    """Return the name that covers these groups of a subject: on some hosts, or without ``hosts`` on all."""
    codes = ".".join(sorted({group.code for group in groups}))
    return "@".join(filter(None, [_name_of(subject), codes, "+".join(sorted(hosts))]))


class _ExactName(NamedTuple):
    text: str
    codes: frozenset[str]
    #: Empty for all hosts.
    hosts: frozenset[str]


class AcceptedNames:
    """The accepted names of one gate. Only ``*`` is special in a pattern."""

    def __init__(self, names: Collection[str]) -> None:
        self._patterns = {name: re.sub(r"[\[?]", r"[\g<0>]", name) for name in names if "*" in name}
        self._bare: dict[str, list[str]] = defaultdict(list)
        self._exact: dict[str, list[_ExactName]] = defaultdict(list)
        for name in names:
            if parts := _exact(name):
                hosts = frozenset(parts[3].split("+") if parts[3] else ())
                self._exact[_usual_form(parts[1])].append(_ExactName(name, frozenset(parts[2].split(".")), hosts))
            else:
                self._bare[_usual_form(name)].append(name)

    def covering(self, names: Collection[str]) -> set[str]:
        """Return the bare names and patterns that match one of the names of a subject."""
        return {*(bare for name in names for bare in self._bare.get(_usual_form(name), ())),
                *(text for text, pattern in self._patterns.items() for name in names if fnmatchcase(name, pattern))}

    def covering_group(self, subject: str, group: LostGroup, host: str) -> set[str]:
        """Return the exact names that cover a group of lost connections on a host."""
        return {name.text for name in self._exact.get(_usual_form(_name_of(subject)), ())
                if group.is_among(name.codes) and (not name.hosts or host in name.hosts or group.is_only_tracked)}


def is_plain_name(name: str) -> bool:
    """Return whether a name is neither exact nor a pattern."""
    return "*" not in name and not _exact(name)


def _name_of(subject: str) -> str:
    return subject if _is_name(subject) else source_name_of(subject) or _UNNAMED


def _usual_form(name: str) -> str:
    """Return one spelling for each address and network."""
    with suppress(ValueError):
        return str(ip_network(name))
    return name


def without_codes(exact_names: Iterable[str], subjects: Collection[str]) -> list[str]:
    """Return exact names, with only the subject of each that has one of these."""
    bare = {name: name.partition("@")[0] for name in exact_names}
    return [subject if subject in subjects else name for name, subject in bare.items()]


def accept_option(names: Iterable[str]) -> str:
    """Return the arguments of ``ansible-playbook`` that accept these names, for a shell."""
    names = sorted({_NOT_IN_COMMANDS.sub("*", name) for name in names})
    if all(map(_is_plain, names)):
        return f"-e nodenet_accept={','.join(names)}"
    return f"-e {shlex.quote(json.dumps({'nodenet_accept': names}))}"
