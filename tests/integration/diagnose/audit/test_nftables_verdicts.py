# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""nftables mode: patch releases, dormant tables, ServiceCIDR objects, and rules that only observe packets."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from support.drivers.audits import alarms, audit_saved
from support.fakes.cluster_api import cluster_api
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.debian_tools import nft_of_image
from support.harness.follower import follower, write_options
from support.harness.node import Node, Result

_DATA = Path(__file__).parents[2] / "data/patch_releases"
_OLD, _UPGRADED = ((_DATA / f"{name}.nft").read_text() for name in ("1.33.4", "1.33.4-then-1.34.3"))
_SLEEP = "add table ip kube-proxy { flags dormant; }"


def _service_cidr(*cidrs: str) -> dict[str, Any]:
    return {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
            "spec": {"cidrs": list(cidrs)}}


class Recorded:
    """The node of the recordings. Its cluster has no ServiceCIDR at first."""

    def __init__(self, node: Node, folder: Path) -> None:
        self.node, self._file = node, folder / "cluster.json"
        self.objects = json.loads((_DATA / "cluster.json").read_text())["items"][:-1]
        node.add_interface("eth9", ["192.0.2.11/24"])

    def nft(self, *scripts: str) -> None:
        for script in scripts:
            self.node.exec(nft_of_image(), "-f", "-", text=f"{script}\n")

    def table(self) -> str:
        """Return the sorted lines of the table."""
        return "\n".join(sorted(self.node.exec("nft", "list table ip kube-proxy").splitlines()))

    def run(self, fails: bool = False, **options: Any) -> Result:
        self._file.write_text(json.dumps({"kind": "List", "items": reduce_items(self.objects)}))
        result = self.node.module(cluster=str(self._file), remote_src=True, node_name="node-1", families=["ipv4"],
                                  **options)
        assert bool(result.get("failed")) == fails, result.get("msg")
        return result


@pytest.fixture(name="one")
def _one(nft_agent: Agent, tmp_path: Path) -> Recorded:
    return Recorded(nft_agent.node, tmp_path)


# --- patch releases ---

@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("table", "kubelet", "layout"), [
    (_OLD, "v1.33.4", "1.33.0-5"), (_OLD, "v1.33.9", "1.33.0-5"), (_OLD, "", "1.33.0-5"),
    (_UPGRADED, "v1.34.3", "1.34"), (_UPGRADED, "v1.33.4", "1.35"),
    (_OLD.replace("ip saddr != 10.244.0.0/16", 'iif != "eth9"'), "v1.33.4", "1.33.0-5"),
], ids=["old", "newer-kubelet", "no-kubelet", "upgraded", "older-kubelet", "iif"])
def test_a_healthy_table_does_not_differ(one: Recorded, table: str, kubelet: str, layout: str) -> None:
    one.nft(table)
    one.objects[0]["status"]["nodeInfo"]["kubeletVersion"] = kubelet
    result = one.run(check=True)
    assert (result["changed"], result["detected"]["layout"]["value"]) == (False, layout)
    one.objects[2]["endpoints"][0]["addresses"] = ["10.244.1.6"]
    assert "endpoints" in one.run(check=True)["traffic"]["effects"]
    assert one.run()["changed"]
    assert not one.run()["changed"]


@pytest.mark.parametrize(("mode", "kubelet", "layout"), [
    ("nftables", "v1.33.5+k3s1", "1.33"), ("nftables", "v1.33.6", "1.33"), ("iptables", "v1.33.4", "1.33")])
def test_the_node_object_tells_only_the_minor(one: Recorded, mode: str, kubelet: str, layout: str) -> None:
    one.objects[0]["status"]["nodeInfo"]["kubeletVersion"] = kubelet
    assert one.run(check=True, mode=mode)["detected"]["layout"] == {"value": layout, "source": "Node object"}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("table", "layout"), [(_OLD, "1.33"), (_UPGRADED, "1.37"), (_UPGRADED, "1.33.0-5")],
                         ids=["patch", "minor", "back"])
@pytest.mark.slow
def test_a_table_is_converted_and_rolled_back(one: Recorded, nft_agent: Agent, table: str, layout: str) -> None:
    one.nft(table)
    before = one.table()
    nft_agent.armed()
    assert one.run(layout=layout, guard="run-1", **nft_agent.options)["changed"]
    assert ("post-dnat" in one.table()) == (layout == "1.33.0-5")
    assert not one.run(layout=layout, check=True)["changed"]
    nft_agent.guard("rolled_back", "run-1")
    assert one.table() == before


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["add rule ip kube-proxy filter-prerouting drop",
                                    "add chain ip kube-proxy filter-prerouting { policy drop; }"])
def test_a_modified_stale_chain_differs(one: Recorded, damage: str) -> None:
    one.nft(_UPGRADED, damage)
    assert "delivered" in one.run(check=True)["traffic"]["effects"]
    one.run()
    assert "chain filter-prerouting {" not in one.table()


@pytest.mark.slow
def test_the_healer_does_not_miss_stale_chains(one: Recorded, nft_agent: Agent) -> None:
    one.nft(_UPGRADED)
    one.run(**nft_agent.options)
    one.nft("delete chain ip kube-proxy filter-prerouting")
    assert nft_agent.ok("heal") == ""


# --- dormant tables ---

@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("layout", ["1.33.0-5", "1.37"])
def test_a_dormant_table_is_repaired_and_rolled_back(one: Recorded, nft_agent: Agent, layout: str) -> None:
    one.nft(_OLD)
    active = one.run(check=True, layout=layout)["plan_sha256"]
    one.nft(_SLEEP)
    before = one.table()
    plan = one.run(check=True, layout=layout)
    assert plan["plan_sha256"] != active
    assert "table: flags dormant" in plan["diff"][0]["before"]
    assert "delivered" in plan["traffic"]["effects"]
    nft_agent.armed()
    one.run(layout=layout, expect_plan=plan["plan_sha256"], guard="run-1", **nft_agent.options)
    assert "dormant" not in one.table()
    nft_agent.guard("rolled_back", "run-1")
    assert one.table() == before


@pytest.mark.slow
def test_a_failed_run_leaves_the_table_dormant(one: Recorded, shims: Shims) -> None:
    one.nft(_OLD, _SLEEP)
    before = one.table()
    shims.add("nft", """if [ "$1" = -f ]; then echo >> "$HERE/count"; [ $(wc -l < "$HERE/count") = 2 ] && exit 1; fi
exec "$REAL" "$@" """)
    assert one.run(fails=True, layout="1.37", environment=shims.environment)["rolled_back"]
    assert one.table() == before


@pytest.mark.slow
def test_a_rollback_recreates_a_dormant_table(one: Recorded, nft_agent: Agent) -> None:
    one.nft(_OLD, _SLEEP)
    before = one.table()
    nft_agent.armed()
    assert one.run(state="absent", guard="run-1", **nft_agent.options)["changed"]
    nft_agent.guard("rolled_back", "run-1")
    assert one.table() == before


@pytest.mark.slow
def test_the_healer_switches_the_table_on(one: Recorded, nft_agent: Agent) -> None:
    one.run(mode="nftables", **nft_agent.options)
    one.nft(_SLEEP)
    assert "dormant" in nft_agent.ok("heal")
    assert "dormant" not in one.table()
    assert nft_agent.ok("heal") == ""


# --- unused cluster IPs ---

@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cidrs", "differs_beside_proxy", "differs"), [
    (["10.96.0.0/16", "fd00:96::/112"], False, False), (["10.96.0.0/16", "10.96.1.0/24"], False, False),
    (["10.96.0.0/16", "10.97.0.0/16"], False, True), (["10.96.0.0/16", "10.99.0.0/16"], False, True),
    (["10.97.0.0/16"], True, True), (["10.96.0.0/24"], True, True), (["fd00:96::/112"], True, True),
])
@pytest.mark.slow
def test_service_cidrs_are_compared(one: Recorded, tmp_path: Path, cidrs: list[str], differs_beside_proxy: bool,
                                    differs: bool) -> None:
    one.nft(_OLD)
    one.objects.append(_service_cidr(*cidrs))
    with running("kube-proxy", one.node, tmp_path):
        assert one.run(check=True)["changed"] == differs_beside_proxy
    assert one.run()["changed"] == differs
    assert not one.run()["changed"]


@pytest.mark.parametrize(("table", "cidrs", "expected"), [
    (_OLD, None, {"service-cidrs-unknown"}), (_OLD, ["10.96.0.0/16"], set()), (_UPGRADED, None, set())],
    ids=["unknown", "known", "no rule"])
def test_an_audit_without_service_cidrs_names_the_rule(tmp_path, table, cidrs, expected):
    (tmp_path / "node1.nft").write_text(table)
    objects = json.loads((_DATA / "cluster.json").read_text().replace("node-1", "node1"))["items"][:-1]
    if cidrs:
        objects.append(_service_cidr(*cidrs))
    result = audit_saved(objects, tmp_path / "node1", families=["ipv4"])
    assert not alarms(result)
    assert {finding["code"] for finding in result["findings"]} & {"service-cidrs-unknown"} == expected


def test_a_running_proxy_may_lack_the_rule(one: Recorded, tmp_path: Path) -> None:
    one.nft(_UPGRADED)
    one.objects.append(_service_cidr("10.96.0.0/16"))
    with running("kube-proxy", one.node, tmp_path):
        assert not one.run(check=True)["changed"]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("status", [200, 403, 404])
@pytest.mark.slow
def test_service_cidrs_are_followed_if_possible(one: Recorded, nft_agent: Agent, tmp_path: Path, status: int) -> None:
    one.objects.append(_service_cidr("10.96.0.0/16"))
    one.run(mode="nftables", **nft_agent.options)
    with cluster_api(one.node, tmp_path / "pki") as api:
        api.replace(one.objects)
        if status != 200:
            api.errors["/apis/networking.k8s.io/v1/servicecidrs"] = status
        write_options(nft_agent, tmp_path / "pki")
        with follower(nft_agent) as program:
            api.put(_service_cidr("10.96.0.0/12"), {**one.objects[2], "endpoints": [{"addresses": ["10.244.9.9"]}]})
            if status != 200:
                program.wait_for_log("Only the rule for unused cluster IPs stays")
            program.wait(lambda: "10.244.9.9" in one.table())
            program.wait(lambda: f"10.96.0.0/{12 if status == 200 else 16} drop" in one.table(), 10)


# --- rules that observe packets ---

@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("change", [
    "insert rule ip kube-proxy services counter",
    'insert rule ip kube-proxy service-KHN6ECMT-shop/web/tcp/http counter comment "drop"',
    'insert rule ip kube-proxy filter-forward ct status dnat limit rate 3/minute log prefix "a drop " flags all',
    "add counter ip kube-proxy c; insert rule ip kube-proxy masquerading tcp flags syn counter name c log group 2",
    "add chain ip kube-proxy debug { type filter hook prerouting priority -301; meta nftrace set 1; }",
])
def test_an_added_observer_has_no_effect(one: Recorded, change: str) -> None:
    one.nft(_OLD, change)
    result = one.run(check=True)
    assert (result["changed"], result["traffic"]["changes"]) == (True, [])


@pytest.mark.slow
def test_counters_in_rules_have_no_effect(one: Recorded) -> None:
    one.nft(re.sub(r"(jump |dnat to|drop comment|return|masquerade fully)", r"counter \1", _OLD))
    result = one.run(check=True)
    assert (result["changed"], result["traffic"]["changes"]) == (True, [])
    one.nft("insert rule ip kube-proxy filter-forward counter log drop")
    assert "delivered" in one.run(check=True)["traffic"]["effects"]
