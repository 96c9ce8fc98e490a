# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A Yes rests on many connections, a printed command cures, and advice leaves out what was seen to work.

``NODENET_YES_ROUNDS=20`` asks that often about a fault that loses a quarter of the connections.
"""

from __future__ import annotations

import os

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.explain import follow, read_state
from support.drivers.probes import explain_with_packets
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW

pytestmark = pytest.mark.slow
ROUNDS = int(os.environ.get("NODENET_YES_ROUNDS", 1))
REVERSE_PATH = ("iptables -t raw -N cali-PREROUTING; iptables -t raw -A PREROUTING -j cali-PREROUTING; "
                "iptables -t raw -A cali-PREROUTING -i cali+ -m rpfilter --validmark --invert -j DROP")


def ask(cluster, destination="default/web2", source="10.244.1.20", with_packets=False):
    question = look_up(parse_names(source, destination), cluster.items)
    if with_packets:
        answer = explain_with_packets(question, cluster.nodes)
    else:
        answer = answer_of(follow(question, lambda name: read_state(cluster.nodes[name], question)))
    return answer, "\n".join(format_answer(answer, 1000))


def lines(answer, label):
    return [text for its_label, text in answer.details if its_label == label]


def nft_chain(hook, rule, family="inet", policy="accept", priority=0):
    return (f"nft 'add table {family} wall; add chain {family} wall c {{ type filter hook {hook} priority {priority}; "
            f"policy {policy}; }}; add rule {family} wall c ip saddr 203.0.113.1 counter; "
            f"add rule {family} wall c {rule}'")


@pytest.mark.timeout(300 + 30 * ROUNDS)
def test_a_fault_that_loses_a_quarter_of_the_connections_gets_no_yes(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    # In the slow tests of CI, each fourth connection is lost, so that chance plays no part.
    choice = "random" if "NODENET_YES_ROUNDS" in os.environ else "inc"
    cluster.run("outside", nft_chain("forward", f"tcp flags == syn numgen {choice} mod 4 3 drop", "bridge"))
    for _round in range(ROUNDS):
        answer, text = ask(cluster, with_packets=True)
        assert answer.word == "partly" and " of 20 worked" in text and "20 of 20" not in text, text


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("host", "script", "count"), [
    ("node1", "iptables -P FORWARD DROP; iptables -F FORWARD", 2),
    ("node2", "iptables-legacy -A FORWARD -s 203.0.113.1; iptables-legacy -A FORWARD -j REJECT", 2),
    ("node2", "iptables -t raw -A PREROUTING -s 10.244.2.10 -j DROP", 1),
    ("node2", nft_chain("forward", "counter", policy="drop"), 2),
    ("node1", nft_chain("prerouting", "meta l4proto tcp drop", priority=-400), 2),
    ("node2", "sysctl -qw net.ipv4.ip_forward=0; iptables -I FORWARD -d 10.244.2.10 -j DROP", 2),
    ("node2", "sysctl -qw net.ipv4.conf.cni0.forwarding=0", 1)])
def test_the_printed_commands_cure(start_cluster, host, script, count):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run(host, script)
    answer, text = ask(cluster)
    assert len(lines(answer, "Command")) == count and not cluster.connects("client1", "10.96.0.2", seconds=0.3), text
    cluster.run(host, "; ".join(lines(answer, "Command")))
    assert cluster.connects("client1", "10.96.0.2")


def test_a_rule_that_would_not_cure_is_not_advised_and_the_lost_packet_is_the_same(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", f"{REVERSE_PATH}; ip route del 10.244.1.20")
    answer, text = ask(cluster, with_packets=True)
    assert not lines(answer, "Command") and "Accept" not in text and "is not enough: replies are lost" in text, text
    assert lines(answer, "Lost")[0].startswith("the request is lost within node1")
    assert [cause.partition(" by ")[0] for cause in lines(answer, "Cause")] == ["node1: requests are dropped"]


def test_a_reply_that_a_pod_drops_is_the_lost_packet(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("server2", "iptables -A OUTPUT -p tcp -j DROP")
    answer, text = ask(cluster, with_packets=True)
    assert lines(answer, "Lost")[0].startswith("the reply is lost in the pod") and "replies are dropped" in text, text


def test_advice_leaves_out_the_tunnel_and_the_link_that_work(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("server2", "ip link set eth0 arp off")
    _answer, text = ask(cluster, with_packets=True)
    assert "arp_ignore" in text and "tunnel's port" not in text and "that it is up" not in text, text
    cluster.run("server2", "ip link set eth0 arp on")
    cluster.run("node2", "ip neigh flush dev cni0")
    cluster.run("node2", nft_chain("egress device vethserver2", "tcp dport 8080 fwd to lo", "netdev"))
    answer, text = ask(cluster, with_packets=True)
    assert answer.word == "no" and "tunnel's port" not in text, text


def test_a_host_of_the_nodes_network_within_a_pool_is_no_pod(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", "ip addr add 10.244.200.11/24 dev eth0; "
                         "ip neigh add 10.244.200.53 dev eth0 lladdr 02:00:00:00:20:53")
    answer, text = ask(cluster, "10.244.200.53:8080", with_packets=True)
    assert "a pod" not in answer.question and "overlaps the node's network 10.244.200.0/24" in lines(answer, "Cause")[0]
    answer, text = ask(cluster, "10.244.201.53:8080")
    assert answer.word == "unknown" and "no known pod has it" in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("pod", "chain", "match", "word"), [
    ("client1", "OUTPUT", "", "no"), ("client1", "OUTPUT", "-m owner ! --uid-owner 1337", "unknown"),
    ("server2", "PREROUTING", "", "no")])
def test_a_redirection_to_a_closed_port_gets_no_yes(start_cluster, pod, chain, match, word):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run(pod, f"ip link set lo up; iptables -t nat -A {chain} -p tcp {match} -j REDIRECT --to-ports 15001")
    answer, text = ask(cluster)
    assert answer.word == word and "redirected to port 15001, which has no listener" in text, text
    cluster.servers.listen(cluster.hosts[pod], "0.0.0.0", [15001])
    assert ask(cluster)[0].word == "yes"


def test_the_warnings_of_the_audit_about_the_failing_node_are_shown(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", "ip link add vpn9 up type bridge; ip link add vpn8 master vpn9 up type vxlan id 9 dstport 9; "
                         "ip addr add 172.30.0.11/24 dev vpn9")
    node = next(item for item in cluster.items if item["kind"] == "Node")
    node["metadata"]["annotations"]["projectcalico.org/IPv4Address"] = "172.30.0.11/24"
    assert "has chosen" not in ask(cluster, "default/web1")[1]
    cluster.run("node1", "iptables -I FORWARD -d 10.244.1.10 -j DROP")
    assert "the audit also finds: Calico has chosen the address 172.30.0.11" in ask(cluster, "default/web1")[1]
