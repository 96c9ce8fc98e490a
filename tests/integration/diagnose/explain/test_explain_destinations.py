# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` follows connections to any destination, and says Yes only about what it has checked."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis import coverage
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.page import render_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.follow import Follower
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.explain import explain, read_state
from support.networks.pod_programs import ask
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW, tunnel_cluster
from support.samples.builders import endpoint, endpoint_slice, service

POD, CLIENT = "10.244.1.20", "192.0.2.254"
#: Seconds to wait for a connection that should fail.
BRIEFLY = 0.3


@pytest.fixture
def cluster(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW) as created:
        yield created


def _add(cluster, *items, mode="iptables"):
    cluster.items += items
    for name, node in cluster.nodes.items():
        result = node.module(cluster=str(cluster.write_items()), node_name=name, backend="nft", mode=mode,
                             detect_local={"cidrs": ["10.244.0.0/16"]})
        assert not result.get("failed"), result["msg"]


def _to_server2(name, **spec):
    return [service(name, clusterIP="10.96.0.70", **spec),
            endpoint_slice(endpoint("10.244.2.10", node="node2"), name=name, service_name=name)]


def _ask(cluster, source, destination, **options):
    answer = explain(cluster.items, lambda node: read_state(cluster.nodes[node]), source, destination, **options)
    return answer, "\n".join(format_answer(answer, 1000))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("address", ["192.0.2.11", "192.0.2.12"])
def test_the_address_of_a_node_is_an_external_ip(cluster, address, mode):
    _add(cluster, *_to_server2("front", externalIPs=["192.0.2.11", "192.0.2.12"]), mode=mode)
    for host, source in (("outside", CLIENT), ("client1", POD), ("client3", "10.244.3.20"), ("node3", "node3")):
        assert cluster.connects(host, address)
        answer, text = _ask(cluster, source, f"{address}:80")
        assert (answer.word, re.findall("dropped|rejected|ARP", text)) == ("yes", []), text
    for via in ("", "node1", "node2", "node3"):
        answer, text = _ask(cluster, CLIENT, "default/front", via=via)
        assert answer.word == "yes", text


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "word", "part"), [
    ("iptables", "yes", "Connections reach 10.244.2.10:8080"),
    ("nftables", "no", "in nftables mode, kube-proxy translates no node port on the loopback address 127.0.0.1")])
def test_a_node_port_on_localhost(start_cluster, mode, word, part):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("node1", "ip link set lo up; sysctl -qw net.ipv4.conf.all.route_localnet=1")
    _add(cluster, *_to_server2("front", ports=[{"name": "http", "port": 80, "nodePort": 30080}], type="NodePort"),
         mode=mode)
    assert cluster.connects("node1", "127.0.0.1", 30080) == (word == "yes")
    for with_packets in (False, True):
        answer, text = ask(cluster, "127.0.0.1:30080", "node1", with_packets)
        assert (answer, part in text, "kube-proxy runs" in text) == (word, True, False), text
    assert "Real connection: conn" in text, text


@pytest.mark.slow
def test_a_yes_names_that_a_load_balancer_address_must_be_announced(cluster):
    _add(cluster, *_to_server2("shop", lb=["192.0.2.200"]))
    assert not cluster.connects("outside", "192.0.2.200", seconds=BRIEFLY)
    for destination in ("default/shop", "192.0.2.200:80"):
        answer, text = _ask(cluster, CLIENT, destination)
        assert (answer.word, coverage.ANNOUNCEMENT in answer.unchecked) == ("yes", True)
        assert re.search(r"^Not checked: .*announced to the client by ARP or BGP", text, re.MULTILINE), text
    cluster.run("outside", "ip route add 192.0.2.200 via 192.0.2.12")
    assert cluster.connects("outside", "192.0.2.200")
    # The node of a pod translates the address itself.
    assert coverage.ANNOUNCEMENT not in _ask(cluster, POD, "192.0.2.200:80")[0].unchecked


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
def test_pods_nodes_and_outside_hosts(tmp_path, cni):
    with tunnel_cluster(tmp_path, cni, count=2) as cluster:
        cluster.servers.listen(cluster.hosts["outside"], CLIENT, [8080])
        cluster.servers.listen(cluster.nodes["node2"], "192.0.2.12", [8080])
        cluster.run("node1", "iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE")
        behind = coverage.BEHIND_NODE.format(node="node1")
        for address, nodes, rule in (("10.244.2.10", ["node1", "node2"], "node2 FORWARD"),
                                     ("10.244.1.10", ["node1"], "node1 FORWARD"),
                                     ("192.0.2.12", ["node1", "node2"], "node2 INPUT"),
                                     (CLIENT, ["node1"], "node1 FORWARD")):
            assert cluster.connects("client1", address, 8080)
            answer, text = _ask(cluster, POD, f"{address}:8080")
            assert (answer.word, [visit.node for visit in answer.paths[0].visits]) == ("yes", nodes), text
            assert (coverage.NETWORK_BETWEEN in answer.unchecked, behind in answer.unchecked) == (
                len(nodes) == 2, address == CLIENT)
            assert not re.search("tunnel|forward", "; ".join(answer.unchecked), re.IGNORECASE)
            node, chain = rule.split()
            cluster.run(node, f"iptables -I {chain} -p tcp --dport 8080 -j REJECT")
            assert not cluster.connects("client1", address, 8080, BRIEFLY)
            answer, text = _ask(cluster, POD, f"{address}:8080")
            assert (answer.word, f"{node}: requests are rejected" in text, "Not checked" in text) == ("no", True, False)
            cluster.run(node, f"iptables -D {chain} 1")


@pytest.mark.slow
def test_each_endpoint_of_a_headless_service_is_followed(cluster):
    entries = [endpoint(f"10.244.{n}.10", node=f"node{n}", ready=True) for n in cluster.numbers]
    ready = endpoint_slice(*entries, name="db", service_name="db")
    ready["metadata"]["labels"]["service.kubernetes.io/headless"] = ""
    cluster.items += [service("db", clusterIP="None", ports=[{"name": "http", "port": 8080}]), ready,
                      service("none", clusterIP="None")]
    assert _ask(cluster, POD, "default/db")[0].word == "yes"
    cluster.run("node3", "iptables -I FORWARD -j DROP")
    answer, text = _ask(cluster, POD, "default/db")
    assert "33.3 % of the connections fail" in text
    assert [(path.endpoint, path.status) for path in answer.paths] == [
        ("10.244.3.10:8080", "fails"), ("10.244.1.10:8080", "works"), ("10.244.2.10:8080", "works")]
    question = look_up(parse_names(POD, "default/none"), cluster.items)
    answer = answer_of(Follower(question), {})
    assert (answer.word, "so DNS has no address for it" in render_answer(question, answer)) == ("no", True)


@pytest.mark.slow
def test_a_host_port(cluster):
    cluster.items.append({"kind": "Pod", "metadata": {"name": "edge"}, "status": {"podIP": "10.244.2.10"}, "spec": {
        "nodeName": "node2", "containers": [{"ports": [{"containerPort": 8080, "hostPort": 8000}]}]}})
    for host, source in (("outside", CLIENT), ("node1", "node1")):
        assert not cluster.connects(host, "192.0.2.12", 8000, BRIEFLY)
        assert _ask(cluster, source, "192.0.2.12:8000")[0].word == "no"
        cluster.run("node2", "iptables -t nat -A PREROUTING -p tcp --dport 8000 -j DNAT --to 10.244.2.10:8080")
        assert cluster.connects(host, "192.0.2.12", 8000)
        assert "Connections reach edge 10.244.2.10:8080" in _ask(cluster, source, "192.0.2.12:8000")[1]
        cluster.run("node2", "iptables -t nat -D PREROUTING -p tcp --dport 8000 -j DNAT --to 10.244.2.10:8080")


@pytest.mark.slow
def test_a_gateway_is_not_trusted_to_know_the_pods(cluster):
    for item in cluster.items:
        item["metadata"].pop("annotations", None)
    cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 "
                "net.ipv4.conf.eth0.send_redirects=0")
    cluster.run("outside", "for n in 1 2 3; do ip route add 10.244.$n.0/24 via 192.0.2.1$n; done")
    cluster.run("node1", "ip route del 10.244.2.0/24; ip route del 10.244.3.0/24")
    for source, destination in ((POD, "default/web2"), ("10.244.2.20", "default/web1")):
        answer, text = _ask(cluster, source, destination)
        assert (answer.word, "node1: " in text, "(pod-route)" in text) == ("unknown", True, True), text
    cluster.run("node2", "ip route del 10.244.1.0/24; ip route del 10.244.3.0/24")
    cluster.run("node3", "ip route del 10.244.1.0/24; ip route del 10.244.2.0/24")
    assert cluster.connects("client1", "10.96.0.2")
    assert _ask(cluster, POD, "default/web2")[0].word == "unknown"


@pytest.mark.slow
def test_a_certain_failure_behind_an_open_condition_is_a_no(cluster):
    cluster.run("node1", "iptables -t nat -I POSTROUTING -j SNAT --to 192.0.2.77")
    assert _ask(cluster, POD, "default/web2")[0].word == "unknown"
    cluster.run("node2", "iptables -I FORWARD -j DROP")
    assert _ask(cluster, POD, "default/web2")[0].word == "no"


@pytest.mark.slow
def test_a_pod_on_no_known_node(cluster):
    cluster.items.append({"kind": "IPPool", "metadata": {"name": "more"}, "spec": {"cidr": "10.250.0.0/16"}})
    answer, text = _ask(cluster, "node1", "10.250.0.5:80")
    assert (answer.word, "no known pod has it" in text) == ("unknown", True), text
    # Calico's way to exempt hosts from masquerading.
    cluster.items[-1]["spec"]["disabled"] = True
    answer, text = _ask(cluster, "node1", "10.250.0.5:80")
    assert (answer.word, "a host outside the cluster" in text) == ("yes", True), text


@pytest.mark.slow
def test_saved_rules_alone(cluster, tmp_path):
    def ask(destination):
        answer = explain(cluster.items, lambda node: SavedState(str(tmp_path / node)), POD, destination)
        return answer.word, "\n".join(format_answer(answer, 1000))

    for name, node in cluster.nodes.items():
        (tmp_path / f"{name}.iptables-save").write_text(node.save("ipv4"))
    word, text = ask("default/web2")
    assert word == "unknown" and re.search(r"Missing: .*route show table all.*sysctl net", text), text
    assert ask(f"{CLIENT}:80")[0] == "unknown"


@pytest.mark.slow
def test_a_table_that_cannot_be_read_leaves_the_answer_open(cluster):
    cluster.run("node2", "nft 'add table inet guard; add chain inet guard c { type filter hook forward priority 0; }'")
    states = {name: read_state(node) for name, node in cluster.nodes.items()}
    assert explain(cluster.items, states.get, POD, "default/web2").word == "yes"
    read_table = states["node2"].table

    def table(family, name):
        if name == "guard":
            raise NetfilterError("a newer nft has written it")
        return read_table(family, name)

    states["node2"].table = table
    [path] = explain(cluster.items, states.get, POD, "default/web2").paths
    assert (path.status, path.problem.cause.text) == ("unknown", "these tables could not be read: inet guard")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("chain", ["OTHER", "cali-fw-a"])
def test_an_open_result_gets_no_advice_to_accept(cluster, chain):
    cluster.run("node1", f"iptables -N {chain}; iptables -A {chain} -m limit --limit 9/s -j DROP; "
                f"iptables -I FORWARD -j {chain}")
    for source, via in ((POD, ""), (CLIENT, "node1")):
        answer, text = _ask(cluster, source, "10.244.1.10:8080", via=via)
        assert answer.word == "unknown", text
        assert not re.search("accept|allow", " ".join([text, *(finding.fix for finding in answer.findings)]).lower())


@pytest.mark.slow
def test_the_random_port_of_masquerading_decides_only_if_many_ports_are_closed(cluster):
    cluster.run("node1", "iptables -t nat -A POSTROUTING -d 192.0.2.254 -j MASQUERADE --random-fully")
    for rule, word in (("-t raw -I PREROUTING -p udp --dport 4789", "yes"),
                       ("-t raw -I PREROUTING -p udp --dport 1024:30000", "unknown"),
                       (f"-I FORWARD -s {CLIENT}", "no")):
        cluster.run("node1", f"iptables {rule} -j DROP")
        answer, text = _ask(cluster, POD, f"{CLIENT}:53/udp")
        assert answer.word == word, text


@pytest.mark.slow
def test_a_pod_with_ipv6(tmp_path):
    with tunnel_cluster(tmp_path, FLANNEL, ipv6=True) as cluster:
        assert cluster.connects("client1", "2001:db8:2::10", 8080)
        assert _ask(cluster, "2001:db8:1::20", "[2001:db8:2::10]:8080")[0].word == "yes"
        cluster.run("node2", "ip6tables-nft -I FORWARD -j REJECT")
        assert not cluster.connects("client1", "2001:db8:2::10", 8080, BRIEFLY)
        assert _ask(cluster, "2001:db8:1::20", "[2001:db8:2::10]:8080")[0].word == "no"
