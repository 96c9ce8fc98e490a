# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges where a connection goes whose destination is not an address of a Service. ``judge.py`` does the rest."""

from __future__ import annotations

from .....module_utils.diagnosis.cause import UNCERTAIN, Cause, Status
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.checks.missing_host_ports import SIDECAR_FIX, is_only_of_sidecar
from .....module_utils.diagnosis.frontends import FLOATING_IP, HOST_PORT, POD, UNUSED_IP
from .....module_utils.diagnosis.intent import NO_ENDPOINTS, endpoint_of
from .....module_utils.diagnosis.judge import DIVERTED
from .....module_utils.diagnosis.pod_network.evidence import hidden_dataplane
from .....module_utils.diagnosis.proxy_rules import REDIRECTED
from .....module_utils.reconcile.drift import NOT_DELIVERED
from .....module_utils.trace.model.describe import describe_endpoint
from .....module_utils.trace.model.ranges import single
from .....module_utils.trace.model.rules import DNAT
from .....module_utils.trace.model.values import protocol_number

_LOOP_HINT = (". The requests leave the node. If a router leads the range of Services back to the nodes, they circle: "
              "then add it to calico_nat_service_loop_block_cidrs")
_PORTMAP_FIX = "Check that the CNI has the plugin portmap, and create the pod again"


def misdirected(hop: Hop) -> Cause | None:
    """Return a cause if a node does not send a request where its destination is, or if that cannot be told."""
    view, kind, exchange = hop.view, hop.intent.frontend_kind, hop.exchange
    if hop.intent.port:
        return None
    branch, is_local, endpoints = exchange.request.branch, exchange.request.is_local, hop.intent.endpoints or ()
    if exchange.works and (hidden := hidden_dataplane(view.network)):
        return hidden
    if not endpoint_of(view, branch.packets, endpoints):
        if branch.original:
            is_certain = kind in (POD, HOST_PORT, FLOATING_IP) and not is_local
            target = describe_endpoint(view.rules, branch.packets.destination, branch.packets.destination_port)
            return Cause(DIVERTED if is_certain else REDIRECTED, f"requests are diverted to {target}",
                         exchange.last_step(DNAT), "by", Status.FAILS if is_certain else Status.UNKNOWN,
                         fix="" if is_certain else "If that is intended, ask about this address")
        if kind == HOST_PORT and endpoints[0].node_name == view.node_name and exchange.works:
            return Cause(NOT_DELIVERED, f"no rule translates the {kind} to {endpoints[0].target}",
                         fix=_host_port_fix(hop))
    if kind == UNUSED_IP and exchange.works:
        if is_local and not view.mode.binds_cluster_ips:
            return Cause(UNCERTAIN, "no Service has this address and port, but the node itself receives the requests",
                         outcome=Status.UNKNOWN, fix="Check the program that listens there")
        return Cause(NO_ENDPOINTS, "no Service has this address and port",
                     fix="Check address, port and protocol" + ("" if is_local else _LOOP_HINT))
    return None


def _host_port_fix(hop: Hop) -> str:
    asked = hop.sent.protocol, hop.sent.destination_port
    is_of_sidecar = any(is_only_of_sidecar(pod, port.protocol, port.host_port)
                        for pod in hop.view.workloads.pods for port in pod.ports
                        if (single(protocol_number(port.protocol)), single(port.host_port)) == asked)
    return SIDECAR_FIX if is_of_sidecar else _PORTMAP_FIX
