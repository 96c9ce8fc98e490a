# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ports and sysctls of the program that follows a cluster. tests/lab compares them with kube-proxy's."""

from __future__ import annotations

import json
import resource
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
from support.fakes.programs import running
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, ask, followed_cluster, follower
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow

CLUSTER = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
PORTS = {"healthz_bind_address": "0.0.0.0:10256", "metrics_bind_address": "127.0.0.1:10249"}


def test_idle_connections_stop_neither_updates_nor_health_checks(nft_agent: Agent) -> None:
    one, limits = nft_agent.node, resource.getrlimit(resource.RLIMIT_NOFILE)
    with followed_cluster(nft_agent, CLUSTER, **PORTS) as api, follower(nft_agent) as program, ExitStack() as cleanup:
        cleanup.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
        resource.prlimit(program.process.pid, resource.RLIMIT_NOFILE, (1024, 1024))
        program.wait(lambda: ask(one, 10256, "/healthz")[0])
        idle = [cleanup.enter_context(one.connect("127.0.0.1", 10256)) for _number in range(1100)]
        assert ask(one, 10256, "/healthz")[0] == 200
        assert len(list(Path(f"/proc/{program.process.pid}/fd").iterdir())) < 300
        api.put(endpoint_slice("10.244.9.9"))
        program.wait_for_log("default/web:http")
        assert "NOT updated" not in program.log
        idle[-1].settimeout(60)
        assert idle[-1].recv(1) == b""


def test_all_methods_and_both_families_are_answered(nft_agent: Agent) -> None:
    one = nft_agent.node
    with followed_cluster(nft_agent, CLUSTER, **PORTS), follower(nft_agent) as program:
        program.wait(lambda: ask(one, 10249, "/metrics")[0])
        assert ask(one, 10256, "/healthz", "HEAD") == (200, "")
        assert ask(one, 10256, "/healthz", "OPTIONS")[0] == 200
        assert ask(one, 10256, "/livez", host="::1")[0] == 200
        assert ask(one, 10256, "not a path")[0] == 400
        assert ask(one, 10256, "/" * 100_000)[0] == 431
        assert ask(one, 10249, "/proxyMode") == (200, "iptables")
        assert 'sync_proxy_rules_duration_seconds_count{ip_family="IPv4"}' in ask(one, 10249, "/metrics")[1]


def test_a_busy_port_is_opened_when_it_is_free(nft_agent: Agent) -> None:
    with followed_cluster(nft_agent, CLUSTER, **PORTS), nft_agent.node.listen("0.0.0.0", 10256) as other, follower(
            nft_agent) as program:
        program.wait_for_log("10256 cannot be served")
        other.close()
        program.wait(lambda: ask(nft_agent.node, 10256, "/healthz")[0] == 200)


def test_kube_proxy_gets_its_ports_while_it_runs(nft_agent: Agent, tmp_path: Path) -> None:
    def open_ports() -> list[int]:
        return [port for port in (10256, 19249, 32000) if ask(nft_agent.node, port, "/healthz")[0]]

    balancer = service(type="LoadBalancer", externalTrafficPolicy="Local", healthCheckNodePort=32000)
    with followed_cluster(nft_agent, [CLUSTER[0], balancer, CLUSTER[2]],
                          **{**PORTS, "metrics_bind_address": "127.0.0.1:19249"}), ExitStack() as proxy:
        proxy.enter_context(running("kube-proxy", nft_agent.node, tmp_path))
        with follower(nft_agent) as program:
            program.wait_for_update()
            assert open_ports() == [19249]
            proxy.close()
            program.wait(lambda: len(open_ports()) == 3)
            with running("kube-proxy", nft_agent.node, tmp_path):
                program.wait_for_log("It gets the ports", 2)
                assert open_ports() == [19249]


def test_the_ports_of_kube_proxy_are_open_only_while_the_follower_has_the_services(nft_agent: Agent) -> None:
    def open_ports() -> list[int]:
        return [port for port in (10256, 19249) if ask(nft_agent.node, port, "/healthz")[0]]

    with followed_cluster(nft_agent, CLUSTER, **{**PORTS, "metrics_bind_address": "127.0.0.1:19249"}):
        nft_agent.node.module(state="absent", **nft_agent.options)
        with follower(nft_agent) as program:
            program.wait_for_log("there is nothing to follow")
            assert open_ports() == [19249]
            apply_cluster(nft_agent, CLUSTER)
            program.wait(lambda: open_ports() == [10256, 19249])
            nft_agent.node.module(state="absent", **nft_agent.options)
            program.wait(lambda: open_ports() == [19249])


def test_only_the_given_conntrack_timeouts_are_set(nft_agent: Agent) -> None:
    def timeout(name: str) -> int:
        return int(nft_agent.node.exec("sysctl", "-n", f"net.netfilter.nf_conntrack_tcp_timeout_{name}"))

    with followed_cluster(nft_agent, CLUSTER, conntrack_timeouts={"tcp_established": 0, "tcp_close_wait": 3600}):
        before = timeout("established")
        with follower(nft_agent) as program:
            program.wait(lambda: timeout("close_wait") == 3600)
            assert timeout("established") == before


def test_the_section_conntrack_of_the_cluster_counts_and_a_read_only_size_is_logged_once(nft_agent: Agent) -> None:
    size = "/proc/sys/net/netfilter/nf_conntrack_max"
    if "w" in nft_agent.node.exec("stat", "-c", "%A", size):
        pytest.skip("this kernel lets a namespace change the size of the whole machine's table")
    section = {"min": 2 ** 31 - 1, "udpTimeout": "45s", "tcpBeLiberal": True}
    config_map = {"apiVersion": "v1", "kind": "ConfigMap",
                  "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
                  "data": {"config.conf": json.dumps({"kind": "KubeProxyConfiguration", "conntrack": section})}}
    with followed_cluster(nft_agent, CLUSTER, conntrack={}, sync_period=0.2):
        apply_cluster(nft_agent, [*CLUSTER, config_map])
        with follower(nft_agent) as program:
            for _check in range(3):
                program.wait_for_update(time.time())
            assert program.log.count("cannot be raised to 2147483647 entries") == 1
    assert nft_agent.node.exec("sysctl", "-n", *(f"net.netfilter.nf_conntrack_{name}" for name in (
        "udp_timeout", "tcp_be_liberal", "tcp_timeout_close_wait"))).split() == ["45", "1", "3600"]
