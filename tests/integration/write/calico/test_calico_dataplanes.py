# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Calico modules in nftables: options that no recording has, input that nft cannot hold, and the switch."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from support.drivers.calico import MASQ, MODULES, apply, changed, everything, remove_link_local_addresses, run
from support.fakes.programs import running
from support.harness.node import node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import Reply, replying_server, request, run_server
from support.readers.calico_nftables import blocks

pytestmark = pytest.mark.slow

CLIENT, EXTERNAL, PORT = "192.0.2.99", "198.51.100.10", 7000
NO_IPTABLES = {"ipv4": "", "ipv6": "", "sets": []}
POOL = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "pods"},
        "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}


@pytest.fixture
def empty():
    with node() as target:
        yield target


@pytest.fixture
def network(nft_node):
    with PodNetwork(nft_node, pods=2) as pods, run_server(pods.client, "client", PORT), \
            run_server(pods.pod_nodes[0], "first", PORT), run_server(pods.pod_nodes[1], "second", PORT):
        yield pods


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("module", "arguments"), [
    (calico_masq, {**MASQ, "nat_port_range": "80", "interface_filter": "+", "rule_hashes": False}),
    (calico_masq, {**MASQ, "nat_port_range": "0:80", "interface_filter": "a+b:c.d++", "calico_version": "3.31.0",
                   "feature_detect_override": "MASQFullyRandom=false"}),
    (calico_masq, {**MASQ, "nat_port_range": "80:90", "nat_outgoing_address": "192.0.2.1", "interface_filter": "drop",
                   "exclusions": "pools_and_hosts", "hosts": ["10.0.0.0/24", "10.0.1.0/24", "10.0.1.7", "::1.2.3.4"]}),
    (floating_ip, {"mappings": [{"external": "2001:DB8:0::1", "internal": "::1.2.3.4"}],
                   "metadata_address": "10.0.0.1"}),
    (service_loop_block, {"cidrs": ["10.96.0.0/12", "10.96.0.1/32", "FD5F:0::/119", "fd5f::/119"], "action": "reject"}),
    (calico_host_ips, {"forward_check": True, "workload_prefixes": ["cali", "tap"],
                       "nodeport_ranges": ["90:95", "96", "80", "81", "94:99", *map(str, range(200, 215)), "214"]}),
], ids=["one-port", "old-version", "hosts", "metadata", "spellings", "ipvs"])
def test_nft_lists_the_rules_as_they_are_rendered(empty, module, arguments):
    assert empty.four_ways(lambda: blocks(empty), module=module, dataplane="nftables", **arguments)["changed"]
    assert changed(empty, module=module, state="absent")
    assert "calico" not in empty.exec("nft", "list", "tables")


def test_the_chains_for_ipvs_mode_as_felix_writes_them_are_no_difference(empty):
    arguments = {"module": calico_host_ips, "dataplane": "nftables", "forward_check": True,
                 "nodeport_ranges": ["90:95", "96"]}
    assert changed(empty, **arguments)
    chain, target = "ip calico filter-cali-forward-check", "filter-cali-set-endpoint-mark"
    empty.exec("nft", "-f", "-", text="\n".join([
        f"flush chain {chain}", f"add rule {chain} ct state related,established counter return",
        *(f"add rule {chain} meta l4proto {name} {name} dport {{ 90-95, 96 }} ip daddr @cali40this-host counter goto "
          f'{target} comment "To kubernetes NodePort service"' for name in ("tcp", "udp")),
        f'add rule {chain} ip daddr != @cali40this-host counter jump {target} comment "To kubernetes service"',
        f"insert rule ip calico {target} iifname cali1 counter return", ""]))
    assert not changed(empty, **arguments)


def test_packets_get_the_same_source_in_both_dataplanes(network):
    wide, first, second = "10.244.0.0/16", "10.244.1.0/24", "10.244.2.0/24"
    inside = [{"cidr": first, "masquerade": True}, {"cidr": second}]
    for arguments, expected in [
        ({"pools": [{"cidr": wide}, {"cidr": first, "masquerade": True}]}, [True, False, False]),
        ({"pools": [{"cidr": wide, "masquerade": True}, {"cidr": second}, inside[0]]}, [True, True, False]),
        ({"pools": inside, "interface_filter": "eth+"}, [True, False, False]),
        ({"pools": inside, "interface_filter": "+"}, [True, False, False]),
        ({"pools": inside, "interface_filter": "eth"}, [False, False, False]),
        ({"pools": inside, "interface_filter": "wlan+"}, [False, False, False]),
        ({"pools": inside, "exclusions": "pools_and_hosts", "hosts": ["192.0.2.0/24", "192.0.2.98"]},
         [False, False, False]),
    ]:
        for dataplane in ("iptables", "nftables"):
            assert changed(network.node, module=calico_masq, dataplane=dataplane, **arguments)
            masqueraded = [request(network.pod_nodes[pod], "tcp", address, PORT).client != network.pods[pod]
                           for pod, address in ((0, CLIENT), (1, CLIENT), (0, network.pods[1]))]
            assert masqueraded == expected, (dataplane, arguments)


def test_a_switch_deletes_only_the_flows_of_floating_ips_that_move(network):
    def switch(dataplane, pod):
        result = network.node.module(module=floating_ip, dataplane=dataplane,
                                     mappings=[{"external": EXTERNAL, "internal": network.pods[pod]}])
        return result["plan"]["flows"]["removed"], replying_server(
            network.client, "udp", EXTERNAL, PORT, source_port=4444)

    assert [switch(*step) for step in [("iptables", 0), ("nftables", 0), ("iptables", 0), ("nftables", 1),
                                       ("nftables", 0), ("iptables", 1)]] == [
        (0, "first"), (0, "first"), (0, "first"), (1, "second"), (1, "first"), (1, "second")]
    assert request(network.client, "tcp", EXTERNAL, PORT) == Reply("second", CLIENT)


def test_a_switch_leaves_nothing_in_the_old_dataplane_and_later_runs_stay(nft_node):
    remove_link_local_addresses(nft_node)
    apply(nft_node)
    in_iptables = everything(nft_node)
    apply(nft_node, dataplane="nftables")
    in_nftables = blocks(nft_node)
    assert "cali" not in str(everything(nft_node))
    apply(nft_node)
    assert blocks(nft_node) == in_nftables
    apply(nft_node, dataplane="iptables")
    assert everything(nft_node) == in_iptables
    assert "calico" not in nft_node.exec("nft", "list", "tables")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("options", [{}, {"dataplane": "iptables"}])
def test_removal_cleans_both_dataplanes(empty, options):
    apply(empty, dataplane="nftables")
    tables = empty.exec("nft", "list", "ruleset")
    apply(empty, dataplane="iptables")
    empty.exec("nft", "-f", "-", text=tables)
    assert len(run(empty, state="absent", **options)) == len(MODULES)
    assert (everything(empty), blocks(empty)) == (NO_IPTABLES, {})


def test_a_running_felix_is_another_program_and_its_leftovers_are_no_difference(empty, tmp_path):
    assert changed(empty, module=calico_masq, dataplane="nftables", **MASQ)
    empty.load("ipv4", "*nat\n:cali-nat-outgoing - [0:0]\nCOMMIT\n")
    with running("calico-node", empty, tmp_path, {"FELIX_NFTABLESMODE": "Enabled"}):
        assert not changed(empty, module=calico_masq, check=True, **MASQ)
        assert "takeover: true" in empty.module(module=calico_masq, pools=[POOL])["msg"]
        assert changed(empty, module=calico_masq, takeover=True, **MASQ)
    assert everything(empty) == NO_IPTABLES


@pytest.mark.parametrize(("before", "after"), [
    ("nftables", "nftables"), ("nftables", "iptables"), ("iptables", "nftables")])
def test_nothing_is_deleted_for_lack_of_input(empty, tmp_path, before, after):
    apply(empty, [floating_ip, service_loop_block], dataplane=before)
    assert changed(empty, module=calico_masq, dataplane=before, exclusions="pools_and_hosts", hosts=[CLIENT], **MASQ)
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": [POOL]}))
    arguments = {"cluster": str(tmp_path / "cluster.json"), "remote_src": True, "dataplane": after}
    assert "remove all floating IPs" in empty.module(module=floating_ip, enabled=True, **arguments)["msg"]
    assert "stop blocking" in empty.module(module=service_loop_block, **arguments)["msg"]
    assert "other nodes" in empty.module(module=calico_masq, exclusions="pools_and_hosts", **arguments)["msg"]


def test_rule_ids_and_the_spelling_of_one_port_are_no_difference(empty):
    arguments = {"module": calico_masq, "dataplane": "nftables", "nat_port_range": "80", **MASQ}
    assert changed(empty, **arguments)
    ruleset = empty.exec("nft", "list", "ruleset")
    assert " to :80 " in ruleset
    empty.exec("nft", "-f", "-", text="flush ruleset\n" + ruleset.replace(" to :80 ", " to :80-80 "))
    assert not changed(empty, **arguments)
    assert not changed(empty, rule_hashes=False, **arguments)
