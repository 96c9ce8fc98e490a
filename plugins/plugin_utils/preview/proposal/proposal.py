# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which earlier state the head is compared with: the cluster's objects, or these with the base applied."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.kinds import EXPORT_COMMAND
from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.messages import first_names
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import IS_ALLOCATED
from ..apply.apply import claimed_values
from ..apply.tools import Tool
from ..apply.traffic import ServiceFrontends
from ..controllers.slice_controller import EXPORT_PODS
from ..manifests.manifests import Manifests, read_manifests
from ..manifests.objects import annotations_of, key_of
from ..manifests.sources import namespace_remarks
from ..manifests.store import ObjectStore, slices_by_service
from .earlier import EarlierState, earlier_state
from .proposer import ChangeAction, Proposal, ProposedChange, apply_manifests

__all__ = ["ChangeAction", "Manifests", "Proposal", "ProposedChange", "propose", "read_manifests"]

_RENEW = f"To renew the export, run: {EXPORT_COMMAND}"
_DRIFT = "the cluster differs from the base"
_Losses = Mapping[ObjectKey, frozenset[str]]


def propose(items: list[Any], manifests: Manifests, tools: Sequence[Tool] = tuple(Tool),
            is_current: bool = False) -> Proposal:
    """Return the objects of a cluster without and with the manifests. See :func:`apply_manifests`.

    ``is_current``: the objects come from the API. If they differ from the base, that is drift, and the worse result
    counts. Otherwise they are an export that can be out of date.
    """
    if not is_current:
        items = _with_annotations_of_base(items, manifests)
    earlier = earlier_state(items, manifests, is_current)
    proposal = apply_manifests(items, manifests, tools) if is_current else _of_export(items, earlier, manifests, tools)
    if is_current and earlier.applied:
        proposal = _with_drift(proposal, earlier, manifests, tools)
    if manifests.assumes_namespace:
        proposal.remarks.extend(namespace_remarks(manifests, ObjectStore(items)))
    return proposal


def _with_annotations_of_base(items: list[Any], manifests: Manifests) -> list[Any]:
    """Give Services and Nodes the annotations that an export leaves out, so that their changes can be seen."""
    left_out = {manifest.key: {name: text for name, text in annotations_of(manifest.base).items()
                               if name not in KEPT_FIELDS[manifest.key.kind]["metadata"]["annotations"]}
                for manifest in manifests.applied if manifest.key.kind in ("Service", "Node")}
    completed = []
    for item in items:
        if (key := key_of(item)) and left_out.get(key):
            item = {**item, "metadata": {**item["metadata"], "annotations": {**left_out[key], **annotations_of(item)}}}
        completed.append(item)
    return completed


def _of_export(items: list[Any], earlier: EarlierState, manifests: Manifests, tools: Sequence[Tool]) -> Proposal:
    """Return the proposal for an export with the base applied. What its age can cause says how to renew it."""
    try:
        proposal = _from_base(earlier, manifests, tools)
    except ClusterFileError as error:
        if earlier.applied or IS_ALLOCATED in str(error):
            raise ClusterFileError(f"{error}. {_RENEW}") from None
        raise
    proposal.remarks.extend(_of_missing(earlier, manifests))
    outside = _services(proposal) - {manifest.key for manifest in manifests.base} if manifests.has_base else set()
    if lost := list(_losses(proposal, outside)):
        proposal.notes.insert(0, f"The base lacks {_titles(lost)}. A Service that was deleted since the export causes "
                                 f"a false alarm. {_RENEW}")
    if earlier.applied:
        proposal.notes.insert(0, f"The export lacks {_count(earlier)} of the base, or has an older state, so the base "
                                 f"was applied first: {_titles(earlier.applied)}. {_RENEW}")
        proposal.remarks.extend(_hidden_by_base(items, proposal, manifests, tools))
    return proposal


def _hidden_by_base(items: list[Any], shown: Proposal, manifests: Manifests, tools: Sequence[Tool]) -> list[Remark]:
    """Return what the head does to the Services that have endpoints in the export, and lose them by the base.

    The export can be recent, as when somebody has scaled a workload up. These Services then still have clients.
    """
    exported, of_base = ServiceFrontends(items), ServiceFrontends(shown.before)
    emptied = {key for key in exported.store.original("Service")
               if not all(of_base.frontends(key).values()) and exported.lost_in(of_base, key)}
    if not emptied:
        return []
    try:
        other = apply_manifests(items, manifests, tools)
    except ClusterFileError as error:
        return [Remark(RemarkLevel.UNKNOWN, _DRIFT, f"the head does not fit the export: {error}", key, change.file,
                       (key.full_name,), lacks_input=True)
                for key in sorted(emptied) for change in shown.changes if change.namespace == key.namespace]
    remarks = _of_other_result("if the export is recent", other, shown, _losses(other, emptied & _services(other)))
    return [remark for remark in dict.fromkeys([*remarks, *other.remarks])
            if remark not in shown.remarks and any(key.full_name in remark.services for key in emptied)]


def _from_base(earlier: EarlierState, manifests: Manifests, tools: Sequence[Tool]) -> Proposal:
    """Return the proposal with those placeholders of the earlier state that its changed Services have."""
    proposal = apply_manifests(earlier.items, manifests, tools)
    store = ObjectStore(earlier.items)
    slices = slices_by_service(store.original("EndpointSlice"))
    for key in _services(proposal):
        values = [*claimed_values(store.get(key)), *(
            address for item in slices.get(key, {}).values() for endpoint in mappings_among(item.get("endpoints"))
            for address in endpoint.get("addresses") or ())]
        proposal.placeholders.update({value: earlier.placeholders[value] for value in map(str, values)
                                      if value in earlier.placeholders})
    return proposal


def _with_drift(of_cluster: Proposal, earlier: EarlierState, manifests: Manifests, tools: Sequence[Tool]) -> Proposal:
    """Return the worse of the two proposals, with remarks about what only the other one loses or changes."""
    results = {"as the cluster is": of_cluster}
    # If the head fits only the cluster, the base is not restored before it.
    with suppress(ClusterFileError):
        results["if the base is restored first"] = _from_base(earlier, manifests, tools)
    losses = {case: _losses(proposal, _services(proposal)) for case, proposal in results.items()}
    worse = max(results, key=lambda case: (sum(map(len, losses[case].values())), len(_changed(results[case]))))
    shown = results.pop(worse)
    shown.notes.insert(0, f"The cluster differs from the base in {_count(earlier)}: {_titles(earlier.applied)}. The "
                          f"summary has the worse result, which is that {worse}")
    for case, other in results.items():
        only_there = {key: lost - losses[worse].get(key, frozenset()) for key, lost in losses[case].items()}
        shown.remarks.extend(list(_of_other_result(case, other, shown, only_there)))
    return shown


def _of_other_result(case: str, other: Proposal, shown: Proposal, losses: _Losses) -> Iterator[Remark]:
    files = {name: change.file for change in other.changes for name in change.services}
    for key, lost in losses.items():
        if lost:
            warning = f"{case}, clients of {key.title} fail on {first_names(sorted(lost))}"
            yield Remark(RemarkLevel.LOSS, _DRIFT, warning, key, files[key.full_name], (key.full_name,))
    changed = _changed(shown)
    for key, change in _changed(other).items():
        if key not in changed and not change.services:
            yield Remark(RemarkLevel.UNKNOWN, _DRIFT, f"{case}, {key.title} changes. That effect is not computed", key,
                         change.file)
    yield from (remark for remark in other.remarks if remark.level == RemarkLevel.LOSS and remark not in shown.remarks)


def _services(proposal: Proposal) -> set[ObjectKey]:
    return {ObjectKey("Service", *name.split("/", 1)) for change in proposal.changes for name in change.services}


def _losses(proposal: Proposal, services: set[ObjectKey]) -> _Losses:
    """Return the lost frontends of those Services that have any."""
    if not services:
        return {}
    before, after = ServiceFrontends(proposal.before), ServiceFrontends(proposal.after)
    return {key: lost for key in sorted(services) if (lost := before.lost_in(after, key))}


def _changed(proposal: Proposal) -> dict[ObjectKey, ProposedChange]:
    return {ObjectKey(*change[:3]): change for change in proposal.changes if change.action != ChangeAction.UNCHANGED}


def _of_missing(earlier: EarlierState, manifests: Manifests) -> Iterator[Remark]:
    for manifest in manifests.deleted:
        if manifest.key in earlier.missing:
            remark = manifest.remark(RemarkLevel.UNKNOWN, "deleted, but only the base has it",
                                     f"the endpoints of {manifest.key.title} are unknown. {EXPORT_PODS}")
            yield remark._replace(lacks_input=True)


def _count(earlier: EarlierState) -> str:
    return "1 object" if len(earlier.applied) == 1 else f"{len(earlier.applied)} objects"


def _titles(keys: Sequence[ObjectKey]) -> str:
    return first_names([key.title for key in keys])
