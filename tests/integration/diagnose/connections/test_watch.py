# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Real packets are followed to the place where they are lost."""

from __future__ import annotations

import os
import random
import re
import sys
from collections import Counter
from functools import partial

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import ProbeRequest, WatchOrder
from ansible_collections.metal.nodenet.plugins.module_utils.sender.attempts import Connection
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.pursuit import COPIES, Pursuit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.client import client_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.page import render_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.probes import Probes
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from fuzz.budget import sample_size
from support.drivers.explain import follow, read_state
from support.drivers.probes import explain_with_packets, run_pursuit, run_request
from support.harness.waiting import wait_until
from support.networks.tunnel_cluster import CALICO, CILIUM_LINKS, FLANNEL, HOST_GW
from support.packets.losses import faults, without_offload

#: For each of four clusters.
ROUNDS = int(os.environ.get("NODENET_LOSS_ROUNDS", sample_size(2, 5)))
#: Its UDP reply has nothing of the request.
SERVER = """
import select, socket
tcp, udp = socket.socket(socket.AF_INET6), socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
tcp.bind(("", 9000)), tcp.listen(), udp.bind(("", 9000))
while True:
    for ready in select.select([tcp, udp], [], [])[0]:
        try:
            tcp.accept()[0].close() if ready is tcp else udp.sendto(b"secret" * 9, udp.recvfrom(99)[1])
        except OSError:
            pass
"""


def explain(cluster, destination="default/web2", source="10.244.1.20"):
    question = look_up(parse_names(source, destination), cluster.items)
    answer = explain_with_packets(question, cluster.nodes)
    return answer, "\n".join(format_answer(answer, 1000)), render_answer(question, answer)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.timeout(300 + 40 * ROUNDS)
@pytest.mark.parametrize(("cni", "ipv6", "with_model"), [
    (FLANNEL, False, False), (CALICO, False, False), (HOST_GW, True, False), (HOST_GW, False, True)])
def test_a_loss_at_a_random_step_gets_its_place_its_cause_and_a_cure(start_cluster, cni, ipv6, with_model):
    cluster, chance, counts = start_cluster(cni, ipv6=ipv6), random.Random(f"{cni} {ipv6}"), Counter()
    for n in cluster.numbers:
        cluster.start(f"server{n}", sys.executable, "-Sc", SERVER)
        wait_until(lambda n=n: ":9000" in cluster.hosts[f"server{n}"].exec("ss", "-lun"), "the server listens")
    without_offload(cluster)
    unexplained = []
    for _round in range(ROUNDS):
        n, m = chance.sample(cluster.numbers, 2)
        source, server = (f"2001:db8:{n}::20", f"2001:db8:{m}::10") if ipv6 else (f"10.244.{n}.20", f"10.244.{m}.10")
        connection = Connection(source, server, 9000, chance.choice(["tcp", "dns"]))
        if not ipv6 and connection.protocol == "tcp":
            connection = connection._replace(address=f"10.96.0.{m}", port=80)
        fault = chance.choice(list(faults(cluster, n, m, ipv6))) if chance.random() < 0.85 else None
        if fault and fault.needs_tcp:
            connection = connection._replace(protocol="tcp")
        wait_until(partial(cluster.connects, f"client{n}", server, 8080, 1), "the last fault is over")
        if fault:
            cluster.run(fault.host, fault.damage)
        if with_model:
            answer, text, _page = explain(cluster, f"default/web{m}", source)
            assert answer.word == ("no" if fault else "yes"), (fault, text)
            paths, connection = answer.observed, Connection(source, f"10.96.0.{m}", 80)
        else:
            # Only the source's node is watched at first.
            owners = {server: f"node{m}", source: f"node{n}", **{f"192.0.2.1{k}": f"node{k}" for k in cluster.numbers}}
            pursuit = Pursuit([(f"node{n}", connection)] * COPIES, [f"node{n}"], owners, [server])
            pursuit.expects_loss = True
            paths = run_pursuit(pursuit, cluster.nodes)
        assert {path.loss and path.loss[:3] for path in paths} == {fault and fault.place}, f"{fault} {paths}"
        counts[fault.place[0] if fault else "no fault"] += 1
        if fault:
            commands = [command for path in paths[:1] if path.loss.cause for command in path.loss.cause.commands]
            commands = [text for label, text in answer.details if label == "Command"] if with_model else commands
            if commands:
                cluster.run(fault.place[1], "; ".join(commands))
                again = Pursuit([(f"node{n}", connection)], [f"node{n}"], {}, [server])
                assert [path.attempt.outcome for path in run_pursuit(again, cluster.nodes)] == ["answered"], commands
                counts["cured"] += 1
            cluster.run(fault.host, fault.repair)
            causes = {path.loss.certain_cause.text for path in paths if path.loss.certain_cause}
            assert all(fault.cause and re.search(fault.cause, cause) for cause in causes), (fault, causes)
            if not causes and fault.place[0] != "between nodes":
                unexplained.append(fault)
    print(dict(counts), "without a cause:", unexplained)
    # A sample of a few rounds may miss one.
    assert len(unexplained) <= max((counts["in node"] + counts["in pod"]) // 10, 1), unexplained


@pytest.mark.slow
def test_the_place_and_its_rule_are_named(start_cluster):
    cluster = start_cluster(count=2)
    cluster.run("node2", "iptables -I FORWARD -d 10.244.2.0/24 -j REJECT")
    answer, text, page = explain(cluster)
    assert answer.word == "no"
    for part in ("request node2 in eth0 10.244.1.20 > 10.244.2.10:8080 in 192.0.2.11 > 192.0.2.12",
                 "is lost within node2, after it arrives on flannel.1", "ICMP port unreachable", "-j REJECT"):
        assert part in " ".join(text.split()), text
    assert "prediction" not in text and "The paths part here" not in page


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "script", "destination", "parts"), [
    ("server2", "ip link set eth0 arp off", "default/web2", ["no ARP reply for 10.244.2.10 (node2 cni0)"]),
    ("client1", "ip route replace default via 10.244.1.77", "default/web2",
     ["does not leave the pod", "no ARP reply for 10.244.1.77", "`default via 10.244.1.77 dev eth0`"]),
    ("node1", "ip route replace 2001:db8:2::/64 via 2001:db8:ff::99", "[2001:db8:2::10]:8080",
     ["within node1", "no neighbour advertisement for 2001:db8:ff::99"]),
    ("outside", "ip link set eth0-2 nomaster", "10.244.2.10:8080/udp", ["no ARP reply for 192.0.2.12"]),
    ("node2", f"{CILIUM_LINKS}; tc qdisc add dev cni0 root pfifo limit 0", "default/web2",
     ["the eBPF programs of Cilium can hide steps on node2"]),
])
def test_what_else_was_seen_is_named(start_cluster, host, script, destination, parts):
    cluster = start_cluster(HOST_GW, count=2, ipv6=True)
    cluster.run(host, script)
    answer, text, page = explain(cluster, destination, "2001:db8:1::20" if "[" in destination else "10.244.1.20")
    assert answer.word == "no" and all(part in text for part in parts), text
    assert "The paths part here" in page


@pytest.mark.slow
def test_packets_decide_what_the_model_leaves_open(start_cluster):
    cluster = start_cluster(count=2)
    cluster.run("node2", CILIUM_LINKS)
    question = look_up(parse_names("10.244.1.20", "default/web2"), cluster.items)
    lines = format_answer(answer_of(follow(question, lambda name: read_state(cluster.nodes[name]))), 80)
    assert "Answer:   Unknown. A prediction: nodenet_connect=true tests it." in lines
    answer, text, _page = explain(cluster)
    assert answer.word == "yes" and "overrule the prediction" in text, text


@pytest.mark.slow
def test_a_rule_against_large_pings_is_no_outage_as_in_an_audit(start_cluster):
    cluster = start_cluster(count=2)
    cluster.run("node1", "iptables -I FORWARD -p icmp -m length --length 1000: -j DROP")
    answer, text, _page = explain(cluster)
    assert answer.word == "yes" and "may drop large echo requests" in text, text


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("damage", "client", "word", "part"), [
    ("true", "printed", "yes", "a reply has left for the client"),
    ("true", "plain", "yes", "A prediction: only the printed command"),
    ("true", "none", "no", "No node saw the request"),
    ("iptables -A INPUT -j DROP", "printed", "no", "lost in the pod 10.244.2.10 on node2"),
    ("iptables -A INPUT -j DROP", "plain", "no", "within node1 or behind it")])
def test_a_client_outside(start_cluster, damage, client, word, part):
    cluster = start_cluster(count=2)
    cluster.run("outside", "ip route add 10.96.0.2 via 192.0.2.11")
    cluster.run("server2", damage)
    question = look_up(parse_names("192.0.2.254", "10.96.0.2:80"), cluster.items, "", "node1")
    follower, probes = follow(question, lambda name: read_state(cluster.nodes[name])), Probes.of(question, 30)
    pursuit = probes.pursue(question, follower.paths, 10)
    pursuit.receive({name: run_request(cluster.nodes[name], order) for name, order in pursuit.next_requests().items()})
    assert pursuit.awaits_client
    if client == "printed":
        cluster.run("outside", client_lines(question, pursuit)[2])
    elif client == "plain":
        cluster.connects("outside", "10.96.0.2", seconds=0.5)
    run_pursuit(pursuit, cluster.nodes)
    answer = answer_of(follower, probes)
    assert answer.word == word and part in "\n".join(format_answer(answer, 1000)), format_answer(answer, 1000)


@pytest.mark.slow
def test_a_watcher_sees_nothing_else_and_ends_by_itself(start_cluster):
    cluster = start_cluster(count=2)
    node, rules = cluster.nodes["node2"], cluster.nodes["node2"].saves()
    run_request(node, ProbeRequest(watch=WatchOrder(0x12345600, "quiet", [], 60)))
    assert cluster.downloads("client1", 2) and cluster.connects("client1", "10.96.0.2")
    assert cluster.servers.connect(cluster.hosts["client1"], "udp", ("", 0), ("10.244.2.10", 8080), 30)
    assert node.saves() == rules
    assert run_request(node, ProbeRequest(fetch="quiet")).report.received == 0
    run_request(node, ProbeRequest(watch=WatchOrder(0x12345600, "forgotten", [], 5)))
    assert "forgotten" in node.exec("ss", "-lx")
    wait_until(lambda: not node.exec("ss", "-Ha", "--packet").strip(), "the watcher has ended")
