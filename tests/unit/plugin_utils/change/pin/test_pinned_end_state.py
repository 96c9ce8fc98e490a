# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A pin holds the end state of a host, and its refusals say what has changed."""

from __future__ import annotations

import json
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.module_utils.system.end_state import ABSENT, HostItem, ItemKind
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet_options import BEFORE_RULES
from ansible_collections.metal.nodenet.plugins.module_utils.system.prepare_options import (
    BR_NETFILTER,
    MISSING,
    PrepareOptions,
    state_after_packages,
)
from ansible_collections.metal.nodenet.plugins.module_utils.system.system_change import PACKAGE, SystemChange
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look import system_changes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord, StepResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.end_state import (
    END_STATES,
    end_state_pins,
    other_end_state,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.enforce import EnforcedPlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.pins import input_pins, joined_pins, stored_pins
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import read_plan, write_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.stale import other_writes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options

FORWARD = HostItem(ItemKind.SYSCTL, "net.ipv4.ip_forward", "1", "1")
TIMER = HostItem(ItemKind.UNIT, "/units/heal.timer", "# every 60\nOnActiveSec=60s\nAccuracySec=1s\n", ABSENT)
SLOWER = TIMER._replace(value=TIMER.value.replace("60", "900"))
AGENT = HostItem(ItemKind.AGENT, "/agent.pyz", "a" * 64, "a" * 64)


def differences(planned: list[HostItem], run: list[HostItem], present: str = "") -> list[str]:
    def read(wanted: Any) -> dict[Any, str]:
        assert present, "the node need not be read again"
        return dict.fromkeys(wanted, present)

    return other_end_state(json.loads(json.dumps(end_state_pins(planned, 0)))[END_STATES], 0, run, read)


@pytest.mark.parametrize(("planned", "run", "present"), [
    ([FORWARD], [FORWARD._replace(present="0")], ""),
    ([TIMER], [TIMER._replace(present=TIMER.value)], ""),
    ([FORWARD], [], "1"),
    ([], [FORWARD], ""),
    ([FORWARD._replace(is_required=False)], [], "")],
    ids=["drift", "already made", "no longer managed", "newly managed", "optional"])
def test_the_planned_end_state_passes(planned: list[HostItem], run: list[HostItem], present: str) -> None:
    assert differences(planned, run, present) == []


@pytest.mark.parametrize(("planned", "run", "text"), [
    ([TIMER], [SLOWER], 'unit heal.timer in /units was planned with "OnActiveSec=60s", but this run would leave it '
                        'with "OnActiveSec=900s"'),
    ([TIMER], [TIMER._replace(value=ABSENT)],
     "unit heal.timer in /units was planned as present, but this run would leave it as absent"),
    ([FORWARD], [], "sysctl net.ipv4.ip_forward was planned as 1, but this run does not manage it, and would leave it "
                    "as 0"),
    ([], [FORWARD._replace(present="0")],
     "sysctl net.ipv4.ip_forward is not in the plan. It is 0, but this run would leave it as 1"),
    ([AGENT], [AGENT._replace(value="b" * 64)], "node agent /agent.pyz was planned as the version with sha256 "
     "aaaaaaaaaaaa, but this run would leave it as the version with sha256 bbbbbbbbbbbb")])
def test_another_end_state_is_named_with_both_values(planned: list[HostItem], run: list[HostItem], text: str) -> None:
    assert differences(planned, run, "0") == [text]


@pytest.mark.parametrize(("use", "item"), [(1, TIMER), (2, SLOWER), (3, SLOWER), (0, SLOWER)])
def test_each_use_of_the_role_has_its_own_end_state(use: int, item: HostItem) -> None:
    pinned = joined_pins(end_state_pins([TIMER], 1), end_state_pins([SLOWER], 2))[END_STATES]
    assert [other for other in (TIMER, SLOWER) if not other_end_state(pinned, use, [other], dict)] == [item]


@pytest.mark.parametrize("packages", [[], [SystemChange(PACKAGE, "kernel-modules-extra", "installed")]])
def test_a_kernel_module_that_a_package_may_bring_is_reviewed(monkeypatch: pytest.MonkeyPatch,
                                                              packages: list[SystemChange]) -> None:
    monkeypatch.setattr(system_changes, "_packages", lambda *_arguments: packages)
    monkeypatch.setattr(system_changes, "run_package_manager", lambda *_arguments, is_check: {})
    lacking = StepResult({"packages": []}, {MISSING: {"required": [], "optional": [BR_NETFILTER]}})
    record = HostRecord("node1", results={BEFORE_RULES: lacking})
    modules: Any = SimpleNamespace(record=record)
    system_changes.note_system_changes(modules)
    assert ("kernel module br_netfilter" in [change.title for change in record.system_changes]) == bool(packages)
    loading = [item._replace(is_required=True) for item in state_after_packages(PrepareOptions())]
    assert bool(differences(record.end_state, loading)) != bool(packages)
    assert not differences(record.end_state, [])


def saved(folder: Path, pins: Any) -> str:
    write_plan(str(folder / "plan.json"), {"snapshot": {}, "losses": {}, "pins": stored_pins({"node1": pins}),
                                           "hosts": {"node1": {"kube_nat_chains": "planned"}}})
    return str(folder / "plan.json")


def test_a_damaged_end_state_is_refused(tmp_path: Path) -> None:
    with pytest.raises(StateError, match="is damaged: pins.end_states"):
        read_plan(saved(tmp_path, {END_STATES: {"0": [{"kind": "sysctl"}]}}))


@pytest.mark.parametrize(("sha256", "mode", "cause"), [
    ("same", "iptables", "the node's rules have changed since the plan, and the input has not"),
    ("other", "iptables", "the input has changed since the plan, and gives other rules"),
    (None, "iptables", "the plan has no checksum of this host's input"),
    ("same", "nftables", 'the detected option mode was "iptables", is "nftables"')])
def test_a_stale_pin_says_whether_the_node_or_the_input_has_changed(tmp_path: Path, sha256: str | None, mode: str,
                                                                    cause: str) -> None:
    def results(mode: str) -> dict[str, Any]:
        return {"kube_nat_chains": {"plan_sha256": "other", "detected": {"mode": {"value": mode}},
                                    "differences": {"left_over": {"names": ["shop/web"]}}}}

    pins = input_pins({"kube_nat_chains": {"cluster_sha256": "same"}}, results("iptables"))
    plan = EnforcedPlan(saved(tmp_path, {**pins, "options": {"kube_nat_chains": {}}}), current_endpoints=False)
    modules: Any = SimpleNamespace(sent={"kube_nat_chains": {"cluster_sha256": sha256}},
                                   options=lambda _module: Options({"cluster": ["own.yml"]}, {}),
                                   outlook=lambda _results: {})
    problem = plan.node_problem("node1", results(mode), modules, is_only_use=False)
    assert cause in problem and problem.endswith("The run would now change shop/web")


@pytest.mark.parametrize("skew", [-7200, 0, 7200])
def test_only_the_runs_since_the_plan_are_named_whatever_the_clock_of_the_node(skew: int) -> None:
    clock, created = time.time() + skew, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 600))
    status = {"clock": clock, "status": {"last": None},
              "runs": [{"run_id": "earlier", "since": clock - 900, "outcome": "confirmed"},
                       {"run_id": "later", "since": clock - 300, "outcome": "confirmed"}],
              "since_last_run": {"changes": [{"module": "floating_ip", "at": clock - 100}]}}
    assert other_writes(status, created).startswith(
        "Since the plan, run later has written; a run without a guard has written floating_ip at ")
    assert "unknown" in other_writes({"failed": True, "msg": "damaged"}, created)
