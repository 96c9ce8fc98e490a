# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node agent is tried before a guard or a unit relies on it, with and without systemd."""

from __future__ import annotations

import hashlib
import json
import os
import sys
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import agent_check
from ansible_collections.metal.nodenet.plugins.modules import _persist_rules
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.systemd_machine import SITE, SystemdMachine, systemd_machine
from support.harness.waiting import wait_until
from support.samples.guarded import OLD, run

pytestmark = pytest.mark.usefixtures("real_check")

MUTE = 'exec "$REAL" "$@" >/dev/null 2>&1'
REFUSAL = "a guard could not roll this node back"
#: Runs a command from the archive, as a module does.
COMMAND = """
import importlib, json, sys
sys.path.insert(0, sys.argv[1])
from nodenet.module_utils.netfilter.errors import NetfilterError
command, warnings = importlib.import_module("nodenet.module_utils.commands." + sys.argv[2]), []
is_guard = sys.argv[2] == "commit_guard"
table = command.GuardOptions if is_guard else command.PersistOptions
defaults = {name: spec.get("default") for name, spec in table.argument_spec().items()}
options = table.from_params({**defaults, **json.loads(sys.argv[3])}, False)
try:
    result = command.run(options, *([] if is_guard else [False]), warnings.append)
except NetfilterError as error:
    result = {"failed": True, "msg": str(error)}
print(json.dumps({**result, "warnings": warnings}))
"""


@pytest.fixture(autouse=True)
def _new_pythons() -> None:
    """These tests are about the start of the agent, so no fork may stand for it. Each test sets this anew."""
    os.environ["TEST_PYTHON_SERVER"] = ""


def in_check(shims: Shims, tool: str, script: str) -> None:
    """Run a script before a tool, if the agent's command ``check`` has started it."""
    shims.add(tool, f'if grep -qazx check /proc/$PPID/cmdline; then {script}; fi\nexec "$REAL" "$@"')


def persist(agent: Agent, shims: Shims, **arguments: Any) -> dict[str, Any]:
    shims.add("systemctl", "echo enabled; echo ActiveState=active")
    return agent.node.module(module=_persist_rules, state_dir=str(agent.folder), agent=str(agent.sent),
                             agent_sha256=agent.sha256, units="always", unit_dir=str(shims.folder),
                             environment={**shims.environment, "PYTHONPATH": str(SITE)}, **arguments)


@pytest.mark.usefixtures("real_timer")
@pytest.mark.slow
def test_no_guard_is_armed_if_the_agent_cannot_read(nft_agent: Agent, shims: Shims) -> None:
    def check_refusal(tool: str, script: str, cause: str) -> None:
        in_check(shims, tool, script)
        result = nft_agent.guard("armed", "run-1", environment=shims.environment)
        assert result["failed"] and REFUSAL in result["msg"] and cause in result["msg"]
        assert not (nft_agent.folder / "guard").exists() and not nft_agent.timer_processes()
        in_check(shims, tool, "true")

    check_refusal("iptables-save", 'echo "Permission denied" >&2; exit 4', "Permission denied")
    check_refusal("iptables-save", MUTE, "iptables-save")
    check_refusal("nft", MUTE, "a working command nft")
    check_refusal("iptables-save", "kill -9 $PPID", "exit code -9")
    run(nft_agent, **OLD, guard=None)
    check_refusal("iptables-save", '"$REAL" "$@" | grep -v "^-A"; exit', "the jump from")
    nft_agent.armed(environment=shims.environment)


@pytest.mark.slow
def test_the_check_has_a_time_limit(nft_agent: Agent, shims: Shims, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(agent_check, "_SECONDS", 0.5)
    in_check(shims, "iptables-save", "sleep 600")
    assert "did not finish within" in nft_agent.guard("armed", "run-1", environment=shims.environment)["msg"]


@pytest.mark.slow
def test_only_a_new_agent_or_interpreter_is_tried(nft_agent: Agent, shims: Shims,
                                                  monkeypatch: pytest.MonkeyPatch) -> None:
    in_check(shims, "ipset", '[ "$1" != --version ] || echo check >>$HERE/checks')

    def checks_after_run() -> int:
        nft_agent.armed(environment=shims.environment)
        assert nft_agent.guard("confirmed", "run-1")["changed"]
        return len(shims.log("checks"))

    assert nft_agent.guard("armed", "run-1", check=True, environment=shims.environment)["changed"]
    assert persist(nft_agent, shims, check=True)["changed"]
    assert not nft_agent.folder.exists() and not shims.log("checks")
    assert [checks_after_run(), checks_after_run()] == [1, 1]
    assert persist(nft_agent, shims)["warnings"] == [] and len(shims.log("checks")) == 1
    nft_agent.sent.write_bytes(b"#\n" + nft_agent.sent.read_bytes())
    nft_agent.sha256 = hashlib.sha256(nft_agent.sent.read_bytes()).hexdigest()
    assert checks_after_run() == 2
    shims.add("python3", f'exec {sys.executable} "$@"')
    monkeypatch.setattr(sys, "executable", str(shims.folder / "python3"))
    assert [checks_after_run(), checks_after_run()] == [3, 3]


@pytest.mark.slow
def test_a_program_that_changes_the_rules_meanwhile_causes_no_refusal(nft_agent: Agent, shims: Shims) -> None:
    run(nft_agent, **OLD, guard=None)
    in_check(shims, "ipset", "nft flush ruleset")
    nft_agent.armed(environment=shims.environment)


@pytest.mark.slow
def test_the_units_are_installed_with_a_warning(nft_agent: Agent, shims: Shims) -> None:
    result = persist(nft_agent, shims, python="/nonexistent/python3")
    [warning] = result["warnings"]
    assert "the units cannot restore the rules" in warning and "/nonexistent/python3" in warning
    assert (shims.folder / "nodenet-restore.service").exists()


def on_machine(machine: SystemdMachine, agent: Agent, command: str, **options: Any) -> dict[str, Any]:
    options.update(agent=str(agent.sent), agent_sha256=agent.sha256)
    result: dict[str, Any] = json.loads(machine.exec("env", f"PYTHONPATH={SITE}", "/usr/bin/python3", "-c", COMMAND,
                                                     str(agent.sent), command, json.dumps(options)))
    return result


def restrict(machine: SystemdMachine, setting: str) -> None:
    folder = machine.root / "etc/systemd/system/nodenet-.service.d"
    folder.mkdir(exist_ok=True)
    (folder / "test.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n{setting}\n")
    machine.exec("systemctl", "daemon-reload")


@pytest.mark.slow
def test_systemd_shows_obstacles_that_a_module_does_not_have(nft_agent: Agent, tmp_path: Path) -> None:
    with systemd_machine("node1", nft_agent.node, tmp_path) as machine:
        for setting, cause in (("CapabilityBoundingSet=~CAP_NET_ADMIN", "cannot read the rules"),
                               ("ReadOnlyPaths=/var/lib", "cannot write to /var/lib/nodenet"),
                               ("PrivateNetwork=yes", "does not see the network namespace")):
            restrict(machine, setting)
            message = on_machine(machine, nft_agent, "commit_guard", state="armed", run_id="run-1")["msg"]
            assert REFUSAL in message and "by systemd" in message and cause in message
            assert not (machine.root / "var/lib/nodenet/guard").exists()
        [warning] = on_machine(machine, nft_agent, "persist_rules", heal=False)["warnings"]
        assert cause in warning
        assert "check" not in machine.exec("systemctl", "list-units", "--all", "nodenet-*")

        restrict(machine, "")
        armed = on_machine(machine, nft_agent, "commit_guard", state="armed", run_id="run-1", timeout=600)
        assert armed["guard"]["timer"] == "systemd"
        machine.exec("systemctl", "start", "nodenet-guard-run-1.service")
        wait_until(lambda: "run run-1 is rolled back" in machine.log, "the timer's service has rolled back", 60)


@pytest.mark.slow
def test_a_node_without_its_packages_is_not_refused(nft_agent: Agent, tmp_path: Path) -> None:
    with systemd_machine("node1", nft_agent.node, tmp_path) as machine:
        restrict(machine, "")
        machine.exec("mount", "-t", "tmpfs", "tmpfs", "/usr/sbin")
        assert on_machine(machine, nft_agent, "commit_guard", state="armed", run_id="run-1")["changed"]
        assert on_machine(machine, nft_agent, "commit_guard", state="confirmed", run_id="run-1")["changed"]
        # That check says nothing about the commands that the node gets later.
        machine.exec("umount", "/usr/sbin")
        restrict(machine, "CapabilityBoundingSet=~CAP_NET_ADMIN")
        assert REFUSAL in on_machine(machine, nft_agent, "commit_guard", state="armed", run_id="run-2")["msg"]
