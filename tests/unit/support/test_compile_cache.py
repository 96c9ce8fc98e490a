# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Machines with systemd share the cache of compiled code, and their processes have the same numbers."""

from __future__ import annotations

import shutil
import subprocess
import sys

from support.harness.systemd_machine import SITE

#: One process has written an entry. Before it renames the file, a second one begins the same entry, and is delayed.
SCRIPT = """
import marshal, os, compile_cache

def replace(*paths, replace=os.replace):
    if not os.fork():
        marshal.dump = lambda *arguments: os._exit(0)
        compile_cache._compile_cached("a.py", b"print(7)")
    os.wait()
    replace(*paths)

os.getpid, os.replace = lambda: 42, replace
compile_cache._compile_cached("a.py", b"print(7)")
exec(compile_cache._compile_cached("a.py", b"print(7)"))
"""


def test_two_processes_with_the_same_number_leave_a_whole_entry(tmp_path):
    shutil.copy(SITE / "compile_cache.py", tmp_path)
    done = subprocess.run([sys.executable, "-ESc", SCRIPT], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.stdout == "7\n", done.stderr
