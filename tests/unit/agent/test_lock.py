# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lock of the state directory, if its file is removed or cannot be written, and in the tools of its holder."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent import lock
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import LockedError, Purpose, locked
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from support.harness.waiting import wait_until


def test_a_program_that_waited_while_the_directory_was_removed_gets_the_lock(tmp_path: Path) -> None:
    state = StateDir(str(tmp_path / "state"))
    locked_again, release = threading.Event(), threading.Event()

    def wait_and_hold() -> None:
        with locked(state, "waiting program", wait=30):
            locked_again.set()
            release.wait(30)

    waiting = threading.Thread(target=wait_and_hold)
    with locked(state, "removing program"):
        waiting.start()
        wait_until(lambda: _opened_twice(state), "the other program waits for the lock")
        shutil.rmtree(state.path)
    try:
        assert locked_again.wait(30)
        with pytest.raises(LockedError, match="waiting program"), locked(state, "third program", wait=0):
            pass
    finally:
        release.set()
        waiting.join(30)


@pytest.mark.parametrize("remove", [shutil.rmtree, lambda path: os.unlink(f"{path}/lock")])
def test_a_reader_that_waited_leaves_nothing_in_the_way_of_a_removal(tmp_path: Path, remove) -> None:
    state = StateDir(str(tmp_path / "state"))
    with ThreadPoolExecutor(1) as pool, locked(state, "removing program"):
        reading = pool.submit(locked(state, None, wait=30).__enter__)
        wait_until(lambda: _opened_twice(state), "the reader waits for the lock")
        remove(state.path)
    with pytest.raises(LockedError, match="was removed"):
        reading.result()
    assert not state.exists("lock")


def test_a_reader_locks_a_directory_that_has_lost_only_its_lock_file(tmp_path: Path) -> None:
    state = StateDir(str(tmp_path / "state"))
    state.create("applied")
    with locked(state, None), pytest.raises(LockedError), locked(state, "other program", wait=0):
        pass


def _opened_twice(state: StateDir) -> bool:
    paths = []
    for handle in os.listdir("/proc/self/fd"):
        try:
            paths.append(os.readlink(f"/proc/self/fd/{handle}"))
        except OSError:
            continue
    return paths.count(state.file("lock")) > 1


#: Closes the regular files that it has inherited, as SELinux does. Its child stays, and it prints the id of that.
CONFINED_TOOL = """
import os, time
for descriptor in os.listdir("/proc/self/fd"):
    if os.path.isfile(f"/proc/self/fd/{descriptor}") and int(descriptor) > 2:
        os.close(int(descriptor))
if child := os.fork():
    print(child)
else:
    time.sleep(100)
"""


def test_a_tool_that_may_not_have_the_lock_file_keeps_the_lock(tmp_path: Path) -> None:
    state, other = StateDir(str(tmp_path / "state")), tmp_path / "lock"
    other.touch()
    with locked(state, "run"):
        lock.declare(Purpose.GUARDED_WRITE)
        tool = int(run_tool([sys.executable, "-ISc", CONFINED_TOOL]).stdout)
    try:
        with pytest.raises(LockedError), locked(state, "rollback", wait=0):
            pass
        assert lock.purpose_of(tool, state.file("lock")) is Purpose.GUARDED_WRITE
        assert lock.purpose_of(tool, str(other)) is None
    finally:
        os.kill(tool, signal.SIGKILL)
    with locked(state, "rollback", wait=30):
        pass


def test_a_socket_with_the_times_of_an_earlier_carrier_holds_no_lock(tmp_path: Path) -> None:
    """The kernel uses the memory of closed sockets again, and does not reset their times."""
    state = StateDir(str(tmp_path / "state"))
    with socket.socket(socket.AF_UNIX) as later:
        with locked(state, "run"):
            [carrier] = list(lock._held.values())
            times = os.fstat(carrier)
        os.utime(later.fileno(), (times.st_atime, times.st_mtime))
        assert lock.purpose_of(os.getpid(), state.file("lock")) is None


def test_the_lock_works_on_a_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_arguments: object) -> int:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(lock.os, "pwrite", full)
    state = StateDir(str(tmp_path / "state"))
    with locked(state, "rollback"), pytest.raises(LockedError), locked(state, "other program", wait=0):
        pass


def _is_free(state, module):
    try:
        with lock.module_locked(state, module):
            return True
    except LockedError:
        return False


def test_a_run_has_the_locks_of_all_modules_until_it_names_its_own(tmp_path):
    state, modules = StateDir(str(tmp_path / "state")), ("floating_ip", "egress_nat", "ingress_filter")
    with locked(state, "a run"):
        assert [_is_free(state, module) for module in modules] == [False, False, False]
        lock.keep_only(["kube_nat_chains"])
        assert [_is_free(state, module) for module in modules] == [True, True, True]
        # The service may have read the configuration by now, and must read it again.
        seen = lock.lock_time(state)
        lock.keep_only(["egress_nat"])
        assert [_is_free(state, module) for module in modules] == [True, False, True]
        assert lock.lock_time(state) != seen


def test_a_run_waits_for_an_update_of_the_service_and_sees_who_makes_it(tmp_path):
    state = StateDir(str(tmp_path / "state"))
    with locked(state, "the first run"):
        pass
    with lock.module_locked(state, "egress_nat"):
        assert lock.purpose_of(os.getpid(), state.file("lock")) is Purpose.ONE_MODULE
        with pytest.raises(LockedError), locked(state, "a run", wait=0):
            pass
        assert _is_free(state, "floating_ip")
