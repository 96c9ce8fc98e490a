# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Takes over the rules of the real kube-proxy, and gives them back, while clients connect to a Service."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from pathlib import Path

import pytest
from live.changes import NODE, own_node
from live.kube_proxy import ALL_PROXIES, PROXIES, Proxy, kube_proxy, start_kube_proxy
from support.fakes.cluster_api import ClusterApi, cluster_api
from support.harness.agent import Agent
from support.harness.follower import ask, follower, write_options
from support.harness.node import Node, Result, node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import endpoint_slice, service

_SECONDS = 60


def _run(agent: Agent, api: ClusterApi, check: bool = False) -> Result:
    """Run the module without any option of kube-proxy."""
    file = agent.folder.parent / "cluster.json"
    file.write_text(json.dumps({"kind": "List", "items": list(api.objects.values())}))
    result = agent.node.module(check=check, cluster=str(file), remote_src=True, node_name=NODE, **agent.options)
    assert not result.get("failed"), result["msg"]
    return result


def _rules(one: Node) -> list[str]:
    """Return the lines of all rules. kube-proxy writes the jumps to Services in a random order."""
    return sorted("\n".join([*one.saves().values(), one.exec("nft", "-s", "list", "ruleset")]).splitlines())


def _cluster(pods: Sequence[str], version: str) -> list[dict[str, object]]:
    return [own_node(f"v{version}"), service(), endpoint_slice(*pods), service("other", clusterIP="10.96.0.11")]


@pytest.mark.parametrize("proxy", ALL_PROXIES, ids="-".join)
def test_take_over_and_give_back(proxy: Proxy, tmp_path: Path) -> None:
    with node(proxy.backend) as one:
        one.add_interface("eth0", ["192.0.2.11/24"])
        agent = Agent(one, tmp_path)
        with PodNetwork(one, 2) as network, cluster_api(one, tmp_path / "pki") as api:
            api.replace(_cluster(network.pods, proxy.version))
            with run_server(network.pod_nodes[0], "a", 8080), run_server(network.pod_nodes[1], "b", 8080):
                with kube_proxy(one, proxy, tmp_path, NODE, clusterCIDR="10.244.0.0/16"):
                    end = time.monotonic() + _SECONDS
                    while found := _run(agent, api, check=True)["diff"]:
                        assert time.monotonic() < end, found
                before = _rules(one)
                with ContinuousClient(network.client, "10.96.0.10", 80, pause=0.01) as client:
                    assert _run(agent, api)["diff"] == []
                    assert _rules(one) == before

                    # Now the rules are ours: a change of the cluster is a change of the rules.
                    api.put(service("third", clusterIP="10.96.0.12"),
                            endpoint_slice(network.pods[0], name="third-a", service_name="third"))
                    assert _run(agent, api)["diff"] != []
                    ours = _rules(one)
                    with kube_proxy(one, proxy, tmp_path, NODE, clusterCIDR="10.244.0.0/16"):
                        for _moment in range(10):
                            assert _rules(one) == ours
                            time.sleep(0.3)
                        assert _run(agent, api, check=True)["diff"] == []
                    succeeded, failed, errors = client.stop()
                assert succeeded > 100
                assert failed == 0, errors


@pytest.mark.parametrize("proxy", PROXIES, ids="-".join)
def test_kube_proxy_gets_all_ports_if_it_starts_beside_follow(proxy: Proxy, tmp_path: Path) -> None:
    """No object changes, so kube-proxy has only one attempt to open the health check node port."""
    def listeners() -> list[str]:
        lines = one.exec("ss", "-Hltnp", "sport = 32000 or sport = 10256 or sport = 10249").splitlines()
        return ["kube-proxy" if '"kube-proxy"' in line else "follow" for line in lines]

    with node(proxy.backend) as one, cluster_api(one, tmp_path / "pki") as api:
        one.add_interface("eth0", ["192.0.2.11/24"])
        agent = Agent(one, tmp_path)
        api.replace([own_node(f"v{proxy.version}"), endpoint_slice("10.244.1.5"),
                     service(type="LoadBalancer", externalTrafficPolicy="Local", healthCheckNodePort=32000)])
        # The module detects the options in the rules that kube-proxy leaves.
        with kube_proxy(one, proxy, tmp_path, NODE, clusterCIDR="10.244.0.0/16"):
            pass
        _run(agent, api)
        write_options(agent, tmp_path / "pki", healthz_bind_address="0.0.0.0:10256",
                      metrics_bind_address="127.0.0.1:10249")
        with follower(agent) as program:
            for _start in range(2):
                program.wait(lambda: set(listeners()) == {"follow"} and ask(one, 32000, "/", host="192.0.2.11")[0])
                with start_kube_proxy(one, proxy, tmp_path, NODE, clusterCIDR="10.244.0.0/16"):
                    program.wait(lambda: listeners().count("kube-proxy") >= 3 and "follow" not in listeners())
                    assert "localEndpoints" in ask(one, 32000, "/", host="192.0.2.11")[1]
                    program.wait(lambda: _run(agent, api, check=True)["diff"] == [])
