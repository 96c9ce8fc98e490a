# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tries the node agent before a guard or a unit relies on it.

A timer starts the agent with another environment, other rights and another SELinux domain than a module has. So the
module starts the agent in that way once, and both read the rules. The agent must see all that the module sees.

They compare *marks*: short texts such as ``the jump from nat OUTPUT to KUBE-SERVICES in ipv4``. No mark depends on
Services, endpoints or pods, so a busy kube-proxy or Felix changes none. Each working command is a mark, too.
"""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

from ...messages import join_first
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.native_rules import CHAIN_PREFIXES
from ...netfilter.kernel.nft import Nft
from ...netfilter.kernel.process import find_tool, run_tool
from ...netfilter.model import Tables
from ...netfilter.rules.text import target_of
from ...state_dir import AGENT, StateDir, read_text
from ...stored.format import StateError
from . import timer
from .rollback import LOCK_TIMEOUT
from .snapshot import Snapshot, take_snapshot

#: The hashes of the last conditions under which the check has passed, one in each line. Without it, the check repeats.
_PASSED = (AGENT, ".checked")
_KEPT_HASHES = 8
_TOOLS = ("iptables-save", "iptables-restore", "ip6tables-save", "ip6tables-restore", "ipset", "nft")
#: The agent gets so many seconds, and a multiple of the time that the module needs to read the rules.
_SECONDS, _TIMES_OWN_READ = 120.0, 4
#: The agent prints its marks in one line that begins with this.
_ANSWER = "read: "


class AgentCheckError(NetfilterError):
    """The agent does not work where systemd or a guard starts it. The message is a clause that names the cause."""


def check_guard(state_dir: StateDir, agent: str) -> None:
    """Raise ``NetfilterError`` unless the timer of a guard could roll back with this agent."""
    try:
        check_once(state_dir, agent)
    except AgentCheckError as error:
        raise StateError(f"a guard could not roll this node back, so no rules were written: {error}. Remove the cause "
                         "and run again") from None


def check_once(state_dir: StateDir, agent: str, python: str = "") -> None:
    """Let an agent read the rules, unless it has done so under the same conditions.

    ``python``: the interpreter that the user has chosen for the units. Raises ``AgentCheckError``, and
    ``NetfilterError`` if this process cannot read the rules either.
    """
    kind, passed = timer.available_timer(), []
    conditions = _hash_of_conditions(kind, agent, python)
    with suppress(StateError):
        passed = (read_text(state_dir.file(*_PASSED)) or "").split()
    if conditions in passed:
        return
    if problem := _problem(state_dir, kind, agent, python):
        starter = "by systemd" if kind == timer.SYSTEMD else "as a process of its own"
        raise AgentCheckError(f"when the node agent is started {starter}, it {problem}")
    with suppress(StateError):
        state_dir.write("\n".join([*passed, conditions][-_KEPT_HASHES:]).encode(errors="replace"), *_PASSED)


def answer(state_dir: StateDir, log: Callable[[str], None]) -> str:
    """Return the line that the agent's command ``check`` prints. Raises ``NetfilterError``."""
    state_dir.check_versions()
    return _ANSWER + json.dumps(sorted(_read_marks(state_dir, log)))


def _problem(state_dir: StateDir, kind: str, agent: str, python: str) -> str:
    """Return what the agent does wrong; empty if it reads what this process reads."""
    started = time.monotonic()
    expected = _read_marks(state_dir)
    seconds = _SECONDS + _TIMES_OWN_READ * (time.monotonic() - started)
    try:
        output = timer.run_now(state_dir, kind, [agent, "--state-dir", state_dir.path, "check"], seconds, python)
    except timer.AgentRunError as error:
        return f"fails: {error}"
    marks, messages = _parse(output)
    if marks is None:
        return f"cannot read the rules: {messages or 'it has printed nothing'}"
    # Another program may have flushed the tables meanwhile.
    if (missing := expected - marks) and (missing := missing & _read_marks(state_dir)):
        return f"does not see {join_first(sorted(missing), 3)}{f' ({messages})' if messages else ''}"
    return ""


def _parse(output: str) -> tuple[set[str] | None, str]:
    """Return the marks in the agent's output, None if it has no answer; and its last messages."""
    marks, messages = None, []
    for line in filter(None, map(str.strip, output.splitlines())):
        if line.startswith(_ANSWER):
            with suppress(ValueError):
                marks = set(json.loads(line.removeprefix(_ANSWER)))
        else:
            messages.append(line.removeprefix("nodenet: ").removeprefix("FAILED: "))
    return marks, "; ".join(messages[-3:]).removesuffix(".")


def _read_marks(state_dir: StateDir, log: Callable[[str], None] = lambda _text: None) -> set[str]:
    """Read what a rollback reads, and return its marks. Raises ``NetfilterError``."""
    marks = {*_marks_of_tools(log), *_marks_of_snapshot(take_snapshot(state_dir, LOCK_TIMEOUT))}
    with suppress(OSError):
        marks.add(f"the network namespace {os.stat('/proc/self/ns/net').st_ino}")
    return marks


def _marks_of_tools(log: Callable[[str], None]) -> Iterator[str]:
    """Yield a mark for each command that works. A node needs none of them before its packages are installed."""
    for name in _TOOLS:
        try:
            if (path := find_tool(name)) and run_tool([path, "--version"]).stdout.strip():
                if name == "nft":
                    # A snapshot runs nft only if a table exists. This fails without the right to read.
                    Nft(path).list_table("ip", "nodenet-none")
                yield f"a working command {name}"
        except NetfilterError as error:
            log(str(error))


def _marks_of_snapshot(snapshot: Snapshot) -> Iterator[str]:
    for family, content in snapshot.families.items():
        for tables in content.tables.values():
            yield from (f"the jump from {jump} in {family}" for jump in _jumps(tables))
        yield from (f"the ipset {name}" for name in content.sets)
    for owner, texts in (("kube-proxy", snapshot.tables), ("Calico", snapshot.parts), ("nodenet", snapshot.own_tables)):
        yield from (f"the nftables table of {owner} in {family}" for family, text in texts.items() if text)


def _jumps(tables: Tables) -> Iterator[str]:
    """Yield the jumps from built-in chains to those of kube-proxy and Calico."""
    for name, table in tables.items():
        for chain in table.policies:
            targets = (target_of(rule) or "" for rule in table.chains.get(chain, ()))
            yield from (f"{name} {chain} to {target}" for target in targets if target.startswith(CHAIN_PREFIXES))


def _hash_of_conditions(kind: str, agent: str, python: str) -> str:
    """Return a hash that differs with another agent, interpreter, set of commands or mode of SELinux."""
    # The file of an agent has the hash of its content as its name.
    conditions: list[object] = [kind, os.path.realpath(agent), python, *map(find_tool, _TOOLS)]
    with suppress(OSError):
        interpreter = os.path.realpath(python or timer.own_python())
        status = os.stat(interpreter)
        conditions += [interpreter, status.st_size, status.st_mtime_ns]
    with suppress(StateError):
        conditions.append(read_text("/sys/fs/selinux/enforce"))
    return hashlib.sha256(json.dumps(conditions).encode()).hexdigest()
