# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run the iptables commands. All iptables processes are started here.

A failed read is always an error and never treated as an empty state.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import (
    LockError,
    SaveFormatError,
    ToolError,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import target_of

NFT = "nft"
LEGACY = "legacy"
BACKENDS = (NFT, LEGACY)

_LOCK_FILE = "/run/xtables.lock"
_ERROR_LINE = re.compile(r"line:? (\d+)")
_INCOMPATIBLE = re.compile(r"[Tt]able `?(\w+)'? is incompatible")
_VERSION = re.compile(r"v(\d+)\.(\d+)(?:\.(\d+))?")
_SIMPLE_TARGETS = frozenset({"ACCEPT", "DROP", "RETURN", ""})
_MAX_EXCERPT_LINES = 20


class Iptables:
    """The iptables commands of one address family and backend."""

    #: How many tables this process has changed. With nft, each change of a table is one transaction.
    transactions = 0

    def __init__(self, family: str, backend: str, paths: tuple[str, str, str | None], version: tuple[int, ...],
                 lock_timeout: int, run_save: Sequence[str] = ()) -> None:
        """``paths`` are those of ``iptables-save``, ``iptables-restore`` and ``iptables``, if the latter exists.

        ``run_save``: the command that runs ``iptables-save``, if it is not only its path.
        """
        self.family = family
        self.backend = backend
        self.version = version
        self._save, self._restore, self._iptables = paths
        self._run_save = run_save or (self._save,)
        self._lock_timeout = lock_timeout

    @property
    def random_fully(self) -> bool:
        """True if the command supports ``MASQUERADE --random-fully``."""
        return self.version >= (1, 6, 2)

    @property
    def needs_descending_names(self) -> bool:
        """True if the command reads many chains faster if they were created in descending order of their names.

        Up to version 1.8.7, the nft commands insert each chain into a sorted linked list, which they search from the
        front. Later versions sort with quicksort, which is slow for sorted names: they get the order of the services.
        """
        return self.backend == NFT and () < self.version < (1, 8, 8)

    def save(self, tables: Sequence[str]) -> Dump:
        """Read all rules. Raises ``SaveFormatError`` if one of ``tables`` cannot be read completely."""
        result = run_tool(self._run_save)
        dump = Dump(result.stdout, (line.lstrip("# ") for line in result.stderr.splitlines() if line.strip()))
        self.check(dump, tables)
        return dump

    def check(self, dump: Dump, tables: Sequence[str]) -> None:
        """Raise ``SaveFormatError`` if a result of :meth:`save` does not have one of ``tables`` completely."""
        check_complete(dump, tables, f"{self.family}: {os.path.basename(self._save)}")

    @property
    def can_list_chains(self) -> bool:
        """True if :meth:`rules_of` is available."""
        return self._iptables is not None

    def rules_of(self, table: str, chain: str) -> list[str] | None:
        """Return the rules of one chain, None if it does not exist. Much faster than :meth:`save` on a large node.

        None is also returned for a table that the command cannot show, so call :meth:`save` at least once before.
        """
        lines = self._list(table, chain)
        start = f"-A {chain} "
        return None if lines is None else [line[len(start):] for line in lines if line.startswith(start)]

    def first_rule(self, table: str, chain: str) -> str | None:
        """Return the first rule of a chain, ``""`` if it is empty, None if it does not exist."""
        lines = self._list(table, chain, "1")
        return None if lines is None else next((line for line in lines if line.startswith("-A ")), "")

    def _list(self, table: str, chain: str, *position: str) -> list[str] | None:
        argv = [self._iptables or base_name(self.family), "-w", str(self._lock_timeout), "-t", table, "-S", chain,
                *position]
        try:
            return run_tool(argv).stdout.split("\n")
        except ToolError as error:
            # Exit code 1 stands for a missing chain. iptables-nft 1.8.9 calls that "incompatible".
            if error.rc == 1 and ("No chain" in error.stderr or "incompatible" in error.stderr):
                return None
            raise

    def restore(self, text: str) -> None:
        """Run ``iptables-restore --noflush``, which commits each table atomically. Raises ``ToolError``."""
        # -w and the timeout must be separate arguments.
        argv = [self._restore, "-w", str(self._lock_timeout), "--noflush"]
        try:
            run_tool(argv, text)
        except ToolError as error:
            raise self._with_failed_lines(error, text) from None
        Iptables.transactions += text.count("\nCOMMIT\n")

    def _with_failed_lines(self, error: ToolError, text: str) -> ToolError:
        """Add the table and the lines that may have failed to an error."""
        if "xtables lock" in error.stderr:
            return LockError(f"{self.family}: another program held {_LOCK_FILE} for more than {self._lock_timeout} s "
                             "(lock_timeout)", error.argv, error.rc, error.stderr)
        match = _ERROR_LINE.search(error.stderr)
        line = int(match.group(1)) if match else None
        table, excerpt = _failed_lines(text.split("\n"), line)
        where = f"{self.family} table {table}" if table else self.family
        message = "\n  ".join([f"{where}: {error}", *excerpt])
        return ToolError(message, error.argv, error.rc, error.stderr, table, line, excerpt)


def tool_version(*command: str) -> tuple[str, tuple[int, ...]]:
    """Return backend and version of an ``iptables-save`` command, such as ``("nft", (1, 8, 9))``."""
    return parse_version(run_tool([*command, "--version"]).stdout)


def parse_version(text: str) -> tuple[str, tuple[int, ...]]:
    """Return backend and version from the output of ``--version`` or the first line of ``iptables-save``."""
    match = _VERSION.search(text)
    version = tuple(int(part or 0) for part in match.groups()) if match else ()
    # Versions before 1.8 do not print a backend. They are always legacy.
    return (NFT if "nf_tables" in text else LEGACY), version


def check_complete(dump: Dump, tables: Sequence[str], tool: str) -> None:
    """Raise ``SaveFormatError`` if the tool says that it cannot show one of the tables completely."""
    for notice in dump.notices:
        match = _INCOMPATIBLE.search(notice)
        if match and match.group(1) in tables:
            raise SaveFormatError(f"{tool} cannot show all rules of table {match.group(1)} ({notice}). They were "
                                  "created with nft. Remove them, or create them with iptables")


def _failed_lines(lines: Sequence[str], line: int | None) -> tuple[str, list[str]]:
    """Return the table and the numbered input lines that may have caused an error at ``line``.

    The legacy command may only report the COMMIT line, if the kernel rejected a rule. Then these are all rules with a
    target extension.
    """
    if line is None or not 0 < line <= len(lines):
        return "", []
    start = next((index for index in range(line - 1, -1, -1) if lines[index].startswith("*")), 0)
    table = lines[start][1:]
    if lines[line - 1] != "COMMIT":
        return table, [f"{line}: {lines[line - 1]}"]
    declared = {text[1:].split(" ", 1)[0] for text in lines[start:line] if text.startswith(":")}
    candidates = [f"{index + 1}: {lines[index]}" for index in range(start, line)
                  if lines[index].startswith(("-A ", "-I ", "-D "))
                  and target_of(lines[index]) not in _SIMPLE_TARGETS | declared]
    return table, candidates[:_MAX_EXCERPT_LINES]


def base_name(family: str) -> str:
    """Return ``iptables`` or ``ip6tables``."""
    return "iptables" if family == IPV4 else "ip6tables"
