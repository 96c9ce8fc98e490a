# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each finding about the switch to nftables mode appears exactly if it applies."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.all_checks import check_switch, merge
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.calico import calico_mode
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.invalid_packets import invalid_packets
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.ipvs import forwarding_findings
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.node_ports import (
    address_findings,
    localhost_findings,
    unknown_addresses,
)
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.switch import Switch
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.versions import (
    kernel_version,
    old_versions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.nftables_mode import nftables_mode
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import RawValue
from ansible_collections.metal.nodenet.plugins.module_utils.finding import UNKNOWN, Finding
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.services import ServicePort
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from support.generators.saved_forms import pack_files
from support.samples.builders import NEWEST, service

ADDRESSES = ["127.0.0.1", "192.0.2.11", "192.0.2.12", "169.254.20.10", "::1", "2001:db8::11", "2001:db8::12", "fe80::1"]
NODE_IPS = {"ipv4": "192.0.2.11", "ipv6": "2001:db8::11"}


def options(**given: Any) -> ProxyOptions:
    return ProxyOptions(PROXY_VERSIONS[NEWEST], **{"node_ips": NODE_IPS, "local_addresses": ADDRESSES, **given})


def ports(**port: Any) -> Sequence[ServicePort]:
    one = service(ports=[{"name": "http", "port": 80, "nodePort": 30080, **port}], type="NodePort")
    return read_cluster([one], PROXY_VERSIONS[NEWEST]).ports["ipv4"]


def kinds(results: Iterable[Finding]) -> list[tuple[str, bool]]:
    """Return the kind of each result, and whether it is a finding. Otherwise, it was not checked."""
    return [(one.code, one.severity != UNKNOWN) for one in results]


# --- node ports ---

@pytest.mark.parametrize(("family", "given", "lost"), [
    ("ipv4", {}, ["192.0.2.12"]),
    ("ipv6", {}, ["2001:db8::12"]),
    ("ipv4", {"nodeport_addresses": ["0.0.0.0/0"]}, []),
    ("ipv4", {"nodeport_addresses": ["primary"]}, []),
    ("ipv4", {"nodeport_addresses": ["192.0.2.0/24"]}, []),
    # With networks of one family only, all addresses of the other one accept node ports in both modes.
    ("ipv6", {"nodeport_addresses": ["192.0.2.0/24"]}, []),
    ("ipv4", {"local_addresses": ["127.0.0.1", "192.0.2.11"]}, []),
    ("ipv6", {"node_ips": {"ipv4": "192.0.2.11"}}, []),
])
def test_addresses_that_no_longer_accept_node_ports(family: str, given: dict[str, Any], lost: list[str]) -> None:
    found = list(address_findings(ports(), options(**given), family))
    assert [list(one.destination.addresses) for one in found] == ([lost] if lost else [])
    assert all((*one.subject, *one.destination[:2]) == ("default/web:http", "tcp", 30080) for one in found)


def test_a_service_without_node_port_has_no_finding() -> None:
    assert not list(address_findings(ports(nodePort=0), options(), "ipv4"))
    assert not list(localhost_findings(ports(nodePort=0), options(), "ipv4", None))


@pytest.mark.parametrize(("family", "given", "accepted", "expected"), [
    ("ipv4", {}, None, 1), ("ipv4", {}, 7, 1), ("ipv4", {}, 0, 0), ("ipv6", {}, None, 0),
    ("ipv4", {"localhost_nodeports": False}, 7, 0), ("ipv4", {"nodeport_addresses": ["192.0.2.0/24"]}, None, 0),
    ("ipv4", {"nodeport_addresses": ["127.0.0.0/8"]}, None, 1)])
def test_node_ports_on_localhost(family: str, given: dict[str, Any], accepted: int | None, expected: int) -> None:
    found = list(localhost_findings(ports(), options(**given), family, accepted))
    assert [one.destination.addresses for one in found] == [("127.0.0.1",)] * expected


def test_the_primary_address_must_be_known() -> None:
    assert kinds(unknown_addresses(options(node_ips={}))) == [("node_port_address", False)]
    assert not list(unknown_addresses(options(node_ips={}, nodeport_addresses=["0.0.0.0/0"])))
    assert not list(unknown_addresses(options()))


def test_findings_of_both_families_are_merged() -> None:
    found = merge([*address_findings(ports(), options(), "ipv4"), *address_findings(ports(), options(), "ipv6")])
    assert [one.destination.addresses for one in found] == [("192.0.2.12", "2001:db8::12")]


# --- the node ---

@pytest.mark.parametrize(("kernel", "nft", "expected"), [
    ("5.10.0-28-amd64", (1, 0, 6), ["kernel_version"]), ("5.13.0", (1, 0, 1), []), ("6.1.0-18-amd64", (), []),
    ("6.1.0", (0, 9, 8), ["nft_version"]), ("4.18.0-553.el8", (1, 0, 0), ["kernel_version", "nft_version"])])
def test_old_versions(kernel: str, nft: tuple[int, ...], expected: list[str]) -> None:
    assert [one.code for one in old_versions(kernel_version(kernel), nft)] == expected


@pytest.mark.parametrize(("kernel", "liberal", "counters", "expected"), [
    ("5.15.0", False, {"ct_state_invalid_dropped": 12}, [("invalid_packets", True)]),
    ("5.15.0", False, {}, [("invalid_packets", False)]),
    ("5.15.0", False, {"ct_state_invalid_dropped": 0}, []),
    ("5.15.0", True, {"ct_state_invalid_dropped": 12}, []),
    ("6.1.0", False, {"ct_state_invalid_dropped": 12}, []),
])
def test_invalid_packets(kernel: str, liberal: bool, counters: dict[str, int],
                         expected: list[tuple[str, bool]]) -> None:
    assert kinds(invalid_packets(kernel_version(kernel), options(tcp_be_liberal=liberal), counters)) == expected


@pytest.mark.parametrize(("mode", "expected"), [
    ("disabled", [("calico_mode", True)]), ("", [("calico_mode", False)]), ("auto", []), ("enabled", []), (None, [])])
def test_calico(mode: str | None, expected: list[tuple[str, bool]]) -> None:
    assert kinds(calico_mode(mode)) == expected


@pytest.mark.parametrize(("files", "is_missing"), [
    ({}, True), ({"lib/a.conf": "net.ipv4.ip_forward=1"}, False), ({"etc/a.conf": "#net.ipv4.ip_forward=1"}, True),
    ({"lib/a.conf": "net.ipv4.ip_forward=1", "etc/a.conf": ""}, True),
    ({"etc/a.conf": "net/ipv4/ip_forward = 1", "lib/b.conf": "net.ipv4.conf.all.forwarding = 0"}, True)])
def test_forwarding_after_a_reboot(tmp_path, files, is_missing):
    pack_files(tmp_path, files)
    assert bool(list(forwarding_findings([f"{tmp_path}/lib", f"{tmp_path}/etc"]))) == is_missing


@pytest.mark.parametrize(("kind", "environment", "advice"), [
    ("k8s,operator,kdd", {}, "linuxDataplane: Nftables"), ("k8s,kdd", {}, "nftablesMode: Auto"),
    ("kubespray,kdd", {"nftablesmode": RawValue("FELIX_NFTABLESMODE", "Disabled")}, "calico_nftable_mode")])
def test_the_advice_for_calico_names_what_decides(kind, environment, advice):
    state = NodeState()
    state.facts.update(programs=[("calico-node", "pid 1")], felix=[("environment of Felix", environment)])
    [found] = calico_mode(*nftables_mode(state, [{
        "apiVersion": "crd.projectcalico.org/v1", "kind": "ClusterInformation", "metadata": {"name": "default"},
        "spec": {"clusterType": kind, "calicoVersion": "v3.31.0"}}], "node1"))
    assert advice in found.fix


def test_a_check_that_fails_leaves_the_findings_of_the_others():
    """The rules of this state cannot be read."""
    params = ProxyParams.from_some({"mode": "iptables", "layout": "1.30", "allow_empty": True}, check_mode=True)
    context = RunContext(params, KUBE_NAT_CHAINS.tables, NodeState())
    found = kinds(check_switch(Switch(params, [service()], context, [])))
    assert {("firewall", False), ("kube_proxy_version", True)} <= set(found)
