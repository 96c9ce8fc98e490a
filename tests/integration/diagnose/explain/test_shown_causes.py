# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` needs evidence for a cause, and what it has seen replaces what it has predicted."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.client import client_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.page import render_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.probes import Probes
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.progress import Progress
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.explain import follow, read_state
from support.drivers.probes import explain_with_packets, run_pursuit, run_request
from support.networks.pod_programs import ask
from support.networks.tunnel_cluster import HOST_GW
from support.samples.builders import endpoint, endpoint_slice, service
from support.samples.workloads import pod

pytestmark = pytest.mark.slow
#: kube-router's rules for a policy on the pod ``server2``. Nothing is in its set.
POLICY_RULES = """ipset create KUBE-DST-A hash:ip; iptables -N KUBE-POD-FW-A; iptables -N KUBE-NWPLCY-A
iptables -I FORWARD -d 10.244.2.10 -j KUBE-POD-FW-A
iptables -A KUBE-POD-FW-A -m comment --comment "default/from-carts policy" -j KUBE-NWPLCY-A
iptables -A KUBE-POD-FW-A -m comment --comment "default/server reject" -j REJECT
iptables -A KUBE-NWPLCY-A -m set --match-set KUBE-DST-A dst -j ACCEPT"""


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(HOST_GW, count=2)


def question_of(cluster, destination, source="10.244.1.20"):
    return look_up(parse_names(source, destination), cluster.items)


def labelled(answer, label):
    return [text for other, text in answer.details if other == label]


def test_a_reply_that_another_node_drops_is_not_blamed_on_masquerading(cluster):
    # If the switch had the address, the node would take it for a pod.
    cluster.run("outside", "iptables -t nat -A PREROUTING -d 203.0.113.50 -j DNAT --to 192.0.2.254; "
                           "ip route add 10.244.1.0/24 via 192.0.2.11")
    cluster.servers.listen(cluster.hosts["outside"], "192.0.2.254", [8080])
    word, text = ask(cluster, "203.0.113.50:8080", with_packets=False)
    assert word == "unknown" and "Check:    node1: pods are not masq" in text and "Fix:" not in text, text
    word, text = ask(cluster, "203.0.113.50:8080")
    assert word == "yes" and "Cause:" not in text and "Check:" not in text, text

    cluster.run("outside", "ip route replace 10.244.1.0/24 via 192.0.2.12")
    cluster.run("node2", "iptables -I FORWARD -m conntrack --ctstate INVALID -j DROP")
    question = question_of(cluster, "203.0.113.50:8080")
    answer = explain_with_packets(question, cluster.nodes)
    assert answer.word == "no" and not labelled(answer, "Cause") + labelled(answer, "Fix"), answer.details
    assert labelled(answer, "Lost")[0].startswith("the request or its reply is lost after the request leaves node1")
    assert "Fix" not in render_answer(question, answer)
    assert all(finding.fix.startswith("Check") for finding in answer.findings), answer.findings


def test_masquerading_is_the_cause_if_the_cni_of_another_node_masquerades(cluster):
    cluster.run("outside", "iptables -t nat -A PREROUTING -d 203.0.113.50 -j DNAT --to 192.0.2.254")
    cluster.servers.listen(cluster.hosts["outside"], "192.0.2.254", [8080])
    cluster.run("node2", "iptables -t nat -N FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG; "
                         "iptables -t nat -A FLANNEL-POSTRTG ! -d 10.244.0.0/16 -j MASQUERADE")
    missing = "node1: unlike on node2, pods are not masq"
    assert f"Check:    {missing}" in ask(cluster, "203.0.113.50:8080", with_packets=False)[1]
    word, text = ask(cluster, "203.0.113.50:8080")
    assert word == "no" and f"Cause:    {missing}" in text, text
    cluster.run("outside", "ip route add 10.244.1.0/24 via 192.0.2.11")
    word, text = ask(cluster, "203.0.113.50:8080")
    assert word == "yes" and "Cause:" not in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("obstacle", ["no pods", "not in the run", "on the path"])
def test_the_comparison_of_masquerading_finds_a_node_that_tells(start_cluster, obstacle):
    cluster = start_cluster(HOST_GW)
    for name in ("node2", "node3"):
        cluster.run(name, "iptables -t nat -N FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG; "
                          "iptables -t nat -A FLANNEL-POSTRTG ! -d 10.244.0.0/16 -j MASQUERADE")
    destination, peer = "203.0.113.50:8080", "node3"
    if obstacle == "no pods":
        cluster.run("node2", "ip link del cni0")
    elif obstacle == "on the path":
        destination, peer = "10.96.0.77:80", "node2"
        cluster.items += [service("mixed", clusterIP="10.96.0.77"), endpoint_slice(
            "203.0.113.50", endpoint("10.244.2.10", node="node2"), name="mixed", service_name="mixed")]
        assert not cluster.nodes["node1"].module(cluster=str(cluster.write_items()), node_name="node1", backend="nft",
                                                 detect_local={"cidrs": ["10.244.0.0/16"]}).get("failed")
    nodes = {name: node for name, node in cluster.nodes.items() if (obstacle, name) != ("not in the run", "node2")}
    question = question_of(cluster, destination)
    answer = answer_of(follow(question, lambda name: name in nodes and read_state(nodes[name])))
    assert f"unlike on {peer}" in str(answer.findings), answer.details


def test_a_loss_at_a_shared_address_confirms_the_conflict(cluster):
    cluster.items += [pod(name, "10.244.2.10", node="node2") for name in ("server", "report")]
    cluster.run("node2", "ip neigh replace 10.244.2.10 dev cni0 lladdr 02:00:00:00:00:77")
    cluster.run("client2", "ip link set eth0 address 02:00:00:00:00:77; ip addr add 10.244.2.10/32 dev eth0")
    conflict = "node2: the pods default/report, default/server have the same address"
    assert f"Check:    {conflict}" in ask(cluster, with_packets=False)[1]
    text = ask(cluster)[1]
    assert f"Cause:    {conflict}" in text and "refused within" not in text, text


def test_a_rule_that_the_packets_have_passed_is_no_cause(cluster):
    cluster.run("node1", "iptables -I FORWARD -d 10.244.2.10 -j DROP")
    question = question_of(cluster, "default/web2")
    follower, probes = follow(question, lambda name: read_state(cluster.nodes[name], question)), Probes.of(question)
    cluster.run("node1", "iptables -D FORWARD 1")
    cluster.run("node2", "iptables -I FORWARD -d 10.244.2.10 -j REJECT")
    probes.on_node(question, "node1", lambda request: run_request(cluster.nodes["node1"], request))
    run_pursuit(probes.pursue(question, follower.paths, 10), cluster.nodes)
    answer = answer_of(follower, probes)
    [cause] = labelled(answer, "Cause")
    assert cause.startswith("node2: ") and "-j REJECT" in cause
    assert not any("-j DROP" in finding.evidence for finding in answer.findings)
    assert "Real connections have passed this place" in render_answer(question, answer)


def test_the_cause_for_one_endpoint_does_not_explain_another(cluster):
    cluster.items += [service("both", clusterIP="None"), endpoint_slice(
        *(endpoint(f"10.244.2.{last}", node="node2", ready=True) for last in (10, 20)), name="both",
        service_name="both")]
    cluster.servers.listen(cluster.hosts["client2"], "10.244.2.20", [8080])
    cluster.run("node2", "iptables -I FORWARD -d 10.244.2.20 -j DROP; ip neigh replace 10.244.2.10 dev cni0 "
                         "lladdr 02:00:00:00:00:77")
    text = ask(cluster, "default/both:8080")[1]
    assert "-d 10.244.2.20/32 -j DROP" in text and "entry for 10.244.2.10 on cni0 has 02:00:00:00:00:77" in text, text


def test_a_policy_is_blamed_only_if_its_object_denies(cluster):
    cluster.run("node2", POLICY_RULES)
    cluster.items += [pod("cart", "10.244.1.20"), pod("server", "10.244.2.10", node="node2")]
    text = ask(cluster, with_packets=False)[1]
    assert "the rules do not allow this ingress" in text and "If a policy allows it already" in text, text
    allowed = {"app": "other"}
    cluster.items.append({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": "from-carts", "namespace": "default"},
        "spec": {"podSelector": {}, "ingress": [{"from": [{"podSelector": {"matchLabels": allowed}}]}]}})
    assert "no policy allows this ingress" in ask(cluster, with_packets=False)[1]
    allowed["app"] = "cart"
    word, text = ask(cluster)
    assert word == "no" and ("NetworkPolicy default/from-carts allows this ingress to the pod default/server, but in "
                             "the rules of kube-router, requests are rejected") in text, text
    assert "allow the connection" not in text


def test_the_fix_belongs_to_the_cause(cluster):
    cluster.run("node1", "ip route del default")
    text = ask(cluster, "203.0.113.50:8080", with_packets=False)[1]
    assert "Fix:      Add or correct the route" in text, text
    cluster.run("node1", "ip addr add 169.254.20.10/32 dev lo")
    text = ask(cluster, "169.254.20.10:53/udp", with_packets=False)[1]
    assert "reach node node1 at 169.254.20.10:53/udp?" in text and "outside the cluster" not in text, text


def test_the_prediction_begins_where_a_client_was_seen(cluster):
    cluster.run("outside", "ip route add 10.96.0.2 via 192.0.2.11")
    question = question_of(cluster, "10.96.0.2:80", "192.0.2.254")
    assert question.frontend.node == "node2"
    probes = Probes.of(question, 30)
    progress = Progress(follow(question, lambda name: read_state(cluster.nodes[name])), None, probes, 10, None)
    pursuit = probes.pursue(question, progress.follower.paths, 10)
    pursuit.receive({name: run_request(cluster.nodes[name], order) for name, order in pursuit.next_requests().items()})
    cluster.run("outside", client_lines(question, pursuit)[2])
    run_pursuit(pursuit, cluster.nodes)
    assert not labelled(answer_of(progress.follower, probes), "Rule")
    progress.follow_sightings()
    answer = answer_of(follow(progress.follower.question, lambda name: read_state(cluster.nodes[name])), probes)
    text = "\n".join(format_answer(answer, 1000))
    assert "pass node[1-2]." in text and "Rule:     node1: " in text and "whose packets arrive at" not in text, text
    assert "the network between the nodes" not in answer.unchecked
    cluster.run("node1", "iptables -I FORWARD -d 10.244.2.10 -j DROP")
    answer = answer_of(follow(progress.follower.question, lambda name: read_state(cluster.nodes[name])), probes)
    assert answer.word == "unknown" and not labelled(answer, "Cause"), answer.details
