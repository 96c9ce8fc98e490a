# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the kinds that were read are enough for a verdict about the rules of a module.

A run that writes refuses only if it would remove rules. An audit needs more, because rules can also be missing.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import (
    WORKLOAD_KINDS,
    describe_missing,
    kinds_read,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import ALL_POOLS, NAT_OUTGOING
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import POOLS_AND_HOSTS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.unread import has_rule
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import NFTABLES, PRIMARY
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import Detection

#: These modules refuse to write without objects of some kinds, even if the kinds were read.
_REFUSE_EMPTY = ("kube_nat_chains", "calico_masq")


def with_checked_kinds(module: str, found: Detection, context: RunContext) -> Detection:
    """Return a detection with ``not_compared`` if a needed kind was not read. Otherwise, empty kinds are allowed."""
    params, objects = found.params, found.objects
    if found.not_compared or objects is None or params["state"] != "present" or params.get("allow_empty"):
        return found
    read = kinds_read(objects)
    unread = [kind for kind in _needed_kinds(module, found, read, context) if kind not in read]
    if unread:
        return found._replace(not_compared=describe_missing("the input", unread, objects))
    return found._replace(params={**params, "allow_empty": True}) if module in _REFUSE_EMPTY else found


def _needed_kinds(module: str, found: Detection, read: set[str], context: RunContext) -> Iterator[str]:
    params = found.params
    if module == "kube_nat_chains":
        yield from ("Service", "EndpointSlice")
        if "Node" not in read and _depends_on_node(params, found.objects or ()):
            yield "Node"
    elif module == "calico_masq":
        yield "IPPool"
        if params["exclusions"] == POOLS_AND_HOSTS and not params["hosts"]:
            yield "Node"
        # The newest version is the default, and it has another name for this set.
        is_default = (found.options or {}).get("calico_version", {}).get("source") == "default"
        if is_default and has_rule(context, NAT_OUTGOING, ALL_POOLS):
            yield "ClusterInformation"
    elif module == "floating_ip" and params["enabled"] and read.isdisjoint(WORKLOAD_KINDS):
        yield "Pod"
    elif module == "service_loop_block" and "IPPool" not in read:
        # Most clusters with Calico have no BGPConfiguration. With IPPools, it counts as read if the node agrees.
        yield "BGPConfiguration"


def _depends_on_node(params: Mapping[str, Any], objects: Sequence[Any]) -> bool:
    """Return whether kube-proxy's rules depend on the address or the zone in the Node object."""
    if PRIMARY in (params["nodeport_addresses"] or ([PRIMARY] if params["mode"] == NFTABLES else ())):
        return True
    for item in _mappings(objects):
        if any(spec.get("loadBalancerSourceRanges") for spec in _mappings([item.get("spec")])):
            return True
        if params["node_labels"] is None and any(one.get("hints") for one in _mappings(item.get("endpoints"))):
            return True
    return False


def _mappings(values: Any) -> list[dict[str, Any]]:
    """Return the dictionaries in a list. The module reports other values."""
    return [value for value in values if isinstance(value, dict)] if isinstance(values, list) else []
