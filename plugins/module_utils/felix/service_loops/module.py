# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``service_loop_block``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import ClusterFile, read_input_by_kind
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import describe_missing
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.detect import detect
from ansible_collections.metal.nodenet.plugins.module_utils.felix.fields import network_of
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.module import state_provider
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import ServiceLoopOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.chains import (
    absent_state,
    desired_state,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import (
    read_bgp_configuration,
    read_cidrs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_address
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import ModuleDefinition
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.dataplane import IptablesDataplane


def build(params: dict[str, Any], objects: Sequence[Any] | None, context: RunContext) -> IptablesDataplane:
    """Return the states for the module's parameters. Raises ``ValueError`` for invalid input.

    ``objects``: those in the cluster file, if the caller has read them.
    """
    options = ServiceLoopOptions.from_params(params)
    warnings: list[str] = []
    configurations = params["bgp_configuration"]
    pool_objects = [{"cidr": one} if isinstance(one, str) else one for one in params["pools"]]
    cluster = ClusterFile.from_params(params)
    if cluster:
        found = read_input_by_kind(cluster, objects, ("BGPConfiguration", "IPPool"), warnings)
        configurations = found["BGPConfiguration"]
        pool_objects += found["IPPool"]
        if not configurations and not pool_objects:
            missing = describe_missing(f"cluster: {cluster.path}", ["BGPConfiguration", "IPPool"])
            raise ValueError(f"{missing}. This run would remove all rules of this module. If you want that, set state: "
                             "absent")
    if configurations is None:
        cidrs, cidr_warnings = read_cidrs(params["cidrs"] or ())
    else:
        cidrs, cidr_warnings = read_bgp_configuration(
            configurations if isinstance(configurations, list) else [configurations])
    pools, pool_warnings = read_pools(pool_objects)
    pool_networks = [pool.network for pool in pools]
    addresses = context.node.addresses()
    node_networks = [network_of(parse_address(address)) for address in addresses]
    return state_provider(
        context.node, params["families"],
        lambda family, _random_fully: desired_state(cidrs, options, family, pool_networks, node_networks),
        lambda family: absent_state(family, options), [*warnings, *cidr_warnings, *pool_warnings])


SERVICE_LOOP_BLOCK = ModuleDefinition("service_loop_block", ("filter",), build, absent_state, detect=detect)
