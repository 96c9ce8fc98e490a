# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of running tools."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolTimeoutError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import process_tree, tool_files, tool_limit
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process_tree import read_process


@pytest.fixture
def short_limit(monkeypatch):
    monkeypatch.setattr(tool_limit, "_LOOK_SECONDS", 0.05)
    monkeypatch.setattr(tool_limit, "_IDLE_SECONDS", 0.3)


def test_tools_run_with_a_python_that_has_no_memory_files(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    assert run_tool(["cat"], "rules\n").stdout == "rules\n"


def test_the_standard_files_are_pipes():
    """SELinux replaces files in memory with the null device."""
    assert run_tool(["stat", "-Lc", "%F", *(f"/proc/self/fd/{n}" for n in range(3))], "rules\n").stdout == "fifo\n" * 3


@pytest.mark.parametrize(("folder", "file"), [("/tmp", "/tmp/"), ("/nonexistent", "/memfd:")])
def test_an_input_that_fits_no_pipe_is_a_file(monkeypatch, folder, file):
    if file == "/memfd:" and not hasattr(os, "memfd_create"):
        pytest.skip("this Python has no files in memory")
    monkeypatch.setattr(tool_files, "_F_SETPIPE_SZ", -1)
    monkeypatch.setattr(tool_files, "_TEMPORARY", folder)
    result = run_tool(["sh", "-c", "readlink /proc/self/fd/0 >&2; cat"], "rules\n" * 100_000)
    assert result.stderr.startswith(file)
    assert result.stdout == "rules\n" * 100_000


def test_both_outputs_can_be_larger_than_a_pipe():
    text = "".join(f"{number} \udcff\n" for number in range(300_000))
    result = run_tool(["tee", "/dev/stderr"], text)
    assert result.stdout == result.stderr == text


def has_ended(pid):
    for _try in range(600):
        process = read_process(pid)
        if process is None or process.state == "Z":
            return True
        time.sleep(0.05)
    return False


@pytest.mark.usefixtures("short_limit")
@pytest.mark.parametrize("script", [
    "echo $$ > $0; exec sleep 100",
    "echo $$ > $0; kill -STOP $$",
    "sleep 100 > /dev/null & echo $! > $0; wait",
    "(setsid sleep 100 & echo $! > $0); sleep 100",
], ids=["sleeps", "is stopped", "child of a wrapper", "child without a parent"])
def test_a_tool_that_does_nothing_is_ended_with_its_children(tmp_path, script):
    with pytest.raises(ToolTimeoutError, match=r"^sh -c .* did nothing for 0.3 seconds and was ended$") as raised:
        run_tool(["sh", "-c", script, str(tmp_path / "pid")])
    assert raised.value.is_idle
    assert has_ended(int((tmp_path / "pid").read_text()))


@pytest.mark.usefixtures("short_limit")
def test_a_wrapper_whose_child_works_is_not_ended():
    work = "import time\nend = time.monotonic() + 1\nwhile time.monotonic() < end: pass"
    assert run_tool(["sh", "-c", '"$0" -c "$1"; echo done', sys.executable, work]).stdout == "done\n"


@pytest.mark.usefixtures("short_limit")
def test_a_tool_may_wait_for_the_xtables_lock(tmp_path, monkeypatch):
    monkeypatch.setenv("XTABLES_LOCKFILE", str(tmp_path / "xtables.lock"))
    assert run_tool(["sh", "-c", "sleep 0.8 3> $XTABLES_LOCKFILE; echo done", "-w", "60"]).stdout == "done\n"
    with pytest.raises(ToolTimeoutError):
        run_tool(["sh", "-c", "sleep 50", "-w", "60"])


def test_a_tool_that_works_is_ended_at_its_limit():
    with pytest.raises(ToolTimeoutError, match=r"did not finish within 0.2 seconds") as raised:
        run_tool(["sh", "-c", "while :; do :; done"], limit=0.2)
    assert not raised.value.is_idle


def test_a_child_that_keeps_the_output_open_is_not_waited_for():
    pid = int(run_tool(["sh", "-c", "sleep 100 & echo $!"]).stdout)
    assert read_process(pid).state != "Z"
    os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize("state", ["FROZEN", "THAWED"])
def test_a_killed_process_leaves_its_cgroup_only_if_that_is_frozen(tmp_path, monkeypatch, state):
    group = Path("/proc/self/cgroup").read_text().partition(":freezer:")[2].partition("\n")[0]
    folder = tmp_path / group.lstrip("/")
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "freezer.state").write_text(f"{state}\n")
    (tmp_path / "cgroup.procs").touch()
    monkeypatch.setattr(process_tree, "_FREEZER", str(tmp_path))
    # The cgroups of a process that has ended are unknown, and this one is not really frozen.
    monkeypatch.setattr(process_tree, "_send", lambda _process, _number: None)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        process_tree.kill_tree(lambda process: process.pid == child.pid)
    assert (tmp_path / "cgroup.procs").read_text() == (str(child.pid) if state == "FROZEN" else "")
