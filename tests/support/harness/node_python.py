# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A server that runs the commands of ``Agent.run`` and of guards in forks of one process with the imported agent.

A new Python spends two thirds of a command's time on imports. So it only connects to this server
(``site/sitecustomize.py``). A fork takes its namespaces, environment, directory and standard streams, runs the command,
and returns the exit code. If one of the two is killed, the other ends too. The fork replaces a client that a guard has
detached. A Python with another archive, path, privileges or limits runs its command itself.
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import fcntl
import gc
import importlib
import os
import re
import select
import signal
import socket
import struct
import sys
import tempfile
import traceback
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.code_archive import CodeArchive


def serve(listener: socket.socket, archive: bytes) -> None:
    """Answer clients until standard input is closed."""
    code = CodeArchive(archive)
    code.install()
    for name in code._paths:
        importlib.import_module(name)
    sys.meta_path.remove(code)
    gc.freeze()
    signal.signal(signal.SIGCHLD, _reap)
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        with listener.accept()[0] as client:
            if os.fork() == 0:
                try:
                    listener.close()
                    _answer(client, archive)
                except Exception:
                    traceback.print_exc()
                finally:
                    os._exit(0)


def _reap(*_arguments: object) -> None:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def _answer(client: socket.socket, archive: bytes) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    pid, _user, _group = struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    message, streams, _flags, _address = socket.recv_fds(client, 65536, 3)
    process = Path(f"/proc/{pid}")
    sys.argv[:] = os.fsdecode(message).split("\0")[:-1]
    # The client may have mounts of its own.
    agent = process / "root" / sys.argv[0].lstrip("/")
    if _restrictions(process) != _restrictions(Path("/proc/self")) or not agent.is_file() or (
            agent.read_bytes() != archive):
        client.sendall(b"refused")
        return
    if is_detached := os.getsid(pid) == pid:
        os.setsid()
        # Tests find a timer by its command line. These fields are the addresses of this process's own.
        start, end = map(int, Path("/proc/self/stat").read_text().split()[47:49])
        ctypes.memmove(start, (process / "cmdline").read_bytes().ljust(end - start, b"\0"), end - start - 1)
    _take_surroundings(process)
    if is_detached:
        client.sendall(b"0")
    else:
        # When the client ends, the kernel sends SIGIO, which ends this process.
        fcntl.fcntl(client, fcntl.F_SETOWN, os.getpid())
        fcntl.fcntl(client, fcntl.F_SETFL, os.O_ASYNC)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    code = _run_command()
    atexit._run_exitfuncs()
    sys.stdout.flush(), sys.stderr.flush()
    if not is_detached:
        client.sendall(b"%d" % code)


def _restrictions(process: Path) -> list[object]:
    """Return the properties of a process that a fork does not take from its client."""
    status = re.findall(r"^(?:Uid|Gid|Umask|Cap\w+|NoNewPrivs|Seccomp):.*", (process / "status").read_text(), re.M)
    links = [os.readlink(process / name) for name in ("ns/user", "ns/uts", "ns/time")]
    root = (process / "root").stat()
    # The same program has other packages outside the virtual environment.
    python = (process / "cmdline").read_bytes().partition(b"\0")[0]
    return [python, status, links, root.st_dev, root.st_ino, (process / "limits").read_text()]


def _take_surroundings(process: Path) -> None:
    os.environ.clear()
    os.environb.update(entry.split(b"=", 1) for entry in (process / "environ").read_bytes().split(b"\0") if entry)
    tempfile.tempdir = None
    has_other_processes = os.readlink(process / "ns/pid") != os.readlink("/proc/self/ns/pid")
    # The mount namespace comes last, because it can have another /proc.
    directory = os.open(process / "cwd", os.O_PATH)
    for kind in ("net", "pid", "mnt"):
        with open(process / "ns" / kind, "rb") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"setns {namespace.name}")
    os.chdir(directory)
    os.close(directory)
    # Only a new process enters a PID namespace.
    if has_other_processes and os.fork():
        os.wait()
        os._exit(0)


def _run_command() -> int:
    """Return the exit code of the agent."""
    try:
        return sys.modules["nodenet.module_utils.commands.cli"].main()
    except SystemExit as stop:
        return int(stop.code or 0)
    except Exception:
        traceback.print_exc()
        return 1


if __name__ == "__main__":
    serve(socket.socket(fileno=int(sys.argv[1])), sys.stdin.buffer.read(int(sys.argv[2])))
