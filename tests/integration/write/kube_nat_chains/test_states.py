# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The four states of a module, and invalid options."""

from __future__ import annotations

import os
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.apply import BATCH
from support.drivers.calico import changed
from support.fakes.shims import Shims
from support.harness.node import Node
from support.samples.builders import endpoint_slice, port_chain, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")]}


def ours(text: str) -> list[str]:
    return [line for line in text.splitlines() if "KUBE-" in line]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize("layout", ["1.24", "1.30", "1.36"])
def test_gathered_returns_what_rendered_returned(kube_node: Node, layout: str) -> None:
    rendered = kube_node.module(state="rendered", layout=layout, **CLUSTER)
    assert not rendered["changed"]
    assert ours("".join(kube_node.saves().values())) == []
    kube_node.four_ways(**CLUSTER, layout=layout, backend=kube_node.backend)
    gathered = kube_node.module(state="gathered")
    assert not gathered["changed"]
    assert gathered["gathered"] == rendered["rendered"]


@pytest.mark.both_backends
@pytest.mark.slow
def test_rendered_text_is_valid_input_for_iptables_restore(kube_node: Node) -> None:
    for family, tables in kube_node.module(state="rendered", **CLUSTER)["rendered"].items():
        for text in tables.values():
            kube_node.load(family, text)
    assert not kube_node.module(check=True, **CLUSTER)["changed"]


def test_rendered_needs_neither_root_nor_iptables(nft_node: Node) -> None:
    result = nft_node.module(state="rendered", **CLUSTER, user=65534, environment={"PATH": "/nonexistent"})
    assert port_chain("SVC") in result["rendered"]["ipv4"]["nat"]


@pytest.mark.both_backends
def test_gathered_on_an_empty_node_is_empty(kube_node: Node) -> None:
    assert kube_node.module(state="gathered")["gathered"] == {"ipv4": {}, "ipv6": {}}


@pytest.mark.slow
@pytest.mark.both_backends
def test_absent_on_an_empty_node_changes_nothing(kube_node: Node) -> None:
    assert not kube_node.module(state="absent")["changed"]
    assert ours("".join(kube_node.saves().values())) == []


@pytest.mark.slow
def test_the_diff_shows_only_changed_rules_and_names_their_service(kube_node: Node) -> None:
    many = [service(name=f"s{number}", clusterIP=f"10.96.1.{number}") for number in range(20)]
    slices = [endpoint_slice(f"10.244.1.{number}", name=f"s{number}", service_name=f"s{number}")
              for number in range(20)]
    kube_node.four_ways(services=many, endpoint_slices=slices, backend=kube_node.backend)
    slices[7] = endpoint_slice("10.244.1.7", "10.244.2.7", name="s7", service_name="s7")
    result = kube_node.four_ways(services=many, endpoint_slices=slices)
    assert [entry["after_header"] for entry in result["diff"]] == ["ipv4 nat"]
    entry = result["diff"][0]
    svc = port_chain("SVC", "default/s7:http")
    assert f"# {svc}: default/s7:http (tcp)" in entry["before"]
    assert "default/s7:http (tcp) -> 10.244.2.7:8080" in entry["after"]
    assert "default/s6" not in entry["before"] + entry["after"]
    assert len(entry["after"].splitlines()) == 3 + 4
    assert result["plan"]["chains"] == {"added": 1, "changed": 1, "removed": 0}
    gone = kube_node.four_ways(services=many[:7] + many[8:], endpoint_slices=slices)
    assert f"# {svc}: default/s7:http" in gone["diff"][0]["before"]


REFUSED: list[tuple[dict[str, Any], list[str]]] = [
    ({"services": []}, ["services", "allow_empty"]),
    ({**CLUSTER, "masquerade_bit": 32}, ["masquerade_bit", "32"]),
    ({**CLUSTER, "masquerade_bit": 18, "foreign_mark_mask": "0xffff0000"}, ["masquerade_bit", "18", "0xffff0000"]),
    ({**CLUSTER, "foreign_mark_mask": "all"}, ["foreign_mark_mask", "all"]),
    ({**CLUSTER, "nodeport_addresses": ["192.0.2.0/99"]}, ["nodeport_addresses", "192.0.2.0/99"]),
    ({**CLUSTER, "nodeport_addresses": ["primary"], "layout": "1.30"}, ["nodeport_addresses", "primary", "1.30"]),
    ({**CLUSTER, "node_addresses": ["nowhere"]}, ["node_addresses", "nowhere"]),
    ({**CLUSTER, "detect_local": {"mode": "interface_prefix", "interface": "a-name-of-16-ch"}},
     ["detect_local.interface", "a-name"]),
    ({**CLUSTER, "detect_local": {"mode": "bridge_interface"}}, ["detect_local.interface", "bridge_interface"]),
    ({**CLUSTER, "detect_local": {"mode": "node_cidr"}, "node_name": "n9"}, ["node_cidr", "n9", "detect_local.cidrs"]),
    ({**CLUSTER, "detect_local": {"cidrs": ["10.0.0.0"]}}, ["detect_local.cidrs", "10.0.0.0"]),
    ({**CLUSTER, "lock_timeout": 0}, ["lock_timeout", "0"]),
    ({**CLUSTER, "layout": "1.24", "localhost_nodeports": False}, ["localhost_nodeports", "1.24"]),
    ({"services": [{**service(), "kind": "Pod"}]}, ["services[0].kind", "Pod"]),
    ({"services": [service(ports=[{"port": "http"}])]}, ["Service default/web", "spec.ports[0].port", "'http'"]),
    ({"services": [service(ports=[{"port": 80, "protocol": "ICMP"}])]}, ["Service default/web", "protocol", "ICMP"]),
    ({"services": [service(), service(clusterIP="10.96.0.99")]}, ["Service default/web", "twice"]),
    ({"cluster": "/no/such/file", "remote_src": True}, ["/no/such/file"]),
]


@pytest.mark.parametrize(("arguments", "words"), REFUSED, ids=[" ".join(words)[:40] for _arguments, words in REFUSED])
def test_invalid_options_are_named_and_nothing_is_written(nft_node: Node, arguments: dict[str, Any],
                                                          words: list[str]) -> None:
    nft_node.module(**CLUSTER)
    before = nft_node.saves()
    slices = {"endpoint_slices": []} if arguments.get("services") else {}
    result = nft_node.module(**{**slices, **arguments})
    assert result["failed"]
    for word in words:
        assert word in result["msg"]
    assert nft_node.saves() == before


@pytest.mark.slow
def test_allow_empty_accepts_a_cluster_without_services(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    kube_node.four_ways(services=[], allow_empty=True)
    assert "KUBE-SVC-" not in kube_node.save("ipv4")
    assert ":KUBE-SERVICES" in kube_node.save("ipv4")


@pytest.mark.slow
def test_f062_a_node_name_without_endpoints_gives_a_warning(nft_node: Node) -> None:
    entry = {"addresses": ["10.244.1.5"], "nodeName": "worker-01.example.net", "conditions": {}}
    result = nft_node.module(services=[service()], endpoint_slices=[endpoint_slice(entry)], node_name="worker-01")
    assert any("worker-01.example.net" in warning for warning in result["warnings"])
    assert len([warning for warning in result["warnings"] if "worker-01" in warning]) == 1


@pytest.mark.slow
def test_node_name_defaults_to_the_host_name(nft_node: Node) -> None:
    here = os.uname().nodename.lower()
    entry = {"addresses": ["10.244.1.5"], "nodeName": here, "conditions": {}}
    local = service(internalTrafficPolicy="Local")
    nft_node.module(services=[local], endpoint_slices=[endpoint_slice(entry)])
    assert port_chain("SVL") in nft_node.save("ipv4")


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.slow
def test_a_large_change_is_split_into_several_restores(kube_node: Node, shims: Shims,
                                                       monkeypatch: pytest.MonkeyPatch) -> None:
    """The result is the same as with a single restore."""
    services = [service(name=f"s{number}", clusterIP=f"10.96.{number // 200}.{number % 200 + 1}")
                for number in range(400)]
    slices = [endpoint_slice(f"10.244.{number // 200}.{number % 200 + 1}", name=f"s{number}", service_name=f"s{number}")
              for number in range(400)]
    result = kube_node.four_ways(services=services, endpoint_slices=slices, backend=kube_node.backend)
    assert result["plan"]["chains"]["added"] > 800
    cut = kube_node.saves()
    kube_node.module(state="absent")
    for name in ("iptables", f"iptables-{kube_node.backend}"):
        shims.add(name + "-restore", 'echo x >> "$HERE/restores"; exec "$REAL" "$@"')
    arguments = {"services": services, "endpoint_slices": slices, "backend": kube_node.backend}
    kube_node.module(**arguments, environment=shims.environment)
    assert len(shims.log("restores")) == (3 if kube_node.backend == "nft" else 1)
    kube_node.module(state="absent")
    monkeypatch.setitem(BATCH, "nft", 10_000)
    kube_node.module(**arguments)
    assert kube_node.saves() == cut
    monkeypatch.undo()
    kube_node.four_ways(services=services[:3], endpoint_slices=slices[:3])
    kube_node.four_ways(state="absent")
    assert ours("".join(kube_node.saves().values())) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.slow
def test_f074_editing_a_long_chain_gives_the_same_order_as_a_new_chain(kube_node: Node) -> None:
    """If two services have the same address, the first rule wins. So the order must be the same on all nodes."""
    def cluster(numbers: list[int]) -> dict[str, Any]:
        names = [f"s{number}" for number in numbers]
        return {"services": [service(name=name, clusterIP=f"10.96.1.{number}") for name, number in zip(names, numbers)],
                "endpoint_slices": [endpoint_slice(f"10.244.1.{number}", name=name, service_name=name)
                                    for name, number in zip(names, numbers)]}

    second = cluster([*range(1, 50), *range(52, 150)])
    assert changed(kube_node, **cluster([*range(1, 140)]), backend=kube_node.backend)
    edited = kube_node.four_ways(**second)
    assert edited["plan"]["chains"]["changed"] == 1
    after_edit = kube_node.saves()
    assert changed(kube_node, state="absent")
    assert changed(kube_node, **second, backend=kube_node.backend)
    assert kube_node.saves() == after_edit


@pytest.mark.slow
def test_duplicate_families_are_ignored(kube_node: Node) -> None:
    arguments = {**CLUSTER, "backend": kube_node.backend}
    predicted = kube_node.module(check=True, **arguments, families=["ipv4"])
    assert kube_node.module(**arguments, families=["ipv4", "ipv4"])["plan"] == predicted["plan"]
    assert kube_node.save("ipv4").count("-A PREROUTING -m comment --comment \"kubernetes service portals\"") == 1
