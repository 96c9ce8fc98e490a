# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The place of a loss names its cause: by a second trace, or by the kernel's counters."""

from __future__ import annotations

import os
import re
import signal
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.probes.model import ProbeResponse
from ansible_collections.metal.nodenet.plugins.module_utils.sender.attempts import Connection
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.findings import with_measurements
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.judge import fix_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.pursuit import COPIES, Pursuit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from support.drivers.probes import run_pursuit, run_request, survey
from support.harness.waiting import wait_until
from support.networks.pod_programs import ask
from support.networks.tunnel_cluster import HOST_GW
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow
#: Sends datagrams to an address, so many each second.
NOISE = """
import socket, sys, time
client = socket.socket(type=socket.SOCK_DGRAM)
for _ in range(100_000):
    client.sendto(bytes(200), (sys.argv[1], 9))
    time.sleep(1 / float(sys.argv[2]))
"""


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(HOST_GW, count=2)


def broken(cluster):
    """Return evidence and fix of what the connections of ``verify`` find, by node."""
    audit = with_measurements(Audit(dict.fromkeys(cluster.nodes, HostFindings("", ()))),
                              survey(cluster.items, cluster.nodes)[0])
    texts = {host: "\n".join(f"{finding.evidence}. {finding.fix}" for finding in verdict.findings
                             if finding.severity == "broken") for host, verdict in audit.hosts.items()}
    return {host: text for host, text in texts.items() if text}


def follow(cluster, connections, addresses=("10.244.2.10",), expects_loss=True):
    pursuit = Pursuit([("node1", connection) for connection in connections], cluster.nodes, {}, addresses)
    pursuit.expects_loss = expects_loss
    return run_pursuit(pursuit, cluster.nodes)


def test_the_routing_rule_of_a_vpn(cluster):
    cluster.run("node1", "ip route add 10.0.0.0/8 via 192.0.2.254 table 220; ip rule add pref 219 lookup 220")
    word, text = ask(cluster, "default/web1")
    assert word == "no" and "table 220`, because of the routing rule 219" in text and "No rule," not in text, text


def test_a_table_with_the_exact_route_is_only_a_candidate(cluster):
    cluster.run("node1", "ip route add 10.244.2.0/24 via 192.0.2.254 table 52; ip rule add pref 52 lookup 52")
    [path] = follow(cluster, [Connection("10.244.1.20", "10.96.0.2", 80)])
    assert "table 52" in path.loss.cause.text and not path.loss.cause.is_certain


def test_a_node_that_was_not_predicted(start_cluster):
    cluster = start_cluster(HOST_GW)
    cluster.run("node1", "ip route replace 10.244.2.0/24 via 192.0.2.13")
    cluster.run("node3", "iptables -I FORWARD -i eth0 -o eth0 -j DROP")
    pursuit = Pursuit([("node1", Connection("10.244.1.20", "10.96.0.2", 80))], ["node1", "node2"],
                      {"192.0.2.13": "node3"}, [])
    [path] = run_pursuit(pursuit, cluster.nodes)
    assert path.loss.node == "node3" and "-i eth0 -o eth0 -j DROP" in path.loss.certain_cause.text


def test_verify_names_the_missing_route_and_no_tunnel(cluster):
    cluster.run("node1", "ip route del 10.244.2.0/24")
    [(node, text)] = broken(cluster).items()
    assert node == "node1" and "`default via 192.0.2.254 dev eth0`" in text and "offload" not in text, text


def test_a_bandwidth_limit_is_no_mtu(cluster):
    cluster.run("node2", "tc qdisc add dev vethserver2 root tbf rate 1mbit burst 1400 limit 500000")
    word, text = ask(cluster)
    for output in (text, broken(cluster)["node2"]):
        assert word == "partly" and "the queue tbf on vethserver2" in output and "Lower the MTU" not in output, output


def test_a_bandwidth_limit_that_drops_nothing_is_not_blamed(cluster):
    cluster.run("node2", "tc qdisc add dev vethserver2 root tbf rate 10mbit burst 14000 limit 500000")
    cluster.run("outside", "ip link set eth0-2 mtu 1400")
    text = ask(cluster)[1]
    assert "Lower the MTU" in text and "between node1 and node2" in text and "tbf" not in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("rate", [7, 200])
def test_a_counter_of_other_traffic_is_not_named(cluster, rate):
    cluster.run("node2", "tc qdisc add dev vethclient2 root tbf rate 1mbit burst 100 limit 9000; "
                         "ip xfrm policy add dst 10.244.2.10 dir fwd action block")
    cluster.start("server1", sys.executable, "-Sc", NOISE, "10.244.2.20", str(rate))
    wait_until(lambda: "dropped 0," not in cluster.nodes["node2"].exec("tc", "-s", "qdisc", "show", "dev",
                                                                       "vethclient2"), "the queue drops")
    paths = follow(cluster, [Connection("10.244.1.20", "10.96.0.2", 80)] * COPIES)
    assert {path.loss.cause.counter for path in paths} == {"XfrmInPolBlock"}


def test_a_link_on_which_ipv6_is_disabled(start_cluster):
    cluster = start_cluster(HOST_GW, count=2, ipv6=True)
    # New links send IPv6 multicast for some seconds. It would raise the same counter, which then proves nothing.
    cluster.run("outside", "sysctl -qw net.ipv6.conf.all.disable_ipv6=1; "
                           "ip link set eth0-2 type bridge_slave mcast_flood off")
    cluster.run("node2", "ip link set eth0 address 02:00:00:00:00:12; sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1")
    cluster.run("node1", "ip neigh replace 2001:db8:ff::12 dev eth0 lladdr 02:00:00:00:00:12")
    paths = follow(cluster, [Connection("2001:db8:1::20", "2001:db8:2::10", 8080)] * COPIES, ["2001:db8:2::10"])
    assert {path.loss.cause.counter for path in paths} == {"Ip6InDiscards"}
    assert "disable_ipv6" in fix_of(paths[0].loss)


def test_a_queue_that_also_drops_arp(cluster):
    cluster.run("node2", "tc qdisc add dev vethserver2 root pfifo limit 0")
    word, text = ask(cluster)
    assert word == "no" and "the queue pfifo on vethserver2" in text, text


@pytest.mark.parametrize(("link", "cause"), [("vpn0", "an IPsec policy blocks"), ("eth0", "the queue pfifo on eth0")])
def test_the_routes_choose_the_link_below_a_tunnel(start_cluster, link, cause):
    cluster = start_cluster(count=2, vpn=True)
    cluster.run("node1", "ip route add 198.51.100.12 via 192.0.2.12")
    cluster.run("node2", "ip route add 198.51.100.11 via 192.0.2.11")
    cluster.run("node1", "tc qdisc add dev vpn0 root pfifo limit 0; "
                         "ip neigh add 198.51.100.7 dev vpn0 lladdr 02:00:00:00:00:07")
    cluster.start("node1", sys.executable, "-Sc", NOISE, "198.51.100.7", "50")
    assert cluster.connects("client1", "10.96.0.2")
    cluster.run("node1", "ip xfrm policy add dst 10.244.2.10 dir out action block" if link == "vpn0" else
                "tc qdisc add dev eth0 root pfifo limit 0; ip neigh flush dev eth0")
    paths = follow(cluster, [Connection("10.244.1.20", "10.96.0.2", 80)] * COPIES)
    assert paths and all(cause in path.loss.cause.text for path in paths), paths[0].loss


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "script", "cause"), [
    ("node2", "iptables -I FORWARD -d 10.244.2.10 -j DROP", "-d 10.244.2.10/32 -j DROP"),
    ("node1", "ip xfrm policy add dst 10.244.2.10 dir out action block", "an IPsec policy blocks"),
    # No sighting has the old endpoint, and the present rules pass the connection.
    ("node1", "iptables -I FORWARD -d 10.244.2.10 -j DROP", None)])
def test_the_endpoint_is_replaced_between_a_loss_and_its_trace(cluster, host, script, cause):
    cluster.run(host, script)
    pursuit = Pursuit([("node1", Connection("10.244.1.20", "10.96.0.2", 80))] * COPIES, cluster.nodes, {},
                      ["10.244.2.10"])
    pursuit.expects_loss = True
    for _round in ("watch", "send"):
        requests = pursuit.next_requests()
        pursuit.receive({name: run_request(cluster.nodes[name], request) for name, request in requests.items()})
    for name in cluster.nodes:
        cluster.run(name, "iptables-nft-save -t nat | sed s/10.244.2.10/10.244.1.10/g | iptables-nft-restore")
    assert cluster.connects("client1", "10.96.0.2")
    [(place, node, named)] = {(*path.loss[:2], path.loss.cause) for path in run_pursuit(pursuit, cluster.nodes)}
    assert (place, node) == ("in node", host)
    assert cause in named.text if cause else named is None


def test_a_program_that_accepts_no_connection(cluster):
    listener = cluster.stack.enter_context(cluster.hosts["server2"].listen("10.244.2.10", 9000))
    listener.listen(0)
    cluster.stack.enter_context(cluster.hosts["client2"].connect("10.244.2.10", 9000))
    word, text = ask(cluster, "10.244.2.10:9000")
    assert word == "no" and "in the pod 10.244.2.10, the queue of the listening socket is full" in text, text


def test_sizes_are_claimed_only_for_the_endpoints_that_were_tested(cluster):
    cluster.items += [service("both", clusterIP="None"), endpoint_slice(
        *(endpoint(f"10.244.{n}.10", node=f"node{n}", ready=True) for n in (1, 2)), name="both", service_name="both")]
    cluster.run("server2", "ip route add blackhole 10.244.1.20")
    word, text = ask(cluster, "default/both:8080")
    assert word == "partly" and "1500 bytes pass in both directions for 10.244.1.10:8080." in text, text


def test_a_loss_behind_a_macvlan_uplink_is_not_within_the_node(cluster):
    cluster.run("outside", f"ip link add lan link vpn0 netns {cluster.nodes['node1'].name} type macvlan; "
                           "ip link add port up master vpn0 type veth peer name far; ip link set far up")
    cluster.run("node1", "ip link set lan up; ip addr add 198.51.100.11/24 dev lan; "
                         "ip neigh add 198.51.100.7 dev lan lladdr 02:00:00:00:00:07")
    [path] = follow(cluster, [Connection("", "198.51.100.7", 80)], expects_loss=False)
    assert path.loss.text == (
        "the request or its reply is lost after the request leaves node1 on lan for 198.51.100.7")


def serve_udp(cluster):
    cluster.start("server2", sys.executable, "-Sc", "import socket\n"
                  "s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('', 9000))\n"
                  "while True: s.sendto(b'reply', s.recvfrom(99)[1])")
    wait_until(lambda: ":9000" in cluster.hosts["server2"].exec("ss", "-lun"), "the server listens")


def test_a_reply_that_a_slow_watcher_has_missed_does_not_blame_the_pod(cluster):
    serve_udp(cluster)
    cluster.run("node2", "iptables -I FORWARD -p udp --sport 9000 -j DROP")
    pursuit = Pursuit([("node1", Connection("10.244.1.20", "10.244.2.10", 9000, "dns"))] * 4, cluster.nodes, {}, [])
    pursuit.receive({name: run_request(cluster.nodes[name], order) for name, order in pursuit.next_requests().items()})
    watcher = int(re.search(r"pid=(\d+)", cluster.nodes["node2"].exec("ss", "-ap", "--packet"))[1])
    request, trials = pursuit.next_requests()["node1"], []
    for number, tagged in ((signal.SIGSTOP, request.tagged[:1]), (signal.SIGCONT, request.tagged[1:])):
        os.kill(watcher, number)
        trials += run_request(cluster.nodes["node1"], request._replace(tagged=tagged, duration=0.5)).trials
    pursuit.receive({"node1": ProbeResponse(trials)})
    assert {path.loss.place for path in run_pursuit(pursuit, cluster.nodes)} == {"in node"}


def test_the_largest_filter_fits_the_socket_memory_of_older_kernels(cluster):
    # Before Linux 6.8, a namespace has no such sysctl, and this value is the default.
    for host in cluster.hosts:
        cluster.run(host, "sysctl -qew net.core.optmem_max=20480")
    serve_udp(cluster)
    paths = follow(cluster, [Connection("10.244.1.20", "10.244.2.10", 9000, "udp")] * 128,
                   [f"2001:db8::ffff:{number}" for number in range(126)], expects_loss=False)
    assert len(paths) == 128 and any(path.reply for path in paths[-8:]) and not any(path.loss for path in paths)
