# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which objects of the cluster the modules on this node need."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence, Sized
from functools import lru_cache
from typing import Any

from ...cluster.input import ClusterFile, node_name_of, read_input
from ...cluster.listing import RESOURCES, Resource
from ...netfilter.nftables.own_table import OWN_LISTS
from ...reconcile.owner import SERVICE_MODULE
from ..last_applied import Configuration, Params
from ..own_entries import needs_nodes

#: The objects of each kind by namespace.
Objects = Mapping[str, Mapping[str, Sequence["dict[str, Any]"]]]

#: The kinds from which each module computes its rules. The others need none. :func:`kinds_of` adds those of entries.
KINDS = {
    "kube_nat_chains": ("Service", "EndpointSlice", "Node", "ServiceCIDR"),
    "calico_masq": ("IPPool", "Node"),
    "floating_ip": ("WorkloadEndpoint", "Pod"),
    "service_loop_block": ("BGPConfiguration", "IPPool"),
    **dict.fromkeys(OWN_LISTS, ()),
}
#: ``inline_inputs`` of their options. Importing those would make each module load the code of all others.
INLINE_INPUTS = {"kube_nat_chains": ["services"], "calico_masq": ["pools"], "floating_ip": ["mappings", "objects"],
                 "service_loop_block": ["cidrs", "bgp_configuration"], **dict.fromkeys(OWN_LISTS, ["entries"])}
#: A cluster with rules always has such objects, so a list without them is held back.
ESSENTIAL_KINDS = ("Service", "EndpointSlice", "IPPool")
#: Updates do not wait for these kinds. A server may not know them, or the token may not be allowed to read them.
OPTIONAL_KINDS = ("ServiceCIDR",)

_PROXY_NAME = "service.kubernetes.io/service-proxy-name"
#: What the rules of kube-proxy need with any options.
SERVICE_RESOURCES = (
    RESOURCES["Service"]._replace(label_selector=f"!{_PROXY_NAME}"),
    RESOURCES["EndpointSlice"]._replace(label_selector=f"!service.kubernetes.io/headless,!{_PROXY_NAME}"))


def follows_cluster(configuration: Configuration) -> bool:
    """Return whether a module takes its entries from a cluster file, which live objects can replace."""
    params = configuration.params or {}
    if configuration.module not in KINDS or not params.get("cluster"):
        return False
    return not has_inline_data(configuration) or needs_nodes(params)


def kinds_of(configuration: Configuration) -> tuple[str, ...]:
    """Return the kinds whose live objects a module gets, as far as they are watched."""
    if configuration.params is None or not follows_cluster(configuration):
        return ()
    of_entries = (resource.kind for resource in _for_own_entries(configuration.params))
    return tuple(dict.fromkeys((*KINDS[configuration.module], *of_entries)))


def has_inline_data(configuration: Configuration) -> bool:
    """Return whether the options of a module list its entries."""
    params = configuration.params or {}
    return any(params.get(name) is not None for name in INLINE_INPUTS.get(configuration.module, ()))


def needed_resources(configurations: Iterable[Configuration]) -> list[Resource]:
    """Return the resources to watch, with the same selectors as kube-proxy."""
    resources: dict[str, Resource] = {}
    for one in configurations:
        if one.params is None or not follows_cluster(one):
            continue
        name = node_name_of(one.params.get("node_name"))
        if one.module == "kube_nat_chains":
            resources.update((resource.kind, resource) for resource in SERVICE_RESOURCES)
            resources.setdefault("Node", RESOURCES["Node"]._replace(field_selector=f"metadata.name={name}"))
            if one.params.get("mode") == "nftables":
                resources["ServiceCIDR"] = RESOURCES["ServiceCIDR"]
        elif one.module == "floating_ip":
            resources.update((resource.kind, resource) for resource in _for_floating_ips(one, name))
        elif one.module in OWN_LISTS:
            resources.update((resource.kind, resource) for resource in _for_own_entries(one.params))
        else:
            resources.update((kind, RESOURCES[kind]) for kind in KINDS[one.module] if kind != "Node")
            if one.params.get("exclusions") == "pools_and_hosts":
                resources["Node"] = RESOURCES["Node"]
    return list(resources.values())


def _for_floating_ips(configuration: Configuration, node: str) -> list[Resource]:
    params, has_entries = configuration.params or {}, has_inline_data(configuration)
    if not has_entries and _has_workload_endpoints(params):
        return [RESOURCES["WorkloadEndpoint"]]
    if params.get("enabled") is False:
        # The module ignores Pods, so the node needs no right to read them.
        return []
    if has_entries:
        return _for_own_entries(params)
    return [RESOURCES["Pod"]._replace(field_selector=f"spec.nodeName={node}")]


def _for_own_entries(params: Params) -> list[Resource]:
    """Return the resources for the mappings and entries that the options list."""
    if not needs_nodes(params):
        return []
    return [RESOURCES["Node"], *([RESOURCES["IPPool"]] if "IPPool" in _kinds_in(params["cluster"]) else [])]


def own_node_name(configurations: Iterable[Configuration]) -> str:
    """Return the name of this node, as the first module that follows the cluster has it; empty without one."""
    return next((node_name_of(one.params.get("node_name")) for one in configurations
                 if one.params is not None and follows_cluster(one)), "")


def applied_objects(configurations: Sequence[Configuration], log: Callable[[str], None]) -> list[dict[str, Any]]:
    """Return the essential objects and the Nodes that were applied last, to recognise what a list lacks."""
    for one in configurations:
        if one.params is not None and follows_cluster(one) and one.module == "kube_nat_chains":
            try:
                return [item for item in _read(one.params) if item["kind"] in (*ESSENTIAL_KINDS, "Node")
                        and _PROXY_NAME not in (item["metadata"].get("labels") or ())]
            except (ValueError, KeyError, TypeError) as error:
                log(f"warning: the cluster file that was applied last cannot be read: {error}")
    return []


def has_all_nodes(nodes: Sized) -> bool:
    """Return whether the Nodes of a follower are certain to be all. For the Services, it watches only its own."""
    return len(nodes) > 1


def applied_nodes(configuration: Configuration) -> list[dict[str, Any]]:
    """Return the Nodes in the cluster file of a configuration; none if it cannot be read."""
    try:
        return [item for item in _read(configuration.params or {}) if item["kind"] == "Node"]
    except (ValueError, KeyError, TypeError):
        return []


def is_applied_kind(kind: str, configurations: Iterable[Configuration]) -> bool:
    """Return whether a module may have rules from objects of a kind in its cluster file."""
    return any(kind in _kinds_in(applied.params["cluster"]) for applied in configurations
               if applied.params and kind in kinds_of(applied))


@lru_cache(maxsize=len(KINDS))
def _kinds_in(path: str) -> frozenset[str]:
    """Return the kinds that have objects in a stored cluster file, which never changes; all if it cannot be read."""
    try:
        return frozenset(item["kind"] for item in read_input(ClusterFile(path), []))
    except (ValueError, KeyError, TypeError):
        return frozenset(RESOURCES)


def _has_workload_endpoints(params: Params) -> bool:
    try:
        return any(item.get("kind") == "WorkloadEndpoint" for item in _read(params))
    except (ValueError, AttributeError):
        return False


def _read(params: Params) -> list[Any]:
    return read_input(ClusterFile(params["cluster"]), [])


def followed_proxy(configurations: Iterable[Configuration]) -> Configuration | None:
    """Return the configuration for the rules of Services, if it reads a cluster file."""
    return next(filter(follows_cluster, (stored for stored in configurations if stored.module == SERVICE_MODULE)), None)
