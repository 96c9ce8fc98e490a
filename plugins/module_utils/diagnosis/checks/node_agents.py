# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns about a Node that is not ready, and about one whose kube-proxy, follower or CNI agent is gone."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...node_state.parts.follower import FOLLOWER, FollowerFault
from ...node_state.parts.host import earlier_runs_fact
from ..cause import Cause, Status
from ..check import Check
from ..followed_node import describe_follower, fix_for_follower, follower_of_services
from ..networks.all_cnis import AGENTS, KUBELET
from ..summary import Fact
from ..view import NodeView

NODE_NOT_READY = Code("node-not-ready", WARNING, "the Node is not ready, so its pods are removed from their Services",
                      "Read its conditions with kubectl describe node, and the log of its kubelet")
AGENT_GONE = Code(
    "agent-gone", WARNING, "kube-proxy or the CNI's agent does not run, or [nodenet-follow](follow.md) is "
    "stopped or fails to update the rules, so rules or routes no longer follow the cluster",
    "Start its pod or service on this node, and read why it has ended")
#: Whether each program that the node needs runs, by its title.
AGENTS_TOPIC = "agents"
_PROXY = "kube-proxy"
_CONSEQUENCE = "so the node no longer follows changes of the cluster"
_CONSEQUENCE_FOR_CALICO = "so floating IPs and Calico's other rules no longer follow changes of the cluster"


def agent_gone(title: str) -> Finding:
    """Return the finding about a program that does not run."""
    return AGENT_GONE.finding(f"{title} does not run, {_CONSEQUENCE}")


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    yield from (cause.finding() for cause in _readiness(view))
    follower = view.state.read(FOLLOWER)
    if follower and follower.fault != FollowerFault.NONE:
        consequence = _CONSEQUENCE if follower.replaces_proxy else _CONSEQUENCE_FOR_CALICO
        finding = AGENT_GONE.finding(f"{describe_follower(follower)}, {consequence}")
        yield finding._replace(fix=fix_for_follower(follower))
    if not view.state.has(AGENTS):
        return
    running = dict(_needed_programs(view))
    yield Fact(AGENTS_TOPIC, running)
    # Without a kubelet, one program may contain all others, as k3s does. The comparison of the nodes decides then.
    if KUBELET in view.state.read(AGENTS):
        yield from (agent_gone(title) for title, runs in running.items() if not runs)


def _needed_programs(view: NodeView) -> Iterator[tuple[str, bool]]:
    """Yield the title of each program, and whether it runs."""
    last_applied, *_others = view.state.facts.get(earlier_runs_fact("kube_nat_chains"), ({}, ()))
    if view.has_own_rules and not last_applied and not follower_of_services(view.state):
        yield _PROXY, bool(view.state.programs(PROXY_PROGRAMS))
    cni = view.network.cni
    if cni.agents:
        yield f"the agent of {cni.title}", bool(view.state.read(AGENTS).intersection(cni.agents))


def _readiness(view: NodeView) -> Iterator[Cause]:
    if view.network.is_ready(view.node_name) is False:
        yield Cause(NODE_NOT_READY, "the Node is not ready", outcome=Status.WORKS)


CHECK = Check("programs of the node", of_family=_of_family, of_hop=lambda hop: _readiness(hop.view),
              needs_pod_routes=False, needs_services=False)
