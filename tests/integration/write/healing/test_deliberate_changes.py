# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node agent does not undo a task: the task updates the last-applied configuration, or fails."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from support.drivers.calico import FLOATING, LOOPS, MASQ, everything
from support.drivers.role import DrivenFleet
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.node import Node, Result, node
from support.samples.builders import endpoint_slice, service

SERVICES: dict[str, Any] = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
#: For each module: the options that are stored, and options with other rules.
CHANGES: dict[ModuleType, tuple[dict[str, Any], dict[str, Any]]] = {
    service_loop_block: (LOOPS, {"cidrs": ["10.97.0.0/16"]}),
    kube_nat_chains: (SERVICES, {**SERVICES, "masquerade_all": True}),
    calico_masq: (MASQ, {"pools": [{"cidr": "10.246.0.0/16", "masquerade": True}]}),
    floating_ip: (FLOATING, {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.77"}]}),
    calico_host_ips: ({"addresses": [{"address": "192.0.2.11", "interface": "eth0"}]},
                      {"addresses": [{"address": "192.0.2.12", "interface": "eth0"}]}),
}


def run(agent: Agent, module: ModuleType, **options: Any) -> Result:
    result = agent.node.module(module=module, state_dir=str(agent.folder), **options)
    assert not result.get("failed"), result["msg"]
    return result


def warnings(agent: Agent, module: ModuleType, **options: Any) -> str:
    """Return the warnings of a run, except those about effects: this node forwards nothing."""
    return " ".join(text for text in run(agent, module, **options).get("warnings", ()) if "without effect" not in text)


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("state", ["absent", "present"])
@pytest.mark.parametrize("module", CHANGES, ids=lambda module: module.__name__.rpartition(".")[2])
def test_a_task_without_remember_updates_what_the_node_has_stored(agent: Agent, module: ModuleType, state: str,
                                                                  dataplane: str) -> None:
    stored, other = CHANGES[module]
    place = {"mode" if module is kube_nat_chains else "dataplane": dataplane}
    task = {"state": "absent"} if state == "absent" else {**other, **place}
    run(agent, module, **stored, **place, remember=True)
    files = agent.files()
    assert run(agent, module, **task, check=True)["remembered"]
    assert agent.files() == files
    assert run(agent, module, **task)["remembered"]
    assert "restored:" not in agent.ok("restore")
    assert not run(agent, module, **task)["changed"]


@pytest.mark.slow
def test_a_task_without_remember_stores_nothing_new(agent: Agent) -> None:
    run(agent, kube_nat_chains, **SERVICES, remember=True)
    run(agent, floating_ip, **FLOATING)
    assert agent.status()["applied"] == ["kube_nat_chains"]


@pytest.mark.slow
def test_a_removal_after_a_flush_is_a_change_although_it_finds_no_rules(agent: Agent) -> None:
    run(agent, service_loop_block, **LOOPS, remember=True)
    agent.node.exec("nft", "flush", "ruleset")
    assert [run(agent, service_loop_block, state="absent", check=check)["changed"]
            for check in (True, False, False)] == [True, True, False]
    assert agent.status()["applied"] == []


@pytest.mark.slow
@pytest.mark.parametrize(("module", "switch"), [(kube_nat_chains, {"mode": "nftables"}),
                                                (floating_ip, {"dataplane": "nftables"}),
                                                (floating_ip, {"backend": "legacy"})])
def test_a_switch_of_the_dataplane_is_stored(agent: Agent, module: ModuleType, switch: dict[str, str]) -> None:
    run(agent, module, **CHANGES[module][0], remember=True)
    agent.node.exec("nft", "flush", "ruleset")
    assert run(agent, module, **CHANGES[module][0], **switch)["remembered"]
    assert "restored:" not in agent.ok("restore")


@pytest.mark.slow
def test_a_task_for_another_family_leaves_what_is_stored(agent: Agent) -> None:
    run(agent, service_loop_block, **LOOPS, families=["ipv4"], remember=True)
    files = agent.files()
    assert not warnings(agent, service_loop_block, cidrs=["fd60::/119"], families=["ipv6"])
    assert not warnings(agent, service_loop_block, state="absent", families=["ipv6"])
    assert agent.files() == files
    assert run(agent, service_loop_block, state="absent", families=["ipv4"])["remembered"]


def test_a_task_for_one_of_two_stored_families_fails_only_if_the_agent_would_undo_it(agent: Agent) -> None:
    run(agent, service_loop_block, **LOOPS, remember=True)
    before = agent.files(), everything(agent.node)
    assert not run(agent, service_loop_block, **LOOPS, families=["ipv4"])["changed"]
    task = {"cidrs": ["10.97.0.0/16"], "families": ["ipv4"]}
    for check in (True, False):
        result = agent.node.module(check, service_loop_block, state_dir=str(agent.folder), **task)
        assert "the node agent would undo the task" in result["msg"]
    assert (agent.files(), everything(agent.node)) == before
    assert run(agent, service_loop_block, **task, exclusive=False)["remembered"]
    assert "restored:" not in agent.ok("restore")


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.slow
def test_the_other_family_is_still_restored_after_one_is_removed(agent: Agent, dataplane: str) -> None:
    pools = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/64", "masquerade": True}]
    run(agent, calico_masq, pools=pools, dataplane=dataplane, remember=True)
    removal = {"state": "absent", "families": ["ipv4"], "remember": True}
    assert run(agent, calico_masq, **removal)["remembered"]
    assert not run(agent, calico_masq, **removal)["changed"]
    assert agent.ok("heal") == ""
    with node("nft") as rebooted:
        agent.on(rebooted).ok("restore")
        restored = json.dumps(everything(rebooted)) + rebooted.exec("nft", "list", "ruleset")
    assert "fd00:244::/64" in restored
    assert "10.244.0.0/16" not in restored
    run(agent, calico_masq, **{**removal, "families": ["ipv6"]})
    assert agent.status()["applied"] == []


@pytest.mark.slow
def test_storing_one_family_warns_that_the_other_is_no_longer_restored(agent: Agent) -> None:
    run(agent, service_loop_block, **LOOPS, remember=True)
    assert "the ipv6 rules" in warnings(agent, service_loop_block, **LOOPS, families=["ipv4"], remember=True)


@pytest.mark.slow
def test_under_a_guard_the_pending_configuration_counts_until_the_rollback(agent: Agent) -> None:
    stored, other = CHANGES[floating_ip]
    run(agent, floating_ip, **stored, remember=True)
    agent.armed()
    assert run(agent, floating_ip, **other, guard="run-1")["remembered"]
    assert not run(agent, floating_ip, **other, guard="run-1")["changed"]
    assert "guarded run" in agent.install(state="forgotten")["kept_because"]
    assert agent.guard("rolled_back", "run-1")["changed"]
    assert not run(agent, floating_ip, **stored)["changed"]


@contextlib.contextmanager
def shown_as_following(agent: Agent) -> Iterator[None]:
    """Hold the lock by which the service of the role follow shows that it runs."""
    code = ("import sys\n"
            "from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import running\n"
            "with running('follow'): print(flush=True); sys.stdin.read()")
    with subprocess.Popen(["ip", "netns", "exec", agent.node.name, sys.executable, "-c", code],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout and holder.stdout.readline()
        yield


@pytest.mark.slow
def test_a_removal_also_ends_what_follow_would_restore(agent: Agent, tmp_path: Path) -> None:
    def objects(endpoint: str) -> dict[str, Any]:
        path = tmp_path / f"{endpoint}.json"
        path.write_text(json.dumps(cluster([endpoint])))
        return {"cluster": [str(path)], "remote_src": True, "node_name": "node1", "check": endpoint != "10.244.1.5"}

    run(agent, kube_nat_chains, **objects("10.244.1.5"), remember=True)
    assert not warnings(agent, kube_nat_chains, **objects("10.244.1.6"), remember=True)
    with shown_as_following(agent):
        assert not warnings(agent, kube_nat_chains, **objects("10.244.1.6"), masquerade_all=True, remember=True)
        assert run(agent, kube_nat_chains, state="absent")["remembered"]
    assert agent.status()["applied"] == []


@pytest.mark.slow
def test_forgetting_deletes_only_the_named_configurations_and_none_that_follow_needs(agent: Agent) -> None:
    for module in (floating_ip, service_loop_block):
        run(agent, module, **CHANGES[module][0], remember=True)
    rules, options = everything(agent.node), {"state": "forgotten", "modules": ["floating_ip"]}
    (agent.folder / "follow").mkdir()
    assert "nodenet-follow" in agent.install(**options)["kept_because"]
    (agent.folder / "follow").rmdir()
    assert [agent.install(check, **options)["changed"] for check in (True, False, False)] == [True, True, False]
    assert agent.status()["applied"] == ["service_loop_block"]
    assert everything(agent.node) == rules


@pytest.mark.slow
def test_a_damaged_configuration_can_be_removed(agent: Agent) -> None:
    run(agent, floating_ip, **FLOATING, remember=True)
    (agent.folder / "applied/floating_ip.json").write_text("{")
    assert run(agent, floating_ip, state="absent", remember=True)["remembered"]
    assert agent.files() == {}


@pytest.mark.slow
def test_heal_names_the_cause_of_a_failure_and_tries_again(agent: Agent, shims: Shims) -> None:
    run(agent, floating_ip, **FLOATING, remember=True)
    agent.node.exec("nft", "flush", "ruleset")
    for name in ("iptables", "iptables-nft"):
        shims.add(name + "-restore", "echo out of memory >&2; exit 1")
    failed = agent.run("heal", environment=shims.environment)
    assert failed.returncode == 1
    assert "out of memory" in failed.stderr
    assert "floating_ip: restored" in agent.ok("heal")
    assert agent.ok("heal") == ""


@pytest.mark.slow
def test_heal_finishes_a_restore_that_was_killed_although_the_markers_exist(agent: Agent, shims: Shims) -> None:
    run(agent, kube_nat_chains, **SERVICES, remember=True)
    complete = everything(agent.node)
    chain = next(line[1:].split()[0] for line in complete["ipv4"].splitlines() if line.startswith(":KUBE-SEP-"))
    agent.node.iptables("-t", "nat", "-D", chain, "1")
    assert agent.ok("heal") == ""
    for name in ("iptables", "iptables-nft"):
        shims.add(name + "-restore", 'kill -KILL "$PPID"')
    assert agent.run("restore", environment=shims.environment).returncode == -9
    assert "did not finish" in agent.ok("heal")
    assert everything(agent.node) == complete
    assert agent.ok("heal") == ""


#: The replies that the role persistence needs. molecule/persistence has the real systemd.
SYSTEMCTL = """case "$1" in
show) echo LoadState=loaded; echo ActiveState=active; echo UnitFileState=enabled ;;
is-enabled) echo enabled ;;
esac"""


@pytest.fixture
def fleet(nft_node: Node, tmp_path: Path, shims: Shims, monkeypatch: pytest.MonkeyPatch) -> DrivenFleet:
    """One node after an apply with persistence. Its units are in the folder ``units``."""
    shims.add("systemctl", SYSTEMCTL)
    monkeypatch.setenv("PATH", shims.environment["PATH"])
    (tmp_path / "units").mkdir()
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file="cluster.json", node_prerequisites=False,
                        node_name="node1", node_calico_nat=True, calico_nat_floating_ip=False,
                        calico_nat_host_ips=False, calico_nat_service_loop_block=False, persistence_units="always",
                        persistence_unit_dir=str(tmp_path / "units"),
                        prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
                        prerequisites_modules_file=str(tmp_path / "modules.conf"))
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    fleet.playbook("apply").ok()
    return fleet


def names_in(folder: Path) -> list[str]:
    return sorted(path.stem for path in folder.iterdir())


@pytest.mark.slow
def test_an_apply_without_persistence_leaves_nothing_that_undoes_it(fleet: DrivenFleet) -> None:
    applied, units, before = fleet.state_dir("node1") / "applied", fleet.folder / "units", fleet.saves()
    variables = {"node_persistence": "false", "kube_nat_masquerade_all": True}
    first = fleet.playbook("apply", **variables, node_calico_nat=False).ok()
    assert "WARNING" not in first.flat
    assert "keeps the last-applied configurations of calico_masq" in first.flat
    assert names_in(applied) == ["calico_masq"]
    assert len(names_in(units)) == 4

    fleet.playbook("apply", **variables).ok()
    assert names_in(applied) == names_in(units) == []
    assert not fleet.playbook("apply", **variables).ok().changed()
    fleet.playbook("rollback", nodenet_rollback_run="last_per_node").ok()
    assert fleet.saves() == before


@pytest.mark.slow
def test_remove_does_not_warn_about_the_configurations_that_it_deletes(fleet: DrivenFleet) -> None:
    assert "last-applied configuration of" not in fleet.playbook("remove").ok().flat
    assert not fleet.state_dir("node1").exists()


@pytest.mark.slow
def test_a_plan_without_persistence_reports_an_unreachable_node(tmp_path: Path) -> None:
    with node("nft") as gone:
        fleet = DrivenFleet(tmp_path, {"node1": gone}, nodenet_cluster_file="cluster.json", node_persistence=False)
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    fleet.playbook("plan").failed("node1: no plan")
    assert fleet.read(".nodenet/plan.json")["failed"].keys() == {"node1"}
