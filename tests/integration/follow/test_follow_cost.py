# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The program that follows a cluster leaves out work that cannot find anything, and no other work."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.fakes.cluster_api import ClusterApi
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.follower import Follower, apply_cluster, followed_cluster, follower
from support.packets.flows import flows, make_flow
from support.samples.builders import Object, endpoint_slice, kubernetes_node, service

DNS = "10.96.0.10"
UDP = [{"name": "dns", "port": 53, "protocol": "UDP"}]


def dns_slice(*pods: str) -> Object:
    """Return the EndpointSlice of the UDP Service."""
    return {**endpoint_slice(*pods, name="dns-a", service_name="dns"), "ports": UDP}


CLUSTER = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5"),
           service(name="dns", ports=UDP, clusterIP=DNS), dns_slice("10.244.1.7", "10.244.1.8")]


@pytest.fixture
def api(nft_agent: Agent) -> Iterator[ClusterApi]:
    """A cluster whose rules are applied. The program makes no periodic check during a test."""
    with followed_cluster(nft_agent, CLUSTER, sync_period=3600) as server:
        yield server


def change(program: Follower, api: ClusterApi, item: Object) -> str:
    """Change an object, and return the log of its update."""
    known, updates = len(program.log), program.log.count(" changed")
    api.put(item)
    program.wait_for_log(" changed", updates + 1)
    return program.log[known:]


def udp_flows(agent: Agent) -> list[str]:
    """Return the flows without those to the API server."""
    return [flow for flow in flows(agent.node) if flow.startswith("udp")]


def test_stale_flows_are_deleted_and_counted(nft_agent: Agent, api: ClusterApi) -> None:
    with follower(nft_agent) as program:
        program.wait_for_update()
        change(program, api, endpoint_slice("10.244.1.6"))
        for pod in ("10.244.1.7", "10.244.1.8") * 3:
            make_flow(nft_agent.node, "udp", DNS, pod, 53)
        assert "3 flows" in change(program, api, dns_slice("10.244.1.7"))
        assert udp_flows(nft_agent) == [f"udp {DNS} > 10.244.1.7"] * 3


def test_any_update_deletes_flows_that_began_while_rules_were_missing(nft_agent: Agent, api: ClusterApi) -> None:
    with follower(nft_agent) as program:
        program.wait_for_update()
        change(program, api, endpoint_slice("10.244.1.6"))
        saved = nft_agent.node.save("ipv4")
        nft_agent.node.iptables("-t", "nat", "-F")
        make_flow(nft_agent.node, "udp", DNS, DNS, 53)
        nft_agent.node.load("ipv4", saved, flush=True)
        change(program, api, endpoint_slice("10.244.1.9"))
        assert udp_flows(nft_agent) == []


def test_the_table_is_read_again_only_if_another_program_has_changed_it(
        nft_agent: Agent, api: ClusterApi, tmp_path: Path) -> None:
    shims = Shims(tmp_path / "shims")
    shims.add("nft", 'echo "$*" >> $HERE/calls; exec $REAL "$@"')
    apply_cluster(nft_agent, CLUSTER, mode="nftables")
    with follower(nft_agent, shims.environment) as program:
        program.wait_for_update()
        change(program, api, endpoint_slice("10.244.1.6"))
        known = len(shims.log("calls"))
        nft_agent.node.exec("nft", "add table ip other")
        change(program, api, endpoint_slice("10.244.1.9"))
        assert shims.log("calls")[known] == "-f -"

        nft_agent.node.exec("nft", "flush map ip kube-proxy service-ips")
        change(program, api, endpoint_slice("10.244.1.10"))
        assert DNS in nft_agent.node.exec("nft", "list map ip kube-proxy service-ips")
