# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Cached results: if nothing has to change after a run, it is not repeated as long as its input is the same."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.fingerprint import nft_generation
from support.fakes.shims import Shims
from support.harness.node import Node, node
from support.samples.builders import endpoint_slice, service

#: The source ranges are all IPv6, which gives a warning.
CLUSTER: dict[str, Any] = {
    "services": [service(), service(name="lb", clusterIP="10.96.0.20", type="LoadBalancer",
                                    loadBalancerSourceRanges=["2001:db8::/32"])],
    "endpoint_slices": [endpoint_slice("10.244.1.5"), endpoint_slice("10.244.1.6", name="lb", service_name="lb")],
}
CLUSTER["services"][1]["status"] = {"loadBalancer": {"ingress": [{"ip": "198.51.100.5"}]}}


@pytest.fixture
def folder(tmp_path: Path) -> str:
    (tmp_path / "cache").mkdir()
    return str(tmp_path)


def run(node: Node, folder: str, **arguments: Any) -> dict[str, Any]:
    return dict(node.module(state_dir=folder, backend=node.backend, **arguments))


def apply_and_check(node: Node, folder: str, **arguments: Any) -> dict[str, Any]:
    """Apply, and return the result of a second run, which finds nothing to change."""
    run(node, folder, **arguments)
    result = run(node, folder, check=True, **arguments)
    assert not result["changed"]
    return result


def without_timings(result: dict[str, Any]) -> dict[str, Any]:
    """Also leave out the findings, which only check mode returns."""
    return {key: value for key, value in result.items() if key not in ("timings", "findings")}


def is_cached(result: dict[str, Any]) -> bool:
    assert not result.get("failed"), result["msg"]
    return "render" not in result["timings"]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.both_backends
@pytest.mark.parametrize("check", [True, False])
def test_a_run_after_a_change_returns_what_a_new_comparison_would(kube_node: Node, folder: str, check: bool) -> None:
    # A foreign rule gives a note.
    kube_node.iptables("-t", "nat", "-A", "PREROUTING", "-i", "tun0", "-j", "RETURN")
    cached = apply_and_check(kube_node, folder, **CLUSTER)
    assert is_cached(cached)
    (Path(folder) / "cache/result-kube_nat_chains.json").unlink()
    compared = run(kube_node, folder, check=check, **CLUSTER)
    assert not is_cached(compared)
    assert compared["warnings"], "this cluster was to have a warning"
    assert without_timings(cached) == without_timings(compared)
    again = run(kube_node, folder, check=check, **CLUSTER)
    assert is_cached(again)
    assert without_timings(again) == without_timings(compared)


def _flush(node: Node) -> None:
    node.iptables("-t", "nat", "-F", "KUBE-SERVICES")


def _foreign(node: Node) -> None:
    node.iptables("-t", "filter", "-A", "INPUT", "-s", "2001:db8::5", "-j", "ACCEPT", family="ipv6")


def _address(node: Node) -> None:
    node.add_interface("eth9", ["192.0.2.77/24"])


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize(("happens", "changed"), [(_flush, True), (_foreign, False), (_address, False)])
def test_changes_on_the_node_invalidate_the_cache(kube_node: Node, folder: str, happens: Callable[[Node], None],
                                                  changed: bool) -> None:
    apply_and_check(kube_node, folder, **CLUSTER)
    happens(kube_node)
    for check in (True, False):
        result = run(kube_node, folder, check=check, **CLUSTER)
        assert result["changed"] == changed
        if check:
            assert not is_cached(result)
    assert not run(kube_node, folder, **CLUSTER)["changed"]


@pytest.mark.parametrize("other", [
    {"masquerade_all": True, "detect_local": {"cidrs": ["10.244.0.0/16"]}}, {"layout": "1.30"},
    {"services": CLUSTER["services"][:1], "endpoint_slices": CLUSTER["endpoint_slices"][:1]},
    {"node_name": "another"}, {"state": "absent"},
], ids=str)
@pytest.mark.slow
def test_other_options_invalidate_the_cache(kube_node: Node, folder: str, other: dict[str, Any]) -> None:
    apply_and_check(kube_node, folder, **CLUSTER)
    asked = {**CLUSTER, **other}
    if other == {"state": "absent"}:
        asked = other
    result = run(kube_node, folder, check=True, **asked)
    assert not is_cached(result)
    assert result["changed"] == run(kube_node, f"{folder}/none", check=True, **asked)["changed"]


@pytest.mark.slow
def test_a_node_without_a_cache_directory_gets_none(kube_node: Node, tmp_path: Path) -> None:
    folder = str(tmp_path / "none")
    run(kube_node, folder, **CLUSTER)
    for _round in range(2):
        assert not is_cached(run(kube_node, folder, check=True, **CLUSTER))
    assert not (tmp_path / "none").exists()


@pytest.mark.slow
@pytest.mark.parametrize("text", ["", "{", "[]", '{"key": 1}'])
def test_a_damaged_cache_is_ignored(nft_node: Node, folder: str, text: str) -> None:
    apply_and_check(nft_node, folder, **CLUSTER)
    (Path(folder) / "cache/result-kube_nat_chains.json").write_text(text)
    assert not is_cached(run(nft_node, folder, check=True, **CLUSTER))
    assert is_cached(run(nft_node, folder, check=True, **CLUSTER))


@pytest.mark.slow
def test_a_configuration_is_stored_with_markers_despite_the_cache(nft_node: Node, folder: str) -> None:
    apply_and_check(nft_node, folder, **CLUSTER)
    assert run(nft_node, folder, remember=True, **CLUSTER)["remembered"]
    configuration = json.loads((Path(folder) / "applied/kube_nat_chains.json").read_text())
    assert configuration["markers"]["rules"]
    again = run(nft_node, folder, remember=True, **CLUSTER)
    assert (is_cached(again), again["changed"], again["remembered"]) == (True, False, False)


# --- nftables mode ---

NFTABLES: dict[str, Any] = {**CLUSTER, "mode": "nftables", "layout": "1.37",
                            "detect_local": {"cidrs": ["10.244.0.0/16"]}}


@pytest.mark.slow
def test_tables_are_not_read_again_if_nftables_has_not_changed(nft_node: Node, folder: str, shims: Shims) -> None:
    shims.add("nft", 'echo "$@" >> "$HERE/calls"; exec "$REAL" "$@"')
    # The last-applied configuration tells the options that the task does not set.
    asked = {**NFTABLES, "remember": True, "environment": shims.environment}
    assert run(nft_node, folder, **asked)["changed"]
    (shims.folder / "calls").unlink()
    for check in (True, False):
        cached = run(nft_node, folder, check=check, **asked)
        assert is_cached(cached)
        assert not cached["changed"]
        assert shims.log("calls") == []
    (Path(folder) / "cache/result-kube_nat_chains.json").unlink()
    compared = run(nft_node, folder, check=True, **asked)
    assert not is_cached(compared)
    assert without_timings(cached) == without_timings(compared)


@pytest.mark.slow
@pytest.mark.parametrize(("command", "changed"), [
    (("nft", "flush chain ip kube-proxy services"), True), (("nft", "add table ip other"), False),
    (("iptables-legacy", "-t", "nat", "-N", "KUBE-SERVICES"), True)], ids=str)
def test_other_changes_invalidate_the_cache_in_nftables_mode(nft_node: Node, folder: str, command: Sequence[str],
                                                             changed: bool) -> None:
    apply_and_check(nft_node, folder, **NFTABLES)
    nft_node.exec(*command)
    result = run(nft_node, folder, check=True, **NFTABLES)
    assert (is_cached(result), result["changed"]) == (False, changed)


@pytest.mark.slow
def test_the_cache_of_another_network_namespace_is_not_used(nft_node: Node, folder: str) -> None:
    arguments = {**NFTABLES, "node_addresses": ["192.0.2.11"]}
    apply_and_check(nft_node, folder, **arguments)
    with node() as other:
        other.exec("nft", "add table ip kube-proxy; add table ip6 kube-proxy")
        while generation(other) < generation(nft_node):
            other.exec("nft", "add table ip other; delete table ip other")
        assert generation(other) == generation(nft_node)
        assert run(other, folder, check=True, **arguments)["changed"]


def generation(one: Node) -> int:
    """Return the number of transactions of nftables in the node's network namespace."""
    code = f"from {nft_generation.__module__} import nft_generation; print(nft_generation())"
    return int(one.exec(sys.executable, "-c", code))
