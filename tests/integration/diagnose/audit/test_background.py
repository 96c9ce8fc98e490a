# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The one background process of the controller: what it keeps, and what a failure says."""

from __future__ import annotations

import io
import os
import signal
import subprocess
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.background.client import (
    SOCKET,
    BackgroundError,
    Remote,
    log_path,
)
from support.harness.waiting import wait_until


def processes(folder):
    done = subprocess.run(["pgrep", "-f", f"background.server {folder} "], capture_output=True, check=False)
    return list(map(int, done.stdout.split()))


@pytest.fixture
def text(tmp_path):
    remote = Remote(str(tmp_path), "text")
    remote.create(io.StringIO, lambda: ("first",))
    yield remote
    (tmp_path / SOCKET).unlink(missing_ok=True)


def test_one_process_keeps_all_objects_and_leaves_no_empty_log(text, tmp_path):
    other = Remote(text.folder, "other")
    for remote in (text, other):
        remote.create(io.StringIO, lambda: ("second",))
    assert [remote.call(60, "getvalue") for remote in (text, other)] == ["first", "second"]
    assert len(processes(tmp_path)) == 1
    text.close(60)
    assert (text.exists(), other.call(60, "getvalue")) == (False, "second")
    (tmp_path / SOCKET).unlink()
    wait_until(lambda: not processes(tmp_path), "the process has ended")
    assert not os.path.exists(log_path(text.folder))


def test_a_defect_names_the_log_which_has_the_traceback_and_stays(text, tmp_path):
    log = Path(log_path(text.folder))
    with pytest.raises(BackgroundError, match=rf"has failed: ValueError: .* \(log: {log}\)"):
        text.call(60, "seek", -1)
    (tmp_path / SOCKET).unlink()
    wait_until(lambda: not processes(tmp_path), "the process has ended")
    assert "Traceback" in log.read_text()
    assert log.stat().st_mode & 0o777 == 0o600


def test_a_frozen_and_a_killed_process_are_reported(text, tmp_path):
    [pid] = processes(tmp_path)
    os.kill(pid, signal.SIGSTOP)
    try:
        with pytest.raises(BackgroundError, match=r"has not answered for 0.2 seconds \(log: "):
            text.call(0.2, "getvalue")
    finally:
        os.kill(pid, signal.SIGKILL)
    with pytest.raises(BackgroundError, match=r"has ended \(log: "):
        text.call(60, "getvalue")
