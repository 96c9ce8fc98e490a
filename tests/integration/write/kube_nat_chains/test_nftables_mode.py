# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube_nat_chains in nftables mode: failures, guards and healing. Other files test packets in both modes."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ
from support.fakes.cluster_api import cluster_api
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import Node, Result
from support.samples.builders import endpoint_slice, kubernetes_node, service

MODE: dict[str, Any] = {"mode": "nftables", "node_name": "node1", "layout": "1.37",
                        "detect_local": {"cidrs": ["10.244.0.0/16"]}}
CLUSTER: dict[str, Any] = {**MODE, "services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
LARGER: dict[str, Any] = {**MODE, "services": [service(), service("api", clusterIP="10.96.0.20")],
                          "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")]}


def tables(one: Node) -> str:
    return one.exec("nft", "list", "ruleset")


def apply(one: Node, **arguments: Any) -> Result:
    result = one.module(**arguments)
    assert not result.get("failed"), result["msg"]
    return result


# --- failures ---

def test_a_change_by_another_program_while_writing_is_undone(nft_node: Node, shims: Shims) -> None:
    apply(nft_node, **CLUSTER)
    before = tables(nft_node)
    # A newer nft writes to a private copy, so the other program must name the namespace of the node.
    shims.add("nft", f""""$REAL" "$@" && if [ "$1" = -f ] && [ ! -e "$HERE/done" ]; then
touch "$HERE/done"; ip netns exec {nft_node.name} "$REAL" flush chain ip kube-proxy services; fi""")
    result = nft_node.module(**LARGER, environment=shims.environment)
    assert result["failed"]
    assert "Another program may be changing them" in result["msg"]
    assert (result["rolled_back"], result["applied_tables"]) == (True, ["ipv4 kube-proxy"])
    assert tables(nft_node) == before


@pytest.mark.slow
def test_tables_are_read_once_while_other_programs_change_nftables(nft_node: Node, shims: Shims) -> None:
    apply(nft_node, **CLUSTER)
    shims.add("nft", """"$REAL" "$@"; if [ "$1" = list ]; then
echo "$3" >> "$HERE/read"; "$REAL" add table ip other; "$REAL" delete table ip other; fi""")
    assert not apply(nft_node, check=True, **CLUSTER, environment=shims.environment)["changed"]
    assert sorted((shims.folder / "read").read_text().split()) == ["ip", "ip6"]


def test_a_failed_transaction_changes_nothing(nft_node: Node, shims: Shims) -> None:
    apply(nft_node, **CLUSTER)
    before = tables(nft_node)
    shims.add("nft", 'if [ "$1" = -f ]; then echo "Error: no memory" >&2; exit 1; fi; exec "$REAL" "$@"')
    result = nft_node.module(**LARGER, environment=shims.environment)
    assert result["failed"]
    assert "no memory" in result["msg"]
    assert "Nothing was written" in result["msg"]
    assert tables(nft_node) == before


@pytest.mark.slow
def test_nothing_is_written_beside_a_running_kube_proxy(nft_node: Node, tmp_path: Path) -> None:
    with running("kube-proxy", nft_node, tmp_path):
        refused = nft_node.module(**CLUSTER)
        assert refused["failed"]
        assert "hand over" in refused["msg"]
        assert tables(nft_node) == ""


@pytest.mark.slow
def test_an_expected_plan(nft_node: Node) -> None:
    plan = nft_node.module(check=True, **CLUSTER)["plan_sha256"]
    assert "expect_plan" in nft_node.module(**LARGER, expect_plan=plan)["msg"]
    assert tables(nft_node) == ""
    assert apply(nft_node, **CLUSTER, expect_plan=plan)["changed"]


@pytest.mark.slow
def test_packets_do_not_change_the_hash_of_a_plan(nft_node: Node) -> None:
    apply(nft_node, **{**CLUSTER, "services": [service(sessionAffinity="ClientIP")]})
    clients = tables(nft_node).partition("set affinity-")[2].split()[0]
    hashes = set()
    for count in (1, 2):
        nft_node.exec("nft", "-f", "-", text=f"""flush chain ip kube-proxy services
            add rule ip kube-proxy services counter packets {count} bytes 60 drop
            add element ip kube-proxy affinity-{clients} {{ 10.0.0.{count} }}\n""")
        hashes.add(nft_node.module(check=True, **CLUSTER)["plan_sha256"])
    assert len(hashes) == 1


@pytest.mark.slow
def test_rendered_and_gathered_texts_are_equal(nft_node: Node) -> None:
    rendered = nft_node.module(state="rendered", **CLUSTER)["rendered"]
    assert tables(nft_node) == ""
    apply(nft_node, **CLUSTER, families=["ipv4"])
    gathered = nft_node.module(state="gathered", mode="nftables")["gathered"]
    assert gathered["ipv6"] == {}
    assert sorted(gathered["ipv4"]["kube-proxy"].split()) == sorted(rendered["ipv4"]["kube-proxy"].split())


# --- the node agent ---

@pytest.mark.slow
def test_a_guard_restores_the_old_table(nft_agent: Agent) -> None:
    one = nft_agent.node
    apply(one, **CLUSTER, **nft_agent.options)
    before = tables(one)
    nft_agent.armed()
    apply(one, **LARGER, **nft_agent.options, guard="run-1")
    changed = tables(one)
    assert changed != before
    predicted = nft_agent.guard("rolled_back", "run-1", check=True)
    assert tables(one) == changed
    back = nft_agent.guard("rolled_back", "run-1")
    assert back["restored"] == predicted["restored"] == ["ipv4 kube-proxy"]
    assert back["diff"] == predicted["diff"]
    assert sorted(tables(one).splitlines()) == sorted(before.splitlines())


@pytest.mark.slow
def test_a_guard_removes_a_new_table(nft_agent: Agent) -> None:
    nft_agent.armed()
    apply(nft_agent.node, **CLUSTER, **nft_agent.options, guard="run-1")
    assert nft_agent.guard("rolled_back", "run-1")["changed"]
    assert tables(nft_agent.node) == ""


@pytest.mark.slow
def test_a_guard_for_another_module_keeps_the_table(nft_agent: Agent) -> None:
    nft_agent.armed()
    apply(nft_agent.node, module=calico_masq, **MASQ, **nft_agent.options, guard="run-1")
    # Such as a kube-proxy that starts meanwhile.
    nft_agent.node.exec("nft", "add table ip kube-proxy")
    assert nft_agent.guard("rolled_back", "run-1")["changed"]
    assert "table ip kube-proxy" in nft_agent.node.exec("nft", "list", "tables")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("damage", ["flush ruleset", "flush chain ip kube-proxy nat-prerouting"])
def test_heal_restores_the_table(nft_agent: Agent, damage: str) -> None:
    apply(nft_agent.node, **CLUSTER, **nft_agent.options)
    before = tables(nft_agent.node)
    assert nft_agent.ok("heal") == ""
    nft_agent.node.exec("nft", damage)
    logged = nft_agent.ok("heal")
    assert "missing: " in logged
    assert "restored: " in logged
    assert sorted(tables(nft_agent.node).splitlines()) == sorted(before.splitlines())
    assert nft_agent.ok("heal") == ""


@pytest.mark.slow
def test_the_table_follows_the_cluster(nft_agent: Agent, tmp_path: Path) -> None:
    one = nft_agent.node
    names = [f"s{number}" for number in range(3)]
    cluster = [kubernetes_node("node1"), *(item for number, name in enumerate(names) for item in (
        service(name, clusterIP=f"10.96.1.{number + 1}"),
        endpoint_slice("10.244.1.5", name=f"{name}-a", service_name=name)))]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": cluster}))
    with cluster_api(one, tmp_path / "pki") as api:
        api.replace(cluster)
        apply(one, **MODE, cluster=str(path), remote_src=True, **nft_agent.options)
        write_options(nft_agent, tmp_path / "pki", sync_period=2)
        with follower(nft_agent) as program:
            api.put(endpoint_slice("10.244.1.5", "10.244.2.7", name="s1-a", service_name="s1"))
            program.wait_for_log("default/s1:http: ")
            assert "10.244.2.7 . 8080" in tables(one)
            api.delete("Service", "default", "s2")
            program.wait(lambda: "10.96.1.3" not in tables(one))
            program.wait_until_current(api)
            one.exec("nft", "flush", "ruleset")
            program.wait(lambda: "10.244.2.7 . 8080" in tables(one))
            program.wait_until_current(api)


@pytest.mark.slow
def test_a_large_table_is_read_again_only_if_another_program_has_changed_rules(nft_node: Node, shims: Shims) -> None:
    def arguments(pod: str) -> dict[str, Any]:
        numbers = range(1001)
        return {**MODE, "services": [service(f"s{number}", clusterIP=f"10.97.{number // 250}.{number % 250 + 1}")
                                     for number in numbers],
                "endpoint_slices": [endpoint_slice(pod if number == 7 else "10.244.1.5", name=f"s{number}",
                                                   service_name=f"s{number}") for number in numbers]}

    shims.add("nft", '[ "$1" = list ] && echo "$@" >> "$HERE/log"; "$REAL" "$@" || exit; '
                     '[ "$1" = -f ] && [ -e "$HERE/disturb" ] && "$REAL" flush chain ip kube-proxy services; exit 0')
    apply(nft_node, **arguments("10.244.2.5"))
    apply(nft_node, **arguments("10.244.3.5"), environment=shims.environment)
    assert shims.log("log") == ["list table ip kube-proxy", "list table ip6 kube-proxy"]
    (shims.folder / "disturb").touch()
    disturbed = nft_node.module(**arguments("10.244.4.5"), environment=shims.environment)
    assert "Another program may be changing them" in disturbed["msg"]
