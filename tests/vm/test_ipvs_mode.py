# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real kube-proxy in IPVS mode, and its switch to other modes. Each statement is compared with real connections."""

from __future__ import annotations

import itertools
import json
import subprocess
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import STATE_REQUEST, pack, state_in
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.ipvs import forwarding_findings
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.ipvs import read_ipvsadm
from ansible_collections.metal.nodenet.plugins.modules import (
    ingress_filter,
    ipvs_cleanup,
    nftables_readiness,
    node_audit,
)
from live.binaries import KUBERNETES
from live.kube_proxy import Proxy, kube_proxy
from support.drivers.audits import alarms, audit_live
from support.drivers.traces import trace_state
from support.fakes.cluster_api import cluster_api
from support.harness.waiting import wait_until
from support.networks.pod_programs import ask
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster
from support.networks.wired_node import BRIDGED, HOST, NODE, NODE2, OUTSIDE, POD_NETWORK, REMOTE, ROUTED, wired_node
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.timeout(1800)
POD, FOREIGN = ROUTED[0], "192.0.2.100"


class Cluster:
    """A node with pods and an API server."""

    def __init__(self, wired, api, folder):
        self.wired, self.node, self.api, self.folder = wired, wired.node, api, folder
        self.items, self._ports = wired.objects(), itertools.count(40000)

    @contextmanager
    def proxy(self, mode, **ipvs):
        self.api.replace(self.items)
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": self.items}))
        with kube_proxy(self.node, Proxy(KUBERNETES, mode), self.folder, "node1", clusterCIDR=",".join(POD_NETWORK),
                        ipvs={"excludeCIDRs": [f"{FOREIGN}/32"], "syncPeriod": "1h", **ipvs}):
            wait_until(lambda: "service-" in self.node.exec("sh", "-c", "nft list table ip6 kube-proxy; true")
                       if mode == "nftables" else all(("-A KUBE-IPVS-FILTER" if mode == "ipvs" else "KUBE-SVC-") in text
                                                      for text in self.node.saves().values()), "all is synced", 300)
            yield

    def connect(self, peer, address, port=80, expected=True, protocol="tcp"):
        source = "" if peer == HOST else peer.addresses[":" in address]
        return self.wired.servers.connect(self.wired.hosts[peer], protocol, (source, next(self._ports)),
                                          (address, port), 20 if expected else 0.5)

    def add_foreign_server(self):
        """Add a load balancer of another program, with the number of a node port."""
        self.node.ip("addr", "replace", FOREIGN, "dev", "lo")
        self.node.exec("ipvsadm", "-R", text=f"-A -t {FOREIGN}:30020 -s sh -b sh-port -p 5 -M 255.0.0.0\n"
                                             f"-a -t {FOREIGN}:30020 -r {NODE2.addresses[0]} -m -w 3\n")

    def state(self):
        return state_in(self.node.run_module(node_audit, {"request": pack(STATE_REQUEST)})["response"])

    def module(self, **arguments):
        return self.node.module(cluster=str(self.folder / "cluster.json"), node_name="node1", **arguments)


@pytest.fixture
def cluster(tmp_path):
    subprocess.run(["modprobe", "-a", "br_netfilter", "nf_conntrack", "ip_vs"], check=True)
    with wired_node("nft", [POD, *BRIDGED]) as wired, cluster_api(wired.node, tmp_path / "pki") as api:
        yield Cluster(wired, api, tmp_path)


def wrong_predictions(cluster, family, protocol):
    state = cluster.state()
    for peer, one in itertools.product([POD, BRIDGED[0], HOST, OUTSIDE], cluster.wired.services[:5]):
        address, port = (NODE[family], one.node_port) if peer == OUTSIDE else (one.addresses[family], 80)
        [end] = trace_state(state, {"source": "node" if peer == HOST else peer.addresses[family], "source_port": 40000,
                                    "destination": address, "destination_port": port, "protocol": protocol})["ends"]
        expected = (end["destination"], end["destination_port"], end["source"]) if end["works"] else None
        found = cluster.connect(peer, address, port, end["works"], protocol)
        if found != expected:
            yield peer.name, address, port, expected, found, end["cause"]


def test_audit_trace_and_clean_up(cluster):
    one = cluster.node
    with cluster.proxy("ipvs"):
        assert alarms(audit_live(one, cluster.items)) == {}
        assert "kube-proxy runs in ipvs mode" in cluster.module()["msg"]
        assert "IPVS still serves" in one.run_module(ipvs_cleanup, {})["msg"]
        assert [*wrong_predictions(cluster, 0, "udp"), *wrong_predictions(cluster, 1, "tcp")] == []
        for rule in ("INPUT -d 10.96.0.20", "OUTPUT -d 10.244.2.5", "FORWARD -d 10.244.2.5", "FORWARD -s 10.244.2.5",
                     "OUTPUT -m conntrack --ctstate DNAT", "OUTPUT -m ipvs --vaddr 10.96.0.22"):
            one.iptables("-I", *rule.split(), "-j", "DROP")
            assert list(wrong_predictions(cluster, 0, "tcp")) == [], rule
            if rule.startswith("INPUT"):
                assert list(alarms(audit_live(one, cluster.items))) == ["blocked"]
            one.iptables("-D", *rule.split(), "-j", "DROP")

        one.exec("ipvsadm", "-e", "-t", "10.96.0.20:80", "-r", "10.244.2.5:8080", "-m", "-w", "0")
        one.ip("addr", "del", "10.96.0.21/32", "dev", "kube-ipvs0")
        one.exec("sysctl", "-w", "net.ipv4.vs.expire_nodest_conn=0")
        assert not cluster.connect(POD, "10.96.0.20", expected=False)
        assert alarms(audit_live(one, cluster.items)) == {
            "changed": ["default/remote-20:tcp", "net.ipv4.vs.expire_nodest_conn"], "missing": ["default/node-21:udp"]}
    assert "IPVS still serves" in one.run_module(ipvs_cleanup, {})["msg"]

    # iptables mode leaves everything.
    with cluster.proxy("iptables"):
        cluster.add_foreign_server()
        for option in ("-Sn", "-Ln"):
            assert read_ipvsadm(one.exec("ipvsadm", option), []) == cluster.state().virtual_servers()
        assert "virtual servers, the interface" in alarms(audit_live(one, cluster.items))["old-ipvs"]
        planned = one.run_module(ipvs_cleanup, {}, check=True)
        assert one.run_module(ipvs_cleanup, {})["diff"] == planned["diff"] != []
        assert list(read_ipvsadm(one.exec("ipvsadm", "-Sn"), [])) == planned["kept_servers"] == [f"-t {FOREIGN}:30020"]
        assert not one.run_module(ipvs_cleanup, {})["changed"]
        assert alarms(audit_live(one, cluster.items)) == {}
        assert cluster.connect(POD, "10.96.0.20")


def test_each_finding_about_the_switch_to_nftables_mode(cluster):
    one, remote = cluster.node, endpoint(REMOTE.addresses[0], node="node2")
    cluster.items = [*(item for item in cluster.items if not item["metadata"]["name"].startswith("bridged")),
                     service("arp", clusterIP="10.96.0.50", externalIPs=["192.0.2.50"], internalTrafficPolicy="Local"),
                     endpoint_slice(remote, name="arp", service_name="arp"), service(clusterIP="10.96.0.51"),
                     endpoint_slice(*(endpoint(pod.addresses[0], node="node1") for pod in BRIDGED))]
    one.iptables("-A", "INPUT", "-p", "tcp", "--dport", "30020", "-j", "DROP")
    one.iptables("-A", "FORWARD", "-i", "eth0", "-d", POD.addresses[0], "-j", "DROP")
    one.ip("route", "add", "unreachable", "10.96.0.22")
    one.exec("sysctl", "-w", "net.ipv4.ip_forward=0")
    one.ip("addr", "add", FOREIGN, "dev", "lo")
    one.exec("ipvsadm", "-R", text=f"-A -t {FOREIGN}:6443\n-a -t {FOREIGN}:6443 -r {NODE2.addresses[0]}:9090 -m\n")
    probes = {("node_port_address", "default/node-21:tcp"): (NODE2, NODE2.gateway[0], 30021),
              ("input_rules", "default/remote-20:tcp"): (OUTSIDE, NODE[0], 30020),
              ("firewall", "default/routed1-22:tcp"): (OUTSIDE, NODE[0], 30022),
              ("route", "default/routed1-22:tcp"): (HOST, "10.96.0.22", 80),
              ("arp", "default/arp:http"): (OUTSIDE, "192.0.2.50", 80),
              ("traffic_policy", "default/arp:http"): (POD, "10.96.0.50", 80),
              ("other_ipvs", ""): (OUTSIDE, FOREIGN, 6443)}

    def check_probes(is_switched):
        cluster.wired.hosts[OUTSIDE].ip("neigh", "flush", "192.0.2.50")
        for (kind, _service), probe in probes.items():
            works = (kind == "input_rules") == is_switched
            assert bool(cluster.connect(*probe, expected=works)) == works, kind
        assert len({cluster.connect(POD, "10.96.0.51").destination for _try in range(30)}) == 1 + is_switched

    with cluster.proxy("ipvs", scheduler="sh"):
        report = cluster.module(module=nftables_readiness)
        found = {(each["kind"], each["service"]) for each in report["findings"]}
        assert found >= {*probes, ("scheduler", "")}
        assert {name for kind, name in found if kind == "input_rules"} == {"default/remote-20:tcp"}
        assert ("ip_forward" in report["counts"]) == bool(list(forwarding_findings()))
        check_probes(False)
    # As after a reboot.
    one.exec("sysctl", "-w", "net.ipv4.ip_forward=0")
    with cluster.proxy("nftables"):
        assert not cluster.connect(POD, "10.96.0.20", expected=False)
        one.exec("sysctl", "-w", "net.ipv4.ip_forward=1")
        check_probes(True)

        one.exec("ipvsadm", "-R", text=f"-A -t {FOREIGN}:6443\n-a -t {FOREIGN}:6443 -r {NODE2.addresses[0]}:9090 -m\n")
        assert "ipsets" in alarms(audit_live(one, cluster.items))["old-ipvs"]
        assert one.run_module(ipvs_cleanup, {})["changed"]
        assert one.exec("ipset", "save") == ""
        assert cluster.connect(OUTSIDE, FOREIGN, 6443)
        assert not audit_live(one, cluster.items)["changed"]


def test_the_ingress_filter_comes_before_ipvs(cluster):
    remote, *_others, local = cluster.wired.services
    strangers = [f"{network}98" for network in ("192.0.2.", "2001:db8::")]
    stranger = OUTSIDE._replace(name="stranger", addresses=tuple(strangers))
    cluster.wired.hosts[stranger] = outside = cluster.wired.hosts[OUTSIDE]
    for address in strangers:
        outside.ip("addr", "add", address, "dev", "eth0", "nodad")
    node_ports = [(address, one.node_port) for address in NODE for one in (remote, local)]
    cluster_ips = [(address, 80) for address in remote.addresses]
    entries = [{"ports": ["30000-32767", "30000-32767/udp"], "allow": list(OUTSIDE.addresses)},
               {"ports": [80, "80/udp"], "allow": []}]

    def check(peer, frontends, works):
        for frontend, protocol in itertools.product(frontends, ("tcp", "udp")):
            assert bool(cluster.connect(peer, *frontend, works, protocol)) == works, (peer.name, frontend, protocol)

    with cluster.proxy("ipvs"):
        check(stranger, node_ports + cluster_ips, True)
        written = cluster.module(module=ingress_filter, entries=entries)
        assert written["changed"] and not written.get("failed") and not written["warnings"], written
        check(stranger, node_ports, False)
        check(OUTSIDE, node_ports, True)
        # kube-ipvs0 has the addresses of Services, so an entry without an address also covers these.
        check(OUTSIDE, cluster_ips, False)
        for peer in (POD, BRIDGED[0], NODE2, HOST):
            check(peer, node_ports + cluster_ips, True)
        assert not cluster.module(module=ingress_filter, entries=entries)["changed"]
        # This audit has only the Services, and must not take the filter for an outage.
        assert list(alarms(audit_live(cluster.node, cluster.items))) == ["own-rules-not-compared"]


def test_a_loss_gets_its_cause(tmp_path):
    subprocess.run(["modprobe", "-a", "br_netfilter", "nf_conntrack", "ip_vs"], check=True)
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster, cluster_api(
            cluster.nodes["node1"], tmp_path / "pki") as api:
        node = cluster.nodes["node1"]
        cluster.run("node1", "nft flush ruleset")
        api.replace(cluster.items)
        with kube_proxy(node, Proxy(KUBERNETES, "ipvs"), tmp_path, "node1", clusterCIDR="10.244.0.0/16"):
            wait_until(lambda: "-A KUBE-IPVS-FILTER" in node.saves()["ipv4"], "all is synced", 300)
            assert cluster.connects("client1", "10.96.0.2")
            word, text = ask(cluster)
            assert word == "yes", text
            cluster.run("server2", "iptables -A INPUT -p tcp -j DROP")
            word, text = ask(cluster)
            assert word == "no" and "in the pod 10.244.2.10, requests are dropped" in text, text
            cluster.run("server2", "iptables -F")
            cluster.run("node1", "ip route add 10.0.0.0/8 via 192.0.2.254 table 220; "
                                 "ip rule add pref 219 to 10.244.2.0/24 lookup 220")
            word, text = ask(cluster)
            assert word == "no" and "because of the routing rule 219" in text, text
