# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A fork of ``support/harness/node_python.py`` behaves like the new Python that it replaces in the plays of tests."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest
from support.harness.preloading import HAS_PATCHES, node_environment

pytestmark = pytest.mark.skipif(not HAS_PATCHES, reason="these are the tests of a patch")
IS_FORK = "import sys; print('nodenet' in sys.modules, flush=True)\n"


def start(node, is_preloaded, *wrapper, **options):
    return subprocess.Popen(["ip", "netns", "exec", node.name, *wrapper, sys.executable], text=True, **options,
                            env={**os.environ, **node_environment(is_preloaded), "GIVEN": "a=b"},
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["", "sys.exit(3)", "sys.exit('text')", "1 / 0", "os.kill(os.getpid(), 9)"])
def test_surroundings_output_and_exit_code_are_the_same(nft_node, tmp_path, end):
    script = IS_FORK + ("import os; print(os.readlink('/proc/self/ns/net'), sorted(os.listdir('/sys/class/net')), "
                        f"os.getcwd(), os.environ['GIVEN'], flush=True)\n{end}")
    results = []
    for is_preloaded in (False, True):
        process = start(nft_node, is_preloaded, cwd=tmp_path)
        stdout, stderr = process.communicate(script, timeout=120)
        is_fork, surroundings = stdout.splitlines()
        assert is_fork == str(is_preloaded)
        results.append((process.returncode, surroundings, stderr.splitlines()[-1:]))
    assert results[0] == results[1]


def test_the_fork_sees_the_processes_of_its_client(nft_node):
    process = start(nft_node, True, "unshare", "--pid", "--fork", "--mount-proc")
    script = f"{IS_FORK}import os; print(os.getpid(), *filter(str.isdigit, os.listdir('/proc')))"
    assert process.communicate(script, timeout=120)[0] == "True\n2 1 2\n"


@pytest.mark.slow
@pytest.mark.parametrize("wrapper", ["prlimit --nofile=99", "setpriv --bounding-set=-net_admin", "unshare --uts"])
def test_a_restricted_python_runs_its_script_itself(nft_node, wrapper):
    assert start(nft_node, True, *wrapper.split()).communicate(IS_FORK, timeout=120)[0] == "False\n"


def test_the_fork_ends_with_its_client(nft_node):
    process = start(nft_node, True)
    script = f"{IS_FORK}import os, time; os.kill({process.pid}, 9); time.sleep(60); print('still running')"
    assert process.communicate(script, timeout=120)[0] == "True\n"
