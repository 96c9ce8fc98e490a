"""Runs a command for which the system call connect fails, also in all its child processes.

    no_connect.py COMMAND [ARGUMENT...]

It needs libseccomp, as podman does.
"""

from __future__ import annotations

import ctypes
import errno
import os
import signal
import sys

#: SCMP_ACT_ALLOW and SCMP_ACT_ERRNO of seccomp.h.
ALLOW, FAIL = 0x7FFF0000, 0x00050000


def forbid_connect() -> None:
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    connect = seccomp.seccomp_syscall_resolve_name(b"connect")
    if error := seccomp.seccomp_rule_add(rules, FAIL | errno.ENETUNREACH, connect, 0) or seccomp.seccomp_load(rules):
        raise OSError(-error, os.strerror(-error))


if __name__ == "__main__":
    try:
        forbid_connect()
    except OSError as problem:
        sys.exit(f"the task did not run, because seccomp cannot keep it from connecting to sockets: {problem}")
    # Python ignores this signal, and the command would inherit that.
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    os.execv(sys.argv[1], sys.argv[1:])
