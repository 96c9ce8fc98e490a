# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``floating_ip``."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import chain
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import (
    ClusterFile,
    node_name_of,
    objects_by_kind,
    read_input,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import WORKLOAD_KINDS
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.mistakes import inline_mistakes
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.detect import detect
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.chains import (
    absent_state,
    desired_state,
    stale_flows,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.objects import (
    node_address_warnings,
    read_endpoints,
    read_mappings,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.module import state_provider
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import FIP_SNAT
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import FloatingIPOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.unread import refuse_loss
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import DesiredState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import ModuleDefinition
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.dataplane import IptablesDataplane


def build(params: dict[str, Any], objects: Sequence[Any] | None, context: RunContext) -> IptablesDataplane:
    """Return the states for the module's parameters. Raises ``ValueError`` for invalid input.

    ``objects``: those in the cluster file, if the caller has read them.
    """
    options = FloatingIPOptions.from_params(params)
    warnings: list[str] = []
    endpoints = params["objects"]
    cluster = ClusterFile.from_params(params)
    if cluster:
        objects = read_input(cluster, warnings) if objects is None else objects
        endpoints = list(chain.from_iterable(objects_by_kind(objects, ("WorkloadEndpoint", "Pod")).values()))
    if endpoints:
        node_name = node_name_of(params["node_name"])
        floating_ips, object_warnings = read_endpoints(endpoints, node_name)
    else:
        floating_ips, object_warnings = read_mappings(params["mappings"] or ())
    if cluster or endpoints:
        _refuse_loss(params, (objects or ()) if cluster else endpoints, context)
    warnings += [*inline_mistakes("objects", params["objects"] or ()),
                 *node_address_warnings(floating_ips, context.node.addresses())]

    def desired(family: str, random_fully: bool) -> tuple[DesiredState, list[str]]:
        return desired_state(floating_ips, replace(options, random_fully=random_fully), family)

    provider = state_provider(context.node, params["families"], desired, lambda family: absent_state(family, options),
                              [*warnings, *object_warnings])
    return provider._replace(stale_flows=stale_flows) if params["conntrack_cleanup"] else provider


def _refuse_loss(params: dict[str, Any], objects: Sequence[Any], context: RunContext) -> None:
    # If floating IPs are disabled, only the virtual machines of OpenStack have any.
    if params["enabled"] or params["metadata_address"]:
        refuse_loss(params, context, "objects", objects, WORKLOAD_KINDS if params["enabled"] else ("WorkloadEndpoint",),
                    (FIP_SNAT, ""), "This run would remove all floating IPs of this node")


FLOATING_IP = ModuleDefinition("floating_ip", ("nat",), build, absent_state, detect=detect)
