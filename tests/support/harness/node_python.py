# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A server that runs the modules of a test's plays in forks of one process, which has imported the code for nodes.

A new Python spends two thirds of a module's time on imports. So the Python that Ansible starts on a test node only
connects to this server (``site/sitecustomize.py``). A fork takes its namespaces, environment, directory and standard
streams, runs Ansible's unchanged script, and returns the exit code. If one of the two is killed, the other ends too.

A Python with another path, privileges or limits runs its script itself. So does each one in a test with the marker
``new_processes``, and in Molecule and the lab. ``Agent.run`` uses the server in the same way.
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
import runpy
import select
import signal
import socket
import struct
import sys
import tempfile
import traceback
from pathlib import Path


def serve(listener: socket.socket, archive: bytes) -> None:
    """Answer clients until standard input is closed."""
    _import_ansible()
    _import_archive(archive)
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


def _import_ansible() -> None:
    importlib.import_module("ansible.module_utils.basic")
    # ansible-core 2.18 lacks these.
    for name in ("_ansiballz._loader", "_json._profiles._module_legacy_c2m", "_json._profiles._module_legacy_m2c"):
        with contextlib.suppress(ImportError):
            importlib.import_module(f"ansible.module_utils._internal.{name}")


def _import_archive(data: bytes) -> None:
    """Import all files of the archive, and let the module ``_run_code`` find them if it is asked for this archive."""
    from ansible_collections.metal.nodenet.plugins.module_utils import code_archive, kept_code

    archive = code_archive.CodeArchive(data)
    archive.install()
    modules = {name: importlib.import_module(name) for name in archive._paths}
    sys.meta_path.remove(archive)
    archive.bytecode.clear()
    own_hash = archive.sha256
    install, read_archive, read_bytecode = type(archive).install, kept_code.read_archive, kept_code.read_bytecode

    def install_imported(requested) -> None:
        install(requested)
        if requested.data == data:
            sys.modules.update(modules)

    code_archive.CodeArchive.install = install_imported
    kept_code.read_archive = lambda sha256: archive if sha256 == own_hash else read_archive(sha256)
    kept_code.read_bytecode = lambda sha256: {} if sha256 == own_hash else read_bytecode(sha256)


def _answer(client: socket.socket, archive: bytes) -> None:
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    pid, _user, _group = struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    message, streams, _flags, _address = socket.recv_fds(client, 65536, 3)
    process = Path(f"/proc/{pid}")
    sys.argv[:] = os.fsdecode(message).split("\0")[:-1]
    is_other_agent = sys.argv[0].endswith(".pyz") and Path(sys.argv[0]).read_bytes() != archive
    if is_other_agent or _restrictions(process) != _restrictions(Path("/proc/self")):
        client.sendall(b"refused")
        return
    _take_surroundings(process)
    # When the client ends, the kernel sends SIGIO, which ends this process.
    fcntl.fcntl(client, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(client, fcntl.F_SETFL, os.O_ASYNC)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    code = _run_script(sys.argv[0])
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    client.sendall(b"%d" % code)


def _restrictions(process: Path) -> list[object]:
    """Return the properties of a process that a fork does not take from its client."""
    status = re.findall(r"^(?:Uid|Gid|Umask|Cap\w+|NoNewPrivs|Seccomp):.*", (process / "status").read_text(), re.M)
    links = [os.readlink(process / name) for name in ("ns/user", "ns/uts")]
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


def _run_module(path: str) -> None:
    source = Path(path).read_bytes() if path else sys.stdin.buffer.read()
    if b"metal.nodenet.plugins.modules._run_code" not in source:
        # Other modules may need files that only their own zip file has.
        for name in [name for name in sys.modules if name.startswith("ansible")]:
            del sys.modules[name]
    if path:
        runpy.run_path(path, run_name="__main__")
    else:
        exec(compile(source, "<stdin>", "exec", dont_inherit=True), {"__name__": "__main__"})


def _run_script(path: str) -> int:
    """Run a file, or standard input if the path is empty. Return the exit code."""
    try:
        if path.endswith(".pyz"):
            sys.exit(sys.modules["nodenet.module_utils.commands.cli"].main())
        _run_module(path)
    except SystemExit as stop:
        if not isinstance(stop.code, str):
            return stop.code or 0
        print(stop.code, file=sys.stderr)
        return 1
    except Exception:
        traceback.print_exc()
        return 1
    return 0


if __name__ == "__main__":
    # The other files of this folder must not hide modules of Python.
    del sys.path[0]
    serve(socket.socket(fileno=int(sys.argv[1])), sys.stdin.buffer.read(int(sys.argv[2])))
