# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lock that shows that a program runs."""

from __future__ import annotations

import fcntl
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils import runtime_files
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import is_running, running
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateError


@pytest.fixture
def lock_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The lock file of a program that has ended."""
    monkeypatch.setattr(runtime_files, "_FOLDER", str(tmp_path))
    with running("follow"):
        [path] = tmp_path.iterdir()
    return path


def test_a_second_instance_is_refused(lock_file: Path) -> None:
    with running("follow"):
        with pytest.raises(StateError, match="follow is already running"), running("follow"):
            pass
        assert is_running("follow")
    assert not is_running("follow")


def test_a_program_starts_while_another_asks_whether_it_runs(lock_file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with open(lock_file, "rb") as reader:
        # This is the lock of is_running. It ends as soon as the program waits for it.
        fcntl.flock(reader, fcntl.LOCK_SH)
        monkeypatch.setattr(time, "sleep", lambda _seconds: reader.close())
        with running("follow"):
            assert is_running("follow")


def test_a_reader_that_never_ends_is_an_error(lock_file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "sleep", lambda _seconds: None)
    with open(lock_file, "rb") as reader:
        fcntl.flock(reader, fcntl.LOCK_SH)
        with pytest.raises(StateError, match=f"{lock_file} cannot be locked"), running("follow"):
            pass
