# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for floating IPs, pools, blocked ranges and egress entries."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ....module_utils.harms.harm import HarmKind, Risk
from ....module_utils.own_table.key_changes import OUTGOING, PORTS, KeyChange, key_effects
from ....module_utils.reconcile.outlook_fields import EGRESS_ENTRIES, FLOATING_IPS, MASQUERADED, POOLS
from ....module_utils.trace.compare.effects import OF_SOURCES, STOPS, Effect
from ....module_utils.trace.compare.kinds import Failure
from ....module_utils.trace.model.ranges import subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..judge.evidence import Outlook
from ..judge.floating_ips import FleetFloatingIP
from ..judge.verdict import Verdict
from .causes import WITHOUT_PODS, CausedChange, Edit, endpoint_addresses
from .change_warnings import lift_warnings, warnings_of
from .containers import container_review
from .effect_lines import effect_lines, source_of
from .entries import ADDED, CHANGED, REMOVED, EffectLine, Entry, EntryKind
from .harm_entries import WITH_OWN_ENTRY
from .line_ends import join_names

_LATE = ("a play removes it before its new node is checked. To move it without a loss, check all hosts in a first play "
         "with tasks_from: review")
#: The detail of an egress entry that has not been edited.
OTHER_PODS = "other pods or nodes, or another place in the list"
_CLIENTS = {"pods": "pods", "outside": "clients outside"}
_STOPPED = {"drop": "dropped", "reject": "rejected"}


def floating_ip_entry(floating: FleetFloatingIP, verdict: Verdict, rows: Sequence[CausedChange]) -> Entry:
    """Return the entry for a floating IP on all hosts."""
    hosts = [*floating.left, *floating.joined, *floating.with_other_pod] or list(floating.after)
    sign, detail, shows_hosts = _movement(floating)
    warning = _floating_ip_warning(floating)
    reasons = [harm.reason for harm in verdict.harms_of([floating.address], hosts)
               if harm.risk == Risk.LOSS
               and not (harm.connections or harm.kind in (HarmKind.MAPPING_KEY, *WITH_OWN_ENTRY))]
    effects = _lost_lines(floating, rows, hosts)
    effects = effects or [EffectLine(reason, True) for reason in dict.fromkeys(reasons) if reason not in warning]
    if not floating.before:
        effects += map(EffectLine, key_effects(floating.keys))
    return Entry(EntryKind.FLOATING_IP, f"floating IP {floating.address}", hosts, detail, sign, effects,
                 [warning] if warning else [], bool(reasons), [floating.address], [floating.address],
                 shows_hosts=shows_hosts, is_faulty=_cannot_work(floating),
                 pods=[] if floating.with_other_pod else list(map(floating.pod_on, floating.joined)))


def _lost_lines(floating: FleetFloatingIP, rows: Iterable[CausedChange], hosts: Sequence[str]) -> list[EffectLine]:
    return [effect._replace(text=effect.text.removeprefix(f"floating IP {floating.address}: "))
            for effect in effect_lines([row for row in rows if row.change.is_loss], hosts)]


def key_of(floating: FleetFloatingIP, row: CausedChange) -> str:
    """Return the changed key of a mapping that explains a change of its connections; usually an empty text."""
    change = row.change
    key = PORTS if change.floating_ip else OUTGOING
    is_explained = not change.is_loss or change.failure in (Failure.STOPPED, Failure.OTHER_SOURCE)
    has_key = any(own.key == key for own in floating.changed_keys)
    return key if is_explained and has_key and row.host in floating.before and row.host in floating.after else ""


def key_entry(floating: FleetFloatingIP, change: KeyChange) -> Entry:
    """Return the entry for one key of a floating IP."""
    effects = [EffectLine(text, is_loss) for text, is_loss in ((change.loss, True), (change.gain, False)) if text]
    return Entry(EntryKind.FLOATING_IP, f"floating IP {floating.address}", floating.with_other_keys,
                 f"{change.key} {change.old} → {change.new}", CHANGED, effects, is_loss=bool(change.loss),
                 names=[floating.address], subjects=[floating.address])


def egress_entry(edit: Edit, outlooks: Mapping[str, Outlook], rows: Sequence[CausedChange]) -> Entry:
    """Return the entry for an egress entry. ``outlooks``: those of the hosts with this edit. Each has its address."""
    hosts = list(outlooks)
    old, new = _addresses_by_host(edit.name, outlooks)
    sign, detail = CHANGED, f"{_addresses(old, hosts)} → {_addresses(new, hosts)}"
    if old == new:
        detail = OTHER_PODS
    elif not (old and new):
        sign, detail = ADDED if new else REMOVED, _addresses(old or new, hosts)
    of_sources = [row for row in rows if OF_SOURCES.issuperset(row.change.effects)]
    effects = [*_seen_sources(of_sources, hosts),
               *effect_lines([row for row in rows if not OF_SOURCES.issuperset(row.change.effects)], hosts)]
    return Entry(edit.kind, edit.title, hosts, detail, sign, effects, list(warnings_of([row.change for row in rows])),
                 names=[edit.name], subjects=[edit.name])


def _addresses_by_host(entry: str, outlooks: Mapping[str, Outlook]) -> list[dict[str, str]]:
    """Return the address of an egress entry before and after the run, for each host that has it."""
    values = {host: [side.get(EGRESS_ENTRIES, {}).get(entry, "") for side in (outlook.before, outlook.after)]
              for host, outlook in outlooks.items()}
    return [{host: pair[side] for host, pair in values.items() if pair[side]} for side in (0, 1)]


def _seen_sources(rows: Sequence[CausedChange], hosts: Sequence[str]) -> Iterator[EffectLine]:
    """Yield a line for each pair of an old and a new source. Pods with other destinations get a line of their own."""
    by_pods = defaultdict(list)
    for row in rows:
        old, new = (source_of(outcomes, "the pod's address") for outcomes in (row.change.before, row.change.after))
        by_pods[row.change.is_loss, f"servers see {new} instead of {old}", row.host, row.change.source].append(row)
    by_servers: dict[tuple[bool, str, str], list[CausedChange]] = defaultdict(list)
    for (is_loss, text, _host, _pods), own in by_pods.items():
        by_servers[is_loss, text, join_names(row.change.destination for row in own)] += own
    for (is_loss, text, servers), same in by_servers.items():
        pods = join_names(row.change.source for row in same)
        yield _own_line(f"{text} in connections to {servers} from {pods}", same, hosts)._replace(is_loss=is_loss)


def _addresses(by_host: Mapping[str, str], hosts: Sequence[str]) -> str:
    is_equal = len(by_host) == len(hosts) and len(set(by_host.values())) == 1
    return by_host[hosts[0]] if is_equal else _by_value(by_host)


def _cannot_work(floating: FleetFloatingIP) -> bool:
    return bool(floating.after and floating.obstacle and floating.obstacle.is_certain)


def _movement(floating: FleetFloatingIP) -> tuple[str, str, bool]:
    """Return the sign, the old and the new value, and whether the hosts must follow."""
    if floating.with_other_pod:
        old, new = dict(floating.before), {host: floating.pod_on(host) for host in floating.after}
        containers = container_review()
        for host in floating.with_other_pod:
            # A scenario without an export has made up the addresses.
            if change := containers and containers.pod_changes_on(host).get(floating.address):
                old[host], new[host] = change.old, change.new
        return CHANGED, f"pod {_by_value(old)} → {_by_value(new)}", False
    if floating.left and floating.joined:
        return CHANGED, f"{compact_hosts(floating.left)} → {compact_hosts(floating.joined)}", False
    if floating.left or floating.joined:
        return REMOVED if floating.left else ADDED, "", True
    return CHANGED, "stays as it is", True


def _by_value(by_host: Mapping[str, str]) -> str:
    hosts = defaultdict(list)
    for host, value in by_host.items():
        hosts[value].append(host)
    return first_of(f"{value} on {compact_hosts(its_hosts)}" for value, its_hosts in hosts.items())


def _floating_ip_warning(floating: FleetFloatingIP) -> str:
    if floating.is_released and not floating.after:
        return "its pod has left, and no node of this plan will have it"
    if not floating.after:
        return "no node of this plan will have it"
    obstacle = floating.obstacle.text if floating.obstacle else _LATE if floating.arrives_late else ""
    if len(floating.after) > 1:
        holders = f"{len(floating.after)} nodes will have it: {compact_hosts(list(floating.after))}"
        return f"{holders}; {obstacle}" if obstacle else holders
    if obstacle:
        return obstacle
    # Containers have none of the real routes.
    if (floating.left or floating.joined) and not (floating.is_routed or container_review()):
        return f"nothing on the nodes routes it to {next(iter(floating.after))}. Check that the network does"
    if pods := floating.unconfirmed_pods:
        return f"nothing shows that a pod has the address {pods[0]}. Check that one does"
    return ""


def pool_entry(edit: Edit, outlooks: Mapping[str, Outlook], rows: Sequence[CausedChange]) -> Entry:
    """Return the entry for a pool. ``outlooks``: those of the hosts with this edit."""
    hosts, (sign, detail) = list(outlooks), _values(edit, {"masqueraded": "masqueraded", "": "not masqueraded"})
    lost = _without_reasons(rows)
    covering, of_its_pods = _typical_losses(edit, lost)
    effects = [*_pool_losses(covering, of_its_pods, hosts),
               *effect_lines([row for row in lost if row not in covering and row not in of_its_pods], hosts)]
    warnings = list(warnings_of([row.change for row in rows]))
    if sign == ADDED and not covering:
        effects += _no_longer_outside(edit.name, outlooks, rows)
    if sign == ADDED and edit.detail != WITHOUT_PODS:
        warnings += _outside_cluster_cidr(edit.name, outlooks.values())
        warnings += [] if covering else _covered_nodes(edit.name, outlooks)
    return Entry(edit.kind, edit.title, hosts, detail, sign, effects, warnings, names=[edit.name], subjects=[edit.name],
                 is_own_range=_is_own_range(edit))


def _typical_losses(pool: Edit, lost: Sequence[CausedChange]) -> tuple[list[CausedChange], list[CausedChange]]:
    """Return the lost connections to the hosts in a new pool, and those of a pool's pods to the outside."""
    own = [row for row in lost if row.change.failure == Failure.UNMASQUERADED and not row.change.service]
    covering = [row for row in own if pool.old is None and row.change.covered_hosts]
    # A new pool without masquerading can get the pods of a masqueraded one.
    return covering, [row for row in own if row not in covering
                      and (pool.old == MASQUERADED or pool.name in row.change.entries)]


def _without_reasons(rows: Sequence[CausedChange]) -> list[CausedChange]:
    """Return the losses of a pool, which is their reason. That of a row can also name other pools."""
    return [row._replace(change=row.change._replace(reason="")) for row in rows if row.change.is_loss]


def _is_own_range(pool: Edit) -> bool:
    return pool.old is None and (bool(pool.new) or pool.detail == WITHOUT_PODS)


def _covered_nodes(pool: str, outlooks: Mapping[str, Outlook]) -> Iterator[str]:
    if addresses := [address for outlook in outlooks.values() for address in outlook.uplink_addresses
                     if not _is_beyond(address, [pool])]:
        yield (f"it covers the nodes' own network ({first_of(addresses)}). Other hosts there will see the addresses of "
               "pods as the source, which needs a route back and may meet a firewall")


def _pool_losses(covering: Sequence[CausedChange], of_its_pods: Sequence[CausedChange],
                 hosts: Sequence[str]) -> Iterator[EffectLine]:
    """Yield the lines for the result of ``_typical_losses``."""
    if covering:
        covered = first_of(row.change.covered_hosts for row in covering)
        yield _own_line(f"it no longer counts as the outside, so pods lose the hosts in {covered}", covering, hosts)
    if of_its_pods:
        yield _own_line("its pods lose the outside, unless that has a route to them", of_its_pods, hosts)


def _no_longer_outside(pool: str, outlooks: Mapping[str, Outlook],
                       rows: Sequence[CausedChange]) -> Iterator[EffectLine]:
    """Yield a line for the hosts on which the traces show that a new pool ends the masquerading towards it."""
    hosts = {row.host for row in rows if Effect.UNMASQUERADED in row.change.effects and not row.change.is_loss
             and _is_beyond(pool, outlooks[row.host].before.get(POOLS, ()))}
    if hosts:
        where = "" if hosts == set(outlooks) else f" on {compact_hosts(hosts)}"
        yield EffectLine(f"its addresses no longer count as the outside{where}")


def _is_forwarded(row: CausedChange) -> bool:
    return not (row.change.service or row.change.floating_ip)


def _may_stop_hosts(row: CausedChange) -> bool:
    return _is_forwarded(row) and not row.change.is_unused and not STOPS.isdisjoint(row.change.effects)


def _range_warnings(sign: str, rows: Sequence[CausedChange]) -> list[str]:
    if sign == ADDED and any(map(_may_stop_hosts, rows)):
        return ["it has no cluster IPs. Its Services keep working, but other hosts in it become unreachable"]
    return lift_warnings([row.change for row in rows], EntryKind.RANGE) if sign == REMOVED else []


def range_entry(edit: Edit, hosts: Sequence[str], rows: Sequence[CausedChange],
                outlooks: Mapping[str, Outlook]) -> Entry:
    """Return the entry for a blocked range. ``outlooks``: those of all hosts."""
    sign, detail = _values(edit, _STOPPED)
    lost = [row for row in rows if row.change.is_loss]
    own = list(filter(_is_forwarded, lost)) if edit.new else []
    effects, result = effect_lines([row for row in lost if row not in own], hosts), _STOPPED.get(edit.new or "")
    if own:
        effects.insert(0, _own_line(f"forwarded traffic to it is {result}, so {_clients(own)} fail", own, hosts))
    elif sign == ADDED and not lost and any(row.change.is_unused for row in rows):
        effects.append(EffectLine(f"unused addresses and ports are {result}, and Services keep working"))
    effects += [*_hosts_in_range(own), *_contents(edit, lost, outlooks)]
    warnings = [] if own else _range_warnings(sign, rows)
    return Entry(edit.kind, edit.title, hosts, detail if sign == CHANGED else "", sign, effects, warnings,
                 names=[edit.name], subjects=[edit.name])


def _clients(rows: Sequence[CausedChange]) -> str:
    kinds = {kind for row in rows for kind in row.change.failing_clients}
    return " and ".join(text for kind, text in _CLIENTS.items() if kind in kinds) or "clients"


def _hosts_in_range(lost: Sequence[CausedChange]) -> Iterator[EffectLine]:
    """Yield what shows that a range of Services also has hosts."""
    if routed := [row.change.routed_networks for row in lost if row.change.routed_networks]:
        yield EffectLine(f"it contains {first_of(sorted(set(routed)))}, to which a node has a route")
    if tracked := [row.change.tracked_hosts for row in lost if row.change.tracked_hosts]:
        yield EffectLine(f"it contains {first_of(sorted(set(tracked)))}, which connections use")


def _contents(edit: Edit, lost: Sequence[CausedChange], outlooks: Mapping[str, Outlook]) -> Iterator[EffectLine]:
    """Yield the floating IPs and the endpoints of the fleet in a new blocked range."""
    if edit.old is not None:
        return
    floating = [f"{address} of {host}" for host, outlook in outlooks.items()
                for address in outlook.after.get(FLOATING_IPS, ()) if not _is_beyond(address, [edit.name])]
    endpoints = [address for row in lost if not row.change.floating_ip
                 for address in endpoint_addresses(row.change.before) if not _is_beyond(address, [edit.name])]
    for kind, names in (("floating IP", sorted(floating)), ("endpoint", sorted(set(endpoints)))):
        if names:
            yield EffectLine(f"it contains the {kind}{'s' if names[1:] else ''} {first_of(names)}")


def _values(edit: Edit, texts: Mapping[str, str]) -> tuple[str, str]:
    if edit.new is None:
        return REMOVED, ""
    return (ADDED, texts[edit.new]) if edit.old is None else (CHANGED, f"{texts[edit.old]} → {texts[edit.new]}")


def _own_line(text: str, rows: Sequence[CausedChange], hosts: Sequence[str]) -> EffectLine:
    """Return the loss that is typical of an edit."""
    losing, notes = {row.host for row in rows}, {row.note for row in rows}
    text += "" if losing == set(hosts) else f" on {compact_hosts(losing)}"
    return EffectLine(f"{text} ({'; '.join(sorted(notes))})" if all(notes) else text, True)


def _of_family(pool: str, cidrs: Iterable[str]) -> list[str]:
    return [cidr for cidr in cidrs if (":" in cidr) == (":" in pool)]


def _is_beyond(pool: str, cidrs: Iterable[str]) -> bool:
    return bool(subtract(network_ranges(pool), union(map(network_ranges, _of_family(pool, cidrs)))))


def _outside_cluster_cidr(pool: str, outlooks: Iterable[Outlook]) -> Iterator[str]:
    for outlook in outlooks:
        if (cidrs := _of_family(pool, outlook.cluster_cidrs)) and _is_beyond(pool, cidrs):
            yield (f"it is outside kube-proxy's cluster CIDR {', '.join(cidrs)}, so Services treat its pods as "
                   "external clients. Only the first network of a family counts, so it must cover all pools")
            return
