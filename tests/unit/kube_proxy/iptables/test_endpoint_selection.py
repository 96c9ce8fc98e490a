# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selection of endpoints, as it appears in the rules."""

from __future__ import annotations

from typing import Any

import pytest
from support.samples.builders import (
    NEWEST,
    SINCE_1_30,
    VERSIONS,
    Rendered,
    endpoint,
    endpoint_slice,
    port_chain,
    render,
    sep_chain,
    service,
)

LOCAL = {"lb": ["198.51.100.5"], "externalTrafficPolicy": "Local"}
TERMINATING = {"ready": False, "serving": True, "terminating": True}


def targets(state: Rendered, chain: str) -> list[str]:
    """Return the endpoints that a KUBE-SVC- or KUBE-SVL- chain leads to, in order."""
    return [rule.split(" -> ")[1].split('"')[0] for rule in state.chain("nat", chain) if " -> " in rule]


def test_f056_one_address_with_two_ports_is_two_endpoints() -> None:
    state = render(
        [service(), endpoint_slice("192.0.2.1", port=8080), endpoint_slice("192.0.2.1", name="web-b", port=8081)]
    )
    assert targets(state, port_chain("SVC")) == ["192.0.2.1:8080", "192.0.2.1:8081"]
    assert "--probability 0.50000000000" in state.chain("nat", port_chain("SVC"))[0]


@pytest.mark.parametrize("version", VERSIONS)
def test_f057_an_endpoint_in_two_slices_is_used_once(version: str) -> None:
    slices = [endpoint_slice("10.0.1.1", "10.0.1.2"), endpoint_slice("10.0.1.2", "10.0.1.3", name="web-b")]
    state = render([service(), *slices], version)
    assert len(state.names("nat", "KUBE-SEP-")) == 3
    assert [rule.partition("--probability ")[2][:7] for rule in state.chain("nat", port_chain("SVC"))] == [
        "0.33333",
        "0.50000",
        "",
    ]
    assert render([*reversed(slices), service()], version).rules() == state.rules()


@pytest.mark.parametrize("version", VERSIONS)
def test_f057_an_endpoint_is_used_if_one_of_two_slices_says_ready(version: str) -> None:
    for names in (("web-a", "web-b"), ("web-b", "web-a")):
        state = render(
            [
                service(),
                endpoint_slice(endpoint("10.0.1.1", **TERMINATING), name=names[0]),
                endpoint_slice("10.0.1.1", name=names[1]),
            ],
            version,
        )
        assert targets(state, port_chain("SVC")) == ["10.0.1.1:8080"]


@pytest.mark.parametrize("version", VERSIONS)
def test_contradicting_conditions_are_reported_if_kube_proxy_chooses_by_chance(version: str) -> None:
    slices = [endpoint_slice(endpoint("10.0.1.1", ready=False)), endpoint_slice("10.0.1.1", name="web-b")]
    for order in (slices, slices[::-1]):
        state = render([service(), *order], version)
        assert targets(state, port_chain("SVC")) == ["10.0.1.1:8080"]
        assert state.warnings == [
            "Service default/web: the EndpointSlices web-b and web-a contradict each other about the conditions of "
            "10.0.1.1. Until one of them is updated, kube-proxy uses either of them by chance"]


def test_the_newest_version_prefers_a_running_pod_with_the_address_of_a_terminating_one() -> None:
    reused = [service(), endpoint_slice(endpoint("10.0.1.1", ready=True, serving=True, terminating=True)),
              endpoint_slice(endpoint("10.0.1.1", ready=False), name="web-b")]
    assert render(reused, NEWEST).warnings == []
    for version in VERSIONS:
        assert render(reused, version).names("nat", "KUBE-SEP-") == []


def test_f058_only_the_first_address_of_an_endpoint_is_used() -> None:
    state = render([service(), endpoint_slice(endpoint("10.0.1.1", "10.0.1.2"))])
    assert state.names("nat", "KUBE-SEP-") == [sep_chain("10.0.1.1:8080")]
    assert state.warned("EndpointSlice default/web-a", "endpoints[0].addresses", "first")


def mixed(local_ready: bool) -> list[dict[str, Any]]:
    entries = [endpoint("10.0.1.1", node="node1", **TERMINATING), endpoint("10.0.2.1", node="node2")]
    if local_ready:
        entries.append(endpoint("10.0.1.2", node="node1"))
    return [service(**LOCAL), endpoint_slice(*entries)]


@pytest.mark.parametrize("version", SINCE_1_30)
def test_f060_local_traffic_uses_terminating_endpoints_if_none_is_ready(version: str) -> None:
    state = render(mixed(local_ready=False), version, node_name="node1")
    assert targets(state, port_chain("SVL")) == ["10.0.1.1:8080"]
    assert targets(state, port_chain("SVC")) == ["10.0.2.1:8080"]
    assert len(state.names("nat", "KUBE-SEP-")) == 2


@pytest.mark.parametrize("version", VERSIONS)
def test_f060_local_traffic_prefers_ready_endpoints(version: str) -> None:
    state = render(mixed(local_ready=True), version, node_name="node1")
    assert targets(state, port_chain("SVL")) == ["10.0.1.2:8080"]
    assert targets(state, port_chain("SVC")) == ["10.0.1.2:8080", "10.0.2.1:8080"]


def test_f060_version_1_24_does_not_use_terminating_endpoints() -> None:
    state = render(mixed(local_ready=False), "1.24", node_name="node1")
    assert state.chain("nat", port_chain("SVL")) == [
        '-m comment --comment "default/web:http has no local endpoints" -j KUBE-MARK-DROP'
    ]


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("hints", [["b"], []])
def test_f061_hints_are_ignored_if_no_ready_endpoint_matches(version: str, hints: list[str]) -> None:
    state = render(
        [
            hinted(version),
            endpoint_slice(endpoint("10.0.1.1", zones=["a"], ready=False), endpoint("10.0.1.2", zones=hints)),
        ],
        version,
        zone="a",
    )
    assert targets(state, port_chain("SVC")) == ["10.0.1.2:8080"]


def hinted(version: str) -> dict[str, Any]:
    name = "topology-aware-hints" if version in ("1.24", "1.25", "1.26") else "topology-mode"
    return service(annotations={f"service.kubernetes.io/{name}": "Auto"})


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize(
    ("zone", "zones", "expected"),
    [
        ("a", ["b"], ["10.0.1.1:8080"]),
        ("a", [], ["10.0.1.1:8080", "10.0.1.2:8080"]),
        ("", ["b"], ["10.0.1.1:8080", "10.0.1.2:8080"]),
        ("c", ["b"], ["10.0.1.1:8080", "10.0.1.2:8080"]),
    ],
)
def test_f061_hints_are_ignored_if_an_endpoint_has_none(
    version: str, zone: str, zones: list[str], expected: list[str]
) -> None:
    state = render(
        [hinted(version), endpoint_slice(endpoint("10.0.1.1", zones=["a"]), endpoint("10.0.1.2", zones=zones))],
        version,
        zone=zone,
    )
    assert targets(state, port_chain("SVC")) == expected


@pytest.mark.parametrize(
    ("version", "annotations", "enabled"),
    [
        ("1.24", {"topology-aware-hints": "auto"}, True),
        ("1.24", {"topology-aware-hints": "yes"}, False),
        ("1.24", {"topology-mode": "Auto"}, False),
        ("1.30", {"topology-mode": "anything"}, True),
        ("1.30", {"topology-mode": "Disabled"}, False),
        ("1.30", {"topology-aware-hints": "", "topology-mode": "Auto"}, False),
        ("1.30", {}, False),
        (NEWEST, {}, True),
    ],
)
def test_annotations_that_enable_hints(version: str, annotations: dict[str, str], enabled: bool) -> None:
    full = {f"service.kubernetes.io/{key}": value for key, value in annotations.items()}
    state = render(
        [
            service(annotations=full),
            endpoint_slice(endpoint("10.0.1.1", zones=["a"]), endpoint("10.0.1.2", zones=["b"])),
        ],
        version,
        zone="a",
    )
    assert (len(targets(state, port_chain("SVC"))) == 1) is enabled


def test_node_hints_take_precedence_over_zone_hints() -> None:
    objects = [
        service(),
        endpoint_slice(
            endpoint("10.0.1.1", zones=["a"], nodes=["node2"]), endpoint("10.0.1.2", zones=["a"], nodes=["node1"])
        ),
    ]
    assert targets(render(objects, zone="a", node_name="node1"), port_chain("SVC")) == ["10.0.1.2:8080"]
    assert len(targets(render(objects, zone="a", node_name="node3"), port_chain("SVC"))) == 2


def test_f062_a_node_name_without_endpoints_is_reported() -> None:
    objects = [service(), endpoint_slice(endpoint("10.0.1.1", node="worker-01.example.net"))]
    assert render(objects, node_name="worker-01").warned("worker-01", "worker-01.example.net")
    assert render(objects, node_name="worker-01.example.net").warnings == []
    assert render([service(), endpoint_slice("10.0.1.1")], node_name="worker-01").warnings == []


def test_f062_a_known_node_without_endpoints_is_not_reported() -> None:
    node = {"kind": "Node", "metadata": {"name": "control-1"}}
    objects = [service(), endpoint_slice(endpoint("10.0.1.1", node="worker-1"))]
    assert render([*objects, node], node_name="control-1").warnings == []
    assert render(objects, node_name="control-1").warned("control-1", "worker-1")


@pytest.mark.parametrize("version", SINCE_1_30)
def test_f066_pods_and_the_node_reach_a_load_balancer_without_local_endpoints(version: str) -> None:
    state = render(
        [service(**LOCAL), endpoint_slice(endpoint("10.0.2.1", node="node2"))],
        version,
        node_name="node1",
        detect_local="cluster_cidr",
        cidrs=["10.0.0.0/16"],
    )
    what = "traffic for default/web:http external destinations"
    assert state.chain("nat", port_chain("EXT")) == [
        f'-s 10.0.0.0/16 -m comment --comment "pod {what}" -j {port_chain("SVC")}',
        f'-m comment --comment "masquerade LOCAL {what}" -m addrtype --src-type LOCAL -j KUBE-MARK-MASQ',
        f'-m comment --comment "route LOCAL {what}" -m addrtype --src-type LOCAL -j {port_chain("SVC")}',
    ]
    assert state.chain("filter", "KUBE-EXTERNAL-SERVICES") == [
        '-d 198.51.100.5/32 -p tcp -m comment --comment "default/web:http has no local endpoints" '
        "-m tcp --dport 80 -j DROP"
    ]


@pytest.mark.parametrize("version", VERSIONS)
def test_f068_the_external_policy_does_not_affect_the_cluster_ip(version: str) -> None:
    state = render([service(**LOCAL), endpoint_slice(endpoint("10.0.2.1", node="node2"))], version, node_name="node1")
    assert state.chain("nat", "KUBE-SERVICES")[0].endswith(f"-j {port_chain('SVC')}")
    assert targets(state, port_chain("SVC")) == ["10.0.2.1:8080"]
    narrowed = render(
        [
            service(internalTrafficPolicy="Local"),
            endpoint_slice(endpoint("10.0.2.1", node="node2"), endpoint("10.0.1.1", node="node1")),
        ],
        version,
        node_name="node1",
    )
    assert targets(narrowed, port_chain("SVL")) == ["10.0.1.1:8080"]
    assert narrowed.names("nat", "KUBE-SVC-") == []


def test_endpoints_are_sorted_as_text() -> None:
    state = render([service(), endpoint_slice("10.0.0.4", "10.0.0.10", "10.0.0.5")])
    assert targets(state, port_chain("SVC")) == ["10.0.0.10:8080", "10.0.0.4:8080", "10.0.0.5:8080"]


@pytest.mark.parametrize(("count", "comments"), [(1000, True), (1001, False)])
def test_endpoint_rules_of_large_clusters_have_no_comments(count: int, comments: bool) -> None:
    addresses = [f"10.1.{index // 250}.{index % 250}" for index in range(count)]
    state = render([service(), endpoint_slice(*addresses)], detect_local="cluster_cidr", cidrs=["10.1.0.0/16"])
    chain = state.chain("nat", port_chain("SVC"))
    assert "--comment" in chain[0]
    assert ("--comment" in chain[1]) is comments
    assert state.chain("nat", "KUBE-SERVICES")[0].count("--comment") == 1
