# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the edit that causes each effect of a run. It plans the run again, patch by patch.

The summary reads the result. A verdict takes a loss for that of an edit unless the result shows another cause.

``patches.py`` has the order of the steps. An effect that needs two of them belongs to the later one. Without a record
of the last run, drift looks like an edit.
"""

from __future__ import annotations

import time
import traceback
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ..agent.last_input import items_in
from ..cluster.lenient import mappings_among, value_at
from ..expectations.layout import valid_networks
from ..expectations.node_check import has_no_rules
from ..kube_proxy.service_edits import NAME, service_edits, services_by_address
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.egress_rules import source_name_of
from ..netfilter.nftables.own_table import EGRESS_MODULE
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK, Network
from ..pods.local import LOCAL_PODS
from ..reconcile.outlook_fields import (
    DRIFT,
    INSIDE,
    OPTION,
    POOLS,
    STATE,
    CausedPart,
    FoundCauses,
    FoundUse,
    PatchCause,
)
from ..reconcile.result import ModuleEdits
from ..reconcile.use import LostRow, find_use
from ..reconcile.whole_run import WholeRun
from ..trace.compare.effects import STOPS
from ..trace.compare.row_fields import describe_row
from ..trace.compare.rows import Row, RowContent
from ..trace.compare.series import OwnedPart, Series
from ..trace.compare.surroundings import Surroundings
from ..trace.compare.traffic import row_key
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import ANY, Ranges, RangesIndex, intersect, only, subtract, union
from ..trace.model.values import network_ranges
from .joint_plans import ModuleRun, entries_in, plans_on
from .patches import WITH_OBJECTS, ModuleHistory, Patch, cached_sha256, in_order
from .service_losses import service_losses
from .stray_rules import stray_rules

#: After so many seconds, no effect gets a cause.
_TIME_LIMIT = 30
#: A listed row with the result of ``describe_row``.
DescribedRow = tuple[Row, RowContent, dict[str, Any]]


class _Entries:
    """Floating IPs, pools and blocked ranges."""

    def __init__(self, entries: Iterable[str]) -> None:
        self.all = dict.fromkeys(sorted(entries))
        self._listed, self._index = list(self.all), RangesIndex(map(network_ranges, self.all))

    def overlapping(self, addresses: Ranges, family: str) -> list[str]:
        """Return those that have some of the addresses."""
        entries = (self._listed[position] for position in self._index.overlapping(addresses))
        return [entry for entry in entries if _overlaps(entry, addresses, family)]


class _PlannedPatch(NamedTuple):
    """A patch that changes rules, together with the earlier ones of its module that cannot be planned alone."""

    patches: Sequence[Patch]
    #: The rules of each family after it.
    rules: Sequence[RuleSet]
    #: The floating IPs, pools and blocked ranges that it adds, removes or alters.
    entries: _Entries


def find_causes(whole: WholeRun, runs: Sequence[ModuleRun], edits: ModuleEdits,
                rows: Iterable[DescribedRow], lost: Sequence[DescribedRow] = ()) -> FoundCauses:
    """Return the causes. ``whole``: the planned run. ``rows``: its changes, which are read only if needed.

    ``lost``: the losses, and the rows with a new source. The result also says who uses them.
    """
    search = _Search(whole, [change for _row, _content, change in lost if change["loss"]])
    try:
        search.run([ModuleHistory(run, edits[run[0].name]) for run in runs], rows)
    except Exception as error:
        # No fault of the search may take the verdict with it, which needs the rest of this execution.
        search.result["unfinished"] = one_line(error) or repr(error)
        if not isinstance(error, (NetfilterError, OSError)):
            search.result["traceback"] = traceback.format_exc()
    if lost:
        try:
            keyed = [(row_key(change), row, content) for row, content, change in lost]
            search.result["use"] = _use([*keyed, *search.lost_parts], whole)
            if "unfinished" in search.result:
                # The kernel forgets short connections within the time limit of the search.
                search.result["use"].setdefault("unknown", search.result["unfinished"])
        except Exception as error:
            # Neither may a fault of the count.
            search.result["use"] = {"paths": {}, "unknown": one_line(error) or repr(error)}
            search.result["traceback"] = traceback.format_exc()
    return search.result


def _use(lost: Sequence[LostRow], whole: WholeRun) -> FoundUse:
    use = find_use(lost)
    if outside := [path for paths in use["paths"].values() for path in paths if not path["is_inside"]]:
        # Without a pool, neither rules nor routes show the pods on a bridge.
        with suppress(NetfilterError):
            pods = {address for pod in whole.node.read(LOCAL_PODS) if pod.name or pod.uid
                    for address in pod.addresses}
            for path in outside:
                path["is_inside"] = path["client"] in pods
    use["pools_with_pods"] = []
    for rules in (change.before for change in whole.changes):
        on_links = Surroundings.of(whole.node.read(NETWORK), rules.family).on_links(rules.local)
        use["pools_with_pods"] += [pool for pool in entries_in([rules])[POOLS]
                                   if intersect(network_ranges(pool), on_links)]
    return use


class _Search:
    """Fills ``result``."""

    def __init__(self, whole: WholeRun, losses: Sequence[dict[str, Any]]) -> None:
        self._whole, self._losses, self._end = whole, losses, time.monotonic() + _TIME_LIMIT
        self.result: FoundCauses = {"edited_lists": {}}
        #: The lost connections of rows that several edits share.
        self.lost_parts: list[LostRow] = []
        #: The old and new addresses of the edited Services, each with its Service.
        self._addresses: list[tuple[str, str]] = []

    def run(self, histories: Sequence[ModuleHistory], rows: Iterable[DescribedRow]) -> None:
        """Find the edits, and then the edit of each row."""
        for history in histories:
            if history.task.state == "present":
                self._read_objects(history)
        if "first_services" in self.result:
            return
        patches = in_order(histories)
        # On a node that is read again, each new address would look like the effect of an edit.
        again = self._whole.without_plans()
        first = [change.before for change in again.changes]
        planned = list(self._plan(again, patches))
        self.result["stray_rules"] = _stray_rules(first, planned)
        self.result["edited_entries"] = [[patch.run[0].name, entry] for step in planned for patch in step.patches
                                         if patch.kind in WITH_OBJECTS for entry in step.entries.all]
        only_patch = planned[0].patches[0] if sum(len(step.patches) for step in planned) == 1 else None
        # The pods that have left an egress entry are no drift, although its last input no longer gives them a rule.
        if only_patch and only_patch.kind in (DRIFT, STATE, OPTION) and not _may_lose_pods(only_patch):
            self.result["of_all_rows"] = PatchCause(only_patch.kind, only_patch.run[0].name, only_patch.option)
        else:
            self.result["rows"] = self._by_row(rows, first, planned)

    def _check_time(self) -> None:
        if time.monotonic() > self._end:
            raise TimeoutError(f"the search took more than {_TIME_LIMIT} seconds")

    def _read_objects(self, history: ModuleHistory) -> None:
        objects = history.new_objects
        if history.has_edited_lists is not None:
            self.result["edited_lists"][history.definition.name] = history.has_edited_lists
        if history.definition.name == "calico_masq":
            pools = items_in(objects) if objects["pools"] is None else objects["pools"]
            self.result["balancer_pools"] = valid_networks([
                value_at(pool, "spec", "cidr") for pool in mappings_among(pools)
                if value_at(pool, "spec", "allowedUses") == ["LoadBalancer"]])
        if not history.definition.has_services:
            return
        new = items_in(objects)
        self.result["service_count"] = _count_services(new)
        old = None
        if history.old_objects is not None:
            old = items_in(history.old_objects) if history.has_other_objects else new
            self._compare_services(old, new)
        elif has_no_rules([change.before for change in self._whole.changes]):
            self.result["first_services"] = _count_services(new)
        node = self._whole.node
        self.result["service_losses"] = service_losses(node, old, new, self.result.get("services", ()), self._losses,
                                                       cached_sha256(history.old_objects or {}))
        self.result["lacks_localnet"] = bool(self._losses) and _lacks_localnet(node.read(NETWORK))

    def _compare_services(self, old: Sequence[Any], new: Sequence[Any]) -> None:
        services = self.result["services"] = service_edits(old, new)
        old_names = [before for _sign, fields in services.values() for field, before, _after in fields if field == NAME]
        self._addresses = [pair for items in (old, new) for pair in services_by_address(items, {*services, *old_names})]

    def _plan(self, again: WholeRun, patches: Sequence[Patch]) -> Iterator[_PlannedPatch]:
        waiting: dict[str, list[Patch]] = defaultdict(list)
        last = {patch.run[0].name: patch for patch in patches}
        for patch in patches:
            self._check_time()
            module, before = patch.run[0].name, [change.after for change in again.changes]
            waiting[module].append(patch)
            # Planning also leaves facts for later patches.
            known = again.known_plans(module, patch.run[1]) if patch is patches[-1] else None
            try:
                plans = list(filter(None, known or plans_on(again, *patch.run)[0]))
            except (NetfilterError, ValueError):
                # A new value can be invalid beside the old value of another option.
                if patch is last[module]:
                    raise
                continue
            for plan in plans:
                again.add(plan)
            together, after = waiting.pop(module), [change.after for change in again.changes]
            if plans:
                yield _PlannedPatch(together, after, _changed_entries(before, after))

    def _by_row(self, rows: Iterable[DescribedRow], first: Sequence[RuleSet],
                planned: Sequence[_PlannedPatch]) -> dict[str, list[CausedPart]]:
        series = {states[0].family: Series(states) for states in zip(first, *(step.rules for step in planned))}
        by_row = {}
        for row, content, change in rows:
            self._check_time()
            by_row[row_key(change)] = [self._owned(row, part, planned, change, part.content is content)
                                       for part in series[row.family].parts(row, content)]
        return by_row

    def _owned(self, row: Row, part: OwnedPart, planned: Sequence[_PlannedPatch], change: dict[str, Any],
               is_whole: bool) -> CausedPart:
        if not is_whole:
            place = part.content.comparison.destinations.place_of_all(part.content.changes, row.service)
            change = describe_row(row._replace(place=place), part.content, has_chains=False)
            if part.content.needs_use:
                self.lost_parts.append((row_key(change), row, part.content))
        causes = []
        if part.step is not None:
            step = planned[part.step]
            for patch in step.patches:
                names = self._objects(patch, step, row, part.content, change) or [patch.option]
                causes += [PatchCause(patch.kind, patch.run[0].name, name) for name in names]
        return {"causes": causes, "effects": [effect.value for effect in part.effects],
                "part": None if is_whole else change}

    def _objects(self, patch: Patch, step: _PlannedPatch, row: Row, content: RowContent,
                 change: dict[str, Any]) -> list[str]:
        """Return the Services or entries of a patch that have the addresses of a row."""
        egress = list(filter(source_name_of, change.get("entries", ())))
        if _may_lose_pods(patch):
            return [entry for entry in egress if entry in content.comparison.judge.sources.before.entries]
        if patch.run[0].name == EGRESS_MODULE and patch.kind in (INSIDE, *WITH_OBJECTS):
            return egress
        if patch.kind not in WITH_OBJECTS:
            return []
        if patch.run[0].has_services:
            destinations = union(part.who.packets.destination for part in content.changes)
            return sorted({name for address, name in self._addresses if _overlaps(address, destinations, row.family)})
        if patch.run[0].name == "service_loop_block" and (blocking := _with_receivers(step.entries, row, content)):
            return blocking
        if explaining := sorted(step.entries.all.keys() & set(change.get("entries", ()))):
            return explaining
        touching = (step.entries.overlapping(end, row.family) for end in (*_ends(row, content), ANY))
        return next(filter(None, touching), [])


def _may_lose_pods(patch: Patch) -> bool:
    return patch.kind == DRIFT and patch.run[0].name == EGRESS_MODULE


def _lacks_localnet(network: Network) -> bool:
    return network.sysctls.get("net.ipv4.conf.all.route_localnet") == "0" and not any(
        link.sysctls.get("route_localnet") for link in network.links.values())


def _overlaps(network: str, addresses: Ranges, family: str) -> bool:
    return family_of(network.partition("/")[0]) == family and bool(intersect(network_ranges(network), addresses))


def _with_receivers(ranges: _Entries, row: Row, content: RowContent) -> list[str]:
    """Return the ranges with an endpoint of a row. Rules block a connection after its translation."""
    receivers = union(outcome.address for change in content.changes for outcome in (*change.before, *change.after))
    endpoints = subtract(receivers, union(change.who.packets.destination for change in content.changes))
    return ranges.overlapping(endpoints, row.family)


def _ends(row: Row, content: RowContent) -> list[Ranges]:
    """Return the clients of a row, and its destinations with their receivers. What it is listed under comes first."""
    destinations = union(change.who.packets.destination for change in content.changes)
    receivers = union(outcome.address for change in content.changes for outcome in (*change.before, *change.after))
    clients = union(change.who.packets.source for change in content.changes if not change.from_node)
    ends = [union([destinations, receivers]), clients]
    # Rules stop connections by their destination.
    is_about_clients = only(destinations) is None and not row.place.title and STOPS.isdisjoint(row.effects)
    return ends[::-1] if is_about_clients else ends


def _count_services(items: Sequence[Any]) -> int:
    """Count the Services that have an address."""
    return sum(item.get("kind") == "Service" and value_at(item, "spec", "clusterIP") not in (None, "", "None")
               for item in mappings_among(items))


def _changed_entries(before: Sequence[RuleSet], after: Sequence[RuleSet]) -> _Entries:
    old, new = entries_in(before), entries_in(after)
    return _Entries({entry for kind in {*old, *new}
                     for entry, _value in old.get(kind, {}).items() ^ new.get(kind, {}).items()})


def _stray_rules(first: Sequence[RuleSet], planned: Sequence[_PlannedPatch]) -> list[list[str]]:
    """Return chain and text of the node's rules that neither the last run nor this one has."""
    repairs = [step for step in planned if step.patches[-1].kind == DRIFT]
    return stray_rules(first, [repairs[-1].rules, planned[-1].rules]) if repairs else []
