# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the causes of those drops in Calico's chains that no policy asks for."""

from __future__ import annotations

import re

from ...felix.names import CIDR_BLOCK
from ...finding import BROKEN, Code
from ...netfilter.kernel.backend import LEGACY_SUFFIX
from ...trace.evaluate.connection import Exchange
from ...trace.model.packets import Step
from ...trace.model.ranges import only_interface
from ..cause import UNCERTAIN, Cause, Status
from ..intent import RESTRICTED
from ..view import NodeView
from .calico_comments import endpoint_chain, policy_chain, read_denial
from .calico_pods import calico_name, live_table, local_pods
from .titles import address_in

POD_NOT_PROGRAMMED = Code(
    "pod-not-programmed", BROKEN, "Felix has written no chains for a pod, so Calico drops all its packets",
    "Check the log of calico-node on this node and its connection to the API server or Typha, or restart it")
OLD_CALICO_CHAINS = Code(
    "old-calico-chains", BROKEN, "chains that Felix wrote before it changed its backend or dataplane drop packets",
    "Delete Calico's chains in the named place only, or reboot the node")
ADVERTISED_RANGE = Code(
    "advertised-range", BROKEN, "Calico's rules drop forwarded packets to blocked service ranges, and one of these "
    "covers nodes, pods or endpoints", "Narrow the range in calico_nat_service_loop_block_cidrs, or among the service "
    "ranges that Calico advertises")

#: The chains that find the chain of a pod. They drop the packets of all other interfaces of Calico.
dispatch_chain = re.compile(r"cali-(?:(from|to)-wl-dispatch|(?:set|from)-endpoint-mark)").match
_blocked_range = re.compile(r"(?:-d|daddr) (\S+)").search
#: Rules in the chain of an endpoint that come before its policies.
_FIXED_RULES = ("encapped packets", "--ctstate INVALID", "ct state invalid", "admin disabled")


def calico_drop(drop: Cause, view: NodeView | None, exchange: Exchange, is_essential: bool) -> Cause | None:
    """Return the cause of a drop in a chain of Calico; None if a policy has decided.

    ``drop``: the result of ``drop_of``. ``is_essential``: each pod needs this connection.
    """
    step = exchange.deciding_step
    chain = calico_name(step.chain)
    if view and (old := old_chains(view, step)):
        return old._replace(in_reply=drop.in_reply)
    if dispatch_chain(chain):
        return _unknown_interface(drop, view, exchange)
    if chain == CIDR_BLOCK:
        return blocked_range(step, view)._replace(in_reply=drop.in_reply)
    if "DefaultEndpointToHostAction" in step.rule:
        return drop._replace(code=drop.code if is_essential else RESTRICTED,
                             fix="Set Felix's defaultEndpointToHostAction to Return, and accept only this port "
                                 "from pods in the chain INPUT. Accept would open all ports of the node to them")
    if drop.in_reply and "VXLAN" in step.rule:
        # This concerns only a client that happens to have the port of the tunnel.
        return drop._replace(code=UNCERTAIN)
    if "from non-" in step.rule:
        return drop._replace(fix="Felix accepts tunnel packets only from the addresses that Calico has for the nodes. "
                                 "Check the Node's annotation projectcalico.org/IPv4Address, and calico-node here")
    if by_profile := _without_policy(drop, view, exchange):
        return by_profile
    is_of_policies = policy_chain(chain) or endpoint_chain(chain)
    return None if is_of_policies and not any(text in step.rule for text in _FIXED_RULES) else drop


def _without_policy(drop: Cause, view: NodeView | None, exchange: Exchange) -> Cause | None:
    """Return a cause if the profiles of an endpoint have decided."""
    step, branch = exchange.deciding_step, exchange.last.branch
    cause = drop._replace(code=RESTRICTED, fix="No policy selects this endpoint, and no profile allows the "
                                               "connection. Allow it in a policy, unless that is intended")
    if calico_name(step.chain).startswith(("cali-pri-", "cali-pro-")):
        return cause
    if view is None or "no profiles matched" not in step.rule:
        return None
    denial = read_denial(view, branch.all_steps(), branch.packets)
    if denial.policies:
        return None
    if denial.host_interface:
        return cause._replace(fix=f"No policy selects the host endpoint {denial.host_interface}. If this is not "
                                  f"intended, allow the connection {denial.where_to_allow}")
    return cause


def old_chains(view: NodeView, step: Step) -> Cause | None:
    """Return a cause if a rule is one of Calico's in a filter table that Felix no longer writes."""
    live = live_table(view)
    if not live or step.table == live or not step.table.startswith(("filter", "ip calico", "ip6 calico")):
        return None
    old_place, live_place = (_place(view, table) for table in (step.table, live))
    return Cause(OLD_CALICO_CHAINS, f"old chains of Calico in {old_place} drop the packets of pods. Felix now writes "
                 f"to {live_place}", step, fix=f"Delete Calico's chains only in {old_place}, or reboot the node")


def blocked_range(step: Step, view: NodeView | None) -> Cause:
    """Return the cause for a rule of the chain that prevents service loops."""
    match = _blocked_range(step.rule)
    text = f"Calico drops forwarded packets to {match[1] if match else 'this address'} in {CIDR_BLOCK}"
    if view and any(item.get("kind") == "BGPConfiguration" for item in view.objects):
        return Cause(ADVERTISED_RANGE, f"{text}, because its BGPConfiguration advertises that range for services", step,
                     fix="Narrow the range in the BGPConfiguration default")
    return Cause(ADVERTISED_RANGE, f"{text}, which blocks unused service addresses", step)


def _place(view: NodeView, table: str) -> str:
    if not table.startswith("filter"):
        return f"the nftables table {table}"
    backends = [name for name, dump in view.state.dumps(view.family).items() if "filter" in dump.tables]
    return f"the iptables backend {'legacy' if table.endswith(LEGACY_SUFFIX) else max(backends)}"


def _unknown_interface(drop: Cause, view: NodeView | None, exchange: Exchange) -> Cause:
    packets = exchange.last.branch.packets
    is_incoming = "-to-wl-" in exchange.deciding_step.chain
    interface = only_interface(packets.out_interface if is_incoming else packets.in_interface)
    if view is None or interface is None:
        return drop._replace(code=UNCERTAIN, outcome=Status.UNKNOWN, preposition="",
                             text="Calico drops the packets if they use an interface that Felix has not programmed")
    pod = next((local.pod for local in local_pods(view) if local.interface == interface), None)
    title = pod.title if pod else address_in(view, packets.destination if is_incoming else packets.source)
    text = f"Felix has not programmed the pod {title}, so Calico drops its packets as those of the unknown interface "
    if pod and not view.workloads.is_due(pod):
        return drop._replace(code=UNCERTAIN, outcome=Status.UNKNOWN, preposition="", fix="Ask again in a minute",
                             text=f"{text}{interface}. The pod is just starting or ending")
    return drop._replace(code=POD_NOT_PROGRAMMED, preposition="", text=text + interface)
