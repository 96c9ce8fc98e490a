# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the links with tcx programs. Since Linux 6.6, Cilium and Calico attach theirs that way, without a tc filter."""

from __future__ import annotations

import ctypes
import os
import struct
from collections.abc import Iterable

#: The number of the system call ``bpf``.
_SYSTEM_CALLS = {"x86_64": 321, "aarch64": 280, "riscv64": 280, "ppc64le": 361, "s390x": 351, "armv7l": 386}
# Constants of linux/bpf.h.
_PROG_QUERY, _TCX_INGRESS, _TCX_EGRESS = 16, 46, 47
#: The link, the hook, and the number of programs, which the kernel fills in.
_QUERY = struct.Struct("=II16xI36x")


def links_with_programs(indexes: Iterable[int]) -> set[int]:
    """Return those of some links that have a program. A kernel without tcx refuses the question."""
    number = _SYSTEM_CALLS.get(os.uname().machine)
    if number is None:
        return set()
    system_call = ctypes.CDLL(None).syscall

    def has_program(index: int, hook: int) -> bool:
        query = ctypes.create_string_buffer(_QUERY.pack(index, hook, 0), _QUERY.size)
        is_answered = system_call(ctypes.c_long(number), ctypes.c_long(_PROG_QUERY), query,
                                  ctypes.c_long(_QUERY.size)) == 0
        return bool(is_answered and _QUERY.unpack(query.raw)[2])

    return {index for index in indexes if has_program(index, _TCX_INGRESS) or has_program(index, _TCX_EGRESS)}
