# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run is refused if it lets a blocked client in, or takes an address that is in use."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import harms_in
from support.drivers.role import DrivenFleet
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

CLIENT, CLIENT6 = "198.51.100.5", "2001:db8:5::5"
SLICES = [endpoint_slice("10.244.1.5"), endpoint_slice("fd00:244::5", name="web-b", address_type="IPv6")]
BLOCKED = ["blocked-clients"]


def web(name="web", number=10, **spec):
    return service(name, type="NodePort", clusterIP=f"10.96.0.{number}", ipFamilies=["IPv4", "IPv6"],
                   clusterIPs=[f"10.96.0.{number}", f"fd00:96::{number}"],
                   ports=[{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30070 + number}], **spec)


@pytest.fixture
def site():
    """A node, a client and a pod."""
    with node() as host, node() as client, node() as pod:
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        for peer, link, network in ((client, "out0", "198.51.100"), (pod, "cni0", "10.244.1")):
            host.ip("link", "add", link, "up", "type", "veth", "peer", "name", "eth0", "netns", peer.name)
            host.ip("addr", "add", f"{network}.1/24", "dev", link)
            peer.exec("ip", "-batch", "-", text=f"addr add {network}.5/24 dev eth0\nlink set eth0 up\n"
                                                f"route add default via {network}.1")
        host.ip("addr", "add", "2001:db8:5::1/64", "dev", "out0", "nodad")
        yield host, client, pod


def options(folder, services=None, slices=SLICES, mode="iptables"):
    return {"services": services or [web()], "endpoint_slices": slices, "mode": mode, "state_dir": str(folder)}


def look(host, arguments):
    step = {"name": "kube_nat_chains", "module": "kube_nat_chains", "options": arguments}
    result = host.run_module(steps, {"steps": [step]}, check=True)["step_results"]["kube_nat_chains"]
    assert result["changed"], result
    return result


def subjects(host, arguments):
    harms = harms_in(look(host, arguments))
    assert all(harm.is_certain for harm in harms), harms
    return [harm.subject for harm in harms]


def load(host, rules):
    if "{" in rules:
        host.exec("nft", f"table inet firewall {{ {rules} }}")
        return
    lines = "".join(f"-A {rule}\n" for rule in rules.split("; "))
    host.load("ipv6" if "::" in rules else "ipv4", f"*filter\n:own - [0:0]\n:DOCKER-USER - [0:0]\n{lines}COMMIT\n")


def hooked(hook, rules):
    return f"chain {hook}_ {{ type filter hook {hook} priority 10; {rules}; }};"


@pytest.mark.seeded(cases=8)
@pytest.mark.parametrize(("mode", "rules", "is_refused"), [
    ("iptables", f"FORWARD -s {CLIENT} -j DROP", True),
    ("iptables", f"FORWARD -s {CLIENT6} -j REJECT", True),
    ("iptables", "FORWARD -j DOCKER-USER; DOCKER-USER ! -s 10.0.0.0/8 -j DROP", True),
    ("iptables", "FORWARD -j own; own -s 10.0.0.0/8 -j RETURN; own -j DROP", True),
    ("iptables", f"FORWARD -s {CLIENT} -m conntrack --ctorigdstport 30080 -j own; own -j LOG; own -j DROP", True),
    ("iptables", f"INPUT -s {CLIENT} -j DROP", True),
    ("nftables", f"INPUT -s {CLIENT} -p tcp --dport 30000:32767 -j DROP", True),
    ("nftables", hooked("input", f"ip saddr {CLIENT} drop"), True),
    ("iptables", "chain zone { drop; }; " + hooked("input", f"ip saddr {CLIENT} goto zone"), True),
    ("nftables", f"FORWARD -s {CLIENT} -j DROP", False),
    ("iptables", hooked("forward", f"ip saddr {CLIENT} drop"), False),
    ("iptables", "chain zone { tcp dport 22 accept; reject; }; " + hooked("input", f"ip saddr {CLIENT} goto zone"),
     False),
    ("iptables", "FORWARD -s 10.244.0.0/16 -j ACCEPT; FORWARD -j REJECT", False),
    ("iptables", f"INPUT -s {CLIENT} -j own; own -p tcp --dport 22 -j ACCEPT; own -j REJECT", False),
    ("iptables", "FORWARD -s 10.244.0.0/16 -d 192.0.2.99 -j DROP; FORWARD -i out0 -j DROP", False),
    ("iptables", "FORWARD -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j DROP", False),
    ("iptables", f"INPUT -s {CLIENT} -p tcp --dport 22 -j DROP; INPUT -s 127.0.0.0/8 -j DROP", False)])
def test_only_a_block_by_address_that_the_first_write_bypasses_is_a_harm(site, tmp_path, mode, rules, is_refused):
    load(site[0], rules)
    result = look(site[0], options(tmp_path, mode=mode))
    assert [(harm.subject, harm.is_certain) for harm in harms_in(result)] == [(*BLOCKED, True)] * is_refused
    assert not (is_refused and "blocks certain clients" in str(result["nodenet_warnings"]))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("mode", "chain"), [("iptables", "FORWARD"), ("nftables", "INPUT")])
def test_a_block_that_is_bypassed_already_stops_no_change_of_the_cluster(site, tmp_path, mode, chain):
    host = site[0]
    assert host.module(**options(tmp_path, [service()], mode=mode))["changed"]
    host.iptables("-A", chain, "-s", CLIENT, "-j", "DROP")
    assert subjects(host, options(tmp_path, mode=mode)) == BLOCKED
    host.module(**options(tmp_path, mode=mode))
    assert not subjects(host, options(tmp_path, slices=[endpoint_slice("10.244.1.6")], mode=mode))
    more = [*SLICES, endpoint_slice("10.244.1.7", name="shop-a", service_name="shop")]
    assert not subjects(host, options(tmp_path, [web(), web("shop", 11)], more, mode))
    if chain == "FORWARD":
        host.module(**options(tmp_path, slices=[], mode=mode))
        assert not subjects(host, options(tmp_path, mode=mode))


@pytest.mark.slow
def test_a_block_above_the_jump_works_until_a_run_restores_the_jump(site, tmp_path):
    host, moved = site[0], options(tmp_path, slices=[endpoint_slice("10.244.1.6")])
    host.module(**options(tmp_path))
    host.iptables("-I", "FORWARD", "-s", CLIENT, "-j", "DROP")
    assert not subjects(host, moved)
    host.iptables("-F", "FORWARD")
    host.iptables("-A", "FORWARD", "-s", CLIENT, "-j", "DROP")
    assert subjects(host, moved) == BLOCKED


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_an_external_ip_at_which_another_host_answers_is_a_harm(site, tmp_path, mode):
    host, other, pod = site
    host.module(**options(tmp_path, mode=mode))
    claiming = options(tmp_path, [web(externalIPs=[CLIENT])], mode=mode)
    assert not subjects(host, claiming)
    with other.listen(CLIENT, 80), pod.connect(CLIENT, 80):
        assert subjects(host, claiming) == ["default/web"]
        host.module(**claiming)
        assert not subjects(host, {**claiming, "endpoint_slices": [endpoint_slice("10.244.1.6")]})


def fleet_of(host, folder):
    fleet = DrivenFleet(folder, {"node1": host}, node_name="node1", node_cluster="cluster.json",
                        persistence_units="never", node_prerequisites=False, nodenet_commit_confirm=False)
    fleet.write("cluster.json", {"kind": "List", "items": [kubernetes_node("node1"), web(), *SLICES]})
    return fleet


def printed_name(run):
    return re.findall(r"-e nodenet_accept=(\S+)", run.flat)[-1]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["node", "kube_nat", "apply"])
def test_a_blocked_client_stays_out_until_that_is_accepted(site, tmp_path, way):
    host, client, pod = site
    fleet = fleet_of(host, tmp_path)
    host.iptables("-A", "FORWARD", "-s", CLIENT, "-j", "REJECT")

    def write(**variables):
        return fleet.playbook(way, **variables) if way == "apply" else fleet.role(way, **variables)

    before, refused = fleet.saves(), write().failed("blocked-clients", f"-s {CLIENT}/32 -j REJECT")
    assert fleet.saves() == before
    write(nodenet_accept=printed_name(refused)).ok()
    with pod.listen("10.244.1.5", 8080):
        client.connect("198.51.100.1", 30080).close()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("claim", ["process", "other host"])
def test_a_service_that_claims_what_is_in_use_is_refused_by_default(site, tmp_path, claim):
    host, other, pod = site
    fleet = fleet_of(host, tmp_path)
    fleet.role("node").ok()
    server, address = (host, "198.51.100.1") if claim == "process" else (other, CLIENT)
    fleet.write("cluster.json", {"kind": "List",
                                 "items": [kubernetes_node("node1"), web(externalIPs=[address]), *SLICES]})
    with server.listen(address, 80), pod.connect(address, 80):
        before, refused = fleet.saves(), fleet.role("node").failed("default/web")
        assert fleet.saves() == before
        assert fleet.role("node", nodenet_accept=printed_name(refused)).ok().changed()
