# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The fields of an outlook and of its causes, as a node returns them and a report reads them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, TypedDict

from ..trace.compare.traffic import TrafficEffects

#: Stands for all hosts outside the cluster in ``FoundUse.sources``.
THE_OUTSIDE = "the outside"
#: The kinds of patches, in their order. ``UNRECORDED`` has all steps but the options, if the old objects are unknown.
#: ``INSIDE`` has the nodes and the networks of pods that a run finds on the nodes, and not in the objects.
DRIFT, UNRECORDED, INSIDE, OBJECTS, STATE, OPTION, LISTS = PATCH_KINDS = (
    "drift", "unrecorded", "inside", "objects", "state", "option", "lists")
#: The kinds of ``shown_entries``, and the value of a pool whose pods are masqueraded.
FLOATING_IPS, POOLS, BLOCKED_RANGES, MASQUERADED = "floating_ips", "pools", "blocked_ranges", "masqueraded"
#: The other kinds of an outlook. It has them only if they have entries.
MAPPING_KEYS, EGRESS_ENTRIES = "mapping_keys", "egress_entries"


class PatchCause(NamedTuple):
    """An edit that changes connections. It reaches the controller as a list."""

    #: The kind of its patch, see ``review/patches.py``.
    kind: str
    module: str
    #: The option, Service or entry; empty if there is none.
    name: str


class CausedPart(TypedDict):
    """The connections and effects of a row that have the same causes."""

    causes: list[PatchCause]
    effects: list[str]
    #: Like an item of ``changes``. None for all connections of the row.
    part: dict[str, Any] | None


class UsedPath(TypedDict):
    """Tracked connections of one client that would fail if they were opened again."""

    #: Its address; empty for all clients beyond the limit.
    client: str
    #: Whether it is a pod or this node, and not a client outside.
    is_inside: bool
    connections: int
    #: The changed pools, ranges and floating IPs that have one of their ends.
    entries: list[str]
    #: Stand for the packets as they arrive and as they leave, so that other nodes' counts of them can be found.
    #: They are empty beyond the limit.
    arrives: str
    leaves: str
    #: Address and port that the client connects to; empty beyond the limit.
    destination: str


class FoundUse(TypedDict, total=False):
    """Who uses the losses of a node, and the connections that get another source."""

    #: By ``row_key`` of a row, and of each of its parts.
    paths: dict[str, list[UsedPath]]
    #: Why more connections may be lost than these.
    unknown: str
    #: The rows with packets that the node does not track.
    untracked: list[str]
    #: For the rows that are no losses: the hosts that will see another source, each with that source.
    sources: dict[str, list[tuple[str, str]]]
    #: The pools in which the node has pods.
    pools_with_pods: list[str]
    #: The names of clients by address. The controller adds them.
    names: dict[str, str]


class MissingService(TypedDict):
    """A Service that the input lacks, or of which it lacks all EndpointSlices."""

    #: The Node of each old endpoint: empty if it is unknown, and None for an address outside the cluster.
    endpoints: dict[str, str | None]
    #: The old endpoints that this node is shown not to have.
    absent: list[str]


class ServiceLosses(TypedDict):
    """The result of ``review/service_losses.py``."""

    missing: dict[str, MissingService]
    #: The ``row_key`` of the losses for which the input has no reason.
    unexplained: list[str]
    #: The number of Nodes in the input, and those with an address of this node.
    node_count: int
    own_nodes: list[str]


class FoundCauses(TypedDict, total=False):
    """The result of the search for causes."""

    #: By ``row_key``. It is missing if one edit is the cause ``of_all_rows``.
    rows: dict[str, list[CausedPart]]
    of_all_rows: PatchCause
    #: Why the search has ended early, and the traceback if that is a fault of the code.
    unfinished: str
    traceback: str
    #: The result of ``service_edits``, if the old objects are known.
    services: Mapping[str, Any]
    service_count: int
    #: The number of Services of a node that gets its first rules. There is no search then.
    first_services: int
    balancer_pools: Sequence[str]
    #: Module and name of the floating IPs, pools and ranges that change because their objects do.
    edited_entries: list[list[str]]
    #: Chain and text of the rules that no run has written.
    stray_rules: list[list[str]]
    #: Only a node with losses or new sources has it.
    use: FoundUse
    service_losses: ServiceLosses
    #: Whether a variable gives a module other entries or Services than in its last run. It is missing if unknown.
    edited_lists: dict[str, bool]
    #: Whether ``route_localnet`` is off, so that node ports on localhost do not work.
    lacks_localnet: bool
    #: The controller adds these. The missing Services that the API has not listed; their old endpoints that the export
    #: shows to be gone; and the old addresses of floating IPs at which it has a Pod.
    unlisted_services: list[str]
    unexported_endpoints: list[str]
    exported_pods: list[str]
    #: Whether the run is that of the playbook remove.
    is_removal: bool


class _WithCauses(TypedDict, total=False):
    nodenet_causes: FoundCauses


class OutlookFields(_WithCauses):
    """An outlook without the results of expectations. ``Outlook`` of the controller explains the other fields."""

    changed: bool
    #: The joint effect of the modules, if it is needed.
    traffic: TrafficEffects | None
    before: Mapping[str, Mapping[str, str]]
    after: Mapping[str, Mapping[str, str]]
    cluster_cidrs: Sequence[str]
    uplink_addresses: Sequence[str]
    addresses: Sequence[str]
    routes: Sequence[tuple[str, str]]
    has_all_routes: bool
    pods: Mapping[str, str]
    released: Sequence[str]
    pod_names: Mapping[str, str]
