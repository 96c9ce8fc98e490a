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
from ...felix.service_loops.objects import IGNORED, read_service_ranges
from ...finding import NOTE, WARNING, Code, Finding
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.model import IPV4, IPV6
from ...reconcile.origin import Origin
from ...trace.evaluate.connection import connect
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, Ranges, intersect, single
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
BGP_IGNORED = Code(
    "bgp-configuration-ignored", WARNING, "a service range of the BGPConfiguration has host bits. Felix then ignores "
    "the whole object, and blocks none of its ranges", "Write each range with the first address of its network")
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


def _loops(view: NodeView, destination: Ranges = ANY) -> Iterator[Cause]:
    """Yield why Felix does not block the advertised ranges, if they contain some of these addresses."""
    objects = [item for item in view.objects if item.get("kind") == "BGPConfiguration"]
    if not objects or not has_calico(view.objects) or not calico_tables(view):
        return
    ranges = read_service_ranges(objects)[0]
    texts = [cidr.text for cidr in ranges.cidrs if cidr.network.family == view.family]
    if not intersect(view.addresses(texts), destination):
        return
    loop = f"packets to unused addresses of {', '.join(texts)} loop between the node and a router that sends them here"
    if configuration_of(view.state, view.objects, view.node_name).read("serviceloopprevention").value == DISABLED:
        yield Cause(SERVICE_LOOP, f"serviceLoopPrevention is Disabled, so {loop}", outcome=Status.WORKS)
    elif ranges.fault:
        yield Cause(BGP_IGNORED, f"{ranges.fault}. {IGNORED}: {loop}", outcome=Status.WORKS)


def _of_family(view: NodeView) -> Iterator[Finding]:
    # One Felix serves both families, and is asked with IPv4 first.
    if view.family == IPV4 or not view.cluster.ports[IPV4]:
        yield from (cause.finding() for cause in _health(view))
    yield from (cause.finding() for cause in _loops(view))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    yield from _health(hop.view)
    if hop.intent.frontend_kind != UNUSED_IP:
        return
    if hop.exchange.works:
        yield from _loops(hop.view, hop.sent.destination)
    elif calico_name((step := hop.exchange.deciding_step).chain) == CIDR_BLOCK:
        yield Cause(NO_ENDPOINTS, f"no Service has this address and port. {blocked_range(step, hop.view).text}", step,
                    fix="Check address, port and protocol. If a host has this address, narrow the blocked range")


CHECK = Check("Felix", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False, needs_services=False,
              needs_all_rules=True)
