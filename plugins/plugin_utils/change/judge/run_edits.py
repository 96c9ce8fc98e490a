# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a run edits on one host, and what its node has found out about that."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, cast

from ....module_utils.reconcile.outlook_fields import FoundCauses, MissingService, PatchCause
from ...common.report.groups import ModuleResult


class RunEdits(NamedTuple):
    """The facts from which ``attribution.py`` takes the cause of a loss. ``FoundCauses`` explains most of them."""

    #: The modules that change rules, and those of them that remove all.
    changing: Collection[str] = ()
    removing: Collection[str] = ()
    #: The names of the options that change.
    options: Collection[str] = ()
    #: The causes of each row, or of all. Both are missing if there was no search, or if it was cut short.
    rows: Mapping[str, Sequence[PatchCause]] = {}
    of_all_rows: PatchCause | None = None
    #: The modules in which a variable changes the entries or the Services, and those in which it is known not to.
    with_edited_lists: Collection[str] = ()
    with_same_lists: Collection[str] = ()
    #: Whether the node has compared its Services with the input, and whether it knows those that it had.
    has_compared_services: bool = False
    knows_old_services: bool = False
    is_followed: bool = False
    missing: Mapping[str, MissingService] = {}
    unexplained: Collection[str] = ()
    node_count: int = 0
    unlisted: Collection[str] = ()
    unexported: Collection[str] = ()
    exported_pods: Collection[str] = ()
    lacks_localnet: bool = False
    balancer_pools: Collection[str] = ()
    is_removal: bool = False
    #: The keys of the losses that tracked connections use; None if that is unknown.
    used: Collection[str] | None = ()
    #: The floating IPs, pools and blocked ranges that change because their input does; None if that is unknown.
    edited_entries: Collection[str] | None = None

    def may_edit(self, entry: str) -> bool:
        """Return False if the search has shown that only a repair changes an entry."""
        return self.edited_entries is None or entry in self.edited_entries

    def is_used(self, key: str) -> bool:
        """Return whether connections may use a loss."""
        return self.used is None or key in self.used

    @classmethod
    def of(cls, modules: Sequence[ModuleResult]) -> RunEdits:
        """Read the results of the modules."""
        found = cast(FoundCauses, next((module.causes for module in modules if module.causes), {}))
        changing = [module for module in modules if module.plan_sha256]
        edits = cls([module.name for module in changing], [module.name for module in changing if module.removes_all],
                    [option["name"] for module in changing for option in module.option_changes],
                    is_followed=any(module.is_followed for module in changing))
        return _with_facts(_with_search(edits, found), found)


def _with_search(edits: RunEdits, found: FoundCauses) -> RunEdits:
    rows = {key: [PatchCause(*cause) for part in parts for cause in part["causes"]]
            for key, parts in found.get("rows", {}).items()}
    if "edited_entries" in found:
        edits = edits._replace(edited_entries={entry for _module, entry in found["edited_entries"]})
    return edits._replace(rows=rows, of_all_rows=PatchCause(*found["of_all_rows"]) if "of_all_rows" in found else None)


def _with_facts(edits: RunEdits, found: FoundCauses) -> RunEdits:
    lists, losses, use = found.get("edited_lists", {}), found.get("service_losses"), found.get("use", {})
    edits = edits._replace(
        with_edited_lists=[module for module in lists if lists[module]],
        with_same_lists=[module for module in lists if not lists[module]],
        knows_old_services="services" in found or "first_services" in found,
        unlisted={*found.get("unlisted_services", ())}, unexported={*found.get("unexported_endpoints", ())},
        exported_pods={*found.get("exported_pods", ())}, lacks_localnet=found.get("lacks_localnet", False),
        balancer_pools=found.get("balancer_pools", ()),
        is_removal=found.get("is_removal", False), used=None if "unknown" in use else {*use.get("paths", ())})
    if losses is None:
        return edits
    return edits._replace(has_compared_services=True, missing=losses["missing"],
                          unexplained={*losses["unexplained"]}, node_count=losses["node_count"])
