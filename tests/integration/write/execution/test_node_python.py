# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A fork of ``support/harness/node_python.py`` behaves like the new Python that it replaces."""

from __future__ import annotations

import os
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
from support.harness.waiting import wait_until

#: With it, Python prints the modules that it imports.
SHOW_IMPORTS = {"PYTHONPROFILEIMPORTTIME": "1"}


@pytest.mark.parametrize("command", ["status", "unknown"])
def test_output_and_exit_code_are_the_same(nft_agent, command):
    new = subprocess.run(nft_agent.command(command), capture_output=True, text=True, check=False)
    fork = nft_agent.run(command)
    assert (fork.returncode, fork.stdout, fork.stderr) == (new.returncode, new.stdout, new.stderr)


def test_only_another_archive_is_imported_again(nft_agent):
    assert "commands.cli" not in nft_agent.run("status", environment=SHOW_IMPORTS).stderr
    nft_agent.sent.write_bytes(b"#!python3\n" + nft_agent.sent.read_bytes())
    assert "commands.cli" in nft_agent.run("status", environment=SHOW_IMPORTS).stderr


def test_a_fork_replaces_the_timer_of_a_guard(nft_agent):
    nft_agent.armed(environment=SHOW_IMPORTS)

    def has_forked():
        processes = nft_agent.timer_processes()
        with suppress(ProcessLookupError):
            return len(processes) == 2 and len(set(map(os.getsid, processes))) == 1
        return False

    wait_until(has_forked, "only the fork and its child wait")
    assert "commands.cli" not in (nft_agent.folder / "guard.log").read_text()
    for pid in nft_agent.timer_processes():
        assert Path(f"/proc/{pid}/ns/net").samefile(f"/run/netns/{nft_agent.node.name}")
    nft_agent.guard("confirmed", "run-1")
    nft_agent.wait_until_disarmed()
