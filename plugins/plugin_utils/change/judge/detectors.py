# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the harms that need the controller: those with a cause, and those that no single node can see."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping

from ....module_utils.harms.cause import Cause, worst
from ....module_utils.harms.connections import Change
from ....module_utils.harms.harm import Harm, HarmKind, Risk
from ....module_utils.harms.of_connections import gap_harm, lost_connections, other_effects
from ....module_utils.trace.compare.effects import LOSSES, Effect
from ...common.expected.grades import Grade
from ...common.expected.missing_names import MissingName
from ...common.expected.outcomes import ExpectationResult
from ...common.report.host_ranges import compact_hosts
from .attribution import HostCauses
from .entry_effects import MissingEffect, is_among, reason_of
from .evidence import HostEvidence
from .floating_ips import FleetFloatingIP
from .remarks import Remark, RemarkLevel


def of_host(evidence: HostEvidence, moved: Collection[str], causes: HostCauses) -> Iterator[Harm]:
    """Yield the harms of one host. ``moved``: the floating IPs that another host takes over."""
    lost = lost_connections(evidence.traffic, causes.of_change, moved)
    yield from (*lost, *evidence.harms)
    for blocked, pool in causes.blocked_pools() if evidence.gate.is_default and not lost else ():
        yield Harm(HarmKind.BLOCKED_PODS, blocked, f"it would block the pods of the pool {pool}", Cause.EDIT)
    yield from (gap_harm(gap, causes.of_gap(), evidence.gate) for gap in evidence.gaps)
    # Such a host fails before its write, so no loss can hide here.
    yield from (Harm(HarmKind.GAP, "", f"{module} cannot be compared or written", None, Risk.UNKNOWN,
                     (Effect.UNKNOWN.value,)) for module in evidence.unwritable)
    yield from other_effects(evidence.traffic, evidence.gate)


def of_expectations(results: Iterable[ExpectationResult]) -> Iterator[Harm]:
    """Yield the expectations that the run breaks."""
    for result in results:
        if result.is_broken:
            risk = Risk.UNKNOWN if result.grade == Grade.UNKNOWN else Risk.LOSS
            yield Harm(HarmKind.EXPECTATION, result.subject, f"{result.text}: {result.scope}", risk=risk,
                       hosts=(result.host,), finding=result._replace(host="", client=""))


def of_missing_names(missing: Iterable[MissingName], results: Iterable[ExpectationResult]) -> Iterator[Harm]:
    """Yield the expectations that protect nothing. One that the run breaks has its harm already."""
    broken = {result.text for result in results if result.is_broken}
    for name in (name for name in missing if name.text not in broken):
        yield Harm(HarmKind.MISSING_NAME, name.subject, name.reason, risk=Risk.NO_LOSS, refused_by=(),
                   identity=f"{name.text}: {name.name}", finding=name._replace(hosts=()), hosts=name.hosts)


def of_pooled_addresses(hosts: Mapping[str, HostEvidence]) -> Iterator[Harm]:
    """Yield the floating IPs that the run puts into a pool. One that some host has there already is left to audits."""
    pooled = [(host, address) for host, evidence in hosts.items() for address in evidence.pooled_addresses]
    # A repair also brings a pool back into the sets.
    old = {address.address for host, address in pooled
           if address.was_mapped and not (address.is_new_pool and hosts[host].edits.may_edit(address.pool))}
    for host, address in pooled:
        if address.address not in old:
            yield address.harm()._replace(hosts=(host,))


def of_floating_ip(floating: FleetFloatingIP, causes: Mapping[str, HostCauses]) -> Iterator[Harm]:
    """Yield what the rules of each host alone need not show."""
    kind, address = HarmKind.FLOATING_IP, floating.address
    could_work = not floating.is_released or floating.leaves_running_pod
    if floating.left and floating.after and could_work and (obstacle := floating.obstacle):
        cause = Cause.EDIT if floating.is_released else worst([causes[host].of_floating_ip(address)
                                                               for host in floating.left])
        yield Harm(kind, address, obstacle.text, cause, Risk.LOSS if obstacle.is_certain else Risk.UNKNOWN,
                   hosts=(*floating.left, *floating.joined, *floating.with_other_pod))
    if nodes := floating.displaced_nodes:
        yield Harm(kind, address, f"connections to {compact_hosts(nodes)} at this address get to its pod instead",
                   Cause.CLAIM, hosts=tuple(floating.joined))
    for host, macs in floating.displaced_machines.items():
        yield Harm(kind, address, f"{', '.join(macs)} answers for this address, and connections to it get to its pod "
                   "instead", Cause.CLAIM, hosts=(host,))
    yield from (Harm(HarmKind.MAPPING_KEY, address, change.loss, Cause.EDIT, hosts=tuple(floating.with_other_keys))
                for change in floating.changed_keys if change.loss)
    for host in floating.losing_pod:
        yield Harm(kind, address, f"no pod has the address {floating.after[host]}",
                   causes[host].of_floating_ip(address), hosts=(host,))


def without_remapped(harms: Iterable[Harm], floating_ips: Iterable[FleetFloatingIP]) -> list[Harm]:
    """Return the harms without those of a dropped floating IP that gets another pod."""
    kept = {floating.address for floating in floating_ips if floating.after}
    return [harm for harm in harms if not (harm.kind == HarmKind.DROPPED and harm.subject in kept)]


def of_lost_effects(missing: Iterable[MissingEffect], harms: Iterable[Harm],
                    causes: Mapping[str, HostCauses]) -> Iterator[Harm]:
    """Yield the entries from which the run takes their effect, unless one of the other ``harms`` is that loss."""
    connections: dict[str, list[Change]] = defaultdict(list)
    subjects: set[tuple[str, str]] = set()
    for harm in (harm for harm in harms if harm.risk == Risk.LOSS and harm.kind != HarmKind.EXPECTATION):
        for host in harm.hosts:
            connections[host] += harm.connections
            if not harm.connections:
                subjects.add((host, harm.subject))
    for finding in missing:
        effect, host = finding.effect, finding.host
        if effect.is_lost and (host, effect.entry) not in subjects and not is_among(effect, connections[host]):
            yield Harm(HarmKind.LOST_EFFECT, effect.entry, reason_of(finding), causes[host].of_lost_effect(finding),
                       identity=f"{effect.title} {finding.cause.value}", finding=finding._replace(host=""),
                       hosts=(host,))


def of_remark(remark: Remark, hosts: tuple[str, ...]) -> Iterator[Harm]:
    """Yield the harms in a remark of a preview."""
    if remark.level == RemarkLevel.WARNING:
        return
    risk = Risk.LOSS if remark.level == RemarkLevel.LOSS else Risk.UNKNOWN
    refused_by = [Effect.UNKNOWN.value] if risk == Risk.UNKNOWN else []
    # With more input, an unknown effect could be a loss.
    if risk == Risk.LOSS or remark.lacks_input:
        refused_by.append(LOSSES)
    for subject in remark.subjects:
        yield Harm(HarmKind.REMARK, subject, risk=risk, refused_by=tuple(refused_by), finding=remark, hosts=hosts,
                   identity=f"{subject} {risk.value} {remark.key.title}", aliases=(remark.key.title, remark.key.path))
