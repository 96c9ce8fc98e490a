# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Outages at the edge of a cluster, proved with packets: pods to the outside, replies, host ports and host endpoints.

Each is named by the audit of all nodes and by ``explain``, and similar healthy set-ups are quiet.
"""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import WORKLOADS
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.all_checks import findings_across
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from support.drivers.audits import audit_request
from support.drivers.explain import codes_of, explain, read_state
from support.drivers.network_audits import audit_states, captured, states_of
from support.networks.tunnel_cluster import CALICO, CILIUM_LINKS, FLANNEL, HOST_GW, tunnel_cluster
from support.packets.connections import LONG
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow

POD, GATEWAY, FAR = "10.244.1.20", "192.0.2.254", "203.0.113.50"
OUTSIDE = f"{GATEWAY}:8080"
LOCAL = {"cidrs": ["10.244.0.0/16"]}
#: Seconds to wait for an answer that must not come.
BRIEF = 0.2
FLANNEL_NAT = """iptables -t nat -N FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG
    iptables -t nat -A FLANNEL-POSTRTG -s 10.244.0.0/16 -d 10.244.0.0/16 -j RETURN
    iptables -t nat -A FLANNEL-POSTRTG -s 10.244.0.0/16 ! -d 224.0.0.0/4 -j MASQUERADE"""
CALICO_NAT = """ipset create cali40masq-ipam-pools hash:net; ipset add cali40masq-ipam-pools 10.244.0.0/16
    iptables -N cali-FORWARD; iptables -t nat -N cali-nat-outgoing; iptables -t nat -A POSTROUTING -j cali-nat-outgoing
    iptables -t nat -A cali-nat-outgoing -m set --match-set cali40masq-ipam-pools src -o eth0 -j MASQUERADE"""
MASQ_AGENT = """iptables -t nat -N IP-MASQ-AGENT; iptables -t nat -A POSTROUTING -j IP-MASQ-AGENT
    iptables -t nat -A IP-MASQ-AGENT -d 10.0.0.0/8 -j RETURN; iptables -t nat -A IP-MASQ-AGENT -j MASQUERADE"""
#: The plugin bridge has a chain for each pod.
BRIDGE_NAT = """iptables -t nat -N CNI-0a; iptables -t nat -A CNI-0a -d 10.244.0.0/16 -j ACCEPT
    iptables -t nat -A CNI-0a -j MASQUERADE; iptables -t nat -A POSTROUTING -s 10.244.$N.20 -j CNI-0a"""
CLOSED = "iptables -A FORWARD -s 10.244.0.0/16 -d 10.244.0.0/16 -j ACCEPT; iptables -P FORWARD DROP"


class Edge:
    """Two nodes, and a gateway that answers on port 8080 and has no route to pods."""

    def __init__(self, cluster):
        self.cluster, self.run, self.items = cluster, cluster.run, cluster.items
        cluster.servers.listen(cluster.hosts["outside"], GATEWAY, [8080])

    def on_all(self, script):
        for number in self.cluster.numbers:
            self.run(f"node{number}", f"N={number}; {script}")

    def add(self, *items):
        self.items += items
        for name, node in self.cluster.nodes.items():
            assert not node.module(cluster=str(self.cluster.write_items()), node_name=name, backend="nft",
                                   detect_local=LOCAL).get("failed")

    def reaches(self, host, address, port, expected=True, protocol="tcp", source=("", 0)):
        arrival = self.cluster.servers.connect(self.cluster.hosts[host], protocol, source, (address, port),
                                               LONG if expected else BRIEF)
        assert bool(arrival) == expected

    def findings(self):
        """Return severity, code and evidence of the findings, by node."""
        results = {}
        for name, node in self.cluster.nodes.items():
            request = audit_request(self.items, node_name=name, detect_local=LOCAL)._replace(
                workloads=ClusterWorkloads(self.items).of_node(name))
            response = node.run_module(node_audit, {"request": pack(request)})["response"]
            results[name] = unpack(response)["modules"]["kube_nat_chains"]
        across = findings_across({name: result["summary"] for name, result in results.items()})
        return {name: [(finding["severity"], finding["code"], finding["evidence"]) for finding in (
            *result["findings"], *(finding.to_json() for finding in across.get(name, ())))]
            for name, result in results.items()}

    def assert_audit(self, code="", words="", severity="broken", warnings=()):
        """Check that node1 has this finding and these warnings, and that there is no other alarm."""
        findings = self.findings()
        alarms = {(name, *finding[:2]) for name, of_node in findings.items() for finding in of_node
                  if finding[0] != "note" or "could not be" in finding[2]}
        expected = {("node1", severity, code)} if code and severity != "note" else set()
        assert alarms == expected | {("node1", "warning", warning) for warning in warnings}, findings
        assert not code or any(finding[:2] == (severity, code) and words in finding[2]
                               for finding in findings["node1"]), findings

    def assert_answer(self, source, destination, word, code="", **options):
        def state_of(name):
            state = read_state(self.cluster.nodes[name])
            state.facts[WORKLOADS.key] = ClusterWorkloads(self.items).of_node(name)
            return state

        answer = explain(self.items, state_of, source, destination, **options)
        assert answer.word == word and (not code or code in codes_of(answer, "node1")), answer.details
        return answer


@pytest.fixture
def build(tmp_path):
    with ExitStack() as stack:
        yield lambda cni=FLANNEL, **more: Edge(stack.enter_context(tunnel_cluster(tmp_path, cni, count=2, **more)))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("rules", "chain"), [(FLANNEL_NAT, "FLANNEL-POSTRTG"), (MASQ_AGENT, "IP-MASQ-AGENT"),
                                              (BRIDGE_NAT, "CNI-0a")], ids=["flannel", "ip-masq-agent", "bridge"])
def test_a_node_that_does_not_masquerade_like_the_others(build, rules, chain):
    edge = build()
    edge.on_all(rules)
    edge.reaches("client1", GATEWAY, 8080)
    edge.assert_audit()
    assert chain in " ".join(edge.assert_answer(POD, OUTSIDE, "yes", "pod-masqueraded").notes)
    edge.run("node1", f"iptables -t nat -F {chain}")
    edge.reaches("client1", GATEWAY, 8080, False)
    edge.assert_audit("masquerade-missing", "Other nodes masquerade")
    assert "unlike on node2" in str(edge.assert_answer(POD, OUTSIDE, "unknown", "masquerade-missing").findings)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("fault", "words", "warnings"), [
    ("ipset flush cali40masq-ipam-pools", "The set cali40masq-ipam-pools lacks", []),
    ("iptables -t nat -D POSTROUTING -j cali-nat-outgoing", "cali-nat-outgoing", ["without-effect"]),
    ("iptables -t nat -I POSTROUTING 2 -o eth0 -j ACCEPT", "`-o eth0 -j ACCEPT`", ["without-effect"])])
def test_a_pool_with_nat_outgoing_that_is_not_masqueraded(build, fault, words, warnings):
    edge = build(CALICO)
    edge.items[0]["spec"]["natOutgoing"] = True
    edge.on_all(CALICO_NAT)
    edge.reaches("client1", GATEWAY, 8080)
    edge.run("node1", f"conntrack -F; {fault}")
    edge.reaches("client1", GATEWAY, 8080, False)
    edge.assert_audit("masquerade-missing", words, warnings=warnings)
    edge.assert_answer(POD, OUTSIDE, "no", "masquerade-missing")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cni", "change", "code", "words"), [
    (CALICO, "iptables -N cali-FORWARD", "pod-address-kept", "IPPool pods (10.244.0.0/16) has no natOutgoing"),
    (HOST_GW, "true", "", ""),
    (FLANNEL, "true", "pod-address-kept", "no rule"),
    (HOST_GW, f"{MASQ_AGENT}; iptables -t nat -I IP-MASQ-AGENT -j RETURN", "pod-address-kept", "IP-MASQ-AGENT"),
    (HOST_GW, "[ $N = 1 ] || iptables -t nat -A POSTROUTING -o eth0 ! -d 10.244.0.0/16 -j MASQUERADE", "", ""),
    (HOST_GW, f"if [ $N = 1 ]; then {CILIUM_LINKS}; else {MASQ_AGENT}; fi", "", ""),
], ids=["pool", "routed", "overlay", "ip-masq-agent", "one-router", "ebpf"])
def test_a_network_with_routes_to_pods_needs_no_masquerading(build, cni, change, code, words):
    edge = build(cni)
    edge.on_all(change)
    edge.run("outside", "ip route add 10.244.1.0/24 via 192.0.2.11")
    edge.reaches("client1", GATEWAY, 8080)
    edge.assert_audit(code, words, "note")
    assert "masquerade-missing" not in codes_of(edge.assert_answer(POD, OUTSIDE, "unknown"), "node1")


def test_every_kind_of_tunnel_counts_as_an_overlay(build, tmp_path):
    """The kernel may lack the other kinds, so the captured states get them."""
    edge = build(FLANNEL)
    edge.items[:] = [{**item, "metadata": {**item["metadata"], "annotations": {}}} for item in edge.items]
    text = json.dumps(captured(edge.cluster.nodes))
    assert '"vxlan"' in text
    for kind in ("geneve", "gre", "ip6tnl"):
        report = audit_states(edge.items, states_of(json.loads(text.replace('"vxlan"', f'"{kind}"'))), tmp_path)
        assert "pod-address-kept" in {finding.code for finding in report.hosts["node1"].findings}, kind


def test_a_node_without_a_route_to_the_internet_is_not_compared(build):
    edge = build()
    edge.run("node2", FLANNEL_NAT)
    edge.run("node1", "ip route del default; ip route add 10.96.0.0/12 dev eth0")
    edge.assert_audit()


def test_a_firewall_that_keeps_pods_inside_is_broken_unless_most_nodes_have_it(build):
    edge = build()
    edge.on_all(FLANNEL_NAT)
    edge.run("node1", CLOSED)
    edge.reaches("client1", "10.96.0.2", 80)
    edge.reaches("client1", GATEWAY, 8080, False)
    edge.assert_audit("blocked", "the policy DROP in chain FORWARD")
    edge.assert_answer(POD, OUTSIDE, "no")
    edge.run("node2", CLOSED)
    edge.assert_audit("restricted", "the policy DROP in chain FORWARD", "note")


def test_a_policy_for_one_pod_on_a_bridge_is_noted(build):
    edge = build()
    edge.on_all(FLANNEL_NAT)
    edge.run("node1", f"""iptables -N KUBE-POD-FW-CART; iptables -I FORWARD -s {POD} -j KUBE-POD-FW-CART
        iptables -A KUBE-POD-FW-CART ! -d 10.0.0.0/8 -m conntrack --ctstate NEW -j REJECT""")
    edge.reaches("client1", GATEWAY, 8080, False)
    edge.assert_audit("network-policy", "outside the cluster", "note")
    edge.assert_answer(POD, OUTSIDE, "no", "network-policy")


def with_second_uplink(edge, address):
    """Announce a load balancer on eth0 of node1, whose default route then uses eth1. ``FAR`` is behind eth0."""
    edge.add(service("shop", clusterIP="10.96.0.70", lb=[address]),
             endpoint_slice(endpoint("10.244.2.10", node="node2"), name="shop", service_name="shop"))
    edge.run("outside", f"ip addr add {FAR} dev lo; ip route add {address} via 192.0.2.11")
    edge.run("node1", """ip link add eth1 up type veth peer name provider; ip link set provider up
        ip addr add 198.51.100.11/24 dev eth1; ip route replace default via 198.51.100.1""")


def test_replies_through_a_second_uplink(build):
    edge, question = build(), {"source": FAR, "destination": "default/shop", "via": "node1"}
    with_second_uplink(edge, "192.0.2.200")
    edge.reaches("outside", "192.0.2.200", 80, False, source=(FAR, 0))
    edge.assert_audit("reply-path", "arrive on eth0, but their replies leave through eth1", "warning")
    edge.assert_answer(word="unknown", code="reply-path", **question)
    # A reply still has the address of the pod when it is routed, so this rule does not help.
    edge.run("node1", f"ip route add default via {GATEWAY} table 7; ip rule add from 192.0.2.200 lookup 7")
    edge.reaches("outside", "192.0.2.200", 80, False, source=(FAR, 0))
    edge.assert_answer(word="unknown", code="reply-path", **question)
    edge.run("node1", "sysctl net.ipv4.conf.eth0.rp_filter=1")
    edge.assert_audit("rp-filter", "the route to their source uses eth1")
    edge.assert_answer(word="no", code="rp-filter", **question)
    edge.run("node1", """sysctl net.ipv4.conf.eth0.rp_filter=0; ip rule add fwmark 1/1 lookup 7
        iptables -t mangle -A PREROUTING -i eth0 -d 192.0.2.200 -j CONNMARK --set-mark 1
        iptables -t mangle -A PREROUTING ! -i eth0 -m connmark --mark 1 -j MARK --or-mark 1""")
    edge.reaches("outside", "192.0.2.200", 80, source=(FAR, 0))
    edge.assert_audit()
    edge.assert_answer(word="yes", **question)


def test_a_private_network_beside_the_uplink_is_only_noted(build):
    edge = build()
    edge.run("node1", "ip addr add 192.168.7.11/24 dev eth0")
    with_second_uplink(edge, "192.168.7.200")
    edge.assert_audit("uncertain", "for clients behind a router", "note")


def pod(name, address, *host_ports):
    ports = [{"containerPort": 8080, "hostPort": port, "protocol": protocol} for port, protocol in host_ports]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
            "spec": {"nodeName": "node1", "containers": [{"name": "main", "ports": ports}]},
            "status": {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]}}


def map_port(edge, form, address, protocol="tcp"):
    """Add the rules for host port 81 as the plugin portmap does."""
    name = address.replace(".", "")
    edge.run("node1", f"""nft -f - <<EOF
        add table ip cni_hostport
        add chain ip cni_hostport hostports
        add chain ip cni_hostport prerouting {{ type nat hook prerouting priority dstnat; }}
        flush chain ip cni_hostport prerouting
        add rule ip cni_hostport prerouting fib daddr type local jump hostports
        add rule ip cni_hostport hostports {protocol} dport 81 dnat to {address}:8080 comment "{name}"
EOF""" if form == "nftables" else f"""
        ! iptables -t nat -N CNI-HOSTPORT-DNAT ||
            iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT
        iptables -t nat -N CNI-DN-{name}
        iptables -t nat -A CNI-DN-{name} -p {protocol} --dport 81 -j DNAT --to-destination {address}:8080
        iptables -t nat -A CNI-HOSTPORT-DNAT -p {protocol} -m comment --comment 'dnat name: "cbr0" id: "{name}"' \\
            -m multiport --dports 81 -j CNI-DN-{name}""")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("form", "pods"), [
    ("iptables", []), ("nftables", [pod("web", "10.244.1.10", (81, "TCP"))]),
    ("iptables", [pod("web", "10.244.1.10", (81, "TCP")), pod("heir-of-the-address", "10.244.1.99")])])
def test_the_rule_of_an_earlier_pod_takes_a_host_port(build, form, pods):
    edge = build()
    edge.items += pods
    for address in ("10.244.1.99", "10.244.1.10"):
        map_port(edge, form, address)
    edge.reaches("outside", "192.0.2.11", 81, False)
    edge.assert_audit("stale-host-port", "default/web" if pods else "10.244.1.10")
    edge.assert_answer(GATEWAY, "192.0.2.11:81", "no", "stale-host-port")


@pytest.mark.parametrize(("form", "flush"), [
    ("iptables", "iptables -t nat -F CNI-HOSTPORT-DNAT"),
    ("nftables", "nft flush chain ip cni_hostport prerouting")])
def test_a_host_port_that_has_lost_its_rules(build, form, flush):
    edge = build()
    edge.items.append(pod("web", "10.244.1.10", (81, "TCP")))
    map_port(edge, form, "10.244.1.10")
    edge.reaches("outside", "192.0.2.11", 81)
    edge.assert_audit()
    edge.run("node1", flush)
    edge.reaches("outside", "192.0.2.11", 81, False)
    edge.assert_audit("host-port-missing")


def test_the_host_port_of_a_sidecar_must_move_to_another_container(build):
    edge = build()
    web = pod("web", "10.244.1.10", (81, "TCP"))
    web["spec"].update(initContainers=[{**web["spec"]["containers"][0], "name": "proxy", "restartPolicy": "Always"}],
                       containers=[{"name": "main"}])
    edge.items.append(web)
    edge.assert_audit("host-port-missing", "host ports of sidecars")
    answer = edge.assert_answer(GATEWAY, "192.0.2.11:81", "no")
    assert "on an ordinary container" in answer.paths[0].problem.cause.fix


def test_host_ports_that_need_no_rules_are_no_alarm(build):
    edge = build()
    in_host, starting, ending = (pod(name, "10.244.1.10", (81, "TCP")) for name in ("host", "starting", "ending"))
    in_host["spec"]["hostNetwork"], starting["status"]["phase"] = True, "Pending"
    ending["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    edge.items += [in_host, starting, ending, pod("gone", "10.244.1.99", (82, "TCP"))]
    edge.assert_audit()
    edge.items.append(pod("web", "10.244.1.10", (83, "TCP")))
    edge.run("node1", CILIUM_LINKS)
    edge.assert_audit("not-diagnosed", "host ports are not checked, because Cilium", "note")


def test_host_ports_and_masquerading_in_a_family_without_services(build):
    edge = build(HOST_GW, ipv6=True)
    edge.on_all("ip route add ::/0 via 2001:db8:ff::1")
    edge.run("node2", "ip6tables-nft -t nat -N CNI-0a; ip6tables-nft -t nat -A CNI-0a -j MASQUERADE; "
                      "ip6tables-nft -t nat -A POSTROUTING ! -d 2001:db8::/32 -j CNI-0a")
    edge.assert_audit("masquerade-missing")
    edge.run("node2", "ip6tables-nft -t nat -F CNI-0a")
    edge.run("node1", """nft 'table ip6 cni_hostport {
        chain hostip_hostports { ip6 daddr 2001:db8:ff::11 tcp dport 81 dnat to [2001:db8:1::99]:8080 comment "a"; }
        chain hostports { tcp dport 81 dnat to [2001:db8:1::10]:8080 comment "b"; }
        chain prerouting { type nat hook prerouting priority dstnat; jump hostip_hostports; jump hostports; }
    }'""")
    edge.reaches("node2", "2001:db8:ff::11", 81, False)
    edge.assert_audit("stale-host-port", "2001:db8:1::99")
    edge.run("node1", "nft flush chain ip6 cni_hostport hostip_hostports")
    edge.reaches("node2", "2001:db8:ff::11", 81)


@pytest.mark.parametrize(("addresses", "known", "code"), [
    (["10.244.1.10", "10.244.1.99"], "10.244.1.10", ""), (["10.244.1.10"], "10.244.1.99", "old-host-port")],
    ids=["old-rule-behind", "pod-newer-than-the-list"])
def test_a_host_port_that_works_is_no_alarm(build, addresses, known, code):
    edge = build()
    edge.items.append(pod("web", known, (81, "TCP")))
    for address in addresses:
        map_port(edge, "iptables", address)
    edge.reaches("outside", "192.0.2.11", 81)
    edge.assert_audit(code, severity="note")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "source", "address", "port", "destination", "detour", "words"), [
    ("client1", POD, "10.96.0.53", 53, "default/dns", "DNAT --to 10.244.2.99:8080", "no endpoints"),
    ("client1", POD, "10.96.0.53", 53, "default/dns", "ACCEPT", "never translated"),
    ("outside", GATEWAY, "192.0.2.11", 30053, "192.0.2.11:30053/udp", "ACCEPT", "never translated"),
    ("outside", GATEWAY, "192.0.2.11", 81, "192.0.2.11:81/udp", "ACCEPT", "never translated"),
    ("outside", GATEWAY, "192.0.2.11", 81, "192.0.2.11:81/udp", "DNAT --to 10.244.1.99:8080", "no endpoints")])
def test_udp_flows_that_began_before_the_rule(build, host, source, address, port, destination, detour, words):
    edge = build()
    edge.add(service("dns", clusterIP="10.96.0.53", type="NodePort",
                     ports=[{"name": "http", "port": 53, "protocol": "UDP", "nodePort": 30053}]),
             endpoint_slice(endpoint("10.244.2.10", node="node2"), name="dns", service_name="dns", protocol="UDP"),
             pod("syslog", "10.244.1.10", (81, "UDP")))
    map_port(edge, "iptables", "10.244.1.10", "udp")
    edge.reaches(host, address, port, protocol="udp")
    edge.assert_audit()
    edge.run("node1", "sysctl net.netfilter.nf_conntrack_udp_timeout=600; "
                      f"iptables -t nat -I PREROUTING -p udp --dport {port} -j {detour}")
    edge.reaches(host, address, port, False, "udp", ("", 40053))
    edge.run("node1", "iptables -t nat -D PREROUTING 1")
    edge.reaches(host, address, port, False, "udp", ("", 40053))
    edge.assert_audit("dead-flows", words)
    edge.assert_answer(source, destination, "partly", "dead-flows")


@pytest.mark.parametrize(("opened", "client", "source"), [("eth0", "client1", POD), ("cni0", "client2", "10.244.2.20")])
def test_a_firewall_in_front_of_an_endpoint_on_a_node(build, opened, client, source):
    edge = build()
    edge.on_all(FLANNEL_NAT)
    edge.add(service("control", clusterIP="10.96.0.72"),
             endpoint_slice(endpoint("192.0.2.11", node="node1"), name="control", service_name="control"))
    edge.cluster.servers.listen(edge.cluster.hosts["node1"], "192.0.2.11", [8080])
    edge.run("node1", f"""iptables -P INPUT DROP; iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
        for link in lo {opened}; do iptables -A INPUT -i $link -j ACCEPT; done
        iptables -A INPUT -p udp --dport 8472 -j ACCEPT""")
    edge.reaches(client, "10.96.0.72", 80, False)
    edge.assert_audit("blocked", "chain INPUT")
    edge.assert_answer(source, "default/control", "no", "blocked")
    edge.run("node1", "iptables -A INPUT -p tcp --dport 8080 -j ACCEPT")
    edge.reaches(client, "10.96.0.72", 80)
    edge.assert_audit()


def dns(name, number, *endpoints, namespace="kube-system", **spec):
    return [service(name, namespace, [{"name": "http", "port": 53}], clusterIP=f"10.96.0.{number}", **spec),
            endpoint_slice(*endpoints, name=name, service_name=name, namespace=namespace)]


def test_the_dns_of_the_cluster_without_endpoints(build):
    edge = build()
    edge.add(*dns("names", 10, endpoint("10.244.2.10", node="node2", ready=False), namespace="dns",
                  labels={"k8s-app": "kube-dns"}))
    edge.reaches("client1", "10.96.0.10", 53, False)
    assert all(("broken", "dns-down") in [finding[:2] for finding in findings] for findings in edge.findings().values())
    edge.assert_answer(POD, "dns/names", "no", "dns-down")
    # Now the first Service is one that was replaced.
    edge.add(*dns("coredns", 11, endpoint("10.244.2.10", node="node2")))
    edge.assert_audit()


def test_the_dns_of_the_cluster_with_a_local_policy(build):
    edge = build()
    edge.add(*dns("kube-dns", 10, endpoint("10.244.2.10", node="node2"), internalTrafficPolicy="Local"))
    edge.reaches("client1", "10.96.0.10", 53, False)
    edge.reaches("client2", "10.96.0.10", 53)
    edge.assert_audit("dns-down", "internalTrafficPolicy Local")
    edge.assert_answer(POD, "kube-system/kube-dns", "no", "dns-down")


@pytest.mark.parametrize(("name", "code", "severity"), [("kube-dns", "blocked", "broken"),
                                                        ("other", "restricted", "note")])
def test_a_firewall_in_front_of_a_dns_server_outside(build, name, code, severity):
    edge = build()
    edge.on_all(FLANNEL_NAT)
    edge.add(*dns(name, 10, GATEWAY))
    edge.reaches("client1", "10.96.0.10", 53)
    edge.run("node1", f"iptables -I FORWARD -d {GATEWAY} -j DROP")
    edge.reaches("client1", "10.96.0.10", 53, False)
    edge.assert_audit(code, GATEWAY, severity)
    edge.assert_answer(POD, f"kube-system/{name}", "no", code)


def test_the_address_of_a_node_as_external_ip_is_harmless_in_iptables_mode(build):
    edge = build()
    edge.add(service("front", clusterIP="10.96.0.73", externalIPs=["192.0.2.11", "192.0.2.12"]),
             endpoint_slice(endpoint("10.244.2.10", node="node2"), name="front", service_name="front"))
    edge.reaches("outside", "192.0.2.11", 80)
    edge.assert_audit("node-as-external-ip", "192.0.2.12", "note")
    edge.assert_answer(GATEWAY, "default/front", "yes")
