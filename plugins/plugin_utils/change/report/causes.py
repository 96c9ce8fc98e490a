# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts each changed connection of a host under the edits that cause it.

``module_utils/review/causes.py`` finds the causes on the node. If the search is ``unfinished``, no effect stands
below an edit.

Previews and ``plan_report`` have no search. There, a connection stands under the Service or the entry that it is about.
No connection is left out, and none changes whether it is a loss.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, cast

from ....module_utils.felix.effects.records import EffectKind, EntryEffect
from ....module_utils.harms.connections import Change, Outcome, Traffic, read_change
from ....module_utils.kube_proxy.service_edits import NAME, OF_PODS
from ....module_utils.reconcile.outlook_fields import (
    BLOCKED_RANGES,
    DRIFT,
    EGRESS_ENTRIES,
    FLOATING_IPS,
    INSIDE,
    MAPPING_KEYS,
    OPTION,
    POOLS,
    STATE,
    UNRECORDED,
    FoundCauses,
    FoundUse,
    PatchCause,
)
from ....module_utils.trace.compare.effects import OF_SOURCES, STOPS, Effect
from ....module_utils.trace.compare.kinds import FrontendChange
from ....module_utils.trace.model.describe import LOCALHOST, THIS_NODE
from ...common.report.changes import format_value
from ...common.report.groups import ModuleResult
from ..judge.evidence import Outlook
from .effect_entries import title_of
from .entries import EntryKind

#: The kind in an outlook, and the module.
_ENTRIES = {EntryKind.FLOATING_IP: (FLOATING_IPS, "floating_ip"), EntryKind.POOL: (POOLS, "calico_masq"),
            EntryKind.RANGE: (BLOCKED_RANGES, "service_loop_block"), EntryKind.EGRESS: (EGRESS_ENTRIES, "egress_nat")}
_OF_RANGES = {*STOPS, Effect.UNBLOCKED, Effect.REFUSED, Effect.DELIVERED}
#: The options that select the addresses with node ports.
_OF_NODE_PORTS = (("kube_nat_chains", "nodeport_addresses"), ("kube_nat_chains", "mode"))
#: What a module reads besides the objects that have entries of their own.
_OTHER_OBJECTS = {"kube_nat_chains": "Nodes or ServiceCIDRs", "calico_masq": "addresses of Nodes or pools",
                  "floating_ip": "floating IPs", "service_loop_block": "blocked ranges"}


class Edit(NamedTuple):
    """What hosts must have in common to share an entry."""

    kind: EntryKind
    name: str
    #: For pools and ranges, these are the values of the outlook. None stands for no entry.
    old: str | None = None
    new: str | None = None
    #: The option, if ``name`` is that of its module. For drift and unknown causes: the explanation.
    detail: str = ""
    #: What gives an option its new value, if no variable does.
    source: str = ""

    @property
    def title(self) -> str:
        """What users call it."""
        return f"{self.kind.value} {self.name}" if self.kind in (*_ENTRIES, EntryKind.SERVICE) else self.name


_DRIFT = Edit(EntryKind.DRIFT, "drift", detail="the rules differ from those of the last run, and are repaired")
#: Pools and Nodes decide which servers are outside for the key outgoing.
_INSIDE = Edit(EntryKind.OBJECT, _OTHER_OBJECTS["calico_masq"])
_TAKES_EFFECT = "takes effect, because Calico's jump moves before the rule that has overruled it"
_NO_RECORD = "drift, or an edit whose old value is unknown"
#: The detail of a pool for load balancers.
WITHOUT_PODS = "without pods"


class CausedChange(NamedTuple):
    """A change of connections on one host, below one edit."""

    host: str
    #: It has only the effects of that edit.
    change: Change
    #: Names the other edits that it needs, or says that the cause is not certain.
    note: str = ""
    is_of_option: bool = False
    #: The number of Services of the host; 0 if it is unknown.
    service_count: int = 0
    is_dual_stack: bool = False


class HostEdits:
    """The edits of one host."""

    def __init__(self, host: str, modules: Sequence[ModuleResult], traffic: Traffic | None, outlook: Outlook | None,
                 is_preview: bool = False, effects: Sequence[EntryEffect] = (), moves_jump: bool = False) -> None:
        """``traffic``: what the report shows; None if it is unknown. ``effects``: those of its entries."""
        self.host, self.traffic, self._is_preview = host, traffic, is_preview
        self.changing = [module for module in modules if module.changed]
        self._search = cast(FoundCauses, next((module.causes for module in modules if module.causes), {}))
        #: The result of ``service_edits``; None if the old objects are unknown.
        self.services: Mapping[str, Any] | None = self._search.get("services")
        self._service_names = _present_names(self.services or {})
        #: Chain and text of the rules that no run has written.
        self.stray_rules: Sequence[Sequence[str]] = self._search.get("stray_rules", ())
        #: Empty if the node has not counted its connections.
        self.use: FoundUse = self._search.get("use", {})
        #: Why the host can have more losses than are known.
        self.gap = traffic.unfinished if traffic else ""
        self.addresses = frozenset(outlook.addresses if outlook else ())
        self._is_dual_stack = len({":" in address for address in self.addresses
                                   if not address.startswith(("127.", "::1", "fe80:"))}) > 1
        self._options = _option_edits(modules)
        self._entries: dict[str, list[Edit]] = {}
        #: The changed entries that are not edited. An option or drift is their cause.
        self.unedited: set[tuple[EntryKind, str]] = set()
        self._takes_effect = _gained_pools(effects) if moves_jump else {}
        #: The new pools whose pods another program masquerades already.
        self.redundant_pools = {effect.entry for effect in effects if effect.done_by}
        after = outlook.after if outlook else {}
        self._egress, self._with_keys = after.get(EGRESS_ENTRIES, {}), {*after.get(MAPPING_KEYS, ())}
        if outlook:
            self._add_entries(outlook)
            self._add_keys(outlook)

    def _add_entries(self, outlook: Outlook) -> None:
        for kind, (key, module_name) in _ENTRIES.items():
            for name, old, new in outlook.changes(key):
                if self._is_edited(module_name, name, None not in (old, new)):
                    edit = Edit(kind, name, old, new) if kind in (EntryKind.POOL, EntryKind.RANGE) else Edit(kind, name)
                    if kind == EntryKind.POOL and name in self._search.get("balancer_pools", ()):
                        edit = edit._replace(detail=WITHOUT_PODS)
                    self._entries.setdefault(name, []).append(edit)
                else:
                    self.unedited.add((kind, name))

    def _add_keys(self, outlook: Outlook) -> None:
        for name, _old, _new in outlook.changes(MAPPING_KEYS):
            if name not in self._entries and self._is_edited("floating_ip", name, True):
                self._entries[name] = [Edit(EntryKind.FLOATING_IP, name)]

    @property
    def is_cut_short(self) -> bool:
        """Whether more connections can change than the traffic lists."""
        return bool(self.traffic and (self.traffic.unfinished or self.traffic.count > len(self.traffic.known_changes)))

    def edits(self) -> list[Edit]:
        """Return those that have an entry even without effects."""
        edits = [*self._options.values(), *(edit for edits in self._entries.values() for edit in edits),
                 *self._takes_effect.values()]
        proxy = [module for module in self.changing if module.name == "kube_nat_chains" and module.plan_sha256]
        for name, (_sign, fields) in (self.services or {}).items() if proxy else ():
            # A plan for current endpoints lists their movement separately.
            if any(field[0] not in OF_PODS for field in fields) or (self.is_cut_short and not proxy[0].review):
                edits.append(Edit(EntryKind.SERVICE, name))
        return [*edits, _DRIFT] if self.stray_rules else edits

    def caused_changes(self) -> Iterator[tuple[Edit, CausedChange]]:
        """Yield each change with each of its edits."""
        for whole in self.traffic.known_changes if self.traffic else ():
            effects: dict[tuple[Edit, str, Change], list[str]] = {}
            for change, its_effects, causes in self._parts(whole):
                for edit, note in causes:
                    effects.setdefault((edit, note, change), []).extend(its_effects)
            for (edit, note, change), its_effects in effects.items():
                own = change._replace(effects=tuple(its_effects), node_addresses=self._node_addresses(edit, change))
                yield edit, CausedChange(self.host, own, note, edit.kind == EntryKind.OPTION,
                                         self._search.get("service_count", 0), self._is_dual_stack)

    def _parts(self, whole: Change) -> Iterator[tuple[Change, Sequence[str], list[tuple[Edit, str]]]]:
        """Yield the parts of a change, each with some of its effects, and with their edits and notes."""
        search = self._search
        if "of_all_rows" in search:
            yield whole, whole.effects, self._caused_by(whole, [search["of_all_rows"]])
        elif whole.key in search.get("rows", ()):
            for owned in search["rows"][whole.key]:
                part = whole
                if owned["part"]:
                    part = read_change(owned["part"])._replace(is_loss=whole.is_loss, entries=whole.entries)
                yield part, owned["effects"], self._caused_by(part, owned["causes"])
        elif "rows" in search or "unfinished" in search:
            yield whole, whole.effects, self._caused_by(whole, [])
        else:
            yield whole, whole.effects, self._presumed(whole)

    def _node_addresses(self, edit: Edit, change: Change) -> tuple[str, ...]:
        """Return the addresses on which an edit opens or closes a node port."""
        if edit.kind == EntryKind.SERVICE and change.frontend != FrontendChange.KEPT:
            # A Service adds or removes a node port as a whole.
            return ()
        if change.node_addresses or edit not in (self._options.get(option) for option in _OF_NODE_PORTS):
            return change.node_addresses
        had, has = (any(outcome.endpoint for outcome in side) for side in (change.before, change.after))
        if had != has and change.port and change.addresses in ((), (LOCALHOST,)):
            return change.stopped_addresses or (THIS_NODE,)
        return ()

    def _is_edited(self, module: str, entry: str, has_other_value: bool) -> bool:
        if has_other_value and module == "service_loop_block" and (module, "action") in self._options:
            # The action is the only value of a range.
            return False
        # The outlook has the egress entries of the lists, and not only those with rules.
        return module == "egress_nat" or [module, entry] in self._search.get("edited_entries", [[module, entry]])

    def _caused_by(self, change: Change, causes: Sequence[PatchCause]) -> list[tuple[Edit, str]]:
        edits = list(dict.fromkeys(edit for cause in causes for edit in self._edits_of(change, *cause)))
        if not edits:
            return [(_unknown(self._search.get("unfinished") or "the node may have changed while it was read"), "")]
        return [(edit, _together(edit, edits)) for edit in edits]

    def _presumed(self, change: Change) -> list[tuple[Edit, str]]:
        """Return the edits without a search. A preview has no drift, so its only option is certain."""
        if edits := self._subjects(change):
            return [(edit, "") for edit in edits]
        note = "" if self._is_preview and len(self._options) == 1 else "presumed cause"
        return [(edit, note) for edit in self._options.values()] or [(self._unexplained(), "")]

    def _edits_of(self, change: Change, kind: str, module: str, name: str) -> list[Edit]:
        """Return the edits for a cause that the node has found."""
        if self._is_of_moved_jump(change, kind, name):
            return [self._takes_effect[change.family]]
        if name in self._egress:
            return [Edit(EntryKind.EGRESS, name)]
        if kind == DRIFT:
            return [_DRIFT]
        if kind in (OPTION, STATE):
            return [self._options[module, name or STATE]]
        edits = [edit for edit in self._entries.get(name, ()) if _ENTRIES[edit.kind][1] == module]
        if module == "kube_nat_chains":
            is_edited = kind == UNRECORDED or change.service_name in self._service_names
            service = (is_edited and change.service_name) or name
            edits = [self._service_edit(service)] if service else self._with_same_pod(change)
        return edits or self._without_entry(change, kind, module)

    def _without_entry(self, change: Change, kind: str, module: str) -> list[Edit]:
        """Return the edits for a cause that names no edited entry or Service."""
        if kind == UNRECORDED:
            return [_unknown(_NO_RECORD)]
        has_other_source = self._is_of_outgoing(change) and OF_SOURCES.issuperset(change.effects)
        if kind == INSIDE or (module == "floating_ip" and has_other_source):
            return [_INSIDE]
        # The connections of another entry can meet an egress entry between two steps of the search.
        edits = self._subjects(change) if module == "egress_nat" and change.entries else []
        return edits or [Edit(EntryKind.OBJECT, _OTHER_OBJECTS.get(module, "objects of the cluster"))]

    def _is_of_outgoing(self, change: Change) -> bool:
        return bool(change.entries) and self._with_keys.issuperset(change.entries)

    def _is_of_moved_jump(self, change: Change, kind: str, name: str) -> bool:
        """The place of a jump is no option, so the node takes its move for the repair of drift."""
        has_no_edit = kind in (DRIFT, UNRECORDED) and name not in self._entries
        return has_no_edit and change.family in self._takes_effect and OF_SOURCES.issuperset(change.effects)

    def _service_edit(self, name: str) -> Edit:
        return Edit(EntryKind.SERVICE, self._service_names.get(name, name))

    def _with_same_pod(self, change: Change) -> list[Edit]:
        """Return the edited Services that explain a new source of a floating IP, because its pod is their endpoint.

        kube-proxy masquerades the connections of each endpoint to itself, also those through a floating IP.
        """
        if change.service or change.is_loss or not OF_SOURCES.issuperset(change.effects) or not self.traffic:
            return []
        pods = endpoint_addresses([*change.before, *change.after])
        rows = [other for other in self.traffic.known_changes if self._is_of_service(other)]
        had, has = ({self._service_edit(other.service_name) for other in rows
                     if pods & endpoint_addresses(getattr(other, side))} for side in ("before", "after"))
        # A Service that keeps the pod is the cause only if none gains or loses it.
        return sorted(had ^ has or had, key=lambda edit: edit.name)

    def _entry_edits(self, change: Change, name: str) -> list[Edit]:
        edits = [Edit(EntryKind.EGRESS, name)] if name in self._egress else self._entries.get(name, [])
        if len(edits) < 2:
            return edits
        # A pool and a range can have the same network.
        is_of_range = not _OF_RANGES.isdisjoint(change.effects)
        return [edit for edit in edits if (edit.kind == EntryKind.RANGE) == is_of_range]

    def _subjects(self, change: Change) -> list[Edit]:
        """Return the edited entries or the edited Service that a change is about."""
        if edits := [edit for name in change.entries for edit in self._entry_edits(change, name)]:
            return edits
        if self._is_of_outgoing(change):
            return [_INSIDE]
        if change.entries and not self.unedited:
            return [Edit(EntryKind.OBJECT, name, detail="its old value is unknown") for name in change.entries]
        if self._is_of_service(change):
            return [self._service_edit(change.service_name)]
        return self._with_same_pod(change)

    def _is_of_service(self, change: Change) -> bool:
        if self.services is not None:
            is_edited = change.service_name in self._service_names
        else:
            is_edited = bool(change.service) and not self._has_same_objects() and not (
                change.node_addresses and change.frontend == FrontendChange.KEPT)
        if self._options and change.frontend in ("", FrontendChange.KEPT) and "rows" not in self._search:
            is_edited = is_edited and not (change.node_addresses or OF_SOURCES.issuperset(change.effects))
        return is_edited

    def _has_same_objects(self) -> bool:
        return any(module.has_same_objects for module in self.changing if module.name == "kube_nat_chains")

    def _unexplained(self) -> Edit:
        if self._is_preview:
            return Edit(EntryKind.OBJECT, "objects of the cluster")
        has_same_objects = all(module.has_same_objects for module in self.changing if module.plan_sha256)
        return _DRIFT if has_same_objects else _unknown(_NO_RECORD)


def _gained_pools(effects: Sequence[EntryEffect]) -> dict[str, Edit]:
    """Return the edit for the pools that begin to have their effect, by family."""
    gained = [effect for effect in effects if effect.is_gained and effect.kind == EffectKind.POOL]
    return {family: Edit(EntryKind.EFFECTIVE, title_of([effect for effect in gained if effect.family == family]),
                         detail=_TAKES_EFFECT) for family in sorted({effect.family for effect in gained})}


def _unknown(reason: str) -> Edit:
    return Edit(EntryKind.UNKNOWN, "unknown cause", detail=reason)


def _present_names(services: Mapping[str, Any]) -> dict[str, str]:
    """Return the present name of each edited Service, by its old and its present name."""
    return {known: name for name, (_sign, fields) in services.items()
            for known in (name, *(old for field, old, _new in fields if field == NAME))}


def endpoint_addresses(outcomes: Sequence[Outcome]) -> set[str]:
    """Return the addresses of the endpoints, without their ports."""
    endpoints = {outcome.endpoint for outcome in outcomes} - {""}
    return {endpoint.rpartition(":")[0].strip("[]") if "]" in endpoint or endpoint.count(":") == 1 else endpoint
            for endpoint in endpoints}


def _together(edit: Edit, edits: Sequence[Edit]) -> str:
    """Return the note about the other edits that an effect needs. Entries of one kind each cause a part of it."""
    names = [other.detail or other.title for other in edits
             if other != edit and (other.kind != edit.kind or edit.kind == EntryKind.OPTION)]
    return f"together with {', '.join(names)}" if names else ""


def _option_edits(modules: Sequence[ModuleResult]) -> dict[tuple[str, str], Edit]:
    """Return the edits by module and option."""
    edits = {(module.name, option["name"]): _option_edit(module.name, option)
             for module in modules for option in module.option_changes}
    for module in modules:
        if module.removes_all and module.plan_sha256:
            edits[module.name, STATE] = Edit(EntryKind.OPTION, module.name, "present", "absent", STATE)
    return edits


def _option_edit(module: str, option: Mapping[str, Any]) -> Edit:
    old, new = (format_value(option.get(f"typed_{side}", option[side])) for side in ("before", "after"))
    if option.get("variable"):
        # A role also adds the pools and the cluster CIDR to this option, so its own variable may be unset.
        name = "networks of pods in the variables" if option["name"] == "pod_networks" else option["variable"]
        return Edit(EntryKind.OPTION, name, old, new, source=option.get("source", ""))
    return Edit(EntryKind.OPTION, module, old, new, option["name"], option.get("source", ""))
