# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a command with the filter for system calls of the unit ``nodenet-follow``: ``unit_filter.py COMMAND…``.

systemd names the calls of each group, and loads such a filter with the same library.
"""

from __future__ import annotations

import ctypes
import errno
import os
import re
import subprocess
import sys
from pathlib import Path

_UNIT = Path(__file__).resolve().parents[2] / "roles/follow/templates/nodenet-follow.service.j2"
_ALLOW, _ERRNO = 0x7FFF0000, 0x00050000


def calls_of(group: str) -> set[str]:
    listing = subprocess.check_output(["systemd-analyze", "syscall-filter", group], text=True)
    names = re.findall(r"(?m)^ +([@\w-]+)$", listing)
    return {call for name in names for call in (calls_of(name) if name.startswith("@") else [name])}


def main(command: list[str]) -> None:
    [group] = re.findall(r"(?m)^SystemCallFilter=(\S+)$", _UNIT.read_text())
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(_ERRNO | errno.EPERM)))
    for call in sorted(calls_of(group)):
        # The groups also have the calls of other architectures.
        if (number := library.seccomp_syscall_resolve_name(call.encode())) >= 0:
            assert library.seccomp_rule_add(context, ctypes.c_uint32(_ALLOW), number, 0) == 0, call
    assert library.seccomp_load(context) == 0
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(sys.argv[1:])
