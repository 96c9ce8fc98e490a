# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the imported code in one process for the length of a write, because to start it costs more than most work.

An execution of a real run that has found changes leaves a copy of itself, the *resident process*. Later executions of
that run start only the small module ``_ask_resident``, and a fork of the resident process works in its place:

    client: its outputs, a pipe, and the arguments
    fork:   READY and its process id, once it is like the client (``client_process.py``); or else REFUSED
    client: GO
    fork:   runs the command, and sends the exit code

Nothing has run before GO, so the controller can still start the command in the usual way. After GO, it never does.
The resident process itself reads nothing of the node and writes no rules, so it has no state that could grow stale.
"""

from __future__ import annotations

import atexit
import fcntl
import gc
import json
import os
import resource
import select
import signal
import socket
import sys
import threading
import time
import traceback
from contextlib import suppress
from functools import partial
from importlib import import_module
from typing import Any

from ansible.module_utils import basic

from .. import kept_code
from ..code_archive import PACKAGE, REQUEST, RESIDENT, CodeArchive
from ..netfilter.kernel.process import run_detached, run_in_fork

#: The module ``_ask_resident`` imports nothing, and has the same values.
READY, REFUSED, GO = b"R", b"N", b"G"
#: Seconds without a request after which the process ends, and after which the kernel ends it in any case.
_IDLE_SECONDS, _MOST_SECONDS = 30, 3600
#: Seconds between two looks at the socket's file, and for a client to send a message.
_CHECK_SECONDS, _CLIENT_SECONDS = 0.5, 10
#: The work of a larger process costs more than its start, and its memory would be missed.
_MOST_BYTES = 200_000_000
#: What a write needs besides the code of a look. It is imported while the controller judges.
#: The processes of a guard keep no bytecode, so the last line compiles theirs.
_CODE_OF_WRITE = ("system.client_process", "commands.steps", "commands.trials", "commands.commit_guard",
                  "agent.commit_confirm.agent_check", "agent.commit_confirm.arming",
                  "agent.commit_confirm.old_settings", "agent.commit_confirm.trial_phase",
                  "expectations.trials.clients", "expectations.trials.targets",
                  "commands.cli", "agent.commit_confirm.self_check", "agent.commit_confirm.unattended")


def stay() -> dict[str, str]:
    """Start the resident process, and return the field of a result that names its socket; nothing if it cannot run."""
    archive: Any = __spec__.loader
    # Without such a file, Mitogen or another program that keeps its imports has started this module.
    ansible_zip = getattr(getattr(basic.__spec__, "loader", None), "archive", "")
    # The peak in getrusage() includes the program that has started this one.
    with open("/proc/self/statm", "rb") as pages:
        is_small = int(pages.read().split()[1]) * resource.getpagesize() <= _MOST_BYTES
    is_alone = threading.active_count() == 1
    if not (os.geteuid() == 0 and ansible_zip and is_small and is_alone and kept_code.is_usable()):
        return {}
    path = kept_code.new_socket_path(archive.sha256)
    try:
        with open(ansible_zip, "rb") as file:
            ansible_code = CodeArchive(file.read(), "ansible")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            os.chmod(path, 0o600)
            listener.listen()
            run_detached(partial(_serve, listener, path, archive, ansible_code), _MOST_SECONDS, [listener.fileno()])
    except OSError:
        return {}
    return {RESIDENT: path}


def _serve(listener: socket.socket, path: str, archive: CodeArchive, ansible_code: CodeArchive) -> None:
    """Answer clients until none comes any more, or a removal has deleted the socket."""
    try:
        # Ansible deletes its zip file when the module ends.
        ansible_code.install()
        with kept_code.keeping_bytecode(archive):
            for name in _CODE_OF_WRITE:
                import_module(f"{PACKAGE}.module_utils.{name}")
        # Ansible imports its encoder of results on demand.
        basic.AnsibleModule.jsonify(None, {})
        gc.freeze()
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        last_request = time.monotonic()
        while os.path.exists(path) and time.monotonic() < last_request + _IDLE_SECONDS:
            if select.select([listener], [], [], _CHECK_SECONDS)[0]:
                with listener.accept()[0] as client:
                    run_in_fork(partial(_answer, listener, client, archive))
                last_request = time.monotonic()
    finally:
        os.unlink(path)


def _answer(listener: socket.socket, client: socket.socket, archive: CodeArchive) -> None:
    """Work in place of one client. An error before GO closes the connection, and nothing has run."""
    from ..system.client_process import become_like, root_peer

    listener.close()
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    # The client passes this signal on, unless it ignores it.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    client.settimeout(_CLIENT_SECONDS)
    if not (pid := root_peer(client)):
        client.sendall(REFUSED)
        return
    stdout, stderr, lifeline = socket.recv_fds(client, 1, 3)[1]
    with client.makefile("rb") as lines:
        python, arguments = json.loads(lines.readline())
    request = arguments.pop(REQUEST)
    if (python, request["sha256"]) != (sys.executable, archive.sha256) or not become_like(pid):
        client.sendall(REFUSED)
        return
    # Only the client has the other end. When it ends, the kernel kills this process, and not the tools that it runs.
    fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(lifeline, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
    client.sendall(b"%s%d" % (READY, os.getpid()))
    if client.recv(1) != GO:
        return
    for stream, number in ((stdout, 1), (stderr, 2)):
        os.dup2(stream, number)
        os.close(stream)
    with kept_code.keeping_bytecode(archive):
        exit_code = _run(request, arguments)
    atexit._run_exitfuncs()
    # The session of the client must not wait until the memory of this process is freed.
    for output in (sys.stdout, sys.stderr):
        with suppress(OSError):
            output.flush()
        os.close(output.fileno())
    client.sendall(b"%d" % exit_code)


def _run(request: dict[str, Any], arguments: dict[str, Any]) -> int:
    """Run a command as ``_run_code`` does, and return its exit code."""
    basic._ANSIBLE_ARGS = json.dumps(
        {"ANSIBLE_MODULE_ARGS": {**arguments, "_ansible_module_name": request["name"]}}).encode()
    try:
        import_module(f"{PACKAGE}.{request['entry']}").main()
    except SystemExit as end:
        return int(bool(end.code))
    except BaseException:
        traceback.print_exc()
    return 1
