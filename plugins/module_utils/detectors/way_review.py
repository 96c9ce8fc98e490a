# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews what the plans of a run do to the ways into a node: the rows that change, and their harms."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..agent.last_input import items_in
from ..agent.last_rules import last_params
from ..cluster.inside import ClusterAddresses, FoundInside, addresses_of_cni
from ..cluster.lenient import mappings_among
from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk, add_harms
from ..ingress.filter_change import FamilyChange, FilterChange
from ..ingress.options import FilterInput
from ..ingress.pod_networks import PodNetworkChange, whole_networks
from ..messages import first_names, one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import FLOATING_IP_MODULE, INGRESS_MODULE
from ..reconcile.assumed_state import AssumedState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.result import EXPOSURE_CHANGES, INGRESS_EDITS, JOINING_NODES
from ..state_dir import StateDir
from ..trace.model.ranges import union
from . import ingress_harms
from .changed_ways import WayComparison
from .idle_entries import EntryCover, entry_covers, hidden_entries, idle_entries
from .ingress import change_of, last_entries
from .way_rows import WayRows

_ERRORS = (NetfilterError, ValueError, KeyError, OSError)


class WayReview:
    """The review of one node. Raises ``NetfilterError``."""

    def __init__(self, context: RunContext, of_filter: OwnTablePlan | None, others: Sequence[DataplanePlan] = (),
                 ports: Mapping[str, Collection[int]] = {}, mappings: object = None) -> None:
        """``context``: that of ``ingress_filter``, if it has a plan. ``others``: the plans of other modules, in order.

        ``ports``: the result of ``changed_ports`` for these. ``mappings``: that option of ``floating_ip``.
        """
        self._context, self._mappings, node = context, mappings, context.node
        self._filter: FilterChange | None = change_of(of_filter, context) if of_filter is not None else None
        self._input: FilterInput | None = of_filter.made_of if of_filter is not None else None
        self._changes = self._filter.families if self._filter else []
        last_pods = cache(self._last_pods)
        self._networks = {change: PodNetworkChange(node, change, self._input, last_pods)
                          for change in self._changes if self._input}
        states, objects = (node, AssumedState(node).after(others)), self._input.objects if self._input else ()
        self._comparisons = [WayComparison(states, change, union(self._opened(change).values()),
                                           ports.get(change.host.family), objects) for change in self._changes]
        #: Those of the families in which the filter stays as it is.
        self._further = [
            WayComparison(states, FamilyChange(node, family, (node.own_table(family),) * 2, None), (), ports[family])
            for family in node.families()
            if family in ports and all(change.host.family != family for change in self._changes)]

    def _opened(self, change: FamilyChange) -> Mapping[str, tuple[int, ...]]:
        return self._networks[change].without_pods if change in self._networks else {}

    def _last_pods(self) -> Sequence[str]:
        """Return the networks of pods of the last run. What it has not stored counts as unchanged."""
        assert self._input is not None
        options, objects, params, found = self._input.options, self._input.objects, {}, None
        with suppress(*_ERRORS):
            params = dict(last_params(INGRESS_MODULE, options.state_dir)) if self._context.node.is_live else {}
            found = FoundInside.from_kept(last_configuration(StateDir(options.state_dir), INGRESS_MODULE).kept or {})
        if not params or all(change.present for change in self._changes if change.last and change.new):
            return whole_networks((), params.get("pod_networks"), found)
        with suppress(*_ERRORS):
            objects = items_in({"cluster": params.get("cluster")})
        return whole_networks(objects, params.get("pod_networks"), found or options.inside)

    @cached_property
    def _covers(self) -> dict[str, EntryCover]:
        if not (self._input and self._input.entries):
            return {}
        mappings = self._mappings
        with suppress(*_ERRORS):
            mappings = mappings or last_params(FLOATING_IP_MODULE, self._context.options.state_dir).get("mappings")
        return entry_covers(self._comparisons, self._input.entries,
                            [str(mapping.get("external")).partition("/")[0] for mapping in mappings_among(mappings)])

    @cached_property
    def harms(self) -> list[Harm]:
        """The harms of the edits of the filter."""
        return list(self._harms()) if self._filter else []

    def _harms(self) -> Iterator[Harm]:
        comparisons, changes, options = self._comparisons, self._changes, self._context.options
        entries = self._input.entries if self._input else ()
        yield from ingress_harms.named_losses(comparisons)
        yield from ingress_harms.connected_clients(changes)
        connection = options.keep_reachable or (options.default_refusal or {}).get("connection") or {}
        if connection.get("api"):
            yield from ingress_harms.controller_kept_out(changes, connection["api"])
        for comparison in (comparison for comparison in comparisons if comparison.change in self._networks):
            yield from ingress_harms.cluster_kept_out(comparison.change, self._networks[comparison.change].kept_out())
            yield from ingress_harms.opened_networks(comparison, self._opened(comparison.change))
        yield from ingress_harms.openings(comparisons, entries)
        yield from hidden_entries(changes, entries, last_entries(self._context)[0] or ())
        yield from idle_entries(self._covers)

    def fields(self) -> dict[str, Any]:
        """Return the fields of a result."""
        fields: dict[str, Any] = {EXPOSURE_CHANGES: [row for comparison in (*self._comparisons, *self._further)
                                                     for row in WayRows(comparison).rows()]}
        if self._filter:
            fields[INGRESS_EDITS] = [{**edit._asdict(), **self._about(edit.entry)} for edit in self._filter.edits()]
            fields[JOINING_NODES] = self._joining_nodes(self._filter)
            add_harms(fields, self.harms)
        return {name: value for name, value in fields.items() if value}

    def _joining_nodes(self, change: FilterChange) -> list[str]:
        """The set of nodes also has the source addresses of pods."""
        addresses = change.joining_nodes()
        if not (addresses and self._input):
            return []
        objects, found = self._input.objects, self._input.options.inside
        of_nodes = {*ClusterAddresses.of(objects, (), found).nodes, *addresses_of_cni(objects)}
        return [address for address in addresses if address in of_nodes]

    def _about(self, entry: str) -> dict[str, Any]:
        protects, missed = self._covers.get(entry, EntryCover())
        return {"effects": [f"it does not cover {first_names(missed)}"] if missed and protects else [],
                "harms": [harm.text for harm in self.harms if harm.subject == entry], "protects": protects}


def unknown_ways(error: Exception, is_of_filter: bool) -> dict[str, Any]:
    """Return the fields if the review has failed. The comparison of traffic has the gap for other modules."""
    fields: dict[str, Any] = {}
    if is_of_filter:
        add_harms(fields, [Harm(HarmKind.INSIDE, "ingress", "the effect of the ingress entries is unknown: "
                                f"{one_line(error)}", Cause.EDIT, Risk.UNKNOWN)])
    return fields
