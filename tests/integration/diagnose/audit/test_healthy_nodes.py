# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit raises no alarm on nodes whose services work, and names a firewall that is not set up for Kubernetes."""

from __future__ import annotations

import hashlib
import itertools
import json
import re
from pathlib import Path

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from support.fakes.neighbours import add_docker, add_flannel, add_local_dns, load_firewall
from support.networks.wired_node import (
    BRIDGED,
    HOST,
    NODE,
    OPTIONS,
    OUTSIDE,
    PROXIES,
    REMOTE,
    ROUTED,
    Peer,
    Service,
    wired_node,
)
from support.packets.connections import LONG, SHORT

pytestmark = pytest.mark.slow

PROXY = "kube_nat_chains"
FIREWALLS = ("firewalld-nftables", "firewalld-iptables", "ufw")
#: The first one has pods and floating IPs.
RECORDINGS = sorted((Path(__file__).parents[3] / "conformance" / "felix" / "cases").glob("*/*.ipset"),
                    key=lambda path: (path.parent.name != "c10-floating-ips", path))


def alarms(wired, items, **options):
    """Return the findings of an audit, except notes about what may be intended."""
    params = ArgumentSpecValidator(**ARGUMENTS[PROXY]).validate(
        {"cluster": "cluster.json", "state_dir": "/nonexistent", **OPTIONS, **options}).validated_parameters
    request = AuditRequest({PROXY: {**params, "cluster_sha256": "0"}}, {"0": compress_items(items)})
    response = unpack(wired.node.run_module(node_audit, {"request": pack(request)})["response"])
    return [f"{one['severity']} {one['code']}: {one['evidence']}" for one in response["modules"][PROXY]["findings"]
            if one["severity"] not in ("info", "note") or one["code"] == "not-diagnosed"]


def assert_services_work(wired):
    for service, client, ipv6, protocol in itertools.product(
            wired.services, [HOST, OUTSIDE, *wired.pods], (False, True), ("tcp", "udp")):
        frontend = (NODE[ipv6], service.node_port) if client == OUTSIDE else (service.addresses[ipv6], 80)
        arrival = wired.servers.connect(wired.hosts[client], protocol, ("", 0), frontend, LONG)
        assert arrival, f"{client.name} does not reach {service.endpoint.name} at {frontend} with {protocol}"
        assert arrival.destination == service.endpoint.addresses[ipv6]
    for pod in wired.pods:
        for source, address in zip(REMOTE.addresses, pod.addresses):
            assert wired.servers.connect(wired.hosts[REMOTE], "tcp", (source, 0), (address, 8080), LONG)


def without_host_endpoint(wired):
    """Remove the service with an endpoint on the node, whose port the firewalls do not open."""
    wired.services = [one for one in wired.services if one.endpoint != HOST]
    return wired.objects()


def test_vpn_with_rules_that_only_nft_can_show(tmp_path):
    with wired_node("nft", ROUTED) as wired:
        items = wired.objects()
        wired.write_proxy_rules(tmp_path, items)
        wired.node.exec("nft", "-f", "-", text="""
            add chain ip filter vpn
            add rule ip filter vpn oifname "vpn0" ct state != established,related counter drop
            add rule ip filter FORWARD counter jump vpn
            add chain ip nat vpn
            add rule ip nat vpn meta mark & 0x00ff0000 == 0x00040000 counter masquerade
            add rule ip nat POSTROUTING counter jump vpn""")
        assert_services_work(wired)
        assert not alarms(wired, items)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("proxy", PROXIES)
@pytest.mark.parametrize("network", ["flannel", "routed"])
@pytest.mark.parametrize("firewall", FIREWALLS)
def test_firewall_that_is_set_up_for_kubernetes(firewall, network, proxy, tmp_path):
    with wired_node(proxy, BRIDGED if network == "flannel" else ROUTED) as wired:
        load_firewall(wired.node, f"{firewall}-kubernetes")
        if network == "flannel":
            add_flannel(wired)
        items = without_host_endpoint(wired)
        wired.write_proxy_rules(tmp_path, items)
        assert_services_work(wired)
        assert alarms(wired, items) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("proxy", PROXIES)
@pytest.mark.parametrize("firewall", FIREWALLS)
def test_firewall_that_is_not_set_up_is_the_cause(firewall, proxy, tmp_path):
    with wired_node(proxy, ROUTED) as wired:
        load_firewall(wired.node, f"{firewall}-default")
        wired.write_proxy_rules(tmp_path, wired.objects())
        # firewalld accepts what this node has translated, but not what another node has.
        assert not wired.servers.connect(wired.hosts[REMOTE], "tcp", (REMOTE.addresses[0], 0),
                                         (ROUTED[0].addresses[0], 8080), SHORT)
        cause = {"firewalld-nftables": "firewalld", "firewalld-iptables": "FWD_public", "ufw": "FORWARD"}[firewall]
        found = alarms(wired, wired.objects())
        assert [one for one in found if one.startswith("broken") and cause in one], found


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("proxy", PROXIES)
def test_docker_beside_flannel(proxy, tmp_path):
    with wired_node(proxy, BRIDGED) as wired:
        add_docker(wired)
        add_flannel(wired)
        wired.write_proxy_rules(tmp_path, wired.objects())
        assert_services_work(wired)
        assert alarms(wired, wired.objects()) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("proxy", PROXIES)
def test_node_local_dns(proxy, tmp_path):
    dns = Service(10, REMOTE)
    with wired_node(proxy, [BRIDGED[0], ROUTED[0]]) as wired:
        items = wired.objects() + dns.objects(port=53)
        wired.write_proxy_rules(tmp_path, items)
        add_local_dns(wired, dns.addresses[0])
        for client, protocol in itertools.product([HOST, *wired.pods], ("tcp", "udp")):
            arrival = wired.servers.connect(wired.hosts[client], protocol, ("", 0), (dns.addresses[0], 53), LONG)
            assert arrival and arrival.destination == dns.addresses[0]
        assert_services_work(wired)
        assert alarms(wired, items) == []


def calico_pods(recording):
    """Return the pods that Felix has rules for, on interfaces with the names that Calico gives them."""
    rules, pods = recording.with_suffix(".v4.rules").read_text(), []
    cluster = "cluster2.json" if recording.stem == "3.33.2" else "cluster.json"
    for item in json.loads((recording.parent / cluster).read_text())["items"]:
        name = item["metadata"]["name"]
        link = "cali" + hashlib.sha1(f"default.{name}".encode()).hexdigest()[:11]
        if item["kind"] == "Pod" and link in rules:
            addresses = [*(one["ip"] for one in item["status"]["podIPs"]), f"fd00:10:244:1::{len(pods) + 5}"]
            pods.append(Peer(name, link, tuple(addresses[:2])))
    assert len(pods) == rules.count(":cali-tw-")
    return pods


def reaches(wired, address, seconds):
    return wired.servers.connect(wired.hosts[OUTSIDE], "tcp", ("", 0), (address, 8080), seconds)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: f"{path.parent.name}-{path.stem}")
def test_recording_of_felix(recording, tmp_path):
    # In this case, Felix uses the bit that kube-proxy has by default.
    options = {"masquerade_bit": 20} if recording.parent.name == "c21-other-marks" else {}
    floating_ips = re.findall(r"-A cali-fip-dnat -d (\S+)/32", recording.with_suffix(".v4.rules").read_text())
    with wired_node("nft", calico_pods(recording)) as wired:
        # "create" must come before "add".
        wired.node.exec("ipset", "restore", text="".join(sorted(recording.read_text().splitlines(True), reverse=True)))
        for version in "46":
            wired.node.load(f"ipv{version}", recording.with_suffix(f".v{version}.rules").read_text())
        items = without_host_endpoint(wired)
        wired.write_proxy_rules(tmp_path, items, **options)
        if wired.pods:
            # The recorded clusters have no Namespace, so its profile drops everything, as a NetworkPolicy can.
            stopped = {one.partition(":")[0] for one in alarms(wired, items, **options)}
            assert stopped == ({"broken floating-ip-unreachable"} if floating_ips else set())
            assert not any(reaches(wired, address, SHORT) for address in floating_ips)
            for family, chain in itertools.product(("ipv4", "ipv6"), ("cali-pri-kns.default", "cali-pro-kns.default")):
                wired.node.load(family, f"*filter\n:{chain} - [0:0]\n-A {chain} -j MARK --or-mark 0x10000\nCOMMIT\n")
        assert_services_work(wired)
        assert all(reaches(wired, address, LONG) for address in floating_ips)
        assert alarms(wired, items, **options) == []
