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
from ...trace.model.ranges import intersect
from ..cause import WORKS, Cause
from ..check import Check, Hop
from ..frontends import UNUSED_IP
from ..intent import NO_ENDPOINTS
from ..policies.calico_drops import blocked_range
from ..policies.calico_pods import calico_name, calico_tables
from ..view import NodeView

FELIX_UNHEALTHY = Code(
    "felix-unhealthy", WARNING, "Felix does not answer on its health port, or is not ready. New pods, policies and "
    "nodes then get no rules and routes", "Check the log of calico-node on this node, or restart it")
SERVICE_LOOP = Code(
    "service-loop", NOTE, "Calico advertises a range for services, and does not block its unused addresses",
    "Set serviceLoopPrevention to Drop or Reject in the FelixConfiguration")


def _health(view: NodeView) -> Iterator[Cause]:
    if not view.state.programs(FELIX_PROGRAMS):
        return
    outcome, port, components = read_health(view.state, view.objects, view.node_name)
    configured = configuration_of(view.state, view.objects, view.node_name).read("healthport")
    # A FelixConfiguration that was not read may set another port.
    is_port_certain = port == configured.value and (
        configured.source != "default" or "FelixConfiguration" in kinds_read(view.objects))
    texts = {SILENT: f"Felix does not answer on its health port {port}, so it probably hangs",
             NOT_READY: f"Felix reports that it is not ready{': ' if components else ''}{', '.join(components)}",
             CLOSED: f"calico-node runs, but Felix's health port {port} is closed" if is_port_certain else ""}
    if texts.get(outcome):
        yield Cause(FELIX_UNHEALTHY, texts[outcome], outcome=WORKS)


def _unblocked_ranges(view: NodeView) -> list[str]:
    objects = [item for item in view.objects if item.get("kind") == "BGPConfiguration"]
    if not objects or not has_calico(view.objects) or not calico_tables(view) or configuration_of(
            view.state, view.objects, view.node_name).read("serviceloopprevention").value != DISABLED:
        return []
    return [cidr.text for cidr in read_bgp_configuration(objects)[0] if cidr.network.family == view.family]


def _loop(ranges: list[str]) -> Cause:
    return Cause(SERVICE_LOOP, f"serviceLoopPrevention is Disabled, so packets to unused addresses of "
                 f"{', '.join(ranges)} loop between the node and a router that sends them here", outcome=WORKS)


def _of_family(view: NodeView) -> Iterator[Finding]:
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


CHECK = Check("Felix", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False, needs_services=False)
