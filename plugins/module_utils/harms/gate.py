# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which harms are refused. Each way to write asks :func:`decide`.

On each of its hosts, a harm gets the first ruling that applies:

1. *Accepted*, if an accepted name covers it, and a pinned plan, if there is one, has shown it.
2. *Refused*, if the host refuses its effect, or under the default gate its cause. Lockouts, broken expectations and a
   second answer for an announced address need no setting. Neither does the loss of a floating IP that the plan of a
   strict window lacks. The gate of a rollback refuses only a certain lockout. An expectation that names nothing is
   refused by each review, and by no write.
3. *Reported* otherwise.

For example, a run removes shop/web and shop/cart, with ``node_refuse: [losses]`` and ``nodenet_accept: [shop/cart]``.
The loss of shop/cart is accepted, and that of shop/web is refused, so no host writes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from ..netfilter.nftables.egress_rules import source_name_of
from ..reconcile.owner import SERVICE_MODULE
from .accepted_names import AcceptedNames, LostGroup, exact_name, lost_groups
from .connections import Change
from .harm import Harm, HarmKind, Ruling
from .shown_losses import ShownLosses

#: Stands among the refused effects of a module for the default: the cause of a harm decides. See ``cause.py``.
BY_CAUSE = "by cause"
_ALWAYS_REFUSED = (HarmKind.LOCKOUT, HarmKind.EXPECTATION, HarmKind.ANSWERED)
#: The subject in the one exact name for all losses of nodes whose rules are removed.
_REMOVAL = "removal"


class Gate(NamedTuple):
    """The demands of one host on a verdict."""

    #: The values of the option ``refuse`` that any module has.
    refused: Sequence[str] = ()
    #: See ``accepted_names.py``.
    accepted: Sequence[str] = ()
    #: The values that each module has. A module that is missing has all.
    by_module: Mapping[str, Sequence[str]] = {}
    #: The plain names that are not from the command line, so that later commands can have them, too.
    lasting: Sequence[str] = ()
    #: The names from the command line. They hold even if a lasting one is the same, and is used up.
    of_command: Sequence[str] = ()
    #: Whether the command line replaces a variable, so that its lasting names are unknown.
    hides_names: bool = False
    is_rollback: bool = False
    #: Whether the use only reviews, so that its refusal holds no repair back.
    is_review: bool = False

    @classmethod
    def of_modules(cls, by_module: Mapping[str, Sequence[str]], accepted: Sequence[str]) -> Gate:
        """Return the gate of modules that refuse these effects."""
        return cls(list(dict.fromkeys(effect for effects in by_module.values() for effect in effects)), accepted,
                   by_module)

    def after_use(self, used: Mapping[str, Sequence[str]]) -> Gate:
        """Return the gate in which each used name stands for the exact names of the losses that it has accepted."""
        used = {name: exact for name, exact in used.items() if name not in self.of_command}
        return self._replace(accepted=[exact for name in self.accepted for exact in used.get(name, [name])])

    @property
    def is_default(self) -> bool:
        """Whether the cause of a harm decides, besides the effects that the variables add."""
        return BY_CAUSE in self.refused

    @property
    def has_own_effects(self) -> bool:
        """Whether the variables refuse anything."""
        return any(effect != BY_CAUSE for effect in self.refused)

    def refused_by(self, module: str) -> Sequence[str]:
        """Return the effects that the changes of a module must not have."""
        return self.by_module.get(module, self.refused)

    def refuses(self, effect: str, change: Change) -> bool:
        """Return whether a module that can cause a change refuses this effect of it."""
        is_of_service = bool(change.service) and not change.entries
        modules = [module for module in self.by_module if (module == SERVICE_MODULE) == is_of_service]
        return any(effect in self.by_module[module] for module in modules) if modules else effect in self.refused


class GatedHost(NamedTuple):
    """The gate of one host, and what else its rulings depend on."""

    gate: Gate
    #: What a pinned plan has shown. Only these losses can be accepted.
    shown: ShownLosses | None = None
    #: The new values of the options that select the addresses of node ports; empty if none is known to change.
    node_port_options: str = ""
    #: Whether the run removes all its rules.
    is_retired: bool = False
    #: The addresses that it has before the change.
    floating_ips: Collection[str] = ()


class Decision(NamedTuple):
    """The answer of the gate for some hosts."""

    #: Each harm with its ruling, once for all hosts on which it is alike.
    harms: Sequence[Harm]
    #: The names that accept what is refused, and no other loss. An extra variable replaces the names that are
    #: accepted now, so these cover the accepted losses, too.
    exact_names: Sequence[str]
    #: The accepted names that cover nothing on any host, each with the hosts that have it.
    unused: Mapping[str, list[str]]
    #: The exact names of the losses that each name without codes has accepted.
    used_names: Mapping[str, Sequence[str]]


def decide(harms: Iterable[Harm], hosts: Mapping[str, GatedHost]) -> Decision:
    """Give each harm its ruling, on each of its hosts."""
    names_of = cache(AcceptedNames)
    accepted = {name: names_of(tuple(host.gate.accepted)) for name, host in hosts.items()}
    ruled = []
    #: The accepted names that are in use. A name without codes has the subjects that it covers.
    used: dict[str, set[str]] = {}
    for harm in harms:
        for name in harm.hosts:
            host = hosts[name]
            on_host = harm._replace(hosts=(name,), is_shown=_is_shown(harm, host.shown))
            if _is_covered(on_host, host, accepted[name], used) and on_host.is_shown:
                ruling = Ruling.ACCEPTED
            else:
                ruling = Ruling.REFUSED if _is_refused(on_host, host) else Ruling.REPORTED
            ruled.append(on_host._replace(ruling=ruling))
    exact = _exact_names(ruled, hosts)
    used_names = {name: sorted(exact[subject] for subject in subjects & exact.keys())
                  for name, subjects in used.items() if subjects & exact.keys()}
    return Decision(_joined(ruled), sorted(exact.values()), _unused_names(hosts, used), used_names)


def refused_on_node(harms: Iterable[Harm], gate: Gate) -> list[Harm]:
    """Return the harms that are refused on a node which decides alone."""
    decision = decide((harm._replace(hosts=("",)) for harm in harms), {"": GatedHost(gate)})
    return [harm for harm in decision.harms if harm.ruling == Ruling.REFUSED]


def _is_refused(harm: Harm, host: GatedHost) -> bool:
    gate = host.gate
    if gate.is_rollback:
        return harm.kind == HarmKind.LOCKOUT and harm.is_certain
    if harm.kind in _ALWAYS_REFUSED:
        return True
    if harm.kind == HarmKind.MISSING_NAME:
        return gate.is_review
    # A strict window compares its other losses on each node. These need the results of all nodes.
    needs_all_nodes = harm.kind == HarmKind.LOST_EFFECT or harm.subject in host.floating_ips
    if host.shown and host.shown.is_strict and not harm.is_shown and needs_all_nodes:
        return True
    if gate.is_default and harm.cause and harm.cause.is_refused_by_default:
        return True
    return any(effect in gate.refused for effect in harm.refused_by)


def _is_shown(harm: Harm, shown: ShownLosses | None) -> bool:
    if shown is None or not harm.subject:
        return True
    return all(map(shown.has, harm.connections)) if harm.connections else harm.key in shown.keys


def _is_covered(harm: Harm, host: GatedHost, accepted: AcceptedNames, used: dict[str, set[str]]) -> bool:
    """Return whether accepted names cover a harm of one host, and add these names to ``used``."""
    if not (harm.subject and host.gate.accepted):
        return False
    bare = accepted.covering(_names(harm))
    for name in bare:
        used.setdefault(name, set()).add(harm.subject)
    is_covered = bool(bare)
    for subject, groups in _acceptances(harm, host).items():
        exact = [accepted.covering_group(subject, group, harm.hosts[0]) for group in groups]
        used.update((name, set()) for names in exact for name in names)
        is_covered |= all(exact)
    return is_covered


def _names(harm: Harm) -> set[str]:
    """Return the subject, and what else the summary calls it."""
    if harm.aliases:
        return {harm.subject, *harm.aliases}
    if source_name := source_name_of(harm.subject):
        return {harm.subject, source_name}
    if "/" in harm.subject and any(change.service.startswith(f"{harm.subject}:") for change in harm.connections):
        return {harm.subject, f"Service/{harm.subject}"}
    return {harm.subject}


def _acceptances(harm: Harm, host: GatedHost) -> dict[str, set[LostGroup]]:
    """Return the groups by subject, for each exact name that can accept a harm. A refusal prints the first."""
    own = {harm.subject: _groups(harm, host)}
    if not host.is_retired:
        return own
    # Other nodes still have the Services. A floating IP or an expectation may depend on this one.
    is_unique = not harm.connections or any(change.floating_ip for change in harm.connections)
    return {_REMOVAL: {LostGroup(harm.subject if is_unique else _REMOVAL)}, **own}


def _groups(harm: Harm, host: GatedHost) -> set[LostGroup]:
    """Return what an exact name must cover to accept a harm on a host."""
    if harm.connections:
        return {group for change in harm.connections for group in lost_groups(change, host.node_port_options)}
    if harm.kind in (*_ALWAYS_REFUSED, HarmKind.MAPPING_KEY):
        return {LostGroup(harm.reason)}
    # Other reasons name hosts and pods, which differ with each batch.
    return {LostGroup(harm.identity or f"{harm.subject} {harm.risk.value} ")}


def _unused_names(hosts: Mapping[str, GatedHost], used: Collection[str]) -> dict[str, list[str]]:
    unused = defaultdict(list)
    for host_name, host in hosts.items():
        for name in host.gate.accepted:
            if name not in used:
                unused[name].append(host_name)
    return unused


def _joined(ruled: Iterable[Harm]) -> list[Harm]:
    alike: dict[Harm, tuple[dict[str, None], dict[Change, None]]] = defaultdict(lambda: ({}, {}))
    for harm in ruled:
        hosts, connections = alike[harm._replace(hosts=(), connections=())]
        hosts.update(dict.fromkeys(harm.hosts))
        connections.update(dict.fromkeys(harm.connections))
    return [harm._replace(hosts=tuple(hosts), connections=tuple(connections))
            for harm, (hosts, connections) in alike.items()]


def _exact_names(ruled: Iterable[Harm], hosts: Mapping[str, GatedHost]) -> dict[str, str]:
    groups: dict[str, set[LostGroup]] = defaultdict(set)
    harmed: dict[str, set[str]] = defaultdict(set)
    for harm in ruled:
        if harm.subject and harm.is_shown and harm.ruling != Ruling.REPORTED:
            subject, its_groups = next(iter(_acceptances(harm, hosts[harm.hosts[0]]).items()))
            groups[subject] |= its_groups
            harmed[subject].update(harm.hosts)
    names = {}
    for subject, its_groups in groups.items():
        # A loss on all hosts that were read is also accepted on those of other batches.
        is_anywhere = len(harmed[subject]) == len(hosts) or any(group.moves_with_pods for group in its_groups)
        names[subject] = exact_name(subject, its_groups, () if is_anywhere and subject != _REMOVAL else harmed[subject])
    return names
