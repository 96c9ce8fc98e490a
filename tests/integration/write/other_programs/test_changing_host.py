# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Healing and checks on a host whose addresses and firewall change."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from support.fakes.programs import running
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

PORTS = [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}]
WEB = {"type": "NodePort", "ports": PORTS, "clusterIPs": ["10.96.0.10", "fd00:96::10"], "ipFamilies": ["IPv4", "IPv6"]}
SLICES = [endpoint_slice("10.244.1.5"), endpoint_slice("fd00:244::5", name="web-b", address_type="IPv6")]
OPTIONS = {"services": [service(**WEB)], "endpoint_slices": SLICES,
           "nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"]}
VIRTUAL_IPS = ["192.0.2.100/32", "2001:db8::100/128"]
both_modes = pytest.mark.parametrize("mode", ["iptables", "nftables"])


def run(agent, mode="iptables", **options):
    result = agent.node.module(**{**OPTIONS, **agent.options, "backend": agent.node.backend, **options}, mode=mode)
    assert not result.get("failed"), result["msg"]
    return result


@pytest.mark.slow
@both_modes
def test_node_ports_follow_a_virtual_ip(nft_agent, mode):
    run(nft_agent, mode)
    assert nft_agent.ok("heal") == ""
    nft_agent.node.add_interface("vip", VIRTUAL_IPS)
    assert "restored" in nft_agent.ok("heal")
    assert not run(nft_agent, mode, check=True)["changed"]
    nft_agent.node.ip("link", "del", "vip")
    assert "restored" in nft_agent.ok("heal")
    assert not run(nft_agent, mode, check=True)["changed"]


@pytest.mark.slow
@both_modes
def test_only_node_ports_of_an_address_that_has_left_are_no_loss(nft_agent, mode):
    def losses(**options):
        changes = run(nft_agent, mode, check=True, **options)["traffic"]["changes"]
        return [change["destination"] for change in changes if change["loss"]]

    external = [service(**WEB, externalIPs=["192.0.2.100"])]
    nft_agent.node.add_interface("vip", VIRTUAL_IPS)
    run(nft_agent, mode, services=external)
    assert losses(services=external, nodeport_addresses=["192.0.2.11/32", "2001:db8::/64"])
    nft_agent.node.ip("link", "del", "vip")
    assert losses(services=external) == []
    assert set(losses()) == {"192.0.2.100:80"}


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.both_backends
@pytest.mark.parametrize("purged", ["-A KUBE-SEP-", "-A KUBE-NODEPORTS", "-A KUBE-FORWARD", "KUBE-SVC-"])
def test_heal_restores_purged_chains(agent, purged):
    run(agent)
    assert agent.ok("heal") == ""
    lines = agent.node.save("ipv6").splitlines(keepends=True)
    agent.node.load("ipv6", "".join(line for line in lines if purged not in line), flush=True)
    assert "restored" in agent.ok("heal")
    assert not run(agent, check=True)["changed"]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "end"), [("chain", "/web/tcp/http"), ("map", "service-ips"), ("chain", "services")])
def test_heal_restores_purged_parts_of_nftables_mode(nft_agent, kind, end):
    run(nft_agent, "nftables")
    items = json.loads(nft_agent.node.exec("nft", "-j", "list table ip kube-proxy"))["nftables"]
    name = next(item[kind]["name"] for item in items if kind in item and item[kind]["name"].endswith(end))
    nft_agent.node.exec("nft", f"flush {kind} ip kube-proxy {name}")
    assert name in nft_agent.ok("heal")
    assert not run(nft_agent, "nftables", check=True)["changed"]


@pytest.mark.slow
@both_modes
def test_heal_keeps_newer_objects_and_options(nft_agent, mode, tmp_path):
    nft_agent.node.add_interface("vip", VIRTUAL_IPS)
    run(nft_agent, mode, services=[service(**WEB, externalIPs=["203.0.113.1"])])
    unstored = {"remember": False, "state_dir": str(tmp_path / "other-state")}
    run(nft_agent, mode, **unstored)
    assert nft_agent.ok("heal") == ""
    run(nft_agent, mode, **unstored, nodeport_addresses=["192.0.2.11/32"],
        endpoint_slices=[endpoint_slice("10.244.1.6"), SLICES[1]],
        services=[service(clusterIPs=WEB["clusterIPs"], ipFamilies=WEB["ipFamilies"])])
    assert nft_agent.ok("heal") == ""


@pytest.mark.slow
def test_heal_leaves_a_new_address_to_kube_proxy(nft_agent, tmp_path):
    run(nft_agent)
    nft_agent.node.add_interface("vip", VIRTUAL_IPS)
    with running("kube-proxy", nft_agent.node, tmp_path):
        assert nft_agent.ok("heal") == ""


def bypasses(agent, **options):
    return [text for text in run(agent, check=True, **options)["warnings"] if "blocks certain clients" in text]


@pytest.mark.slow
def test_the_warning_about_a_bypass_agrees_with_packets(nft_agent):
    host, block = nft_agent.node, ("-s", "198.51.100.5", "-j", "REJECT")
    host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
    with node() as client, node() as pod:
        for peer, link, network in ((client, "out0", "198.51.100"), (pod, "cni0", "10.244.1")):
            host.ip("link", "add", link, "up", "type", "veth", "peer", "name", "eth0", "netns", peer.name)
            host.ip("addr", "add", f"{network}.1/24", "dev", link)
            peer.ip("addr", "add", f"{network}.5/24", "dev", "eth0")
            peer.ip("link", "set", "eth0", "up")
            peer.ip("route", "add", "default", "via", f"{network}.1")
        run(nft_agent)
        with pod.listen("10.244.1.5", 8080):
            host.iptables("-I", "FORWARD", *block)
            with pytest.raises(ConnectionRefusedError):
                client.connect("192.0.2.11", 30080)
            assert "once a reboot" in "".join(bypasses(nft_agent))
            host.iptables("-F", "FORWARD")
            host.iptables("-A", "FORWARD", *block)
            nft_agent.ok("heal")
            client.connect("192.0.2.11", 30080).close()
            assert "now and after" in "".join(bypasses(nft_agent))


@pytest.mark.seeded(cases=6)
@pytest.mark.slow
@pytest.mark.parametrize(("rules", "count"), [
    ("FORWARD -j DOCKER-USER; DOCKER-USER ! -s 10.0.0.0/8 -j DROP", 1),
    ("FORWARD -m iprange --src-range 10.0.0.1-10.0.0.9 -j own; own -j LOG; own -j REJECT", 1),
    ("FORWARD -j own; own -s 10.0.0.0/8 -j RETURN; own -j DROP", 1),
    ("FORWARD -s 10.0.0.0/8 -p tcp --dport 8080 -j ACCEPT; FORWARD -p tcp --dport 8080 -j DROP", 1),
    ("FORWARD -i eth0 -j DROP", 1),
    ("INPUT -s 10.0.0.1 -j DROP", 1),
    ("INPUT -s 10.0.0.1 -p tcp --dport 30000:30100 -j DROP", 1),
    ("INPUT -p tcp -m multiport --dports 22,80 -j own; own -s 10.0.0.1 -j REJECT", 0),
    ('FORWARD -s 10.0.0.0/8 -j ACCEPT; FORWARD -m comment --comment "not -s 10.0.0.1 only" -j REJECT', 0),
    ("FORWARD -i eth0 -g own; own -j REJECT", 0),
    ("FORWARD -s 10.0.0.1 -m conntrack --ctstate INVALID -j DROP; own -s 10.0.0.1 -j DROP", 0)])
def test_only_blocks_of_certain_clients_get_a_warning(nft_agent, rules, count):
    lines = "".join(f"-A {rule}\n" for rule in rules.split("; "))
    nft_agent.node.load("ipv4", f"*filter\n:own - [0:0]\n:DOCKER-USER - [0:0]\n{lines}COMMIT\n")
    balancer = service(ports=PORTS, lb=["203.0.113.1"], externalTrafficPolicy="Local", healthCheckNodePort=32000)
    assert len(bypasses(nft_agent, services=[balancer])) == count


@pytest.mark.slow
@both_modes
def test_results_escape_comments_that_are_not_utf8(nft_agent, mode):
    run(nft_agent, mode)
    if mode == "iptables":
        nft_agent.node.iptables("-I", "KUBE-FORWARD", "-m", "comment", "--comment", "B\udcfcro", "-j", "DROP")
    else:
        nft_agent.node.exec("nft", 'insert rule ip kube-proxy filter-forward drop comment "B\udcfcro"; '
                                   'add chain ip kube-proxy own { comment "B\udcfcro"; }')
    step = {"name": "kube_nat_chains", "module": "kube_nat_chains",
            "options": {**OPTIONS, **nft_agent.options, "mode": mode}}
    for result in (nft_agent.node.run_module(steps, {"steps": [step]}, check=True),
                   run(nft_agent, mode, state="gathered", remember=False), run(nft_agent, mode)):
        assert rb"B\\udcfcro" in json.dumps(result, ensure_ascii=False).encode()
