# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks Felix's health port, and notes advertised ranges whose unused addresses Felix does not block."""

from __future__ import annotations

from collections.abc import Iterator

from ...cluster.kinds import kinds_read
from ...cluster.reduce import has_calico
from ...felix.detect.health import CLOSED, NOT_READY, SILENT, read_health
from ...felix.detect.sources import configuration_of
from ...felix.names import CIDR_BLOCK
from ...felix.options import DISABLED
from ...felix.service_loops.objects import read_bgp_configuration
from ...finding import NOTE, WARNING, Code, Finding
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.model import IPV4, IPV6
from ...reconcile.origin import Origin
from ...trace.evaluate.connection import connect
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, intersect, single
from ...trace.model.values import address_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import Client
from ..frontends import UNUSED_IP
from ..intent import NO_ENDPOINTS
from ..judge import judge
from ..policies.calico_drops import blocked_range
from ..policies.calico_pods import calico_name, calico_tables
from ..view import NodeView

FELIX_UNHEALTHY = Code(
    "felix-unhealthy", WARNING, "Felix does not answer on its health port, or is not ready. New pods, policies and "
    "nodes then get no rules and routes", "Check the log of calico-node on this node, or restart it")
SERVICE_LOOP = Code(
    "service-loop", NOTE, "Calico advertises a range for services, and does not block its unused addresses",
    "Set serviceLoopPrevention to Drop or Reject in the FelixConfiguration")
_LOCALHOST = {IPV4: "127.0.0.1", IPV6: "::1"}


def _health(view: NodeView) -> Iterator[Cause]:
    if not view.state.programs(FELIX_PROGRAMS):
        return
    outcome, port, components = read_health(view.state, view.objects, view.node_name)
    configured = configuration_of(view.state, view.objects, view.node_name).read("healthport")
    # A FelixConfiguration that was not read may set another port.
    is_port_certain = port == configured.value and (
        configured.source is not Origin.DEFAULT or "FelixConfiguration" in kinds_read(view.objects))
    texts = {SILENT: f"Felix does not answer on its health port {port}, so it probably hangs",
             NOT_READY: f"Felix reports that it is not ready{': ' if components else ''}{', '.join(components)}",
             CLOSED: f"calico-node runs, but Felix's health port {port} is closed" if is_port_certain else ""}
    if not texts.get(outcome):
        return
    drop = None if outcome == NOT_READY else _loopback_drop(view, port)
    if drop:
        yield Cause(FELIX_UNHEALTHY, f"Felix's health port {port} cannot be asked, because {drop.evidence}",
                    outcome=Status.WORKS, fix=f"The probes of calico-node need this port. {drop.fix or drop.code.fix}")
    else:
        yield Cause(FELIX_UNHEALTHY, texts[outcome], outcome=Status.WORKS)


def _loopback_drop(view: NodeView, port: int) -> Cause | None:
    """Return what keeps the node from one of its own ports on localhost; None if a connection may pass."""
    address = address_number(_LOCALHOST[view.family])
    packets = Client(single(address), ANY).packets("tcp", address, port)
    causes = [judge(exchange, view=view) for exchange in connect(view.rules, Branch(packets), True)]
    return causes[0] if all(cause and cause.outcome == Status.FAILS for cause in causes) else None


def _unblocked_ranges(view: NodeView) -> list[str]:
    objects = [item for item in view.objects if item.get("kind") == "BGPConfiguration"]
    if not objects or not has_calico(view.objects) or not calico_tables(view) or configuration_of(
            view.state, view.objects, view.node_name).read("serviceloopprevention").value != DISABLED:
        return []
    return [cidr.text for cidr in read_bgp_configuration(objects)[0] if cidr.network.family == view.family]


def _loop(ranges: list[str]) -> Cause:
    return Cause(SERVICE_LOOP, f"serviceLoopPrevention is Disabled, so packets to unused addresses of "
                 f"{', '.join(ranges)} loop between the node and a router that sends them here", outcome=Status.WORKS)


def _of_family(view: NodeView) -> Iterator[Finding]:
    # One Felix serves both families, and is asked with IPv4 first.
    if view.family == IPV4 or not view.cluster.ports[IPV4]:
        yield from (cause.finding() for cause in _health(view))
    if ranges := _unblocked_ranges(view):
        yield _loop(ranges).finding()


def _of_hop(hop: Hop) -> Iterator[Cause]:
    yield from _health(hop.view)
    if hop.intent.frontend_kind != UNUSED_IP:
        return
    if hop.exchange.works:
        ranges = _unblocked_ranges(hop.view)
        if intersect(hop.view.addresses(ranges), hop.sent.destination):
            yield _loop(ranges)
    elif calico_name((step := hop.exchange.deciding_step).chain) == CIDR_BLOCK:
        yield Cause(NO_ENDPOINTS, f"no Service has this address and port. {blocked_range(step).text}", step,
                    fix="Check address, port and protocol. If a host has this address, narrow the advertised range")


CHECK = Check("Felix", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False, needs_services=False,
              needs_all_rules=True)
