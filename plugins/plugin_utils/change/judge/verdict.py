# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides once for all hosts whether a change has a loss, has none, or may have one, and what is refused.

The verdict is a list of *harms*: lost connections, lockouts, broken expectations, floating IPs that move to where they
do not work, entries that lose their effect, remarks of a preview, and gaps in what was compared. A floating IP that
another host takes over is none, and neither is an entry that had no effect before.
On each of its hosts, a harm gets the first ruling that applies:

1. *Accepted*, if an accepted name covers it, and a pinned plan, if there is one, has shown it.
2. *Refused*, if the host refuses its kind, or under the default gate its cause: see ``attribution.py``. Lockouts,
   broken expectations and a second answer for an announced address need no gate. Neither does the loss of a floating
   IP that the plan of a strict window lacks.
3. *Reported* otherwise.

One refused harm stops all hosts. For example, a run removes shop/web and shop/cart, with ``node_refuse: [losses]`` and
``nodenet_accept: [shop/cart]``. The loss of shop/cart is accepted, and that of shop/web is refused, so no host writes.

Plans, previews, ``apply``, the roles and JUnit only read the result. It uses no text of a report.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from typing import NamedTuple

from ....module_utils.expectations.results import NodePaths
from ....module_utils.harms.accepted_names import (
    AcceptedNames,
    LostGroup,
    accept_option,
    exact_name,
    lost_groups,
    without_codes,
)
from ....module_utils.harms.cause import Cause, worst
from ....module_utils.harms.harm import DROPPED, NodeHarm
from ....module_utils.netfilter.nftables.egress_rules import source_name_of
from ....module_utils.reconcile.result import UNKNOWN_LOCKOUT
from ....module_utils.text_enum import TextEnum
from ....module_utils.trace.compare.effects import LOSSES, REFUSABLE, Effect
from ...common.expected.grades import Grade
from ...common.expected.outcomes import ExpectationResult, judge_expectations
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import Change
from .announcements import address_conflicts
from .attribution import HostCauses, causes_by_host
from .entry_effects import MissingEffect, is_among, missing_effects, reason_of
from .evidence import HostEvidence
from .floating_ips import FleetFloatingIP, fleet_floating_ips
from .gate_variables import Gate
from .missing_services import Witness
from .node_harms import CAUSE_OF_KIND
from .remarks import Remark, RemarkLevel, Remarks

#: The subject in the one exact name for all losses of nodes whose rules are removed.
_REMOVAL = "removal"
#: The subject of a gap that only the default gate refuses. No name accepts one that a variable refuses.
_GAP = "unknown-effects"


class Risk(TextEnum):
    """What a change does to connections that could work before."""

    LOSS = "loss"
    UNKNOWN = "unknown"
    NO_LOSS = "no loss"


class Ruling(TextEnum):
    """What the gate of a host does with a harm."""

    REFUSED = "refused"
    ACCEPTED = "accepted"
    #: The variables do not refuse its kind.
    REPORTED = "reported"


class Harm(NamedTuple):
    """A loss, something that may hide one, or another effect that a preview refuses."""

    risk: Risk
    #: The Service, floating IP, pool, range, egress entry or object, as users accept it. Without one, nothing does.
    subject: str
    #: The values of ``refuse`` that refuse it. Without any, it is refused without a gate.
    refused_by: tuple[str, ...] = (LOSSES,)
    #: Says what ``connections`` do not show.
    reason: str = ""
    #: In a preview: the remark that states it.
    remark: Remark | None = None
    connections: tuple[Change, ...] = ()
    hosts: tuple[str, ...] = ()
    ruling: Ruling = Ruling.REPORTED
    #: False if a pinned plan did not show it.
    is_shown: bool = True
    #: The result for an expectation that the run breaks.
    broken: ExpectationResult | None = None
    #: What one node has found besides its lost connections, such as a bridge that a sysctl cuts off.
    of_node: NodeHarm | None = None
    #: The finding for an entry that loses its effect, without its host.
    lost_effect: MissingEffect | None = None
    #: It decides under the default gate, which only reports a harm without one.
    cause: Cause | None = None
    #: The key of a mapping whose edit is the loss.
    mapping_key: str = ""

    @property
    def names(self) -> set[str]:
        """The subject, and what else the summary calls it."""
        if not self.subject:
            return set()
        if self.remark:
            return {self.subject, self.remark.key.title, self.remark.key.path}
        if source_name := source_name_of(self.subject):
            return {self.subject, source_name}
        if "/" in self.subject and any(change.service.startswith(f"{self.subject}:") for change in self.connections):
            return {self.subject, f"Service/{self.subject}"}
        return {self.subject}

    @property
    def key(self) -> str:
        """What a plan stores of a harm without connections."""
        return f"{self.subject}: {self.reason}"

    def acceptances(self, evidence: HostEvidence) -> dict[str, set[LostGroup]]:
        """Return the groups by subject, for each exact name that can accept the harm. A refusal prints the first."""
        own = {self.subject: self.groups(evidence)}
        if not evidence.is_retired:
            return own
        # Other nodes still have the Services. A floating IP or an expectation may depend on this one.
        is_unique = not self.connections or any(change.floating_ip for change in self.connections)
        return {_REMOVAL: {LostGroup(self.subject if is_unique else _REMOVAL)}, **own}

    def groups(self, evidence: HostEvidence) -> set[LostGroup]:
        """Return what an exact name must cover to accept the harm on a host."""
        if self.connections:
            return {group for change in self.connections for group in lost_groups(change, evidence.node_port_options)}
        if self.mapping_key or not self.refused_by:
            return {LostGroup(self.reason)}
        if self.of_node and self.of_node.identity:
            return {LostGroup(self.of_node.identity)}
        if self.lost_effect:
            return {LostGroup(f"{self.lost_effect.effect.title} {self.lost_effect.cause.value}")}
        # The reason names hosts and pods, which differ with each batch.
        return {LostGroup(f"{self.subject} {self.risk.value} {self.remark.key.title if self.remark else ''}")}


@dataclass(frozen=True)
class Verdict:
    """The harms of a change on all hosts."""

    harms: Sequence[Harm] = ()
    floating_ips: Sequence[FleetFloatingIP] = ()
    #: The floating IPs that leave a host without a loss, because another one delivers their connections.
    taken_over: frozenset[str] = frozenset()
    #: The accepted entries that cover nothing on any host, each with the hosts that have it.
    unused: Mapping[str, list[str]] = field(default_factory=dict)
    has_failed_hosts: bool = False
    #: The names that accept what is refused, and no other loss. An extra variable replaces the names that are
    #: accepted now, so these cover the accepted losses, too.
    exact_names: Sequence[str] = ()
    expectations: Sequence[ExpectationResult] = ()
    #: The pools, floating IPs and blocked ranges that are without effect or unknown. Only a lost effect is a harm.
    missing_effects: Sequence[MissingEffect] = ()
    #: The missing Services of each host that are shown to be deleted.
    deleted: Mapping[str, Collection[str]] = field(default_factory=dict)
    #: The exact names of the losses that each name without codes has accepted.
    used_names: Mapping[str, Sequence[str]] = field(default_factory=dict)

    @property
    def risk(self) -> Risk:
        """The answer for the whole change, whatever is accepted."""
        risks = {harm.risk for harm in self.harms}
        if Risk.LOSS in risks:
            return Risk.LOSS
        return Risk.UNKNOWN if Risk.UNKNOWN in risks or self.has_failed_hosts else Risk.NO_LOSS

    @property
    def refused(self) -> list[Harm]:
        """The harms that stop a run."""
        return [harm for harm in self.harms if harm.ruling == Ruling.REFUSED]

    def accept_option(self, is_pinned: bool = False) -> str:
        """Return the arguments that accept what is refused and can be accepted; empty if there is no such harm.

        A pin limits each name to the losses of its plan, so the names need no codes.
        """
        names = self.accepting_names(is_bare=is_pinned)
        return accept_option(names) if names else ""

    def accepting_names(self, is_bare: bool) -> list[str]:
        """Return the names in these arguments. ``is_bare``: without the codes, where a subject is enough."""
        if not any(harm.subject and harm.is_shown for harm in self.refused):
            return []
        return without_codes(self.exact_names, {harm.subject for harm in self.harms} if is_bare else set())

    def harms_of(self, subjects: Iterable[str], hosts: Collection[str]) -> list[Harm]:
        """Return the harms of some subjects that concern some of the hosts."""
        return [harm for subject in subjects for harm in self._by_subject.get(subject, ())
                if not set(harm.hosts).isdisjoint(hosts)]

    @cached_property
    def _by_subject(self) -> dict[str, list[Harm]]:
        by_subject = defaultdict(list)
        for harm in self.harms:
            by_subject[harm.subject].append(harm)
        return by_subject


def judge(hosts: Mapping[str, HostEvidence], failed: Collection[str] = (), remarks: Remarks | None = None,
          taken_over: Collection[str] = (), other_paths: Mapping[str, NodePaths] | None = None,
          witnesses: Callable[[], Collection[Witness]] = tuple) -> Verdict:
    """Return the verdict. ``failed``: the hosts without evidence. ``remarks``: those of a preview.

    ``taken_over`` and ``other_paths``: those of an earlier verdict about all hosts, if these are only some of them.
    ``witnesses``: returns those of all hosts that the command has read.
    """
    floating_ips = fleet_floating_ips(hosts, failed)
    moved = frozenset([*taken_over, *(floating.address for floating in floating_ips if floating.is_taken_over)])
    expectations = _expectations(hosts, other_paths or {}, moved)
    causes = causes_by_host(hosts, witnesses, is_preview=remarks is not None)
    harms = [*(harm._replace(hosts=(host,)) for host in hosts for harm in _of_host(hosts[host], moved, causes[host])),
             *_of_expectations(expectations), *_of_announcements(hosts),
             *(harm for floating in floating_ips for harm in _of_floating_ip(floating, causes)),
             *(harm for remark, its_hosts in (remarks or {}).items()
               for harm in _of_remark(remark, tuple(host for host in its_hosts or hosts if host in hosts)))]
    harms = _without_remapped(harms, floating_ips)
    missing = missing_effects(hosts, floating_ips)
    ruled, used = _ruled([*harms, *_of_lost_effects(missing, harms, causes)], hosts)
    exact = _exact_names(ruled, hosts)
    return Verdict(_joined(ruled), floating_ips, moved, _unused_entries(hosts, used), bool(failed),
                   sorted(exact.values()), expectations, missing, {host: causes[host].deleted for host in hosts},
                   _used_names(used, exact))


def _used_names(subjects: Mapping[str, set[str]], exact: Mapping[str, str]) -> dict[str, list[str]]:
    """Return ``Verdict.used_names``, given the subjects of each accepted name and the exact name of each subject."""
    return {name: sorted(exact[subject] for subject in own & exact.keys())
            for name, own in subjects.items() if own & exact.keys()}


def _without_remapped(harms: Iterable[Harm], floating_ips: Iterable[FleetFloatingIP]) -> list[Harm]:
    """A floating IP that gets another pod is not dropped."""
    kept = {floating.address for floating in floating_ips if floating.after}
    return [harm for harm in harms if not (harm.of_node and harm.of_node.kind == DROPPED and harm.subject in kept)]


def _expectations(hosts: Mapping[str, HostEvidence], other_paths: Mapping[str, NodePaths],
                  moved: Collection[str]) -> list[ExpectationResult]:
    paths = {host: evidence.paths for host, evidence in hosts.items() if evidence.paths}
    return [result for result in judge_expectations({**other_paths, **paths}, moved) if result.host in hosts]


def _of_expectations(results: Iterable[ExpectationResult]) -> Iterator[Harm]:
    for result in results:
        if result.is_broken:
            risk = Risk.UNKNOWN if result.grade == Grade.UNKNOWN else Risk.LOSS
            yield Harm(risk, result.subject, (), f"{result.text}: {result.scope}", hosts=(result.host,),
                       broken=result._replace(host="", client=""))


def _of_announcements(hosts: Mapping[str, HostEvidence]) -> Iterator[Harm]:
    for host, harm in address_conflicts(hosts):
        yield Harm(Risk.LOSS if harm.is_certain else Risk.UNKNOWN, harm.subject, (), harm.reason, hosts=(host,),
                   of_node=harm)


def _unused_entries(hosts: Mapping[str, HostEvidence], used: Collection[str]) -> dict[str, list[str]]:
    unused = defaultdict(list)
    for host, evidence in hosts.items():
        for entry in evidence.gate.accepted:
            if entry not in used:
                unused[entry].append(host)
    return unused


def _of_host(evidence: HostEvidence, moved: Collection[str], causes: HostCauses) -> Iterator[Harm]:
    lost = defaultdict(list)
    for change in evidence.traffic.known_changes:
        if change.after_move_of(moved).is_loss:
            for subject in change.causes:
                lost[subject, causes.of_change(change)].append(change)
    yield from (Harm(Risk.LOSS, subject, connections=tuple(changes), cause=cause)
                for (subject, cause), changes in lost.items())
    for subject, reason in evidence.lockouts.items():
        yield Harm(Risk.UNKNOWN if subject == UNKNOWN_LOCKOUT else Risk.LOSS, subject, (), reason)
    yield from (Harm(Risk.LOSS if harm.is_certain else Risk.UNKNOWN, harm.subject, reason=harm.reason, of_node=harm,
                     cause=CAUSE_OF_KIND[harm.kind]) for harm in evidence.harms)
    for blocked, pool in causes.blocked_pools() if evidence.gate.is_default and not lost else ():
        yield Harm(Risk.LOSS, blocked, reason=f"it would block the pods of the pool {pool}", cause=Cause.EDIT)
    yield from (_of_gap(gap, evidence.gate, causes) for gap in evidence.gaps)
    # Such a host fails before its write, so no loss can hide here.
    yield from (Harm(Risk.UNKNOWN, "", (Effect.UNKNOWN.value,), f"{module} cannot be compared or written")
                for module in evidence.unwritable)
    for effect in dict.fromkeys([Effect.UNKNOWN.value, *evidence.gate.refused]):
        yield from _of_effect(evidence, effect)


def _of_gap(gap: str, gate: Gate, causes: HostCauses) -> Harm:
    """A gap can hide any effect of any subject."""
    cause = causes.of_gap()
    has_name = cause and cause.is_refused_by_default and gate.is_default and not gate.has_own_effects
    return Harm(Risk.UNKNOWN, _GAP if has_name else "", tuple(REFUSABLE), gap, cause=cause)


def _of_effect(evidence: HostEvidence, effect: str) -> Iterator[Harm]:
    changes = [change for change in evidence.traffic.known_changes if effect in change.effects]
    risk = Risk.UNKNOWN if effect == Effect.UNKNOWN else Risk.NO_LOSS
    for change in changes:
        if risk == Risk.NO_LOSS and not evidence.gate.refuses(effect, change):
            continue
        for subject in change.causes if risk == Risk.UNKNOWN else [""]:
            yield Harm(risk, subject, (effect,), f"{change.subject} has the effect {effect}", connections=(change,))
    if evidence.traffic.effects.get(effect, 0) > len(changes):
        yield Harm(risk, "", (effect,), f"more connections than a plan lists have the effect {effect}")


def _of_floating_ip(floating: FleetFloatingIP, causes: Mapping[str, HostCauses]) -> Iterator[Harm]:
    """Yield what the rules of each host alone need not show."""
    could_work = not floating.is_released or floating.leaves_running_pod
    if floating.left and floating.after and could_work and (obstacle := floating.obstacle):
        yield Harm(Risk.LOSS if obstacle.is_certain else Risk.UNKNOWN, floating.address, reason=obstacle.text,
                   hosts=(*floating.left, *floating.joined, *floating.with_other_pod),
                   cause=Cause.EDIT if floating.is_released else worst(
                       [causes[host].of_floating_ip(floating.address) for host in floating.left]))
    if nodes := floating.displaced_nodes:
        yield Harm(Risk.LOSS, floating.address, hosts=tuple(floating.joined), cause=Cause.CLAIM,
                   reason=f"connections to {compact_hosts(nodes)} at this address get to its pod instead")
    for host, macs in floating.displaced_machines.items():
        yield Harm(Risk.LOSS, floating.address, hosts=(host,), cause=Cause.CLAIM,
                   reason=f"{', '.join(macs)} answers for this address, and connections to it get to its pod instead")
    yield from (Harm(Risk.LOSS, floating.address, reason=change.loss, hosts=tuple(floating.with_other_keys),
                     cause=Cause.EDIT, mapping_key=change.key) for change in floating.changed_keys if change.loss)
    for host in floating.losing_pod:
        yield Harm(Risk.LOSS, floating.address, reason=f"no pod has the address {floating.after[host]}", hosts=(host,),
                   cause=causes[host].of_floating_ip(floating.address))


def _of_lost_effects(missing: Iterable[MissingEffect], harms: Iterable[Harm],
                     causes: Mapping[str, HostCauses]) -> Iterator[Harm]:
    """Yield the entries from which the run takes their effect, unless one of the other ``harms`` is that loss."""
    connections: dict[str, list[Change]] = defaultdict(list)
    subjects: set[tuple[str, str]] = set()
    for harm in (harm for harm in harms if harm.risk == Risk.LOSS and not harm.broken):
        for host in harm.hosts:
            connections[host] += harm.connections
            if not harm.connections:
                subjects.add((host, harm.subject))
    for finding in missing:
        effect, host = finding.effect, finding.host
        if effect.is_lost and (host, effect.entry) not in subjects and not is_among(effect, connections[host]):
            yield Harm(Risk.LOSS, effect.entry, reason=reason_of(finding), hosts=(host,),
                       lost_effect=finding._replace(host=""), cause=causes[host].of_lost_effect(finding))


def _of_remark(remark: Remark, hosts: tuple[str, ...]) -> Iterator[Harm]:
    if remark.level == RemarkLevel.WARNING:
        return
    for subject in remark.subjects:
        if remark.level == RemarkLevel.LOSS:
            yield Harm(Risk.LOSS, subject, remark=remark, hosts=hosts)
        else:
            # With more input, this could be a loss.
            refused_by = (Effect.UNKNOWN.value, LOSSES) if remark.lacks_input else (Effect.UNKNOWN.value,)
            yield Harm(Risk.UNKNOWN, subject, refused_by, remark=remark, hosts=hosts)


def _ruled(harms: Iterable[Harm], hosts: Mapping[str, HostEvidence]) -> tuple[list[Harm], dict[str, set[str]]]:
    """Return each harm with its ruling, once for each of its hosts, and the accepted names that are in use.

    A name without codes has the subjects that it covers.
    """
    names_of = cache(AcceptedNames)
    accepted = {host: names_of(tuple(evidence.gate.accepted)) for host, evidence in hosts.items()}
    ruled = []
    used: dict[str, set[str]] = {}
    for harm in harms:
        for host in harm.hosts:
            evidence, is_covered = hosts[host], False
            if harm.subject and evidence.gate.accepted:
                bare = accepted[host].covering(harm.names)
                for name in bare:
                    used.setdefault(name, set()).add(harm.subject)
                is_covered = bool(bare)
                for subject, groups in harm.acceptances(evidence).items():
                    exact = [accepted[host].covering_group(subject, group, host) for group in groups]
                    used.update((name, set()) for names in exact for name in names)
                    is_covered |= all(exact)
            is_shown = _is_shown(harm, evidence)
            ruling = Ruling.REPORTED
            if is_covered and is_shown:
                ruling = Ruling.ACCEPTED
            elif _is_refused(harm, evidence, is_shown):
                ruling = Ruling.REFUSED
            ruled.append(harm._replace(hosts=(host,), ruling=ruling, is_shown=is_shown))
    return ruled, used


def _is_refused(harm: Harm, evidence: HostEvidence, is_shown: bool) -> bool:
    """A strict window compares its other losses on each node. These need the results of all nodes."""
    needs_all_nodes = harm.lost_effect or harm.subject in evidence.floating_ips
    if evidence.shown and evidence.shown.is_strict and not is_shown and needs_all_nodes:
        return True
    if evidence.gate.is_default and harm.cause and harm.cause.is_refused_by_default:
        return True
    return not harm.refused_by or any(effect in evidence.gate.refused for effect in harm.refused_by)


def _joined(ruled: Iterable[Harm]) -> list[Harm]:
    """Return each harm once for all hosts on which it is alike."""
    alike: dict[Harm, tuple[dict[str, None], dict[Change, None]]] = defaultdict(lambda: ({}, {}))
    for harm in ruled:
        hosts, connections = alike[harm._replace(hosts=(), connections=())]
        hosts.update(dict.fromkeys(harm.hosts))
        connections.update(dict.fromkeys(harm.connections))
    return [harm._replace(hosts=tuple(hosts), connections=tuple(connections))
            for harm, (hosts, connections) in alike.items()]


def _exact_names(ruled: Iterable[Harm], hosts: Mapping[str, HostEvidence]) -> dict[str, str]:
    groups: dict[str, set[LostGroup]] = defaultdict(set)
    harmed: dict[str, set[str]] = defaultdict(set)
    for harm in ruled:
        if harm.subject and harm.is_shown and harm.ruling != Ruling.REPORTED:
            subject, its_groups = next(iter(harm.acceptances(hosts[harm.hosts[0]]).items()))
            groups[subject] |= its_groups
            harmed[subject].update(harm.hosts)
    names = {}
    for subject, its_groups in groups.items():
        # A loss on all hosts that were read is also accepted on those of other batches.
        is_anywhere = len(harmed[subject]) == len(hosts) or any(group.moves_with_pods for group in its_groups)
        names[subject] = exact_name(subject, its_groups, () if is_anywhere and subject != _REMOVAL else harmed[subject])
    return names


def _is_shown(harm: Harm, evidence: HostEvidence) -> bool:
    if evidence.shown is None or not harm.subject:
        return True
    if harm.connections:
        return all(evidence.shown.has(change) for change in harm.connections)
    return harm.key in evidence.shown.keys
