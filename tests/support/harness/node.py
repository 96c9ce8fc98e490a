# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A test node: a network namespace in which modules run without an Ansible play."""

from __future__ import annotations

import contextlib
import ctypes
import gc
import importlib
import io
import itertools
import json
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, BinaryIO, TypeVar

from ansible_collections.metal.nodenet.plugins.module_utils.agent import result_cache
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import set_forms
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import contention
from ansible_collections.metal.nodenet.plugins.module_utils.runs.internal_options import packed
from ansible_collections.metal.nodenet.plugins.module_utils.runs.module_exit import WARNINGS
from ansible_collections.metal.nodenet.plugins.modules import kube_nat_chains

from support.harness.ansible_versions import patch_module_args
from support.harness.preloading import import_package
from support.harness.waiting import wait_until

_CLONE_NEWNET = 0x40000000
_COUNTERS = re.compile(r"\[\d+:\d+\]")
#: Names that differ from those of parallel and of killed test runs.
_names = map(f"nodenet-test-{secrets.token_hex(4)}-{{}}".format, itertools.count())
_DISPLAYED = re.compile(r"\[WARNING]: ([^\n\x1b]*)")
#: Wait 30 seconds for the xtables lock, because the legacy tools of all parallel tests share it.
LOCK = ("-w", "30")

Result = dict[str, Any]
T = TypeVar("T")
_IPV6_SETTINGS = Path("/proc/sys/net/ipv6/conf")
_RUNTIME_FOLDER = Path("/run/nodenet")

# Each module that runs in a fork of this process would repeat this work: a fifth of its time.
result_cache._code_version()
import_package("module_utils")
for _profile in ("legacy_c2m", "legacy_m2c"):
    with contextlib.suppress(ImportError):
        importlib.import_module(f"ansible.module_utils._internal._json._profiles._module_{_profile}")


class Node:
    """One network namespace. :meth:`close` deletes it with all its rules."""

    #: Whether the modules that write or read rules may run in the process of the test. That is faster than a fork.
    #: The ``conftest.py`` of a folder sets it for the tests that neither patch nor kill a module.
    shares_process = False
    #: Servers that earlier tests have left. Any other thread could run a module at the same time.
    earlier_daemons: frozenset[threading.Thread] = frozenset()

    def __init__(self, backend: str = "nft", mode: str = "iptables") -> None:
        self.backend = backend
        #: The mode of kube-proxy that is tested.
        self.mode = mode
        #: Options for the first run of ``kube_nat_chains``. Later runs detect them.
        self.options = {"backend": backend, "mode": mode}
        self.name = next(_names)
        #: Only a task whose entries name pods creates it.
        self._state_dir = f"{tempfile.gettempdir()}/{self.name}"
        self.open()

    def open(self) -> None:
        """Create the namespace. After :meth:`close`, this simulates a reboot."""
        _run(["ip", "netns", "add", self.name])
        self.ip("link", "set", "lo", "up")
        # With duplicate address detection, a link-local address would appear a second or two into the test.
        self._in_namespace(lambda: (_IPV6_SETTINGS / "default/accept_dad").write_text("0"))

    def close(self) -> None:
        """Delete the namespace, and end the service that follows its pods."""
        if any(_RUNTIME_FOLDER.glob("pods-status-*")):
            self.kill_pod_followers()
        _run(["ip", "netns", "del", self.name])
        shutil.rmtree(self._state_dir, ignore_errors=True)

    def kill_pod_followers(self) -> None:
        """End the service that follows the pods of the namespace."""
        for pid in self.pod_followers():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def pod_followers(self) -> list[int]:
        """Return the processes of ``nodenet.pyz follow --pods`` in the namespace."""
        pids = []
        for pid in _run(["ip", "netns", "pids", self.name]).split():
            with contextlib.suppress(OSError):
                if Path(f"/proc/{pid}/cmdline").read_bytes().endswith(b"follow\0--pods\0"):
                    pids.append(int(pid))
        return pids

    # --- commands ---

    def ip(self, *words: str) -> str:
        """Run ``ip`` in the namespace."""
        return _run(["ip", "-n", self.name, *words])

    def exec(self, *argv: str, text: str | None = None) -> str:
        """Run a command in the namespace, which must succeed. Return its standard output."""
        return _run(["ip", "netns", "exec", self.name, *argv], text)

    def status(self, *argv: str, text: str | None = None) -> int:
        """Run a command in the namespace. Return its exit code."""
        return subprocess.run(["ip", "netns", "exec", self.name, *argv], input=text, text=True,
                              capture_output=True, check=False).returncode

    def add_interface(self, name: str, addresses: Sequence[str]) -> None:
        """Add an interface with these addresses, such as ``192.0.2.11/24``, and wait for its link-local one."""
        commands = [f"link add {name} type veth peer name {name}-far", f"link set {name}-far up",
                    *(f"addr add {address} dev {name} {'nodad' if ':' in address else ''}" for address in addresses),
                    f"link set {name} up"]
        _run(["ip", "-n", self.name, "-batch", "-"], "\n".join(commands))
        self._in_namespace(lambda: wait_until(lambda: _is_settled(name) and _is_settled(f"{name}-far"),
                                              f"{name} has its link-local address"))

    def forward(self) -> None:
        """Forward packets. A new namespace has the setting of this machine for IPv4, and none for IPv6."""
        self.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")

    def tool(self, family: str, what: str = "") -> str:
        """Return the name of a tool, such as ``iptables-nft-save``."""
        return f"{'iptables' if family == 'ipv4' else 'ip6tables'}-{self.backend}{what}"

    def save(self, family: str) -> str:
        """Return all rules of a family, without comments and counters."""
        text = self.exec(self.tool(family, "-save"))
        lines = [line for line in text.splitlines() if not line.startswith("#")]
        return _COUNTERS.sub("[0:0]", "\n".join(lines)) + "\n"

    def saves(self) -> dict[str, str]:
        """Return the rules of both families."""
        return {family: self.save(family) for family in ("ipv4", "ipv6")}

    def rules(self) -> object:
        """Return the rules in the format of the mode that is tested."""
        return self.saves() if self.mode == "iptables" else self.exec("nft", "list", "ruleset")

    def load(self, family: str, text: str, flush: bool = False) -> None:
        """Run ``iptables-restore``, with ``--noflush`` by default."""
        self.exec(self.tool(family, "-restore"), *LOCK, *([] if flush else ["--noflush"]), text=text)

    def iptables(self, *words: str, family: str = "ipv4") -> str:
        """Run one iptables command."""
        return self.exec(self.tool(family), *LOCK, *words)

    # --- the module ---

    def module(self, check: bool = False, module: ModuleType = kube_nat_chains,
               environment: Mapping[str, str] | None = None, user: int = 0, **arguments: Any) -> Result:
        """Run a module on the node, and return its result, also if it failed.

        By default, the state directory does not exist, so that tests do not use the one of this machine.
        """
        arguments.setdefault("state_dir", self._state_dir)
        return self.run_module(module, arguments, check, environment, user)

    def run_module(self, module: ModuleType, arguments: Mapping[str, Any], check: bool = False,
                   environment: Mapping[str, str] | None = None, user: int = 0) -> Result:
        """Run a module with exactly these arguments."""
        run = partial(_run_module, module, check, arguments)
        is_alone = set(threading.enumerate()) - self.earlier_daemons == {threading.current_thread()}
        if self.shares_process and _leaves_process_usable(module) and is_alone and not environment and not user:
            code, output = self._enter(run)
        else:
            code, output = self._fork(run, environment, user)
        assert output.strip(), f"the module said nothing (exit {code})"
        result: Result = json.loads(output.strip().splitlines()[-1])
        assert "traceback" not in result, result["traceback"]
        returned = [text if isinstance(text, str) else text["event"]["msg"] for text in result.get("warnings", ())]
        result["warnings"] = [*result.pop(WARNINGS, []), *returned, *_DISPLAYED.findall(output)]
        return result

    def four_ways(self, read: Callable[[], object] | None = None, /, **arguments: Any) -> Result:
        """Run check, apply, apply, check. Compare the results, and return that of the first apply.

        ``read`` returns the state to compare, by default the rules.
        """
        read = read or self.rules
        before = read()
        predicted = self.module(check=True, **arguments)
        assert read() == before, "check mode wrote something"
        applied = self.module(**arguments)
        for result in (predicted, applied):
            assert not result.get("failed"), result["msg"]
        assert (predicted["changed"], predicted["diff"]) == (applied["changed"], applied["diff"])
        after = read()
        for check in (False, True):
            again = self.module(check=check, **arguments)
            assert not again.get("failed"), again["msg"]
            assert not again["changed"], again["diff"]
            assert again["diff"] == []
        assert read() == after
        return applied

    def run_inside(self, action: Callable[[], None]) -> None:
        """Run a function in the namespace, in a new process. It must not raise."""
        _code, output = self._fork(action, None, 0)
        assert not output, output

    def listen(self, host: str, port: int) -> socket.socket:
        """Return a socket that accepts TCP connections in the namespace."""
        return self._in_namespace(lambda: socket.create_server((host, port)))

    def connect(self, host: str, port: int) -> socket.socket:
        """Return a TCP connection from the namespace."""
        return self._in_namespace(lambda: socket.create_connection((host, port), timeout=10))

    def new_socket(self, family: int, kind: int) -> socket.socket:
        """Return a socket of the namespace."""
        return self._in_namespace(lambda: socket.socket(family, kind))

    def _in_namespace(self, action: Callable[[], T]) -> T:
        def run() -> T:
            enter_namespace(self.name)
            return action()

        # Only the thread changes its namespace.
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(run).result()

    def _enter(self, action: Callable[[], None]) -> tuple[int, str]:
        """Run a module in this process, in the namespace. Return its exit code and output."""
        code, output = 0, io.StringIO()
        with open("/proc/thread-self/ns/net", "rb") as own_namespace, contextlib.redirect_stdout(output):
            try:
                _forget_node()
                enter_namespace(self.name)
                action()
            except SystemExit as stop:
                code = int(stop.code or 0)
            finally:
                _set_namespace(own_namespace)
                _forget_node()
                gc.enable()
        return code, output.getvalue()

    def _fork(self, action: Any, environment: Mapping[str, str] | None, user: int) -> tuple[int, str]:
        """Run a function in a child process in the namespace. Return its exit code and output."""
        read_end, write_end = os.pipe()
        child = os.fork()
        if child == 0:
            os.close(read_end)
            # A collection of garbage would copy the memory of the parent.
            gc.freeze()
            code = 70
            output = io.StringIO()
            try:
                os.environ.update(environment or {})
                enter_namespace(self.name)
                if user:
                    # Other users may not be able to read Python's files. So run once as root, which imports everything.
                    with contextlib.redirect_stdout(io.StringIO()), contextlib.suppress(SystemExit):
                        action()
                    os.setuid(user)
                with contextlib.redirect_stdout(output):
                    action()
                code = 0
            except SystemExit as stop:
                code = int(stop.code or 0)
            except BaseException:
                output.write("\n" + json.dumps({"failed": True, "traceback": traceback.format_exc()}))
            with os.fdopen(write_end, "w", encoding="utf-8", errors="surrogateescape") as pipe:
                pipe.write(output.getvalue())
            os._exit(code)
        os.close(write_end)
        try:
            with os.fdopen(read_end, encoding="utf-8", errors="surrogateescape") as pipe:
                text = pipe.read()
        except BaseException:
            # The test has reached its time limit.
            os.kill(child, signal.SIGKILL)
            raise
        finally:
            _pid, state = os.waitpid(child, 0)
        return os.waitstatus_to_exitcode(state), text


@contextlib.contextmanager
def node(backend: str = "nft", mode: str = "iptables") -> Iterator[Node]:
    """Create a node, and delete it at the end of the block."""
    one = Node(backend, mode)
    try:
        yield one
    finally:
        one.close()


def _writes_rules(module: ModuleType) -> bool:
    return module.__name__.rpartition(".")[2] in MODULE_ORDER


def _leaves_process_usable(module: ModuleType) -> bool:
    return _writes_rules(module) or module.__name__.endswith((".node_audit", ".packet_trace", ".nftables_readiness"))


def _forget_node() -> None:
    """Forget what a process learns about its node: how busy it is, and which sets its nft writes."""
    contention._activity.__init__()
    set_forms._try_command.cache_clear()


def _run_module(module: ModuleType, check: bool, arguments: Mapping[str, Any]) -> None:
    if _writes_rules(module):
        arguments = packed(arguments)
    # A process that has imported Ansible's controller displays the warnings of a module, and does not return them.
    with contextlib.redirect_stderr(sys.stdout), patch_module_args(
            {**arguments, "_ansible_check_mode": check, "_ansible_diff": True}):
        module.main()


def enter_namespace(name: str) -> None:
    """Move this thread to a network namespace."""
    with open(f"/run/netns/{name}", "rb") as namespace:
        _set_namespace(namespace)


def _set_namespace(namespace: BinaryIO) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), _CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), f"setns {namespace.name}")


def _is_settled(link: str) -> bool:
    """Return whether a link of this thread's namespace has a route to its link-local address, or will get none."""
    settings = _IPV6_SETTINGS / link
    if any((settings / name).read_text().strip() == "1" for name in ("disable_ipv6", "addr_gen_mode")):
        return True
    # The address with its prefix length in hexadecimal, and at the end the link. fe80:: itself is for anycast.
    own_route = rf"^fe80(?!0{{28}})\w+ 80 .* {re.escape(link)}$"
    return bool(re.search(own_route, Path("/proc/thread-self/net/ipv6_route").read_text(), re.MULTILINE))


def _run(argv: Sequence[str], text: str | None = None) -> str:
    done = subprocess.run(argv, input=text, capture_output=True, text=True, check=False, errors="surrogateescape")
    assert done.returncode == 0, f"{' '.join(argv)}: exit {done.returncode}: {done.stderr}"
    return done.stdout
