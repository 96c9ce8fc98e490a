# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The part of the judge that concerns kube-proxy's own rules. An audit compares these rules instead."""

from __future__ import annotations

from ..finding import NOTE, Code
from ..finding import UNKNOWN as UNKNOWN_SEVERITY
from ..kube_proxy.checks import EXTERNAL_IPS_OFF
from ..kube_proxy.options import IPTABLES
from ..kube_proxy.other_proxies import replacing_proxies
from ..netfilter.model import IPV4
from ..node_state.parts.listeners import NODE_LISTENERS
from ..reconcile.drift import NOT_DELIVERED, NOT_MASQUERADED
from ..trace.evaluate.connection import Exchange
from ..trace.model.describe import describe_endpoint
from ..trace.model.ranges import Ranges, intersect
from ..trace.model.rules import DNAT, DROP, REJECT
from ..trace.model.values import LOOPBACK
from .cause import NOT_DIAGNOSED, Cause, Status
from .clients import OTHER_NODES, OUTSIDE
from .drops import BLOCKED, drop_of
from .followed_node import fix_for_follower, follower_of_services
from .frontends import CLUSTER_IP, EXTERNAL_IP, NODE_PORT
from .intent import Intent, endpoint_of, refusal
from .networks.all_cnis import without_leftovers
from .view import LOCAL_POD, NodeView

OTHER_PROXY = Code("other-proxy", UNKNOWN_SEVERITY,
                   "the node has Cilium or another proxy, and neither kube-proxy nor its service rules",
                   "Check services with the tools of that proxy")
REDIRECTED = Code("redirected", NOTE, "a rule sends requests to the node itself, or takes an external IP",
                  "Delete the rule, unless it belongs to a proxy or a load balancer")


def _fix_for_writer(view: NodeView) -> str:
    """Return the fix for wrong rules of services, which names the program that is meant to write them."""
    follower = follower_of_services(view.state)
    fix = fix_for_follower(follower) if follower else (
        "Check that kube-proxy runs there and reaches the API server. After a flush, restart it")
    return f"{fix}. metal.nodenet.verify shows what differs"


def unknown_translation(exchange: Exchange, intent: Intent) -> Cause | None:
    """Return a cause if it is unknown where a request goes, or whether that is an endpoint."""
    view, branch = intent.view, exchange.request.branch
    if branch.original and intent.endpoints is None and exchange.works:
        return Cause(NOT_DIAGNOSED, f"requests go to {_target(exchange, intent)}, but the endpoints of the Service "
                     "were not read", exchange.last_step(DNAT), outcome=Status.UNKNOWN,
                     fix="Export the cluster with its EndpointSlices")
    if branch.original or intent.client_kind == OTHER_NODES:
        return None
    text = f"no rule translates the {intent.frontend_kind}, but {{}} can, which is not evaluated"
    if not view.mode.translates_with_rules and view.state.virtual_servers() is None:
        return Cause(NOT_DIAGNOSED, text.format("IPVS"), outcome=Status.UNKNOWN, fix="Save the output of ipvsadm -Sn")
    proxies = without_leftovers(replacing_proxies(view.state), view.state)
    return Cause(OTHER_PROXY, text.format(proxies[0].name), outcome=Status.UNKNOWN) if proxies else None


def _on_loopback(exchange: Exchange, intent: Intent) -> Cause | None:
    """Return a cause if kube-proxy is not meant to translate a node port on the loopback address of a request."""
    view, packets = intent.view, exchange.request.branch.packets
    if not intent.port or not intersect(packets.destination, LOOPBACK[view.family]):
        return None
    address = view.rules.address_text(packets.destination[0])
    if exchange.works and any(listener[:2] == (intent.port.key.protocol, intent.port.node_port)
                              and listener.accepts(address) for listener in view.state.read(NODE_LISTENERS)):
        return Cause(REDIRECTED, f"no rule translates the node port on {address}, but a program listens there",
                     outcome=Status.UNKNOWN, fix="Check that it is kube-proxy: `ss -lntup`")
    fix = "Connect to the node's own address or to the cluster IP"
    if view.mode.name != IPTABLES:
        reason = f"in {view.mode.name} mode"
    elif view.family != IPV4:
        reason = "for IPv6"
    elif not view.options.serves_localhost(IPV4):
        reason = "with its options localhostNodePorts and nodePortAddresses"
        fix += ", or change these options"
    else:
        return None
    return Cause(NOT_DELIVERED, f"{reason}, kube-proxy translates no node port on the loopback address {address}",
                 fix=fix)


def undelivered(exchange: Exchange, intent: Intent) -> Cause | None:
    """Return a cause if kube-proxy's rules refuse a request, or do not lead it to an endpoint."""
    view, branch, kind = intent.view, exchange.request.branch, intent.frontend_kind
    if kind == EXTERNAL_IP and not view.options.version.serves_external_ips and not branch.original:
        return Cause(EXTERNAL_IPS_OFF, "kube-proxy serves no external IP, because its feature gate "
                     "AllowServiceExternalIPs is off")
    source = branch.with_original_source().packets.source
    if not exchange.works:
        return _dropped(exchange, intent, source)
    is_local = exchange.request.is_local
    if endpoint_of(view, branch.packets, intent.endpoints or ()):
        return None
    if branch.original:
        return Cause(NOT_DELIVERED, f"requests go to {_target(exchange, intent)}, which is not an endpoint of the "
                     "Service", exchange.last_step(DNAT), "because of", Status.UNKNOWN if is_local else Status.FAILS,
                     fix=_fix_for_writer(view))
    if not is_local and intersect(branch.packets.destination, view.node_addresses):
        # The node that has the address translates it.
        return None
    if is_local and kind == CLUSTER_IP and not view.mode.binds_cluster_ips:
        return Cause(REDIRECTED, "the node itself receives requests for the cluster IP", outcome=Status.UNKNOWN,
                     fix="Check the program that listens there, such as node-local DNS")
    return refusal(intent, source) or _untranslated(exchange, intent)


def _dropped(exchange: Exchange, intent: Intent, source: Ranges) -> Cause | None:
    """Return a cause if a request is dropped that no rule has translated."""
    view, drop, step = intent.view, drop_of(exchange), exchange.deciding_step
    if exchange.request.branch.original or intent.client_kind == OTHER_NODES or drop.code != BLOCKED or (
            step.effect not in (DROP, REJECT)):
        return None
    is_own = view.is_own(step.table, step.chain)
    if not (is_own or _lacks_translation(exchange, intent)):
        return None
    if refused := refusal(intent, source):
        return refused._replace(step=step) if is_own else refused
    if not is_own:
        # A blocked range or a firewall drops all that is left. With the missing rule, it would see other packets.
        return _untranslated(exchange, intent)
    return _on_loopback(exchange, intent) or drop._replace(code=NOT_DELIVERED, fix=_fix_for_writer(view))


def _lacks_translation(exchange: Exchange, intent: Intent) -> bool:
    """Return whether a dropped request has passed the place where this node should have translated it."""
    view, step, destination = intent.view, exchange.deciding_step, exchange.request.branch.packets.destination
    if exchange.later or view.rules.hook_of(step) in ("INGRESS", "PREROUTING") or (
            step.hook == "OUTPUT" and "filter" not in step.table):
        return False
    if intersect(destination, view.rules.local):
        # IPVS translates after the chain INPUT, and a DNS cache can have a cluster IP.
        return view.mode.translates_with_rules and intent.frontend_kind != CLUSTER_IP
    return not intersect(destination, view.node_addresses)


def _untranslated(exchange: Exchange, intent: Intent) -> Cause:
    kind = intent.frontend_kind
    option = ("the option nodeport_addresses" if follower_of_services(intent.view.state)
              else "kube-proxy's option nodePortAddresses")
    hint = f". Also check {option}" if kind == NODE_PORT else ""
    return _on_loopback(exchange, intent) or Cause(NOT_DELIVERED, f"no rule translates the {kind}",
                                                   fix=_fix_for_writer(intent.view) + hint)


def unmasqueraded(exchange: Exchange, intent: Intent) -> Cause | None:
    """Return a cause if a request from outside is translated and sent on with its own source."""
    branch = exchange.request.branch
    if intent.client_kind != OUTSIDE or intent.endpoint_kind == LOCAL_POD or exchange.request.is_local or (
            branch.new_source or not branch.original):
        return None
    return Cause(NOT_MASQUERADED, "requests are not masqueraded, so replies bypass this node", in_reply=True,
                 fix="Check kube-proxy's option clusterCIDR. metal.nodenet.verify shows whether its rules differ")


def _target(exchange: Exchange, intent: Intent) -> str:
    packets = exchange.request.branch.packets
    return describe_endpoint(intent.view.rules, packets.destination, packets.destination_port)
