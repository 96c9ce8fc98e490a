# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Systemd units of a guard, with fake tools. The Molecule scenario commit_confirm tests them with a real systemd."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import timer
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.samples.guarded import NEW, OLD, run


@pytest.fixture
def units(tmp_path: Path, shims: Shims, monkeypatch: pytest.MonkeyPatch, real_timer: None) -> Path:
    """A folder for units, and systemd tools that log their arguments. systemd has started 2 seconds after the boot."""
    for name in ("systemd-run", "systemctl"):
        (shims.folder / name).write_text(f'#!/bin/sh\necho "{name} $@" >>{shims.folder}/log\n'
                                         '[ "$1" != show ] || echo 2000000\n')
        (shims.folder / name).chmod(0o755)
    monkeypatch.setattr(timer, "_UNITS", str(tmp_path / "units"))
    monkeypatch.setattr(timer, "available_timer", lambda: timer.SYSTEMD)
    return tmp_path / "units"


@pytest.mark.parametrize("end", ["confirmed", "rolled_back"])
def test_the_timer_and_the_boot_unit_exist_while_the_guard_is_armed(nft_agent: Agent, shims: Shims, units: Path,
                                                                    end: str) -> None:
    run(nft_agent, **OLD, guard=None)
    before = time.monotonic()
    assert nft_agent.armed(timeout=90, environment=shims.environment)["guard"]["timer"] == "systemd"
    started = shims.log("log")[1]
    # A reload of systemd would restart a timer that counts from its activation.
    [seconds] = re.findall(r" --on-startup=(\d+) ", started)
    assert before + 90 <= int(seconds) + 2 <= time.monotonic() + 91
    for word in ("systemd-run --unit=nodenet-guard-run-1 ", "AccuracySec=1s ", "/agent/", " /usr/bin/env /bin/sh -s ",
                 "roll-back --run run-1"):
        assert word in started
    text = (units / "nodenet-guard.service").read_text()
    assert f"ConditionPathExists={nft_agent.folder}/guard/armed.json\n" in text
    assert "Before=kubelet.service\n" in text and "Before=k3s.service k3s-agent.service k3s-node.service\n" in text
    assert "ExecStart=/usr/bin/env /bin/sh " in text
    assert f"--state-dir {nft_agent.folder} restore\n" in text
    assert (units / "multi-user.target.wants/nodenet-guard.service").resolve() == units / "nodenet-guard.service"
    run(nft_agent, **NEW)
    result = nft_agent.guard(end, "run-1", environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert shims.log("log")[2:] == ["systemctl stop nodenet-guard-run-1.timer"]
    assert not [path for path in units.rglob("*") if not path.is_dir()]
    assert nft_agent.timer_processes() == []


def test_a_boot_unit_of_another_state_directory_stays(nft_agent: Agent, shims: Shims, units: Path) -> None:
    units.mkdir()
    (units / "nodenet-guard.service").write_text("ExecStart=/usr/bin/python3 x.pyz --state-dir /srv/other restore\n")
    nft_agent.install()
    assert nft_agent.install(state="absent", environment=shims.environment)["changed"]
    assert (units / "nodenet-guard.service").exists()


@pytest.mark.slow
@pytest.mark.parametrize(("tool", "script"), [("systemd-run", "echo no bus >&2; exit 1"), ("systemctl", "echo no bus")])
def test_a_guard_is_not_armed_if_its_timer_does_not_start(nft_agent: Agent, shims: Shims, units: Path, tool: str,
                                                          script: str) -> None:
    (shims.folder / tool).write_text(f"#!/bin/sh\n{script}\n")
    result = nft_agent.guard("armed", "run-1", environment=shims.environment)
    assert result["failed"]
    assert "no bus" in result["msg"]
    assert nft_agent.status()["guard"] is None
    assert not (nft_agent.folder / "guard/snapshot.json").exists()
    assert not [path for path in units.rglob("*") if not path.is_dir()]
