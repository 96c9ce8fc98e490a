# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``nodenet_connect`` with real packets: faults that no state shows, and healthy clusters that look alike."""

from __future__ import annotations

import json
import select
import socket
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.finding import NOTE
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.findings import with_measurements
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.measurement import measurements_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from support.drivers.controller import Controller
from support.drivers.probes import explain_with_packets, survey
from support.drivers.role import drive
from support.harness.playbooks import write_inventory
from support.networks.tunnel_cluster import CALICO, CILIUM_LINKS, FLANNEL, HOST_GW, tunnel_cluster
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow

#: Answers only the query for the name of 10.96.0.10, with the code in its argument.
_DNS_SERVER = r"""
import socket, sys
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("", 5353))
print("ready", flush=True)
while True:
    query, client = server.recvfrom(512)
    if query[2:12] == bytes.fromhex("00000001000000000000") and query.endswith(b"\7in-addr\4arpa\0\0\14\0\1"):
        server.sendto(query[:2] + bytes([0x80, int(sys.argv[1])]) + query[4:], client)
"""


def add_service(cluster, name, last, *endpoints, protocol="TCP", port=80, target=8080, **more):
    """Add a Service to the objects and to the rules of the nodes. ``endpoints``: pairs of address and node."""
    cluster.items += [
        service(name, clusterIP=f"10.96.0.{last}", ports=[{"name": "http", "port": port, "protocol": protocol}],
                **more),
        endpoint_slice(*(endpoint(address, node=node, ready=True) for address, node in endpoints), name=name,
                       service_name=name, port=target, protocol=protocol)]
    for node_name, node in cluster.nodes.items():
        assert not node.module(cluster=str(cluster.write_items()), node_name=node_name, backend="nft",
                               detect_local={"cidrs": ["10.244.0.0/16"]}).get("failed")


@contextmanager
def dns(cluster, code=0):
    """Give the cluster a DNS on server2. With ``code`` None, nothing listens."""
    add_service(cluster, "dns", 10, ("10.244.2.10", "node2"), protocol="UDP", port=53, target=5353,
                labels={"k8s-app": "kube-dns"})
    with ExitStack() as stack:
        if code is not None:
            server = stack.enter_context(subprocess.Popen(
                ["ip", "netns", "exec", cluster.hosts["server2"].name, sys.executable, "-Sc", _DNS_SERVER, str(code)],
                stdout=subprocess.PIPE))
            stack.callback(server.kill)
            assert server.stdout.readline() == b"ready\n"
        yield


@pytest.fixture
def cluster(tmp_path):
    with tunnel_cluster(tmp_path, FLANNEL, count=2) as created:
        yield created


def filter_on_switch(cluster, rule):
    cluster.hosts["outside"].exec("nft", "-f", "-", text=(
        f"table bridge lan {{\nchain through {{\ntype filter hook forward priority -200\n{rule}\n}}\n}}"))


def deny(cluster, node, match):
    """Drop new connections in a chain of a policy engine."""
    cluster.run(node, f"iptables -N cali-pi-a; iptables -I FORWARD -j cali-pi-a; "
                      f"iptables -A cali-pi-a {match} -m conntrack --ctstate NEW -j DROP")


class Result:
    """The outcome of all rounds."""

    def __init__(self, cluster, nodes=None, **options):
        nodes = {name: cluster.nodes[name] for name in nodes or cluster.nodes}
        summaries, self.rounds = survey(cluster.items, nodes, **options)
        self.findings = with_measurements(Audit(dict.fromkeys(nodes, HostFindings("", ()))), summaries).findings
        self.measured = {(node, measured.peer or "dns", family): measured for node, summary in summaries.items()
                         for family, measured in measurements_in(summary)}
        self.alarms = {(finding.code, *hosts) for finding, hosts in self.findings.items() if finding.severity != NOTE}
        self.text = "\n".join(f"{finding.evidence} {finding.subject} {finding.fix}" for finding in self.findings)

    def of(self, node, peer, family="ipv4"):
        return self.measured[node, peer, family]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
def test_a_healthy_cluster_needs_one_round_and_has_no_finding(tmp_path, cni):
    with tunnel_cluster(tmp_path, cni) as cluster, dns(cluster):
        result = Result(cluster)
    assert (result.findings, len(result.rounds)) == ({}, 1)
    assert sorted((measured.result, measured.large_detail) for measured in result.measured.values()) == (
        [("works", "")] * 3 + [("works", "1450 bytes pass")] * 6)


def test_a_filter_for_one_direction_of_the_tunnel_breaks_only_that_pair(tmp_path):
    with tunnel_cluster(tmp_path) as cluster:
        filter_on_switch(cluster, "ip saddr 192.0.2.11 ip daddr 192.0.2.13 udp dport 8472 drop")
        result = Result(cluster)
    assert result.alarms == {("path-fails", "node1")}
    assert all(part in result.text for part in ("node1 to node3", "node3 to node1", "node3 itself to 10.96.0.1:80"))
    assert "checksum offload" in result.text
    assert [sorted(requests) for requests in result.rounds[1:]] == [["node1", "node3"]] * 6 + [["node1"]]


def test_a_node_that_loses_all_packets_is_the_only_broken_one(start_cluster):
    cluster = start_cluster()
    cluster.run("node2", "tc qdisc add dev flannel.1 root pfifo limit 0")
    result = Result(cluster)
    assert result.alarms == {("path-fails", "node2")} and "lost within node2" in result.text, result.text


def test_only_the_connections_of_the_node_itself_are_lost(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    filter_on_switch(cluster, "ip saddr 192.0.2.11 drop")
    result = Result(cluster)
    assert result.alarms == {("path-fails", "node1")} and "('node1 itself to 10.96.0.2:80',)" in result.text


def test_a_rejection_between_the_nodes_is_no_refusal_of_the_pod(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster:
        cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1; iptables -A FORWARD -i eth0 -m physdev "
                               "! --physdev-is-bridged -j REJECT; ip route add 10.244.1.0/24 via 192.0.2.11; "
                               "ip route add 10.244.2.0/24 via 192.0.2.12; sysctl -qw net.ipv4.icmp_ratemask=0 "
                               "net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0")
        cluster.run("node1", "ip route replace 10.244.2.0/24 via 192.0.2.254")
        measured = Result(cluster).of("node1", "node2")
    assert (measured.result, measured.detail) == ("fails", "connection refused (ICMP from 192.0.2.254)")


def add_ipv6_services(cluster):
    for n in cluster.numbers:
        cluster.items += [service(f"six{n}", clusterIP=f"fd00:96::{n}"), endpoint_slice(
            endpoint(f"2001:db8:{n}::10", node=f"node{n}"), name=f"six{n}", service_name=f"six{n}",
            address_type="IPv6")]


def test_each_family_has_its_own_result(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2, ipv6=True) as cluster:
        add_ipv6_services(cluster)
        assert Result(cluster).of("node1", "node2", "ipv6").large_detail == "1500 bytes pass"
        filter_on_switch(cluster, "ip6 saddr 2001:db8:1::/64 drop")
        result = Result(cluster)
    assert [result.of("node1", "node2", family).result for family in ("ipv4", "ipv6")] == ["works", "fails"]
    assert "connections over IPv6 fail" in result.text


def test_a_smaller_mtu_on_the_switch_is_a_black_hole_in_both_families(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2, ipv6=True) as cluster:
        add_ipv6_services(cluster)
        cluster.run("outside", "ip link set eth0-2 mtu 1400")
        assert not cluster.downloads("client2", 1, seconds=0.2)
        result = Result(cluster)
    assert result.alarms == {("large-packets-lost", "node1", "node2")}
    assert {(measured.result, measured.large, measured.large_detail) for measured in result.measured.values()} == {
        ("works", "fails", "packets of 1500 bytes vanish without an ICMP error, and those of 1400 pass")}


def test_path_mtu_discovery_that_works_in_one_direction(cluster):
    cluster.set_pod_mtu(1500)
    cluster.run("node2", "iptables -A OUTPUT -p icmp -j DROP")
    result = Result(cluster)
    assert result.alarms == {("large-packets-lost", "node2")}
    assert result.of("node1", "node2").large_detail == "1450 bytes pass, and path MTU discovery works for 1500"
    # Between the only two pods, the segment size can be one that earlier echo requests have caused.
    for n in cluster.numbers:
        cluster.run(f"client{n}", "ip link del eth0")
    for _run in range(2):
        assert Result(cluster).alarms == {("connection-doubtful", "node2")}


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("node", "command", "note"), [
    ("node1", "iptables -I FORWARD -p icmp -j DROP", "echo requests between the pods get no reply"),
    ("node1", "iptables -I FORWARD -p icmp -m length --length 1000: -j DROP", "may drop large echo requests"),
    ("node1", "ip link set flannel.1 mtu 1300; iptables -A OUTPUT -p icmp -j DROP; iptables -t mangle -A FORWARD "
              "-p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1200", "TCP stays below that size"),
])
def test_lost_echo_requests_that_are_no_outage(cluster, node, command, note):
    cluster.run(node, command)
    assert cluster.downloads("client1", 2)
    result = Result(cluster)
    assert (result.alarms, note in result.text) == (set(), True), result.text


def test_another_pair_tests_large_packets_if_the_first_gets_no_echo(cluster):
    cluster.run("node2", "iptables -I FORWARD -s 10.244.1.20 -p icmp -j DROP")
    measured = Result(cluster).of("node1", "node2")
    assert (measured.source, measured.large) == ("10.244.1.10", "works")


@pytest.mark.parametrize(("code", "alarm", "text"), [
    (None, "dns-silent", "the pods of the DNS do not answer their own nodes"), (2, "connection-doubtful", "SERVFAIL")])
def test_a_dns_that_is_ready_but_does_not_work(cluster, code, alarm, text):
    with dns(cluster, code):
        result = Result(cluster)
    assert ({code for code, *_nodes in result.alarms}, text in result.text) == ({alarm}, True), result.text
    assert {node for _code, *nodes in result.alarms for node in nodes} == {"node1", "node2"}


def test_one_answer_does_not_prove_the_dns(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster, dns(cluster):
        filter_on_switch(cluster, "udp dport 5353 numgen inc mod 4 3 drop")
        assert Result(cluster).alarms == {("dns-silent", "node1")}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("damage", [
    "ip route del 10.244.1.10; ip route del 10.244.1.20; iptables -t raw -A PREROUTING -i cali+ -m rpfilter --invert "
    "-j DROP", "iptables -I FORWARD -i cali+ -j DROP"])
def test_a_rule_that_predicts_a_drop_does_not_excuse_it(tmp_path, damage):
    with tunnel_cluster(tmp_path, CALICO, count=2) as cluster:
        cluster.run("node1", damage)
        assert ("path-fails", "node1") in Result(cluster).alarms


def test_only_udp_is_lost_between_the_nodes(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster, dns(cluster):
        filter_on_switch(cluster, "udp dport 5353 drop")
        assert Result(cluster).alarms == {("dns-silent", "node1")}


@pytest.mark.parametrize("node", ["node1", "node2"])
def test_a_policy_that_denies_all_pairs_is_a_note(cluster, node):
    deny(cluster, node, "-s 10.244.1.0/24")
    with dns(cluster):
        result = Result(cluster)
    assert (result.alarms, result.of("node1", "node2").result, result.of("node1", "dns").result) == (
        set(), "denied", "denied")
    # The source's node sends nothing that it would deny.
    assert bool(result.of("node1", "node2").source) == (node == "node2")


def test_the_second_trial_takes_a_pair_that_the_policies_of_the_other_node_allow(cluster):
    cluster.run("server2", "; ".join(f"ip addr add 10.244.2.{last}/24 dev eth0" for last in (11, 12, 13)))
    add_service(cluster, "xyz", 50, *((f"10.244.2.{last}", "node2") for last in (11, 12, 13)))
    deny(cluster, "node2", "-s 10.244.1.0/24 ! -d 10.244.2.13")
    result = Result(cluster)
    assert (result.alarms, [bool(requests["node1"].trials) for requests in result.rounds[:3:2]]) == (set(), [True] * 2)
    # Nothing listens there.
    measured = result.of("node1", "node2")
    assert (measured.result, measured.destination, measured.detail) == (
        "works", "10.244.2.13:8080", "connection refused")


def test_a_pod_that_is_gone_is_no_broken_path(cluster):
    add_service(cluster, "early", 50, ("10.244.2.99", "node2"))
    assert Result(cluster).of("node1", "node2").destination == "10.244.2.10:8080"
    cluster.run("server2", "ip link del eth0")
    result = Result(cluster)
    assert (result.alarms, result.of("node1", "node2").detail) == (set(), "the endpoints do not answer their own node")


def test_a_pod_that_goes_between_the_rounds_is_no_broken_path(cluster):
    filter_on_switch(cluster, "udp dport 8472 drop")

    def before_round(number):
        if number == 3:
            cluster.hosts["outside"].exec("nft", "flush", "ruleset")
            cluster.run("server2", "ip link del eth0")

    assert Result(cluster, before_round=before_round).alarms == set()


def add_sidecar(cluster, pod):
    cluster.servers.listen(cluster.hosts[pod], "127.0.0.1", [15001])
    cluster.run(pod, "ip link set lo up; iptables -t nat -A OUTPUT -p tcp -j REDIRECT --to-ports 15001")


def test_a_sidecar_proves_nothing(cluster):
    filter_on_switch(cluster, "udp dport 8472 drop")
    add_sidecar(cluster, "client1")
    measured = Result(cluster).of("node1", "node2")
    assert (measured.result, measured.source) == ("fails", "10.244.1.10")
    add_sidecar(cluster, "server1")
    measured = Result(cluster).of("node1", "node2")
    assert (measured.result, measured.detail) == ("not tested", "a proxy in each pod accepts all connections")
    assert "a sidecar accepts each connection" in explain(cluster, "default/web2")[1]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("host", "command", "nodes", "note"), [
    ("server2", "iptables -A INPUT ! -s 10.244.2.1 -p tcp --syn -j DROP", None, "rules inside of the pods"),
    ("node2", f"{CILIUM_LINKS}; tc qdisc add dev flannel.1 root pfifo limit 0", None, "Cilium"),
    ("node2", "iptables -I FORWARD -j DROP", ["node1"], "the other end were not checked"),
])
def test_silence_that_can_be_intended_is_a_note(cluster, host, command, nodes, note):
    cluster.run(host, command)
    result = Result(cluster, nodes)
    assert (result.alarms, note in result.text) == (set(), True), result.text


def test_a_node_that_reaches_nothing_gets_a_warning_without_its_peers(cluster):
    filter_on_switch(cluster, "udp dport 8472 drop")
    with dns(cluster):
        assert Result(cluster, ["node1"]).alarms == {("connection-doubtful", "node1")}


def test_a_node_without_pods_says_so(cluster):
    cluster.run("node1", "ip link del vethserver1; ip link del vethclient1")
    result = Result(cluster)
    assert (result.alarms, "the node has no pod to connect from" in result.text) == (set(), True)


@contextmanager
def watching_outside(cluster):
    """Give the switch further addresses, and yield a function that returns whether a packet has come for them."""
    outside = cluster.hosts["outside"]
    cluster.run("outside", "ip addr add 203.0.113.5/32 dev eth0; ip addr add 169.254.7.7/32 dev eth0")
    with ExitStack() as stack:
        watchers = [stack.enter_context(outside._in_namespace(lambda protocol=protocol: socket.socket(
            socket.AF_INET, socket.SOCK_RAW, protocol))) for protocol in (1, 6, 17)]
        yield lambda: bool(select.select(watchers, [], [], 0)[0])


def test_nothing_is_sent_to_foreign_addresses_in_endpoint_slices(cluster):
    add_service(cluster, "early", 50, ("203.0.113.5", "node2"), ("169.254.7.7", "node2"))
    add_service(cluster, "dns", 10, ("203.0.113.5", "node2"), protocol="UDP", port=53, labels={"k8s-app": "kube-dns"})
    with watching_outside(cluster) as has_packets:
        result = Result(cluster)
        assert (result.of("node1", "node2").result, "no real DNS query was sent" in result.text) == ("works", True)
        for destination in ("default/early", "169.254.7.7:80"):
            assert "No real connection was tried: 169.254.7.7 is a link-local" in explain(cluster, destination)[1]
        assert not has_packets()
        # An address that the user names gets connections.
        assert "Real connection: " in explain(cluster, "203.0.113.5:80")[1]
        assert has_packets()


def explain(cluster, destination, source="10.244.1.20"):
    answer = explain_with_packets(look_up(parse_names(source, destination), cluster.items), cluster.nodes)
    return answer, "\n".join(format_answer(answer, 1000))


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("destination", "source"), [
    ("default/web2", "10.244.1.20"), ("10.244.2.10:8080", "10.244.1.20"), ("default/web2", "node1")])
def test_explain_no_longer_names_what_packets_have_proved(cluster, destination, source):
    answer, text = explain(cluster, destination, source)
    assert (answer.word, answer.unchecked, "1450 bytes pass in both directions" in text) == ("yes", [], True), text


def test_explain_keeps_large_packets_unchecked_without_echo_replies(cluster):
    cluster.run("server2", "sysctl -qw net.ipv4.icmp_echo_ignore_all=1")
    answer, text = explain(cluster, "default/web2")
    assert (answer.word, answer.unchecked) == ("yes", ["large packets"]), text


def test_explain_names_the_endpoint_that_fails(tmp_path):
    with tunnel_cluster(tmp_path) as cluster:
        add_service(cluster, "all", 50, *((f"10.244.{n}.10", f"node{n}") for n in cluster.numbers))
        filter_on_switch(cluster, "ip saddr 192.0.2.13 udp dport 8472 drop")
        answer, text = explain(cluster, "default/all")
    assert (answer.word, answer.reachable) == ("partly", False)
    assert "The others reach 10.244.1.10:8080, 10.244.2.10:8080." in text and "lost between node3 and node1" in text
    assert "checksum offload" in text
    assert [nodes for finding, nodes in answer.findings.items() if finding.code == "endpoint-fails"] == [{"node3"}]


def test_explain_finds_large_replies_that_vanish(cluster):
    cluster.set_pod_mtu(1500)
    cluster.run("node2", "iptables -A OUTPUT -p icmp -j DROP")
    # The second run begins with the path MTU that the first has taught the source.
    for _run in range(2):
        answer, text = explain(cluster, "default/web2")
        assert (answer.reachable, "from 10.244.2.10:8080, packets of 1500 bytes vanish" in text) == (False, True), text
    cluster.run("node2", "iptables -F OUTPUT")
    answer, text = explain(cluster, "default/web2")
    assert ("vanish" in text, "1450 bytes pass in both directions" in text) == (False, True), text


def test_explain_has_no_yes_if_the_endpoint_cannot_test_a_way_back_that_needs_icmp(cluster):
    cluster.set_pod_mtu(1500)
    question = look_up(parse_names("10.244.1.20", "default/web2"), cluster.items)
    answer = explain_with_packets(question, cluster.nodes, without_pods=["node2"])
    assert (answer.word, "the path's MTU is 1450" in " ".join(format_answer(answer, 1000))) == ("unknown", True)


def _variables(cluster):
    return {"nodenet_cluster_file": str(cluster.cluster_file), "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}}


@pytest.mark.slow
def test_the_playbook_verify_follows_a_failure_through_its_rounds_also_in_check_mode(cluster):
    filter_on_switch(cluster, "ip saddr 192.0.2.11 udp dport 8472 drop")
    write_inventory(cluster.folder, cluster.nodes, ansible_become=False, node_name="{{ inventory_hostname }}",
                    nodenet_connect=True, **_variables(cluster))
    with dns(cluster):
        run = drive(cluster.folder, "metal.nodenet.verify", "--check")
    assert not run.failed("1 ok, 1 broken", "lost between node1 and", "node1 to node2").changed()
    report = json.loads((cluster.folder / ".nodenet/verify.json").read_text())
    assert report["summaries"]["node2"]["measured"]["ipv4"][0]["destination"] == "10.244.1.10:8080"
    assert [(cell["predicted"]["result"], cell["measured"]["result"]) for cell in report["matrix"]["cells"]
            if cell["target"]] == [("works", "fails")] * 2
    assert "although the endpoint answers its own node" in (cluster.folder / ".nodenet/verify.html").read_text()


def test_verify_tries_no_connection_without_the_switch_or_with_saved_files(cluster):
    filter_on_switch(cluster, "udp dport 8472 drop")
    controller = Controller(cluster.folder, cluster.nodes, **_variables(cluster))
    controller.run("verify", nodenet_connect=False).ok()
    assert "measured" not in controller.report()["summaries"]["node1"]
    for name, node in cluster.nodes.items():
        (cluster.folder / f"{name}.iptables-save").write_text(node.save("ipv4"))
    run = controller.run("verify", nodenet_connect=True, nodenet_saves=str(cluster.folder)).ok()
    assert "no real connection was tried: with nodenet_saves, no node is accessed" in run.flat


def test_explain_fails_if_only_full_sized_packets_vanish(cluster):
    cluster.run("outside", "ip link set eth0-2 mtu 1400")
    controller = Controller(cluster.folder, cluster.nodes, **_variables(cluster), nodenet_connect=True)
    controller.run("explain", source="10.244.1.20", destination="default/web2").failed(
        "Answer: Not always. Connections open, but their full-sized packets vanish", "(large-packets-lost)", "MTU")
