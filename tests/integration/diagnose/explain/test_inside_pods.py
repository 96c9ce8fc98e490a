# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` begins and ends inside the pods: with their sandboxes, routes and rules."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import pod_namespaces
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from ansible_collections.metal.nodenet.plugins.module_utils.sender import pods
from support.drivers.explain import explain, read_state
from support.harness.node import node
from support.networks.pod_programs import add_pod, ask, run_program
from support.networks.tunnel_cluster import CALICO, FLANNEL

pytestmark = pytest.mark.slow
#: The rules of a service mesh that captures both directions.
MESH = """
iptables -t nat -A PREROUTING -p tcp ! --dport 15021 -j REDIRECT --to-ports 15006
iptables -t nat -A OUTPUT -m owner --uid-owner 1337 -j RETURN
iptables -t nat -A OUTPUT -p tcp ! -d 127.0.0.1 -j REDIRECT --to-ports 15001
iptables -t mangle -A PREROUTING -m conntrack --ctstate INVALID -j DROP
"""


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(count=2)


def check_both(cluster, word, part, **question):
    """The prediction and real packets give the same answer."""
    for with_packets in (False, True):
        answer, text = ask(cluster, with_packets=with_packets, **question)
        assert (answer, part in text) == (word, True), text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
def test_pods_with_programs_are_healthy(start_cluster, cni):
    cluster = start_cluster(cni, count=2)
    run_program(cluster, "client1", add_pod(cluster, "cart", "10.244.1.20"))
    run_program(cluster, "server2", add_pod(cluster, "web", "10.244.2.10"))
    check_both(cluster, "yes", "Can pod default/cart")
    check_both(cluster, "yes", "10.244.1.10:8080", destination="default/web1")
    check_both(cluster, "yes", "10.244.2.10:8080", source="default/web")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("address", "has_cgroup", "part"), [
    ("10.244.1.20", True, "run in a sandbox without its address 10.244.1.20, which another sandbox has"),
    ("10.244.1.20", False, "is in a sandbox without any process"),
    ("10.244.2.10", True, "run in a sandbox without its address 10.244.2.10")])
def test_an_abandoned_sandbox_is_not_the_pod(cluster, address, has_cgroup, part):
    cluster.hosts["fresh"] = cluster.stack.enter_context(node())
    uid = add_pod(cluster, "moved", address)
    run_program(cluster, "fresh", uid if has_cgroup else "")
    run_program(cluster, "server1")
    assert cluster.connects("client1", "10.96.0.2")
    check_both(cluster, "no", part)


def on_node(node, action):
    with Path("/run/netns", node.name).open("rb") as namespace, ExitStack() as cleanup:
        return run_in(namespace.fileno(), lambda: action(cleanup))


@pytest.mark.parametrize("doubt", ["unknown listeners", "late program"])
def test_a_sandbox_is_abandoned_only_on_evidence(cluster, monkeypatch, doubt):
    def is_abandoned(cleanup):
        return pod_namespaces.find_namespaces(bool, {}, cleanup)["10.244.1.20"].is_abandoned

    def start_and_search(*arguments, search=pod_namespaces.in_pods):
        run_program(cluster, "client1")
        return search(*arguments)

    run_program(cluster, "server1")
    assert on_node(cluster.nodes["node1"], is_abandoned)
    if doubt == "late program":
        monkeypatch.setattr(pod_namespaces, "in_pods", start_and_search)
    else:
        monkeypatch.setattr(pod_namespaces, "node_listeners", lambda: None)
    assert not on_node(cluster.nodes["node1"], is_abandoned)


def test_a_pod_whose_rules_cannot_be_read_may_have_some(cluster, monkeypatch):
    def refuse():
        raise PermissionError

    monkeypatch.setattr(pods, "nft_tables", refuse)
    [source] = on_node(cluster.nodes["node1"], lambda cleanup: pods.find_pods(["10.244.1.20"], cleanup))
    assert source.has_own_rules


def test_a_yes_names_the_pods_that_were_not_read(cluster):
    states = {name: read_state(host) for name, host in cluster.nodes.items()}
    for source, destination, nodes in (("10.244.1.20", "default/web2", ["node[1-2]"]),
                                       ("192.0.2.11", "default/web2", ["node2"]),
                                       ("192.0.2.11", "192.0.2.254:80", [])):
        answer = explain(cluster.items, states.get, source, destination)
        assert answer.word == "yes"
        assert [text.split()[-1] for text in answer.unchecked if "inside the pods" in text] == nodes
    assert "inside the pods" not in ask(cluster, with_packets=False)[1]


def test_two_pods_with_one_address_get_no_yes(cluster):
    add_pod(cluster, "web", "10.244.2.10")
    add_pod(cluster, "twin", "10.244.2.10")
    check_both(cluster, "unknown", "the pods default/twin, default/web have the same address")


def test_two_sandboxes_with_one_address_get_no_yes(cluster):
    assert cluster.connects("client1", "10.96.0.2")
    cluster.run("client2", "ip link set eth0 arp off; ip addr add 10.244.2.10/24 dev eth0")
    run_program(cluster, "server2")
    check_both(cluster, "unknown", "2 sandboxes on the node have the same address")


def test_a_pod_with_a_second_interface(cluster):
    cluster.run("node1", f"ip link add net1 link eth0 netns {cluster.hosts['client1'].name} type macvlan mode bridge")
    cluster.run("outside", "ip addr add 203.0.113.50/32 dev lo")
    cluster.servers.listen(cluster.hosts["outside"], "203.0.113.50", [8080])
    cluster.run("client1", "ip link set net1 up; ip addr add 192.0.2.20/24 dev net1; "
                           "ip route replace default via 192.0.2.254")
    assert cluster.connects("client1", "203.0.113.50", 8080)
    check_both(cluster, "yes", "sends from 192.0.2.20", destination="203.0.113.50:8080")
    word, text = ask(cluster)
    assert word == "no" and "request leaves the pod 10.244.1.20 on net1" in text, text
    assert "`default via 192.0.2.254 dev net1`" in text and "No rule," not in text, text


def test_the_kernel_chooses_the_source(cluster):
    cluster.run("client1", "ip addr add 10.9.9.9/32 dev eth0; ip route replace default via 10.244.1.1 src 10.9.9.9")
    word, text = ask(cluster, "10.244.2.10:8080")
    assert word == "no" and "10.9.9.9 > 10.244.2.10:8080" in text, text
    assert ask(cluster, "10.244.2.10:8080", with_packets=False)[0] != "yes"


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "script", "part"), [
    ("client1", "ip route del default", "in the pod 10.244.1.20, requests are lost, because there is no route"),
    ("client1", "iptables -A OUTPUT -d 10.96.0.0/12 -j REJECT", "in the pod 10.244.1.20, requests are rejected"),
    ("server2", "iptables-legacy -P INPUT DROP", "in the pod 10.244.2.10, requests are dropped"),
    ("server2", "ip rule add to 10.244.1.0/24 prohibit", "in the pod 10.244.2.10, replies are lost")])
def test_routes_and_rules_of_both_pods_count(cluster, host, script, part):
    cluster.run(host, script)
    check_both(cluster, "no", part)


def test_a_prefix_that_is_too_short(cluster):
    cluster.run("server2", "ip route add 10.244.0.0/16 dev eth0")
    word, text = ask(cluster, with_packets=False)
    assert word == "unknown" and "`10.244.0.0/16 dev eth0` needs 10.244.1.20 on that link" in text, text
    assert ask(cluster)[0] == "no"


def test_a_handshake_with_a_sidecar_does_not_prove_the_listener(cluster):
    cluster.run("server2", MESH)
    cluster.servers.listen(cluster.hosts["server2"], "0.0.0.0", [15006])
    check_both(cluster, "yes", "10.244.2.10:8080")
    check_both(cluster, "unknown", "port 9000/tcp has no listener", destination="10.244.2.10:9000")
    cluster.run("client1", MESH)
    cluster.servers.listen(cluster.hosts["client1"], "0.0.0.0", [15001])
    word, text = ask(cluster, with_packets=False)
    assert word == "yes" and "the proxy or NAT in the pod 10.244.1.20" in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("reason", ["own kernel", "hidden path"])
def test_a_handshake_with_a_pod_that_was_not_traced_may_be_with_a_sidecar(cluster, reason):
    caveat = "whether a sidecar has answered"
    cluster.run("server2", MESH)
    cluster.servers.listen(cluster.hosts["server2"], "0.0.0.0", [15006])
    run_program(cluster, "server2", add_pod(cluster, "web", "10.244.2.10"))
    assert caveat not in ask(cluster)[1]
    if reason == "own kernel":
        cluster.items[-1]["spec"]["runtimeClassName"] = "kata"
    else:
        cluster.run("node1", "iptables -I FORWARD -j NFQUEUE --queue-bypass")
    word, text = ask(cluster, "10.244.2.10:9000")
    assert word == "yes" and caveat in text, text


def test_a_pod_is_named_as_not_checked_if_the_source_is_open(cluster):
    cluster.run("node1", "ip addr add 10.244.1.2/24 dev cni0; "
                         "iptables -t nat -I POSTROUTING -d 10.244.1.10 -j SNAT --to 10.244.1.1-10.244.1.2")
    cluster.run("server1", "iptables -P INPUT DROP")
    word, text = ask(cluster, "default/web1", with_packets=False)
    assert word == "yes" and "Not checked: large packets; the rules and routes in the pod 10.244.1.10" in text, text


def test_a_pod_may_redirect_one_port_to_its_program(cluster):
    cluster.run("server2", "iptables -t nat -A PREROUTING -p tcp --dport 80 -j REDIRECT --to-ports 8080")
    check_both(cluster, "yes", "the listener behind the redirection", destination="10.244.2.10:80")
