# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the program that follows a cluster knows after a restart, and what it does when objects disappear."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.fakes.cluster_api import PATHS, cluster_api
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, ask, followed_cluster, follower, write_options
from support.harness.node import node
from support.samples.builders import Object, endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow

NODE = kubernetes_node("node-1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}])
PORTS = {"healthz_bind_address": "0.0.0.0:10256", "metrics_bind_address": "127.0.0.1:10249"}


def cluster(prefix: str) -> list[Object]:
    """Return the Node and four Services."""
    return [NODE, *(item for number in range(4) for item in (
        service(name=f"{prefix}{number}", clusterIP=f"10.96.1.{number + 1}"),
        endpoint_slice("10.244.1.5", name=f"{prefix}{number}-a", service_name=f"{prefix}{number}")))]


def test_after_a_reboot_a_list_is_compared_with_what_was_followed(nft_agent: Agent, tmp_path: Path) -> None:
    saved = nft_agent.folder / "follow/followed.json"
    with followed_cluster(nft_agent, cluster("old"), sync_period=0.5, loss_confirmation_period=3600) as api:
        with follower(nft_agent) as program:
            program.wait(saved.exists)
            api.replace(cluster("new"))
            program.wait(lambda: '"name":"new3"' in saved.read_text())
        with node() as rebooted, cluster_api(rebooted, tmp_path / "pki", api):
            agent = nft_agent.on(rebooted)
            agent.ok("restore")
            with follower(agent) as program:
                program.wait_until_current(api)
                assert "lacks" not in program.log


def test_a_loss_is_shown_while_it_is_held_back_and_applied_when_confirmed(nft_agent: Agent, tmp_path: Path) -> None:
    one = nft_agent.node
    with followed_cluster(nft_agent, cluster("old"), loss_confirmation_period=3600, **PORTS) as api:
        api.replace(cluster("new"))
        with follower(nft_agent) as program:
            program.wait_for_log("lacks 4 of 4")
            status, body = ask(one, 10256, "/healthz")
            assert (status, json.loads(body).get("heldBack")) == (503, ["Service"])
            assert ask(one, 10256, "/livez")[0] == 200
            assert 'nodenet_follow_held_back{kind="Service"} 1' in ask(one, 10249, "/metrics")[1]
            assert "default/old0" in one.save("ipv4")
        write_options(nft_agent, tmp_path / "pki", loss_confirmation_period=1, **PORTS)
        with follower(nft_agent) as program:
            program.wait_for_log("3 lists confirm the loss of 4 of 4")
            program.wait_until_current(api)
            program.wait(lambda: ask(one, 10256, "/healthz")[0] == 200)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("saved", ["nothing", "objects", "damaged"])
def test_a_flush_before_the_first_list_is_repaired(nft_agent: Agent, saved: str) -> None:
    one = nft_agent.node
    with followed_cluster(nft_agent, cluster("old"), sync_period=0.5, **PORTS) as api:
        if saved == "objects":
            api.put(endpoint_slice("10.244.9.9", name="old0-a", service_name="old0"))
            with follower(nft_agent) as program:
                program.wait_for_log("default/old0:http")
                program.process.terminate()
                program.process.wait(60)
        elif saved == "damaged":
            (nft_agent.folder / "follow/followed.json").write_text("{")
        api.errors = dict.fromkeys(PATHS, 503)
        before = sorted(one.save("ipv4").splitlines())
        with follower(nft_agent) as program:
            program.wait_for_log("error 503")
            one.iptables("-t", "nat", "-F")
            program.wait(lambda: sorted(one.save("ipv4").splitlines()) == before)
            program.wait_for_update(time.time() + 1)
            program.wait(lambda: ask(one, 10256, "/healthz")[0] == (200 if saved == "objects" else 503))


def test_a_chain_that_the_cluster_has_emptied_is_no_flush(nft_agent: Agent) -> None:
    # A Service without endpoints has a rule in the table filter.
    with followed_cluster(nft_agent, cluster("old")[:-1], sync_period=0.5) as api:
        api.replace(cluster("old"))
        with follower(nft_agent) as program:
            program.wait_for_log("default/old3:http")
        (nft_agent.folder / "follow/followed.json").unlink(missing_ok=True)
        api.errors = dict.fromkeys(PATHS, 503)
        before = nft_agent.node.saves()
        with follower(nft_agent) as program:
            program.wait_for_update(after=time.time())
            assert nft_agent.node.saves() == before


def test_the_last_node_is_kept(nft_agent: Agent) -> None:
    def addresses() -> str:
        return nft_agent.node.exec("nft", "list", "set", "ip", "kube-proxy", "nodeport-ips")

    with followed_cluster(nft_agent, cluster("old")) as api:
        apply_cluster(nft_agent, cluster("old"), mode="nftables", nodeport_addresses=["primary"])
        before = addresses()
        assert "192.0.2.11" in before
        # First an event says that the Node was deleted, then a list.
        for start in (1, 2):
            with follower(nft_agent) as program:
                if start == 1:
                    program.wait(lambda: any("nodes" in path and "resourceVersion" in query
                                             for path, query in api.requests))
                    api.delete("Node", "", "node-1")
                program.wait_for_log("Node node-1 was deleted", start)
                api.put(endpoint_slice("10.244.9.9", name=f"old{start}-a", service_name=f"old{start}"))
                program.wait_for_log(f"default/old{start}")
                assert addresses() == before


def test_only_the_taint_of_the_own_node_counts(nft_agent: Agent, tmp_path: Path) -> None:
    tainted = {"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}}
    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "default"},
            "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}
    with followed_cluster(nft_agent, [*cluster("old"), pool, {**kubernetes_node("node-2"), **tainted}], **PORTS) as api:
        result = nft_agent.node.module(module=calico_masq, cluster=str(tmp_path / "cluster.json"), remote_src=True,
                                       node_name="node-1", exclusions="pools_and_hosts", **nft_agent.options)
        assert not result.get("failed"), result["msg"]
        api.put(endpoint_slice("10.244.9.9", name="old0-a", service_name="old0"))
        with follower(nft_agent) as program:
            program.wait_for_log("default/old0:http")
            assert ask(nft_agent.node, 10256, "/healthz")[0] == 200
            api.put({**NODE, **tainted})
            program.wait(lambda: ask(nft_agent.node, 10256, "/healthz")[0] == 503)


def test_a_program_without_rules_starts_to_follow_after_apply(nft_agent: Agent, tmp_path: Path) -> None:
    with cluster_api(nft_agent.node, tmp_path / "pki") as api:
        api.put(*cluster("old"), endpoint_slice("10.244.9.9", name="old0-a", service_name="old0"))
        write_options(nft_agent, tmp_path / "pki", sync_period=3600)
        with follower(nft_agent) as program:
            program.wait_for_log("nothing to follow")
            apply_cluster(nft_agent, cluster("old"))
            assert "10.244.9.9" in nft_agent.node.save("ipv4")
            api.put(endpoint_slice("10.244.9.8", name="old0-a", service_name="old0"))
            program.wait_for_log("default/old0:http")
