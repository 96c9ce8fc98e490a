# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A fork of ``support/harness/node_python.py`` behaves like the new Python that it replaces in ``Agent.run``."""

from __future__ import annotations

import subprocess

import pytest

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
