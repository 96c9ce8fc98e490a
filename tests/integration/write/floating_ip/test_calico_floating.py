# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Floating IPs on a real kernel: rules, repairs, and the flows that a change makes stale."""

from __future__ import annotations

import itertools
import json
from collections.abc import Sequence
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import MASQ, everything, four_ways, prepare, rules, shown
from support.harness.node import Node, Result
from support.packets.flows import flows, make_flow


def mapped(*pairs: str, **options: Any) -> dict[str, Any]:
    """Return the arguments for mappings written as ``EXTERNAL > INTERNAL``."""
    return {"mappings": [dict(zip(("external", "internal"), pair.split(" > "))) for pair in pairs], **options}


ONE = mapped("198.51.100.10 > 10.65.0.2")


def run(one: Node, **arguments: Any) -> Result:
    return four_ways(one, floating_ip, backend=one.backend, **arguments)


def bare(one: Node, *chains: str, family: str = "ipv4") -> list[str]:
    """Return rules without their ids."""
    return [" ".join(word for word in rule.split() if word not in ("-m", "comment", "--comment")
                     and not word.startswith('"cali:')) for rule in rules(one, "nat", *chains, family=family)]


CONFLICTS = ["198.51.100.10 > 10.65.0.2", "198.51.100.9 > 10.65.0.2", "198.51.100.11 > 10.65.0.10",
             "198.51.100.11 > 10.65.0.2"]


@pytest.mark.slow
def test_f097_lowest_text_wins_in_any_order(nft_node: Node) -> None:
    results = [run(nft_node, **mapped(*CONFLICTS))]
    assert bare(nft_node, "cali-fip-dnat", "cali-fip-snat") == [
        "-A cali-fip-dnat -d 198.51.100.10/32 -j DNAT --to-destination 10.65.0.2",
        "-A cali-fip-dnat -d 198.51.100.11/32 -j DNAT --to-destination 10.65.0.10",
        "-A cali-fip-dnat -d 198.51.100.9/32 -j DNAT --to-destination 10.65.0.2",
        "-A cali-fip-snat -s 10.65.0.10/32 -d 10.65.0.10/32 -j SNAT --to-source 198.51.100.11 --random-fully",
        "-A cali-fip-snat -s 10.65.0.2/32 -d 10.65.0.2/32 -j SNAT --to-source 198.51.100.10 --random-fully",
    ]
    for order in list(itertools.permutations(CONFLICTS))[::3]:
        results.append(nft_node.module(module=floating_ip, **mapped(*order)))
        assert results[-1]["diff"] == []
    for result in results:
        assert [warning for warning in result["warnings"] if "198.51.100.11" in warning and "10.65.0.10" in warning]
        assert [warning for warning in result["warnings"] if "198.51.100.10, 198.51.100.9" in warning]


#: What another program may do to the rules of one floating IP: iptables commands.
FAULTS = {
    "no jump in PREROUTING": ["-t nat -D PREROUTING 1"],
    "no jump in OUTPUT": ["-t nat -D OUTPUT 1"],
    "no jump in POSTROUTING": ["-t nat -D POSTROUTING 1"],
    "empty cali-PREROUTING": ["-t nat -F cali-PREROUTING"],
    "empty cali-OUTPUT": ["-t nat -F cali-OUTPUT"],
    "no rule in cali-POSTROUTING": ["-t nat -D cali-POSTROUTING 1"],
    "empty cali-fip-dnat": ["-t nat -F cali-fip-dnat"],
    "empty cali-fip-snat": ["-t nat -F cali-fip-snat"],
    "no cali-fip-dnat": ["-t nat -F cali-PREROUTING", "-t nat -F cali-OUTPUT", "-t nat -F cali-fip-dnat",
                         "-t nat -X cali-fip-dnat"],
    "no cali-fip-snat": ["-t nat -D cali-POSTROUTING 1", "-t nat -F cali-fip-snat", "-t nat -X cali-fip-snat"],
    "no cali-OUTPUT": ["-t nat -D OUTPUT 1", "-t nat -F cali-OUTPUT", "-t nat -X cali-OUTPUT"],
    "SNAT for all destinations": ["-t nat -R cali-fip-snat 1 -s 10.65.0.2/32 -j SNAT --to-source 198.51.100.10"],
    "DNAT for a network": ["-t nat -R cali-fip-dnat 1 -d 198.51.100.0/24 -j DNAT --to-destination 10.65.0.2"],
    "empty table": ["-t nat -F", "-t nat -X"],
}
#: The addresses in these commands for IPv6.
IPV6_ADDRESSES = (("10.65.0.2/32", "2001:db8:2::2/128"), ("198.51.100.0/24", "2001:db8:3::/64"),
                  ("10.65.0.2", "2001:db8:2::2"), ("198.51.100.10", "2001:db8:3::2"))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("family", ["ipv4", "ipv6"])
@pytest.mark.slow
def test_f098_every_fault_is_repaired(kube_node: Node, family: str) -> None:
    arguments = ONE if family == "ipv4" else mapped("2001:db8:3::2 > 2001:db8:2::2")
    run(kube_node, **arguments)
    assert bare(kube_node, family=family)
    expected = everything(kube_node)
    for fault, commands in FAULTS.items():
        for command in commands:
            if family == "ipv6":
                for four, six in IPV6_ADDRESSES:
                    command = command.replace(four, six)
            kube_node.iptables(*command.split(), family=family)
        assert everything(kube_node) != expected, fault
        result = run(kube_node, **arguments)
        assert [diff["after_header"] for diff in result["diff"]] == [f"{family} nat"], fault
        assert everything(kube_node) == expected, fault


def test_f049_ipv6_targets_have_no_brackets(kube_node: Node) -> None:
    run(kube_node, **mapped("2001:DB8:3:0::2 > 2001:db8:2::0:2"))
    assert bare(kube_node, "cali-fip-dnat", family="ipv6") == [
        "-A cali-fip-dnat -d 2001:db8:3::2/128 -j DNAT --to-destination 2001:db8:2::2"]


METADATA = "-A cali-PREROUTING -d 169.254.169.254/32 -p tcp -m multiport --dports 80 -j DNAT --to-destination "


@pytest.mark.slow
def test_metadata_rule_follows_the_option_in_ipv4_only(kube_node: Node) -> None:
    prepare(kube_node, floating_ip, **ONE)
    without = everything(kube_node)
    for address, target in (("10.0.0.1:1234", "10.0.0.1:1234"), ("127.0.0.1", "127.0.0.1:8775")):
        result = run(kube_node, **ONE, metadata_address=address)
        assert [diff["after_header"] for diff in result["diff"]] == ["ipv4 nat"]
        assert bare(kube_node, "cali-PREROUTING") == [
            "-A cali-PREROUTING -j cali-fip-dnat", (METADATA + target).replace("-m multiport", "multiport")]
        assert "169.254.169.254" not in kube_node.save("ipv6")
        # The id that Felix writes.
        assert ('"cali:tHOkDa2Fvy8wABlv"' in rules(kube_node, "nat", "cali-PREROUTING")[1]) == ("1234" in address)
    run(kube_node, **ONE)
    assert everything(kube_node) == without


@pytest.mark.slow
def test_enabled_false_empties_the_chains(kube_node: Node) -> None:
    prepare(kube_node, floating_ip, **ONE)
    filled = rules(kube_node, "nat")
    result = run(kube_node, **ONE, enabled=False)
    assert rules(kube_node, "nat") == [rule for rule in filled if not rule.startswith("-A cali-fip-")]
    dump = kube_node.save("ipv4")
    assert ":cali-fip-dnat - [0:0]" in dump
    assert ":cali-fip-snat - [0:0]" in dump
    assert [warning for warning in result["warnings"] if "enabled" in warning]


def endpoint(orchestrator: str, name: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "projectcalico.org/v3", "kind": "WorkloadEndpoint",
            "metadata": {"name": name, "namespace": "default"},
            "spec": {"orchestrator": orchestrator, "node": "n1", "ipNetworks": ["10.65.0.2/32"], **spec}}


def pod(name: str, node_name: str, address: str, external: Sequence[str], **status: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": "default",
                         "annotations": {"cni.projectcalico.org/floatingIPs": json.dumps(external)}},
            "spec": {"nodeName": node_name}, "status": {"podIPs": [{"ip": address}], "phase": "Running", **status}}


@pytest.mark.slow
def test_enabled_false_keeps_floating_ips_of_openstack(kube_node: Node) -> None:
    objects = [endpoint("openstack", "vm", ipNATs=[{"internalIP": "10.65.0.2", "externalIP": "198.51.100.10"}]),
               endpoint("k8s", "pod", ipNATs=[{"internalIP": "10.65.0.3", "externalIP": "198.51.100.11"}])]
    run(kube_node, objects=objects, node_name="n1", enabled=False)
    assert bare(kube_node, "cali-fip-dnat") == [
        "-A cali-fip-dnat -d 198.51.100.10/32 -j DNAT --to-destination 10.65.0.2"]


def test_only_running_pods_of_this_node_have_floating_ips(kube_node: Node) -> None:
    objects = {"kind": "List", "apiVersion": "v1", "items": [
        pod("here", "n1", "10.65.0.2", ["198.51.100.10", "2001:db8:3::2"]),
        pod("there", "n2", "10.65.0.3", ["198.51.100.11"]),
        pod("done", "n1", "10.65.0.4", ["198.51.100.12"], phase="Succeeded")]}
    result = run(kube_node, objects=[objects], node_name="n1")
    assert bare(kube_node, "cali-fip-dnat") == [
        "-A cali-fip-dnat -d 198.51.100.10/32 -j DNAT --to-destination 10.65.0.2"]
    assert [warning for warning in result["warnings"] if "Pod default/here" in warning and "2001:db8:3::2" in warning]


TWO = mapped("198.51.100.10 > 10.65.0.2", "198.51.100.11 > 10.65.0.3", "2001:db8:3::2 > 2001:db8:2::2")

#: Flows to both floating IPs, to another address, and directly to a pod: protocol, destination, answering address.
FLOWS = [("tcp", "198.51.100.10", "10.65.0.2"), ("udp", "198.51.100.10", "10.65.0.2"),
         ("tcp", "198.51.100.11", "10.65.0.3"), ("udp", "198.51.100.11", "10.65.0.3"),
         ("tcp", "198.51.100.77", "10.65.0.2"), ("udp", "10.65.0.2", "10.65.0.2"),
         ("tcp", "2001:db8:3::2", "2001:db8:2::2"), ("udp", "2001:db8:3::2", "2001:db8:2::2")]


def listed(*indexes: int) -> list[str]:
    return sorted(f"{protocol} {destination} > {answering}"
                  for index, (protocol, destination, answering) in enumerate(FLOWS) if index in indexes)


#: New arguments, the addresses whose flows become stale, and the indexes of the flows that stay.
CHANGES: dict[str, tuple[dict[str, Any], list[str], list[int]]] = {
    "moved": (mapped("198.51.100.10 > 10.65.0.9", "198.51.100.11 > 10.65.0.3", "2001:db8:3::2 > 2001:db8:2::2"),
              ["198.51.100.10"], [2, 3, 4, 5, 6, 7]),
    "removed": (mapped("198.51.100.11 > 10.65.0.3", "2001:db8:3::2 > 2001:db8:2::2"),
                ["198.51.100.10"], [2, 3, 4, 5, 6, 7]),
    "removed in ipv6": (mapped("198.51.100.10 > 10.65.0.2", "198.51.100.11 > 10.65.0.3"),
                        ["2001:db8:3::2"], [0, 1, 2, 3, 4, 5]),
    "enabled: false": ({**TWO, "enabled": False}, ["198.51.100.10", "198.51.100.11", "2001:db8:3::2"], [4, 5]),
    "absent": ({"state": "absent"}, ["198.51.100.10", "198.51.100.11", "2001:db8:3::2"], [4, 5]),
    "another one added": ({"mappings": [*TWO["mappings"], {"external": "198.51.100.12", "internal": "10.65.0.2"}]},
                          [], [0, 1, 2, 3, 4, 5, 6, 7]),
}


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("change", CHANGES)
def test_only_flows_of_changed_floating_ips_are_deleted(kube_node: Node, change: str) -> None:
    prepare(kube_node, floating_ip, **TWO)
    for protocol, destination, answering in FLOWS:
        make_flow(kube_node, protocol, destination, answering)
    arguments, addresses, remaining = CHANGES[change]
    predicted = kube_node.module(check=True, module=floating_ip, **arguments)
    assert flows(kube_node) == listed(*range(len(FLOWS)))
    result = kube_node.module(module=floating_ip, **arguments)
    assert result["changed"]
    assert (result["stale_flows"], result["plan"]) == (predicted["stale_flows"], predicted["plan"])
    assert sorted(address for one in result["stale_flows"] for address in one["destinations"]) == addresses
    assert result["plan"]["flows"] == {"added": 0, "changed": 0, "removed": len(FLOWS) - len(remaining)}
    assert flows(kube_node) == listed(*remaining)


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.slow
def test_only_untranslated_udp_flows_to_a_new_floating_ip_are_deleted(nft_node: Node, dataplane: str) -> None:
    prepare(nft_node, floating_ip, **ONE, dataplane=dataplane)
    added = ["198.51.100.11", "2001:db8:3::2"]
    for address, elsewhere in zip(added, ("10.65.0.77", "2001:db8:2::77")):
        make_flow(nft_node, "tcp", address, address)
        make_flow(nft_node, "udp", address, elsewhere)
        make_flow(nft_node, "udp", elsewhere, elsewhere)
    make_flow(nft_node, "udp", "198.51.100.10", "10.65.0.2")
    others = flows(nft_node)
    for address in added:
        make_flow(nft_node, "udp", address, address)
    result = nft_node.four_ways(lambda: flows(nft_node), module=floating_ip, **TWO, dataplane=dataplane)
    assert [(entry["protocol"], *entry["destinations"]) for entry in result["stale_flows"]] == [
        ("udp", address) for address in added]
    assert (result["plan"]["flows"]["removed"], flows(nft_node)) == (2, others)


@pytest.mark.slow
def test_a_udp_flow_that_began_while_a_jump_was_missing_is_deleted(nft_node: Node) -> None:
    prepare(nft_node, floating_ip, **ONE)
    nft_node.iptables("-t", "nat", "-F", "PREROUTING")
    make_flow(nft_node, "udp", "198.51.100.10", "198.51.100.10")
    run(nft_node, **ONE)
    assert flows(nft_node) == []


@pytest.mark.slow
def test_flows_to_the_new_pod_are_kept(kube_node: Node) -> None:
    prepare(kube_node, floating_ip, **ONE)
    make_flow(kube_node, "tcp", "198.51.100.10", "10.65.0.2")
    make_flow(kube_node, "tcp", "198.51.100.10", "10.65.0.9")
    run(kube_node, **mapped("198.51.100.10 > 10.65.0.9"))
    assert flows(kube_node) == ["tcp 198.51.100.10 > 10.65.0.9"]


@pytest.mark.slow
def test_runs_without_change_or_cleanup_delete_no_flows(kube_node: Node) -> None:
    prepare(kube_node, floating_ip, **ONE)
    make_flow(kube_node, "tcp", "198.51.100.10", "10.65.0.77")
    result = run(kube_node, **ONE)
    assert (result["changed"], result["stale_flows"]) == (False, [])
    result = kube_node.module(module=floating_ip, state="absent", conntrack_cleanup=False)
    assert (result["changed"], result["stale_flows"]) == (True, [])
    assert flows(kube_node) == ["tcp 198.51.100.10 > 10.65.0.77"]


@pytest.mark.slow
def test_bpf_dataplane_has_only_the_snat_chain(kube_node: Node) -> None:
    four_ways(kube_node, calico_masq, **MASQ, dataplane="bpf", backend=kube_node.backend)
    run(kube_node, **ONE, dataplane="bpf")
    assert [rule.split(" -j ")[1] for rule in rules(kube_node, "nat", "POSTROUTING", "cali-POSTROUTING")] == [
        "cali-POSTROUTING", "MASQUERADE --random-fully", "cali-fip-snat", "cali-nat-outgoing"]
    dump = kube_node.save("ipv4")
    assert '"cali:ggLCSZ9_r9uXnHIo"' in dump
    for chain in ("cali-fip-dnat", "cali-PREROUTING", "cali-OUTPUT"):
        assert chain not in dump
    assert "+:cali-fip-dnat - [0:0]" in shown(run(kube_node, **ONE), "ipv4 nat")
