# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which networks of pods a node shows, for the rules of each program."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import (
    ClusterAddresses,
    FoundInside,
    check_sources,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix import names
from ansible_collections.metal.nodenet.plugins.module_utils.inside.networks import NodeNetworks, PodEvidence
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Link, Route
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import RunOptions

ALL, OWN, PARTNER, POD = "10.244.0.0/16", "10.244.1.0/24", "198.51.100.0/24", "10.244.1.10"
BRIDGE_CHAIN = "CNI-" + "a" * 24


class ShownNode(NodeState):
    """A node with the address 10.0.0.11, and the given rules, sets, programs and routes."""

    def __init__(self, nat=(), tables=None, sets=None, programs=(), routes=()):
        super().__init__()
        self._nat, self._tables, self._sets = nat, tables or {}, sets or {}
        default = Route(254, "0.0.0.0/0", "unicast", interfaces=["eth0"])
        self.facts.update({"programs": [[name, 1] for name in programs], "nftables tables": list(self._tables),
                           "network": {"links": {"eth0": Link("", ["10.0.0.11/24"], {})}, "rules": {}, "sysctls": {},
                                       "routes": {"ipv4": [default, *routes]}}})

    def dumps(self, _family, _requested=""):
        rules = "".join(f"-A {rule}\n" for rule in self._nat)
        return {"nft": Dump(f"*nat\n:KUBE-SERVICES - [0:0]\n{rules}COMMIT\n")}

    def all_tables(self):
        return list(self._tables)

    def _list_table(self, family, name):
        return f"table {family} {name} {{\n{self._tables[f'{family} {name}']}}}\n"

    def _read_sets(self):
        return {name: CurrentSet("hash:net", "inet", 1, frozenset(members)) for name, members in self._sets.items()}


def chain(name, *rules):
    lines = "".join(f"\t\t{rule}\n" for rule in rules)
    return f"\tchain {name} {{\n\t\ttype nat hook postrouting priority srcnat; policy accept;\n{lines}\t}}\n"


def nft_set(name, *elements):
    listed = ", ".join(elements)
    return f"\tset {name} {{\n\t\ttype ipv4_addr\n\t\tflags interval\n\t\telements = {{ {listed} }}\n\t}}\n"


def pool(cidr, **spec):
    return {"kind": "IPPool", "spec": {"cidr": cidr, **spec}}


def felix(masqueraded, others, routes=()):
    return ShownNode(programs=["calico-felix"], routes=routes, sets={
        names.set_name("ipv4", names.MASQ_POOLS): masqueraded,
        names.set_name("ipv4", names.NETWORK_POOLS): [*masqueraded, *others]})


def networks_of(node, kept=None, objects=(), pods=(POD,), family="ipv4"):
    found = NodeNetworks(node, family, PodEvidence(objects, pods=pods)).by_source(kept or {})
    return ClusterAddresses.of(objects, None, FoundInside(found)).pods


def masq_agent(*networks):
    return [*(f"IP-MASQ-AGENT -d {network} -j RETURN" for network in networks), "IP-MASQ-AGENT -j MASQUERADE"]


@pytest.mark.parametrize(("node", "expected"), [
    (ShownNode([f"FLANNEL-POSTRTG -s {OWN} -d {ALL} -j RETURN",
                f"FLANNEL-POSTRTG -s {ALL} ! -d 224.0.0.0/4 -j MASQUERADE --random-fully"]), ALL),
    (ShownNode([f'POSTROUTING -s {ALL} ! -d 224.0.0.0/4 -m comment --comment "flanneld masq" -j MASQUERADE']), ALL),
    (ShownNode(tables={"ip flannel-ipv4": chain(
        "postrtg", f"ip saddr {ALL} ip daddr != 224.0.0.0/4 masquerade")}), ALL),
    (ShownNode([f"{BRIDGE_CHAIN} -d {OWN} -j ACCEPT", f"{BRIDGE_CHAIN} ! -d 224.0.0.0/4 -j MASQUERADE"]), OWN),
    (ShownNode(tables={"inet cni_plugins_masquerade": chain(
        "masq_checks", f"ip saddr {POD} ip daddr != {OWN} masquerade")}), OWN),
    (ShownNode([f'KIND-MASQ-AGENT -d {ALL} -m comment --comment "local" -j RETURN']), ALL),
    (ShownNode([f"CILIUM_POST_nat -s {OWN} ! -d 10.0.0.0/8 ! -o cilium_+ -j MASQUERADE",
                "CILIUM_POST_nat -s 127.0.0.1/32 -o cilium_host -j SNAT --to-source 10.244.1.1"]), OWN),
    (ShownNode(sets={"kube-router-pod-subnets": [OWN]}), OWN),
    (ShownNode([f"KUBE-SVC-A ! -s {ALL} -d 10.96.0.1/32 -p tcp -j KUBE-MARK-MASQ"], programs=["kube-proxy"]), ALL),
    (ShownNode([f"KUBE-SERVICES ! -s {ALL} -m set --match-set KUBE-CLUSTER-IP dst,dst -j KUBE-MARK-MASQ"],
               programs=["kube-proxy"]), ALL),
    (ShownNode(programs=["kube-proxy"], tables={"ip kube-proxy": chain(
        "services", f"ip daddr @cluster-ips ip saddr != {ALL} jump mark-for-masquerade")}), ALL),
    (felix([ALL], [PARTNER]), ALL),
    (ShownNode(programs=["calico-felix"], tables={f"ip {names.TABLE}": nft_set("cali40masq-ipam-pools", ALL)}), ALL),
])
def test_a_program_names_the_network_of_its_pods_also_on_a_node_without_pods(node, expected):
    assert networks_of(node, pods=()) == [expected]
    assert networks_of(node, pods=(), family="ipv6") == []


@pytest.mark.parametrize(("node", "expected"), [
    (ShownNode(masq_agent("169.254.0.0/16", ALL, "10.240.0.0/12", PARTNER)), [ALL]),
    (ShownNode(masq_agent("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")), []),
    (ShownNode([f"POSTROUTING -d {PARTNER} -j ACCEPT", f"POSTROUTING -s {ALL} ! -d {ALL} -j MASQUERADE"]), [ALL]),
    (ShownNode([f"CILIUM_POST_nat -s {OWN} ! -d {ALL} -j MASQUERADE"]), [ALL, OWN]),
    (ShownNode([f"KIND-MASQ-AGENT -d {ALL} -j RETURN", *masq_agent("10.240.0.0/12")]), [ALL]),
    (ShownNode(tables={"inet kindnet-ipmasq": nft_set("noMasqV4", ALL, PARTNER) + chain(
        "postrouting", "ip daddr @noMasqV4 accept", "masquerade")}), [ALL]),
    (ShownNode(tables={"ip site": chain("out", f"ip daddr != {{ {ALL}, {PARTNER} }} masquerade")}), [ALL]),
])
def test_another_exemption_counts_only_as_the_smallest_around_pods(node, expected):
    assert networks_of(node) == expected


def test_a_network_with_a_node_is_none_of_pods():
    rules = ["KUBE-SVC-A ! -s 10.0.0.0/9 -d 10.96.0.1/32 -p tcp -j KUBE-MARK-MASQ", *masq_agent("10.0.0.0/16")]
    assert networks_of(ShownNode(rules, programs=["kube-proxy"]), pods=["10.0.7.7"]) == []


def test_a_pool_that_is_disabled_or_not_masqueraded_needs_pods():
    block = Route(254, "10.244.7.0/26", "unicast", interfaces=["eth0"], gateway="10.0.0.1", protocol=12)
    to_partner = block._replace(network="198.51.100.0/25")
    assert networks_of(felix([], [ALL, PARTNER], [block, to_partner]), pods=()) == [ALL]
    disabled = [pool(ALL, disabled=True), pool(PARTNER, disabled=True, natOutgoing=True)]
    assert networks_of(felix([ALL, PARTNER], []), objects=disabled) == [ALL]
    assert networks_of(ShownNode(), objects=disabled, pods=()) == []


@pytest.mark.parametrize(("spec", "has_nodes", "is_inside"), [
    ({"nodeSelector": "!all()"}, False, False), ({"nodeSelector": "rack == 'b'"}, False, True),
    ({"nodeSelector": "rack == 'b'"}, True, False), ({"nodeSelector": "rack == 'a'"}, True, True),
    ({"nodeSelector": "rack =="}, True, True), ({"allowedUses": ["Tunnel"]}, True, False)])
def test_a_pool_that_gives_no_addresses_needs_pods(spec, has_nodes, is_inside):
    objects = [pool(ALL, **spec), *([{"kind": "Node", "metadata": {"labels": {"rack": "a"}}}] if has_nodes else ())]
    assert networks_of(felix([ALL], []), objects=objects, pods=()) == ([ALL] if is_inside else [])
    assert networks_of(felix([ALL], []), objects=objects) == [ALL]


def test_the_subnets_of_nodes_have_no_pods_except_in_routed_blocks():
    block = Route(254, "10.0.0.64/26", "unicast", interfaces=["eth0"], gateway="10.0.0.12", protocol=12)
    objects = [pool("10.0.0.0/16"), {
        "kind": "Node", "spec": {"podCIDR": "10.0.0.0/24"},
        "metadata": {"annotations": {"projectcalico.org/IPv4Address": "10.0.5.13/24"}}}]
    networks = NodeNetworks(ShownNode(routes=[block]), "ipv4", PodEvidence(objects))
    found = FoundInside.from_kept(FoundInside(subnets=networks.subnets_in(["10.0.0.0/16"])).to_kept())
    inside = ClusterAddresses.of(objects, ["10.0.0.0/8"], found)
    assert all(map(inside.has_pod, ["10.0.0.70", "10.0.1.1"]))
    assert not any(map(inside.has_pod, ["10.0.0.50", "10.0.5.50"]))


@pytest.mark.parametrize(("sender", "expected"), [(ALL, [ALL]), ("10.0.0.0/8", []), (POD + "/32", []), (PARTNER, [])])
def test_an_egress_entry_shows_the_network_around_those_of_single_nodes(sender, expected):
    evidence = PodEvidence([{"kind": "Node", "spec": {"podCIDR": OWN}}], senders=[sender])
    assert NodeNetworks(ShownNode(), "ipv4", evidence).by_source({})["entries"] == expected


def test_endpoints_show_that_a_disabled_pool_has_pods_unless_they_are_nodes():
    objects = [pool(ALL, disabled=True), pool("10.0.0.0/24", disabled=True), pool(PARTNER, disabled=True),
               {"kind": "Node", "status": {"addresses": [{"address": "10.0.0.11"}]}},
               {"kind": "EndpointSlice", "endpoints": [{"addresses": [POD], "nodeName": "a"},
                                                       {"addresses": ["10.0.0.11"], "nodeName": "a"},
                                                       {"addresses": ["198.51.100.10"]}]}]
    assert ClusterAddresses.of(objects).pods == [ALL]


@pytest.mark.parametrize("source", ["pools", "kube-proxy", "cni", "exemption"])
def test_a_source_that_shows_nothing_keeps_its_networks(source):
    assert networks_of(ShownNode(), {source: [ALL]}) == [ALL]


def test_a_source_that_shows_other_networks_replaces_them():
    assert networks_of(felix(["10.245.0.0/16"], []), {"pools": [ALL]}) == ["10.245.0.0/16"]


def test_damaged_values_are_an_error():
    found = FoundInside({"cni": [ALL]}, {"node1": ClusterAddresses([OWN], ["10.0.0.11"])}, ["IPPool"])
    assert FoundInside.from_kept(found.to_kept()) == found
    with pytest.raises(ValueError, match="kept.inside"):
        FoundInside.from_kept({"inside": {"networks": {"cni": ["ten"]}}})


def test_the_node_agent_only_warns_about_a_pod_outside_all_networks():
    agent = RunContext(RunOptions(), (), ShownNode(), applied_backends={})
    check_sources("entries[0]", [POD], ClusterAddresses(), agent)
    assert POD in agent.warnings[0]
    with pytest.raises(ValueError, match="set pod_networks"):
        check_sources("entries[0]", [POD], ClusterAddresses(), RunContext(RunOptions(), (), ShownNode()))
