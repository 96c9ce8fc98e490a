# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The summary that a plan begins with: one entry for each edit across all hosts, with its effects."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

from ....module_utils.harms.connections import Change
from ....module_utils.reconcile.outlook_fields import POOLS
from ....module_utils.trace.compare.effects import Effect
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import PLAN
from ...common.report.values import first_of
from ..judge.evidence import Outlook
from ..judge.floating_ips import FleetFloatingIP
from ..judge.remarks import Remarks
from ..judge.verdict import Verdict
from .calico_entries import OTHER_PODS, egress_entry, floating_ip_entry, key_entry, key_of, pool_entry, range_entry
from .causes import CausedChange, Edit, HostEdits
from .change_warnings import warnings_of
from .effect_entries import lost_effect_entries
from .effect_lines import effect_lines
from .entries import Entry, EntryKind
from .harm_entries import harm_entries
from .ingress_entries import ingress_entries, joining_entries
from .node_entries import FleetNodes, gone_node_entries, new_node_entries, retired_node_entries
from .option_entries import drift_entry, option_entry
from .refusal import with_rulings
from .remark_entries import with_remarks
from .service_entries import service_entries
from .use import with_new_sources, with_use

_MAX_JOINED_LOSSES = 6
_JOINED_KINDS = (EntryKind.FLOATING_IP, EntryKind.POOL, EntryKind.RANGE)
#: The changes that an edit causes, for each host that has the edit.
_ByHost = Mapping[str, Sequence[CausedChange]]


def summarize(hosts: Mapping[str, HostEdits], outlooks: Mapping[str, Outlook], verdict: Verdict, remarks: Remarks,
              nodes: FleetNodes, equal_rules: Mapping[str, str], of_system: Sequence[Entry] = ()) -> list[Entry]:
    """Return the entries, the losses first. ``equal_rules``: see ``Fleet``. ``of_system``: see ``system_entries``."""
    entries = [with_new_sources(with_use(entry, hosts), hosts)
               for entry in _edit_entries(hosts, outlooks, verdict, nodes)]
    entries += [*joining_entries(hosts), *ingress_entries(hosts, verdict)]
    with_system = {host for entry in of_system for host in entry.hosts}
    entries += _equal_rules_notes(equal_rules, {host for host, own in hosts.items() if own.changing} - with_system)
    entries += [*_notes(hosts, entries, bool(remarks), nodes, with_system), *of_system]
    entries.sort(key=lambda entry: list(EntryKind).index(entry.kind))
    if remarks:
        entries = with_remarks(entries, remarks, list(hosts))
    entries = with_rulings([*entries, *_lost_effects(entries, verdict), *harm_entries(entries, verdict)], verdict)
    return sorted(_joined(entries), key=lambda entry: (not entry.is_loss, not entry.is_in_use))


def _edit_entries(hosts: Mapping[str, HostEdits], outlooks: Mapping[str, Outlook], verdict: Verdict,
                  nodes: FleetNodes) -> list[Entry]:
    """Return the entries for the nodes that join or leave, and for the edits on the other nodes."""
    known_hosts = {host: own for host, own in hosts.items() if host not in nodes.new and host not in nodes.retired}
    edits = _edits_of(known_hosts)
    edits_of_new = _edits_of({host: hosts[host] for host in nodes.new})
    edited_floating_ips, first_floating_ips = _floating_ip_entries(edits, edits_of_new, verdict, nodes)
    only_on_new = first_floating_ips + _first_pools(edits_of_new, outlooks, known_hosts)

    entries = [_with_rows(entry, [rows]) for entry, rows in new_node_entries(nodes, hosts, outlooks, only_on_new)]
    entries += retired_node_entries(nodes, hosts, verdict)
    entries += gone_node_entries(nodes)
    entries += _other_entries(edits, known_hosts, outlooks)
    return entries + edited_floating_ips + _edited_services(edits, known_hosts, verdict)


def _other_entries(edits: Mapping[Edit, _ByHost], hosts: Mapping[str, HostEdits],
                   outlooks: Mapping[str, Outlook]) -> Iterator[Entry]:
    """Yield the entries for all edits but Services and floating IPs."""
    options: dict[tuple[str, str], dict[Edit, _ByHost]] = defaultdict(dict)
    for edit, by_host in edits.items():
        if edit.kind == EntryKind.OPTION:
            options[edit.name, edit.detail][edit] = by_host
        elif edit.kind == EntryKind.DRIFT:
            yield _with_rows(drift_entry(edit, by_host, hosts), [by_host])
        elif edit.kind not in (EntryKind.SERVICE, EntryKind.FLOATING_IP):
            yield _with_rows(_entry(edit, by_host, outlooks), [by_host])
    yield from (_with_rows(option_entry(by_value), by_value.values()) for by_value in options.values())


def _edited_services(edits: Mapping[Edit, _ByHost], hosts: Mapping[str, HostEdits], verdict: Verdict) -> list[Entry]:
    """Return the entries for Services. One entry can stand for several."""
    services = {edit.name: by_host for edit, by_host in edits.items() if edit.kind == EntryKind.SERVICE}
    return [_with_rows(entry, [services[name] for name in entry.names])
            for entry in service_entries(services, hosts, verdict)]


def _edits_of(hosts: Mapping[str, HostEdits]) -> dict[Edit, dict[str, list[CausedChange]]]:
    edits: dict[Edit, dict[str, list[CausedChange]]] = defaultdict(dict)
    for host, own in hosts.items():
        for edit in own.edits():
            edits[edit][host] = []
        for edit, row in own.caused_changes():
            edits[edit].setdefault(host, []).append(row)
    return edits


def _first_pools(of_new: Mapping[Edit, _ByHost], outlooks: Mapping[str, Outlook], known: Iterable[str]) -> list[Entry]:
    """Return the entries for the pools that only new nodes have."""
    others = {pool for host in known if host in outlooks for pool in outlooks[host].after.get(POOLS, ())}
    return [_entry(edit, by_host, outlooks) for edit, by_host in of_new.items()
            if edit.kind == EntryKind.POOL and edit.name not in others]


def _entry(edit: Edit, by_host: _ByHost, outlooks: Mapping[str, Outlook]) -> Entry:
    hosts, rows = list(by_host), [row for rows in by_host.values() for row in rows]
    if edit.kind == EntryKind.POOL:
        return pool_entry(edit, {host: outlooks[host] for host in hosts}, rows)
    if edit.kind == EntryKind.RANGE:
        return range_entry(edit, hosts, rows, outlooks)
    if edit.kind == EntryKind.EGRESS:
        return egress_entry(edit, {host: outlooks[host] for host in hosts}, rows)
    return Entry(edit.kind, edit.title, hosts, edit.detail, effects=effect_lines(rows, hosts),
                 warnings=list(warnings_of([row.change for row in rows], edit.kind)), names=[edit.name])


def _with_rows(entry: Entry, of_edits: Iterable[_ByHost]) -> Entry:
    """Return an entry with what the verdict and a preview need to know of its changes."""
    hosts = set(entry.hosts)
    own_rows = [row for by_host in of_edits for host, rows in by_host.items() if host in hosts for row in rows]
    # The pods that join an egress entry give its servers no source that they do not know.
    harmless = [] if entry.detail == OTHER_PODS else [row for row in own_rows if not row.change.is_loss]
    entry = entry._replace(lost_rows=[row for row in own_rows if row.change.is_loss], harmless_rows=harmless)
    return _with_subjects(entry, [row.change for row in own_rows])


def _with_subjects(entry: Entry, changes: Sequence[Change]) -> Entry:
    harmful = [change for change in changes if change.is_loss or Effect.UNKNOWN in change.effects]
    own = entry.names if entry.kind == EntryKind.SERVICE else entry.subjects
    return entry._replace(
        is_loss=entry.is_loss or any(change.is_loss for change in changes),
        subjects=list(dict.fromkeys([*(own if entry.is_loss or not harmful else ()), *_subjects(harmful, set(own))])),
        services=list(own) if entry.kind == EntryKind.SERVICE else [])


def _subjects(changes: Iterable[Change], own: set[str]) -> list[str]:
    """Return the subjects of changes. One can be about several pools, each of which has its own entry."""
    return [cause for change in changes for cause in change.causes if cause in own or own.isdisjoint(change.causes)]


def _floating_ip_entries(edits: Mapping[Edit, _ByHost], of_new: Mapping[Edit, _ByHost], verdict: Verdict,
                         nodes: FleetNodes) -> tuple[list[Entry], list[Entry]]:
    """Return the entries for floating IPs that are edits, and for those that only new nodes have."""
    edited: list[Entry] = []
    first: list[Entry] = []
    for floating in verdict.floating_ips:
        edit = Edit(EntryKind.FLOATING_IP, floating.address)
        by_host = {**edits.get(edit, {}), **of_new.get(edit, {})}
        if floating.changed_keys:
            of_keys, by_host = _key_entries(floating, by_host)
            edited += of_keys
        moves_away = bool(floating.after) and any(host in nodes.retired for host in floating.left)
        # Hosts can also disagree about the pod of an address that stays.
        if by_host or moves_away or len(set(floating.after.values())) > 1:
            rows = [row for rows in by_host.values() for row in rows]
            is_first = not floating.before and floating.after.keys() <= nodes.new.keys()
            entry = _with_rows(floating_ip_entry(floating, verdict, rows), [by_host])
            (first if is_first else edited).append(_without_known_source(entry, floating))
    return edited, first


def _without_known_source(entry: Entry, floating: FleetFloatingIP) -> Entry:
    """The source of the key ``outgoing`` is only new to servers if the floating IP is."""
    if not floating.before:
        return entry
    return entry._replace(harmless_rows=[row for row in entry.harmless_rows if row.change.floating_ip])


def _key_entries(floating: FleetFloatingIP,
                 by_host: _ByHost) -> tuple[list[Entry], dict[str, Sequence[CausedChange]]]:
    """Return an entry for each changed key, and the changes of the hosts that have further edits of the floating IP."""
    entries = [_with_rows(key_entry(floating, change), [_of_key(floating, by_host, change.key)])
               for change in floating.changed_keys]
    moving = {*floating.left, *floating.joined, *floating.with_other_pod}
    return entries, {host: rows for host, rows in _of_key(floating, by_host, "").items() if rows or host in moving}


def _of_key(floating: FleetFloatingIP, by_host: _ByHost, key: str) -> dict[str, Sequence[CausedChange]]:
    return {host: [row for row in rows if key_of(floating, row) == key] for host, rows in by_host.items()}


def _equal_rules_notes(equal_rules: Mapping[str, str], storing: Container[str]) -> list[Entry]:
    alike: dict[tuple[str, bool], list[str]] = defaultdict(list)
    for host, programs in equal_rules.items():
        alike[programs, host in storing].append(host)
    return [Entry(EntryKind.NOTE, f"the rules on {compact_hosts(its_hosts)} equal those of the running {programs}"
                  + (". Only the stored configuration would change" if stores else ""), its_hosts, shows_hosts=False)
            for (programs, stores), its_hosts in alike.items()]


def _notes(hosts: Mapping[str, HostEdits], entries: Sequence[Entry], has_remarks: bool,
           nodes: FleetNodes, with_system: Container[str]) -> list[Entry]:
    """Return an entry for each reason why the summary may lack an effect, and one for hosts without any."""
    gaps: dict[tuple[str, bool], list[str]] = defaultdict(list)
    for host, own in hosts.items():
        for gap in _gaps(own, host in nodes.new or host in nodes.retired):
            gaps[gap].append(host)
    notes = [Entry(EntryKind.UNKNOWN, text, its_hosts, is_loss=is_loss) for (text, is_loss), its_hosts in gaps.items()]
    named = {host for entry in (*entries, *notes) for host in entry.hosts}
    silent: dict[str, list[str]] = defaultdict(list)
    for host, own in hosts.items():
        # With remarks, the rules alone do not show that no connection changes.
        if own.changing and host not in named and not has_remarks:
            silent[_without_effect(own, host in with_system)].append(host)
    return [*notes, *(Entry(EntryKind.NOTE, f"{text} on {compact_hosts(own)}", own, shows_hosts=False)
                      for text, own in silent.items())]


def _without_effect(own: HostEdits, has_system_changes: bool) -> str:
    if any(module.is_edited for module in own.changing):
        return "the new rules change no connection" if has_system_changes else "no connection changes"
    return "the stored configuration changes" if has_system_changes else "only the stored configuration changes"


def _gaps(own: HostEdits, is_new: bool) -> Iterator[tuple[str, bool]]:
    traffic = own.traffic
    if traffic is None:
        if any(module.diff for module in own.changing):
            yield "the effects on connections are unknown", False
        return
    listed = Counter(effect for change in traffic.known_changes for effect in change.effects)
    # The summary lists no harmless effects for a node that comes or goes.
    if (unlisted := Counter(traffic.effects) - listed) and (traffic.unlisted_losses or not is_new):
        labels = ", ".join(label for effect, label in PLAN.effects.items() if effect in unlisted)
        yield f"more connections change than a plan lists ({labels})", traffic.unlisted_losses > 0
    if traffic.unfinished:
        yield traffic.unfinished, False


def _lost_effects(entries: Iterable[Entry], verdict: Verdict) -> Iterator[Entry]:
    """Yield the entries for the lost effects, except where the edit of a floating IP has their reason."""
    stated = {(entry.names[0], host) for entry in entries if entry.kind == EntryKind.FLOATING_IP and not entry.lost_rows
              for host in entry.hosts}
    return lost_effect_entries(harm for harm in verdict.harms
                               if any((harm.subject, host) not in stated for host in harm.hosts))


def _joined(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Join the floating IPs, the pools and the ranges that change alike, and the objects with the same warning."""
    alike: dict[object, list[Entry]] = defaultdict(list)
    for index, entry in enumerate(entries):
        key = (entry.kind, entry.sign, entry.detail, frozenset(entry.hosts), entry.label, entry.use, *entry.warnings,
               *(effect.text for effect in entry.effects))
        is_remark = entry.kind == EntryKind.OBJECT and bool(entry.files) and not entry.is_loss
        is_joined = is_remark or (entry.kind in _JOINED_KINDS and not entry.is_in_use)
        alike[key if is_joined else index].append(entry)
    for same in alike.values():
        # Each loss stays visible by its name.
        size = _MAX_JOINED_LOSSES if same[0].is_loss else len(same)
        for start in range(0, len(same), size):
            part = same[start:start + size]
            yield _with_pods(_as_one(part), list(dict.fromkeys(pod for entry in part for pod in entry.pods)))


def _with_pods(entry: Entry, pods: Sequence[str]) -> Entry:
    if not pods:
        return entry
    text = f"{'pods' if pods[1:] else 'pod'} {first_of(pods)}"
    return entry._replace(detail=f"{entry.detail}, {text}" if entry.detail else text)


def _as_one(entries: Sequence[Entry]) -> Entry:
    first = entries[0]
    if len(entries) == 1:
        return first
    names = [name for entry in entries for name in entry.names]
    title = f"{first.kind.value}s {first_of(names)}"
    return first._replace(
        title=title if first.kind in _JOINED_KINDS else first_of(entry.title for entry in entries), names=names,
        subjects=[subject for entry in entries for subject in entry.subjects],
        services=[service for entry in entries for service in entry.services],
        files=[file for entry in entries for file in entry.files])
