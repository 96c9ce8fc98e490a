# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real connections of one test are counted, spread over time, and few where many would do harm."""

from __future__ import annotations

import re
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import NameQuery, ProbeRequest, Trial
from ansible_collections.metal.nodenet.plugins.module_utils.sender.attempts import Connection
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.client import client_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.probes import Probes
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.explain import follow, read_state
from support.drivers.probes import explain_with_packets, run_pursuit, run_request, survey
from support.harness.waiting import wait_until
from support.networks.tunnel_cluster import HOST_GW
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow
SYN = "tcp flags == syn"
RATE_LIMIT = "rate limit may have reacted to the test"
#: Gives each name an address for half a second after the first query, and then replies with SERVFAIL.
TIRING_DNS = r"""
import socket, time
server, end = socket.socket(type=socket.SOCK_DGRAM), 0
server.bind(("", 53))
while True:
    query, client = server.recvfrom(512)
    end = end or time.time() + 0.5
    server.sendto(query[:2] + bytes([0x85, 0x80 if time.time() < end else 0x82, 0, 1, 0, 1, 0, 0, 0, 0]) + query[12:]
                  + b"\xc0\14\0\1\0\1\0\0\0\5\0\4" + socket.inet_aton("10.244.2.10"), client)
"""


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(HOST_GW, count=2)


def add_rule(cluster, host, family, hook, rule):
    cluster.run(host, f"nft 'add table {family} wall; add chain {family} wall c {{ type filter hook {hook} "
                      f"priority 0; }}; add rule {family} wall c {rule}'")


def text_of(answer):
    return "\n".join(format_answer(answer, 1000))


def ask(cluster, destination="default/web2", **options):
    question = look_up(parse_names("10.244.1.20", destination), cluster.items)
    return text_of(explain_with_packets(question, cluster.nodes, **options))


def ask_from_outside(cluster, destination="10.96.0.2:80"):
    cluster.run("outside", "ip route add 10.96.0.0/24 via 192.0.2.11")
    question = look_up(parse_names("192.0.2.254", destination), cluster.items, "", "node1")
    follower, probes = follow(question, lambda name: read_state(cluster.nodes[name])), Probes.of(question, 30)
    pursuit = probes.pursue(question, follower.paths, 10)
    pursuit.receive({name: run_request(cluster.nodes[name], order) for name, order in pursuit.next_requests().items()})
    cluster.run("outside", client_lines(question, pursuit)[2])
    run_pursuit(pursuit, cluster.nodes)
    return text_of(answer_of(follower, probes))


def seconds_in(text):
    return float(re.search(r"worked, over ([\d.]+) s\.", text)[1])


@pytest.mark.parametrize(("lost", "is_rate_limit"), [("mod 2 0", False), ("mod 100 > 3", True)])
def test_a_client_that_loses_connections_in_front_of_the_nodes_gets_no_yes(cluster, lost, is_rate_limit):
    add_rule(cluster, "outside", "ip", "output", f"{SYN} numgen inc {lost} drop")
    text = ask_from_outside(cluster)
    assert "Answer:   Unknown. Only 4 of 8 connections" in text and (RATE_LIMIT in text) == is_rate_limit, text


def test_a_yes_rests_on_connections_over_some_seconds(cluster):
    text = ask(cluster, is_hurried=False)
    assert "Answer:   Yes" in text and "20 of 20 worked" in text and seconds_in(text) >= 3, text
    text = ask_from_outside(cluster)
    assert "Answer:   Yes" in text and "8 of 8 arrived" in text and seconds_in(text) >= 3, text


@pytest.mark.parametrize("playbook", ["explain", "verify"])
def test_dns_queries_are_spread_and_show_a_rate_limit(cluster, playbook):
    cluster.start("server2", sys.executable, "-Sc", TIRING_DNS)
    wait_until(lambda: ":53 " in cluster.hosts["server2"].exec("ss", "-lun"), "the DNS listens")
    if playbook == "explain":
        request = ProbeRequest(query=NameQuery("example.com.", "10.244.1.20", ["10.244.2.10"]))
        resolution = run_request(cluster.nodes["node1"], request).resolution
        assert resolution.failures and resolution.has_stopped, resolution
    else:
        request = ProbeRequest([Trial([Connection("", "10.244.2.10", 53, "dns")])], pod_networks=["10.244.1.0/24"])
        [trial] = run_request(cluster.nodes["node1"], request).trials
        assert RATE_LIMIT in trial.attempts[0].detail, trial


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("port", "target_port"), [(22, 2222), (2222, 22)])
def test_an_ssh_server_gets_few_connections(cluster, port, target_port):
    cluster.items[:] = [item for item in cluster.items if item["kind"] not in ("Service", "EndpointSlice")]
    cluster.items += [
        service("git", type="NodePort", clusterIP="10.96.0.22",
                ports=[{"name": "http", "port": port, "nodePort": 30022}]),
        endpoint_slice(endpoint("10.244.2.10", node="node2", ready=True), name="git", service_name="git",
                       port=target_port)]
    for name, node in cluster.nodes.items():
        assert not node.module(cluster=str(cluster.write_items()), node_name=name, backend="nft").get("failed")
    cluster.servers.listen(cluster.hosts["server2"], "10.244.2.10", [target_port])
    add_rule(cluster, "server2", "ip", "input", f"{SYN} counter")

    def handshakes():
        return int(re.search(r"packets (\d+)", cluster.hosts["server2"].exec("nft", "list", "ruleset"))[1])

    survey(cluster.items, cluster.nodes)
    assert handshakes() == 0
    # One more goes to the address of the endpoint.
    assert "3 of 3 worked" in ask(cluster, "default/git") and handshakes() == 4
    assert "3 of 3 worked" in ask_from_outside(cluster, "192.0.2.11:30022") and handshakes() == 7


@pytest.mark.parametrize(("lost", "is_rate_limit"), [("mod 100 > 5", True), ("mod 4 3", False)])
def test_a_rate_limit_is_named_if_only_the_first_connections_work(cluster, lost, is_rate_limit):
    add_rule(cluster, "outside", "bridge", "forward", f"{SYN} numgen inc {lost} drop")
    text = ask(cluster)
    assert "Answer:   Not always" in text and (RATE_LIMIT in text) == is_rate_limit, text


def test_the_cause_has_the_node_that_loses_large_packets(cluster):
    cluster.run("node1", "ip link set vethclient1 mtu 1300; ip link set cni0 mtu 1500")
    text = ask(cluster)
    assert re.findall(r"Cause: +(\w+): .* lost within (\w+)", text) == [("node1", "node1")], text


def test_cause_and_fix_stand_above_the_path(cluster):
    cluster.run("node2", "iptables -I FORWARD -d 10.244.2.10 -p tcp -j REJECT --reject-with tcp-reset")
    labels = re.findall(r"(?m)^(Cause|Fix|Seen):", ask(cluster))
    assert labels == ["Cause", "Fix", "Seen"]
