# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traffic policies, node ports, external IPs and packet marks."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV6
from support.samples.builders import SINCE_1_30, VERSIONS, endpoint, endpoint_slice, port_chain, render, service

NODE_PORT = [{"name": "http", "port": 80, "nodePort": 30080}]
LAST = "kubernetes service nodeports; NOTE: this must be the last rule in this chain"


@pytest.mark.parametrize("version", VERSIONS)
def test_f069_traffic_to_services_without_endpoints_is_rejected_in_input_and_forward(version: str) -> None:
    state = render([service(type="NodePort", ports=NODE_PORT, externalIPs=["198.51.100.9"])], version)
    none, reject = (
        '-m comment --comment "default/web:http has no endpoints"',
        "-j REJECT --reject-with icmp-port-unreachable",
    )
    assert state.chain("filter", "KUBE-SERVICES") == [f"-d 10.96.0.10/32 -p tcp {none} -m tcp --dport 80 {reject}"]
    assert state.chain("filter", "KUBE-EXTERNAL-SERVICES") == [
        f"-d 198.51.100.9/32 -p tcp {none} -m tcp --dport 80 {reject}",
        f"-p tcp {none} -m addrtype --dst-type LOCAL -m tcp --dport 30080 {reject}",
    ]
    assert {jump.parent for jump in state.state.tables["filter"].jumps if "KUBE-EXTERNAL-SERVICES" in jump.rule} == {
        "INPUT",
        "FORWARD",
    }
    assert len(state.chain("nat", "KUBE-SERVICES")) == 1
    assert state.chain("nat", "KUBE-NODEPORTS") == []


def test_f069_ipv6_rejects_with_icmp6() -> None:
    state = render([service(clusterIP="fd00:96::10")], family=IPV6)
    assert state.chain("filter", "KUBE-SERVICES")[0].endswith("-j REJECT --reject-with icmp6-port-unreachable")


@pytest.mark.parametrize("version", VERSIONS)
def test_f070_the_node_port_jump_is_the_last_rule(version: str) -> None:
    objects = [
        service(type="NodePort", ports=NODE_PORT),
        endpoint_slice("10.0.1.1"),
        service("zz", "zz", clusterIP="10.96.0.11"),
        endpoint_slice("10.0.1.2", name="zz", namespace="zz", service_name="zz"),
    ]
    everywhere = render(objects, version).state.tables["nat"].chains["KUBE-SERVICES"]
    assert (everywhere.ordered, everywhere.tail) == (False, 1)
    assert everywhere.rules[-1] == f'-m comment --comment "{LAST}" -m addrtype --dst-type LOCAL -j KUBE-NODEPORTS'
    listed = render(
        objects,
        version,
        nodeport_addresses=["192.0.2.0/24"],
        local_addresses=["127.0.0.1", "192.0.2.9", "192.0.2.11", "198.51.100.1"],
    )
    chain = listed.state.tables["nat"].chains["KUBE-SERVICES"]
    assert chain.tail == 2
    assert list(chain.rules[-2:]) == [
        f'-d 192.0.2.{last}/32 -m comment --comment "{LAST}" -j KUBE-NODEPORTS' for last in (11, 9)
    ]


def test_f070_nodeport_addresses_without_a_local_address() -> None:
    objects = [service(type="NodePort", ports=NODE_PORT), endpoint_slice("10.0.1.1")]
    for version, rules in (("1.24", 0), ("1.30", 1), ("1.36", 1)):
        state = render(objects, version, nodeport_addresses=["203.0.113.0/24"])
        assert state.state.tables["nat"].chains["KUBE-SERVICES"].tail == 0
        assert len(state.chain("nat", "KUBE-NODEPORTS")) == rules


@pytest.mark.parametrize("version", VERSIONS)
def test_f072_traffic_from_localhost_to_a_node_port_is_masqueraded_with_the_policy_local(version: str) -> None:
    state = render(
        [
            service(type="NodePort", ports=NODE_PORT, externalTrafficPolicy="Local"),
            endpoint_slice(endpoint("10.0.1.1", node="node1")),
        ],
        version,
        node_name="node1",
        detect_local="cluster_cidr",
        cidrs=["10.0.0.0/16"],
    )
    chain = state.chain("nat", port_chain("EXT"))
    assert chain[-1] == f"-j {port_chain('SVL')}"
    # 127.0.0.0/8 is LOCAL, too.
    assert any("--src-type LOCAL -j KUBE-MARK-MASQ" in rule for rule in chain[:-1])


@pytest.mark.parametrize("version", VERSIONS)
def test_f073_a_health_check_port_that_is_also_a_node_port_is_reported(version: str) -> None:
    state = render(
        [
            service("lb", lb=["198.51.100.5"], externalTrafficPolicy="Local", healthCheckNodePort=30073),
            service(
                "other", clusterIP="10.96.0.11", type="NodePort", ports=[{"name": "x", "port": 80, "nodePort": 30073}]
            ),
            endpoint_slice("10.0.1.1", name="other", service_name="other", port_name="x"),
        ],
        version,
    )
    assert state.chain("filter", "KUBE-NODEPORTS") == [
        '-p tcp -m comment --comment "default/lb:http health check node port" -m tcp --dport 30073 -j ACCEPT'
    ]
    assert state.warned("default/lb", "default/other", "30073")
    assert len(state.chain("nat", "KUBE-NODEPORTS")) == 1


def test_f073_the_ports_of_one_service_can_share_the_health_check_port() -> None:
    ports = [{"name": "a", "port": 80}, {"name": "b", "port": 81}]
    state = render(
        [service(lb=["198.51.100.5"], externalTrafficPolicy="Local", healthCheckNodePort=30073, ports=ports)]
    )
    assert len(state.chain("filter", "KUBE-NODEPORTS")) == 2
    assert state.warnings == []


def test_f074_an_external_ip_of_two_services_is_reported() -> None:
    objects = [
        service("b", externalIPs=["198.51.100.9"]),
        service("a", clusterIP="10.96.0.11", externalIPs=["198.51.100.9"]),
    ]
    slices = [endpoint_slice("10.0.1.1", name=one, service_name=one) for one in "ab"]
    state = render(objects + slices)
    claims = [rule for rule in state.chain("nat", "KUBE-SERVICES") if "198.51.100.9" in rule]
    assert [re.findall("default/.", rule)[0] for rule in claims] == ["default/a", "default/b"]
    assert state.warned("default/b", "198.51.100.9", "default/a:http")
    assert render(list(reversed(objects + slices))).rules() == state.rules()


def test_f074_an_external_ip_that_is_a_node_or_cluster_ip_is_reported() -> None:
    node = {
        "kind": "Node",
        "metadata": {"name": "node2"},
        "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]},
    }
    state = render(
        [
            node,
            service("c", externalIPs=["192.0.2.1", "10.96.0.11", "192.0.2.7"]),
            service("d", clusterIP="10.96.0.11"),
        ],
        local_addresses=["192.0.2.7"],
    )
    assert state.warned("default/c", "192.0.2.1", "node node2")
    assert state.warned("default/c", "192.0.2.7", "this node")
    assert state.warned("default/c", "10.96.0.11", "cluster IP of default/d")


def test_f074_external_ips_that_are_not_allowed_are_ignored() -> None:
    state = render(
        [service(externalIPs=["198.51.100.9", "203.0.113.4"]), endpoint_slice("10.0.1.1")],
        allowed_external_ips=["203.0.113.0/24"],
    )
    assert not any("198.51.100.9" in rule for rule in state.rules())
    assert any("203.0.113.4" in rule for rule in state.rules())
    assert state.warned("default/web", "198.51.100.9", "allowed_external_ips")


@pytest.mark.parametrize("version", VERSIONS)
def test_f076_rules_use_only_the_masquerade_bit_of_the_mark(version: str) -> None:
    state = render(
        [service(type="NodePort", ports=NODE_PORT), endpoint_slice("10.0.1.1")],
        version,
        foreign_mark_mask=0xFFFF0000,
        masquerade_all=True,
    )
    marks = {rule.split("mark ")[-1].split(" ")[0] for rule in state.rules() if "-xmark " in rule or "--mark " in rule}
    assert marks == {"0x4000/0x4000", "0x4000/0x0"}


def test_f076_a_masquerade_bit_of_another_program_is_refused() -> None:
    with pytest.raises(ValueError, match=r"masquerade_bit: 18 .*0xffff0000"):
        render([], masquerade_bit=18, foreign_mark_mask=0xFFFF0000)


@pytest.mark.parametrize("version", SINCE_1_30)
def test_node_ports_on_loopback_addresses(version: str) -> None:
    on = render([], version)
    assert "-d 127.0.0.0/8" in on.chain("filter", "KUBE-FIREWALL")[0]
    off = render([], version, localhost_nodeports=False)
    assert off.state.tables["filter"].chains["KUBE-FIREWALL"].exists_only
    assert off.chain("nat", "KUBE-SERVICES")[0].startswith("! -d 127.0.0.0/8 ")
    six = render([], version, IPV6)
    assert six.state.tables["filter"].chains["KUBE-FIREWALL"].exists_only
    assert six.chain("nat", "KUBE-SERVICES")[0].startswith("! -d ::1/128 ")


def test_detection_of_pods_by_interface() -> None:
    objects = [service(lb=["198.51.100.5"], externalTrafficPolicy="Local"), endpoint_slice("10.0.1.1")]
    state = render(objects, detect_local="interface_prefix", interface="veth")
    assert state.chain("nat", port_chain("SVC"))[0].startswith("-d 10.96.0.10/32 ! -i veth+ -p tcp ")
    assert state.chain("nat", port_chain("EXT"))[0].startswith("-i veth+ -m comment ")
    assert (
        "! -i cni0 "
        in render(objects, detect_local="bridge_interface", interface="cni0").chain("nat", port_chain("SVC"))[0]
    )


def test_external_ips_of_cluster_ip_services_follow_the_external_policy_since_1_30() -> None:
    objects = [
        service(externalIPs=["198.51.100.9"], externalTrafficPolicy="Local"),
        endpoint_slice(endpoint("10.0.2.1", node="node2")),
    ]
    assert not render(objects, "1.24").names("nat", "KUBE-SVL-")
    assert render(objects, "1.24").chain("nat", port_chain("EXT"))[-1] == f"-j {port_chain('SVC')}"
    for version in SINCE_1_30:
        assert len(render(objects, version).chain("filter", "KUBE-EXTERNAL-SERVICES")) == 1


def test_random_fully_and_tcp_be_liberal() -> None:
    plain = render([], random_fully=False)
    assert plain.chain("nat", "KUBE-POSTROUTING")[-1].endswith("-j MASQUERADE")
    assert render([], family=IPV6).chain("nat", "KUBE-POSTROUTING")[-1].endswith("-j MASQUERADE --random-fully")
    for version, count in (("1.24", 3), ("1.30", 2), ("1.36", 2)):
        assert len(render([], version, tcp_be_liberal=True).chain("filter", "KUBE-FORWARD")) == count
