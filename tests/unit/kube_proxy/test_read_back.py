# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each reader of kube-proxy's rules returns the values from which the renderer beside it has made them."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables import outlines as iptables_outlines
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.read_options import (
    accepts_invalid_packets,
    options_from_rules,
    versions_from_rules,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.chains import ipvs_chains
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.desired import ipvs_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.read_options import (
    node_port_addresses,
    options_from_ipvs_rules,
    options_from_servers,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables import outlines as nftables_outlines
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.read_options import (
    options_from_tables,
    versions_from_tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.programmed import (
    ProgrammedPort,
    _ports_in_rules,
    _ports_in_table,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.outline import Frontend
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import service_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, IPV4, IPV6
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.state_text import render_desired
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.change import PlannedChange
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.route_localnet import accepts_localhost
from support.samples.builders import NEWEST, VERSIONS, endpoint_slice, service

NFTABLES_VERSIONS = [name for name, version in PROXY_VERSIONS.items() if version.nftables_mode]
BUILT_IN = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
WEB = "default/web:http"
OBJECTS = [service(lb=["198.51.100.5"], loadBalancerSourceRanges=["203.0.113.0/24"],
                   ports=[{"name": "http", "port": 80, "nodePort": 30080}]), endpoint_slice("10.0.1.1")]
FRONTENDS = {Frontend(WEB, "10.96.0.10", "tcp", "80"), Frontend(WEB, "198.51.100.5", "tcp", "80"),
             Frontend(WEB, "", "tcp", "30080")}
NODE = {"local_addresses": ["127.0.0.1", "192.0.2.1", "198.18.0.1"], "node_ips": {IPV4: "192.0.2.1"}}
#: Options for the renderer, and what a reader returns for them.
MASQUERADING = [
    ({"masquerade_all": True, "masquerade_bit": 0}, {"masquerade_all": True, "masquerade_bit": 0}),
    *(({"detect_local": mode, "cidrs": cidrs, "interface": interface or "", "masquerade_bit": 31},
       {"detect_local": {"mode": mode, "cidrs": cidrs, "interface": interface}, "masquerade_all": False,
        "masquerade_bit": 31})
      for mode, cidrs, interface in (("cluster_cidr", ["10.0.0.0/16"], None), ("bridge_interface", [], "cbr0"),
                                     ("interface_prefix", [], "cali")))]
ONE_ADDRESS = ({"nodeport_addresses": ["198.18.0.0/24"]}, {"nodeport_addresses": ["198.18.0.1/32"]})
NO_PODS = ({}, {"detect_local": None, "masquerade_all": False})


def inputs(version, given):
    options = ProxyOptions(PROXY_VERSIONS[version], **NODE, **given)
    return read_cluster(OBJECTS, options.version), options


def save_of(state):
    """Return a desired state as iptables-save prints it, which also declares the built-in chains."""
    built_in = "".join(f":{chain} ACCEPT [0:0]\n" for chain in BUILT_IN)
    return "".join(text.replace("\n", f"\n{built_in}", 1) for text in render_desired(state).values())


def saves(version, families=(IPV4,), **given):
    return {family: save_of(desired_state(*inputs(version, given), family)[0]) for family in families}


def table(version, **given):
    return desired_table(*inputs(version, given), IPV4)[0]


@pytest.mark.parametrize(("given", "expected"), [*MASQUERADING, ONE_ADDRESS, NO_PODS])
def test_iptables_rules_show_the_options(given, expected):
    for version in VERSIONS:
        assert expected.items() <= options_from_rules(saves(version, **given)).items(), version


@pytest.mark.parametrize(("given", "is_accepted"), [
    ({}, True), ({"localhost_nodeports": False}, False), ({"nodeport_addresses": ["127.0.0.0/8"]}, True),
    ({"nodeport_addresses": ["192.0.2.0/24"]}, False)])
def test_iptables_rules_show_node_ports_on_localhost(given, is_accepted):
    for version in VERSIONS[VERSIONS.index("1.26"):]:
        rendered = saves(version, **given)
        assert any(map(accepts_localhost, parse(rendered[IPV4])["nat"].chains["KUBE-SERVICES"])) == is_accepted
        if "nodeport_addresses" not in given:
            assert options_from_rules(rendered)["localhost_nodeports"] == is_accepted


@pytest.mark.parametrize("is_liberal", [False, True])
def test_iptables_rules_show_tcp_be_liberal(is_liberal):
    assert accepts_invalid_packets(saves(NEWEST, tcp_be_liberal=is_liberal)) == is_liberal


@pytest.mark.parametrize("version", VERSIONS)
def test_iptables_rules_show_the_version(version):
    versions = versions_from_rules(saves(version, FAMILIES))
    assert version in versions
    assert versions == [version] if version < "1.26" else min(versions) >= "1.26"


@pytest.mark.parametrize("version", VERSIONS)
def test_iptables_rules_show_frontends_and_endpoints(version):
    desired = desired_state(*inputs(version, {}), IPV4)[0]
    tables = parse(save_of(desired))
    state = SimpleNamespace(current=SimpleNamespace(dump=SimpleNamespace(tables=tables), label=IPV4), desired=desired)
    plan = SimpleNamespace(changes=[PlannedChange(state, plan_family(tables, desired), ())])
    [outline] = iptables_outlines.outlines(plan, None)
    assert (outline.before, outline.after, outline.served) == (FRONTENDS, FRONTENDS, {WEB})
    [port] = _ports_in_rules(tables)
    assert port._replace(endpoints=set(port.endpoints)) == ProgrammedPort(
        WEB, "tcp", "10.96.0.10", 80, {("10.0.1.1", 8080)})


@pytest.mark.parametrize(("given", "expected"), [*MASQUERADING, ONE_ADDRESS])
def test_nftables_tables_show_the_options(given, expected):
    for version in NFTABLES_VERSIONS:
        assert expected.items() <= options_from_tables({IPV4: table(version, **given)}).items(), version


@pytest.mark.parametrize("version", NFTABLES_VERSIONS)
def test_nftables_tables_show_the_version(version):
    alike = next((group for group in (["1.34", "1.35"], ["1.37", "1.38"]) if version in group), [version])
    assert versions_from_tables([table(version, detect_local="cluster_cidr", cidrs=["10.0.0.0/16"])]) == alike


@pytest.mark.parametrize("version", NFTABLES_VERSIONS)
def test_nftables_tables_show_frontends_and_endpoints(version):
    rendered = table(version)
    plan = SimpleNamespace(tables={IPV4: plan_table(rendered, rendered, lambda _name: False)})
    [outline] = nftables_outlines.outlines(plan, None)
    assert (outline.before, outline.after, outline.served) == (FRONTENDS, FRONTENDS, {WEB})
    assert list(_ports_in_table(rendered)) == [ProgrammedPort(WEB, "tcp", "10.96.0.10", 80, {("10.0.1.1", 8080)})]


@pytest.mark.parametrize(("given", "expected"), [*MASQUERADING, NO_PODS])
def test_ipvs_rules_show_the_options(given, expected):
    save = save_of(ipvs_chains(inputs(NEWEST, given)[1], IPV4, ["CLUSTER-IP"]))
    assert expected.items() <= options_from_ipvs_rules({IPV4: save}).items()


def test_ipvs_rules_show_the_pods_of_both_families():
    cidrs = ["10.0.0.0/16", "fd00::/48"]
    options = inputs(NEWEST, {"detect_local": "cluster_cidr", "cidrs": cidrs})[1]
    rendered = {family: save_of(ipvs_chains(options, family, ["CLUSTER-IP"])) for family in (IPV4, IPV6)}
    assert options_from_ipvs_rules(rendered)["detect_local"]["cidrs"] == cidrs


@pytest.mark.parametrize("scheduler", ["rr", "mh"])
def test_virtual_servers_show_the_options(scheduler):
    given, expected = ONE_ADDRESS
    cluster, options = inputs(NEWEST, given)
    [port] = ipvs_ports(service_ports(cluster, options, IPV4), options, IPV4, scheduler)
    assert options_from_servers(port.servers, node_port_addresses(port.servers, OBJECTS)) == {
        **expected, "scheduler": scheduler}
