# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each way to the kernel against each owner: the rules of a running kube-proxy or Felix stay as that has them."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import old_settings
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, kube_nat_chains
from support.drivers.calico import MASQ, everything
from support.fakes.programs import running
from support.harness.follower import followed_cluster, follower
from support.samples.builders import endpoint_slice, service
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run

#: The module of each program, its option for the dataplane, and three states. The program itself writes the last one.
PROGRAMS = {"kube-proxy": (kube_nat_chains, "mode", OLD, NEW,
                           {**OLD, "endpoint_slices": [endpoint_slice("10.244.3.3")]}),
            "calico-node": (calico_masq, "dataplane", MASQ, OTHER_MASQ,
                            {"pools": [{"cidr": "10.251.0.0/16", "masquerade": True}]})}


def all_rules(node):
    return everything(node), node.exec("nft", "--stateless", "list", "ruleset")


def write_as_program(agent, module, **options):
    result = agent.node.module(module=module, takeover=True, state_dir=str(agent.folder.parent / "other"), **options)
    assert result["changed"], result


def by_module(agent, module, options):
    result = agent.node.module(module=module, guard="run-1", **agent.options, **options)
    assert result["failed"]
    return result["msg"]


def by_failed_batch(agent, *_run):
    return str(agent.guard("rolled_back", "run-1")["not_restored"])


def by_expired_guard(agent, *_run):
    armed = agent.state.read_json("guard", "armed.json")
    agent.state.write_json({**armed, "deadline": armed["since"]}, "guard", "armed.json")
    return agent.run_timer()


def by_rollback(agent, *_run):
    agent.guard("confirmed", "run-1")
    result = agent.guard("rolled_back", "run-1", undo_confirmed=True)
    assert agent.status()["applied"] == []
    return str(result["not_restored"])


def by_rollback_without_id(agent, *_run):
    agent.guard("confirmed", "run-1")
    return str(agent.guard("rolled_back")["not_restored"])


def by_removal(agent, module, _options):
    agent.guard("confirmed", "run-1")
    for check in (True, False):
        result = agent.node.module(module=module, state="absent", leave_to_owner=True, check=check, **agent.options)
        assert result["left_to"] and not result["diff"] and "traffic" not in result
    assert agent.status()["applied"] == []
    return str(result["warnings"])


def by_healing(agent, *_run):
    agent.guard("confirmed", "run-1")
    return agent.run("heal").stderr + agent.run("restore").stderr


WAYS = [by_rollback, by_rollback_without_id, by_failed_batch, by_expired_guard, by_removal, by_healing, by_module]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("has_started_since", [False, True])
@pytest.mark.parametrize("dataplane", ["nftables", "iptables"])
@pytest.mark.parametrize("program", PROGRAMS)
def test_no_way_changes_the_rules_of_a_running_program(nft_agent, tmp_path, program, dataplane, has_started_since, way):
    agent, (module, option, *states) = nft_agent, PROGRAMS[program]
    old, new, newest = ({**state, option: dataplane} for state in states)
    write_as_program(agent, module, **old)
    with ExitStack() as stack:
        if not has_started_since:
            stack.enter_context(running(program, agent.node, tmp_path))
        agent.armed()
        # Beside the program, a run can only store the options of its rules.
        run(agent, module, **(new if has_started_since else old))
        if has_started_since:
            stack.enter_context(running(program, agent.node, tmp_path))
        write_as_program(agent, module, **newest)
        before = all_rules(agent.node)
        assert f"{program} is running on this node" in way(agent, module, new)
        assert all_rules(agent.node) == before


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("has_started_since", [False, True])
@pytest.mark.parametrize("mode", ["nftables", "iptables"])
def test_the_follower_changes_no_rules_of_kube_proxy(nft_agent, tmp_path, mode, has_started_since):
    agent, objects = nft_agent, [service(), endpoint_slice("10.244.1.5")]
    with ExitStack() as stack:
        api = stack.enter_context(followed_cluster(agent, objects))
        run(agent, cluster=str(tmp_path / "cluster.json"), remote_src=True, node_name="node-1", mode=mode, guard=None)
        if not has_started_since:
            stack.enter_context(running("kube-proxy", agent.node, tmp_path))
        program = stack.enter_context(follower(agent))
        if has_started_since:
            program.wait_for_update()
            stack.enter_context(running("kube-proxy", agent.node, tmp_path))
        write_as_program(agent, kube_nat_chains, **NEW, mode=mode)
        before = all_rules(agent.node)
        api.put(endpoint_slice("10.244.1.6"))
        program.wait_for_log("kube_nat_chains: NOT updated: kube-proxy is running")
        assert all_rules(agent.node) == before


@pytest.mark.slow
@pytest.mark.parametrize(("has_restarted", "takeover", "is_restored"), [
    (False, False, True), (True, False, False), (True, True, True)])
def test_the_takeover_of_a_run_covers_its_rollback_beside_the_same_process(nft_agent, tmp_path, has_restarted, takeover,
                                                                           is_restored):
    agent = nft_agent
    run(agent, calico_masq, **MASQ, guard=None)
    old = all_rules(agent.node)[0]
    with ExitStack() as stack:
        stack.enter_context(running("calico-node", agent.node, tmp_path))
        agent.armed()
        run(agent, calico_masq, **OTHER_MASQ, takeover=True)
        agent.guard("confirmed", "run-1")
        new = all_rules(agent.node)[0]
        if has_restarted:
            stack.close()
            stack.enter_context(running("calico-node", agent.node, tmp_path))
        result = agent.guard("rolled_back", "run-1", undo_confirmed=True, takeover=takeover)
    assert all_rules(agent.node)[0] == (old if is_restored else new)
    assert ("Restart it after the rollback" in str(result["warnings"])) == is_restored


def on_the_console(agent):
    return agent.ok("roll-back", "--run", "run-1")


def second_process(program, agent, folder):
    (folder / "second").mkdir()
    return running(program, agent.node, folder / "second")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", [by_expired_guard, by_failed_batch, on_the_console])
@pytest.mark.parametrize("has_restarted", [True, False], ids=["restart", "probe"])
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("program", PROGRAMS)
def test_the_guard_of_a_takeover_restores_beside_any_process(nft_agent, tmp_path, program, dataplane, has_restarted,
                                                             way):
    agent, (module, option, *states) = nft_agent, PROGRAMS[program]
    old, new, _newest = ({**state, option: dataplane, "takeover": True} for state in states)
    run(agent, module, **old, guard=None)
    with ExitStack() as stack:
        stack.enter_context(running(program, agent.node, tmp_path))
        agent.armed()
        run(agent, module, **new)
        if has_restarted:
            stack.close()
        with second_process(program, agent, tmp_path):
            assert "left to it" not in way(agent)
    assert not run(agent, module, **old, guard=None, check=True)["changed"]


@pytest.mark.slow
def test_a_readiness_probe_does_not_end_the_takeover_of_a_confirmed_run(nft_agent, tmp_path):
    agent = nft_agent
    with running("calico-node", agent.node, tmp_path):
        agent.armed()
        run(agent, calico_masq, **MASQ, takeover=True)
        with second_process("calico-node", agent, tmp_path):
            assert by_rollback(agent) == "[]"
    assert "cali" not in str(everything(agent.node))


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("has_run_before", [True, False])
@pytest.mark.parametrize("program", PROGRAMS)
def test_sysctls_are_restored_after_a_restart_and_named_beside_a_new_program(nft_agent, tmp_path, program,
                                                                             has_run_before):
    agent, setting = nft_agent, tmp_path / "90-nodenet.conf"
    with ExitStack() as stack:
        if has_run_before:
            stack.enter_context(running(program, agent.node, tmp_path))
        agent.armed()
    with old_settings.saving(agent.state, "run-1") as save:
        save(str(setting), "old")
    setting.write_text("new")
    with second_process(program, agent, tmp_path):
        not_restored = by_failed_batch(agent)
    assert setting.read_text() == ("old" if has_run_before else "new")
    assert ("sysctls" in not_restored) != has_run_before


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("place", "is_named"), [
    ({"backend": "legacy"}, False), ({"backend": "nft"}, True), ({"mode": "nftables"}, True)])
@pytest.mark.parametrize("program", PROGRAMS)
def test_a_removal_names_its_rules_if_the_program_may_write_elsewhere(nft_agent, tmp_path, program, place, is_named):
    agent, (module, option, old, new, _newest) = nft_agent, PROGRAMS[program]
    assert agent.node.module(module=module, **old, backend="legacy", **agent.options)["changed"]
    if is_named:
        # A module would refuse to write beside the other backend, or remove the rules there.
        saved = {tool: agent.node.exec(f"{tool}-legacy-save") for tool in ("iptables", "ip6tables")}
        agent.node.module(module=module, state="absent", state_dir=str(tmp_path / "other"))
    write_as_program(agent, module, **new, **({option: "nftables"} if "mode" in place else place))
    for tool, text in saved.items() if is_named else ():
        (tmp_path / tool).write_text("".join(line for line in text.splitlines(True) if "--match-set" not in line))
        agent.node.exec(f"{tool}-legacy-restore", str(tmp_path / tool))
    with running(program, agent.node, tmp_path):
        result = agent.node.module(module=module, state="absent", leave_to_owner=True, **agent.options)
    assert result["left_to"]
    assert ("has written those in the backend legacy" in str(result["warnings"])) == is_named
