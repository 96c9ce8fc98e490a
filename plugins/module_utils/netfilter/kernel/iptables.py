# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run the iptables commands. All iptables processes are started here.

A failed read is always an error and never treated as an empty state. Neither is a read without any output, unless the
kernel confirms that there is nothing to print. If ``iptables-save`` cannot show a table because ``nft`` has added a
rule to it, the table is read chain by chain.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from functools import partial

from ..backend_names import LEGACY, NFT
from ..errors import BusyError, LockError, SaveFormatError, SilentToolError, ToolError, ToolTimeoutError
from ..model import IPTABLES_TABLES, IPV4
from ..nftables.model import NFT_FAMILIES
from ..rules.save_format import Dump, chain_lines
from ..rules.text import target_of
from . import shared_reads
from .busy import contention
from .busy.scope import Scope
from .busy.tool_input import parse_restore_input
from .native_edits import delete_rules, split_input
from .native_rules import (
    CHAIN_PREFIXES,
    chain_policies,
    has_chain,
    has_native_base_chain,
    has_native_rule,
    native_chains,
)
from .native_text import corrected, rules_by_handle, with_placeholders
from .netlink import is_dormant
from .process import ToolResult, run_tool
from .repetition import attempts
from .table_names import legacy_tables, nft_tables_with_chains

_LOCK_FILE = "/run/xtables.lock"
_ERROR_LINE = re.compile(r"line:? (\d+)")
_BASE_CHAINS_NOTICE = re.compile(r"Table `(\w+)' contains incompatible base-chains")
_INCOMPATIBLE = re.compile(r"[Tt]able `?(\w+)'? is incompatible")
#: Errors of the nft commands for a chain that they cannot show. Version 1.8.9 also calls a missing chain incompatible.
_NOT_SHOWN = re.compile("is incompatible|Parsing nftables rule failed|No chain")
_SET_IS_GONE = re.compile(r"Set with index \d+ in kernel doesn't exist")
#: How many chains one process lists. Its run time grows with the square of their number.
_LISTED_AT_ONCE = 500
_VERSION = re.compile(r"v(\d+)\.(\d+)(?:\.(\d+))?")
_SIMPLE_TARGETS = frozenset({"ACCEPT", "DROP", "RETURN", ""})
_MAX_EXCERPT_LINES = 20
#: How often ``iptables-save`` may print nothing. Another program can create the first table just after a read.
_EMPTY_SAVES = 3


class Iptables:
    """The iptables commands of one address family and backend."""

    #: How many tables this process has changed. With nft, each change of a table is one transaction.
    transactions = 0
    #: The tables that saved files lack, although the node may have them.
    unsaved_tables: Sequence[str] = ()

    def __init__(self, family: str, backend: str, paths: tuple[str, str, str | None], version: tuple[int, ...],
                 lock_timeout: int) -> None:
        """``paths`` are those of ``iptables-save``, ``iptables-restore`` and ``iptables``, if the latter exists."""
        self.family = family
        self.backend = backend
        self.version = version
        self._save, self._restore, self._iptables = paths
        self._lock_timeout = lock_timeout
        #: Table and name of the chains that the commands could not show in the last :meth:`save`.
        self._not_shown: list[tuple[str, str]] = []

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
        """Read all rules. Raises ``NetfilterError`` if one of ``tables`` cannot be read.

        Chains with rules that only ``nft`` can show have placeholders; see ``native_rules.py``.
        """
        if self.backend == NFT:
            dump, not_shown = shared_reads.rules(self._save, self._save_nft)
            self._not_shown = list(not_shown)
        else:
            dump = self._save_shown() or self._save_by_table()
        self.check(dump, tables)
        return dump

    def _save_nft(self) -> tuple[Dump, Sequence[tuple[str, str]]]:
        self._not_shown = []
        return self._with_native_rules(self._save_shown() or self._save_by_table()), self._not_shown

    def _with_native_rules(self, dump: Dump) -> Dump:
        """Replace the native rules that the commands have printed, because their texts can be wrong."""
        listings = {block.partition("\n")[0]: block for block in ("\n" + dump.text).split("\n*")}
        tables = [table for table in IPTABLES_TABLES if table in listings]
        chains = [(table, chain) for table in tables
                  for chain in native_chains(self.family, table, listings[table], self.version)
                  if (table, chain) not in self._not_shown]
        native = {table for table, _chain in chains} | {name for name in tables if is_dormant(self.family, name)}
        if not native:
            return dump
        self._not_shown += chains
        return Dump(with_placeholders(self.family, dump, chains, self.version), dump.notices,
                    native | dump.native_tables)

    def _read(self, argv: Sequence[str], tables: Sequence[str], chains: Sequence[str] | None = None,
              text: str | None = None) -> ToolResult:
        """Run a command that lists these tables, or only some chains of them."""
        if self.backend != NFT:
            return _read_legacy(argv, text)
        return contention.read(argv, text, [Scope(NFT_FAMILIES[self.family], table, chains)
                                            for table in tables])

    def _save_shown(self, table: str = "") -> Dump | None:
        """Run ``iptables-save``. Return None if it cannot show a table that can be read chain by chain."""
        can_read_chains = self.backend == NFT and bool(self._restore)
        try:
            result = self._run_save(["-t", table], [table]) if table else self._run_save([], IPTABLES_TABLES)
        except ToolError as error:
            if can_read_chains and _NOT_SHOWN.search(error.stderr):
                return None
            raise
        dump = Dump(result.stdout, (line.lstrip("# ") for line in result.stderr.splitlines() if line.strip()))
        if self.backend == NFT:
            dump = self._without_false_notices(dump)
        return None if can_read_chains and dump.native_tables else dump

    def _run_save(self, options: Sequence[str], tables: Sequence[str]) -> ToolResult:
        """Run ``iptables-save`` for these tables. It may print nothing only if the kernel has none of them."""
        argv = [self._save, *options]
        for _attempt in range(_EMPTY_SAVES):
            result = self._read(argv, tables)
            if result.stdout.strip() or _INCOMPATIBLE.search(result.stderr):
                return result
            existing = (nft_tables_with_chains(self.family, tables) if self.backend == NFT
                        else legacy_tables(self.family))
            if not existing:
                return result
        raise SilentToolError(argv, f"table {existing[0]}, which the kernel has")

    def _without_false_notices(self, dump: Dump) -> Dump:
        """Remove the notices about native base chains that the kernel does not have.

        ``iptables-save`` 1.8.9 starts again if another program writes during its read. It can then print this notice
        together with a complete table. Reading that table chain by chain would be slow, and not atomic.
        """
        for notice in dump.notices:
            match = _BASE_CHAINS_NOTICE.match(notice)
            if match and not has_native_base_chain(self.family, match[1]):
                others = [text for text in dump.notices if text != notice]
                dump = Dump(dump.text.replace(f"# {notice}\n", "", 1), others)
        return dump

    def _save_by_table(self) -> Dump:
        return Dump.joined([self._save_shown(table) or self._save_by_chain(table)
                            for table in IPTABLES_TABLES if chain_policies(self.family, table)])

    def _save_by_chain(self, table: str) -> Dump:
        policies = chain_policies(self.family, table)
        # iptables cannot name other chains, so they are not ours.
        names = sorted(name for name in policies if re.fullmatch(r"[^\s\"'!-][^\s\"']{0,27}", name))
        text = "".join(self._list_chains(table, names[start:start + _LISTED_AT_ONCE])
                       for start in range(0, len(names), _LISTED_AT_ONCE))
        declarations = "".join(f":{name} {policies[name]} [0:0]\n" for name in names)
        return Dump(f"*{table}\n{declarations}{text}COMMIT\n", native_tables=[table])

    def _list_chains(self, table: str, chains: Sequence[str]) -> str:
        """Return the rules of chains as ``iptables-save`` would."""
        try:
            # This input changes nothing. One process for each chain would take minutes on a large node.
            listing = self._read([self._restore, "--noflush"], [table], chains,
                                 "".join([f"*{table}\n", *(f"-S {chain}\n" for chain in chains), "COMMIT\n"])).stdout
        except ToolError as error:
            if not _NOT_SHOWN.search(error.stderr):
                raise
            if len(chains) > 1:
                half = len(chains) // 2
                return self._list_chains(table, chains[:half]) + self._list_chains(table, chains[half:])
            self._not_shown.append((table, chains[0]))
            # Another program may have just deleted the chain.
            return chain_lines(chains[0], self._read_from_kernel(table, chains[0]) or ())
        text, declared = re.subn(r"(?m)^-[NP] \S+(?: ACCEPT| DROP)?\n", "", listing)
        if declared != len(chains):
            raise SaveFormatError(f"{self.family}: {os.path.basename(self._restore)} has listed {declared} of "
                                  f"{len(chains)} chains of table {table}, which iptables-save cannot show")
        return text

    def check(self, dump: Dump, tables: Sequence[str]) -> None:
        """Raise ``SaveFormatError`` if a result of :meth:`save` does not have one of ``tables`` completely."""
        check_complete(dump, tables, f"{self.family}: {os.path.basename(self._save)}")

    @property
    def can_list_chains(self) -> bool:
        """True if :meth:`rules_of` is available."""
        return self._iptables is not None

    def rules_of(self, table: str, chain: str) -> list[str] | None:
        """Return the rules of one chain, None if it does not exist. Much faster than :meth:`save` on a large node."""
        return self._list(table, chain)

    def first_rule(self, table: str, chain: str) -> str | None:
        """Return the first rule of a chain, ``""`` if it is empty, None if it does not exist."""
        rules = self._list(table, chain, "1")
        return None if rules is None else next(iter(rules), "")

    def _list(self, table: str, chain: str, *position: str) -> list[str] | None:
        argv = [self._iptables or base_name(self.family), "-w", str(self._lock_timeout), "-t", table, "-S", chain,
                *position]
        try:
            listing = self._read(argv, [table], [chain]).stdout
        except ToolError as error:
            if not _NOT_SHOWN.search(error.stderr):
                raise
            return self._read_from_kernel(table, chain) if self.backend == NFT else None
        if not listing.strip():
            if not position:
                raise SilentToolError(argv, f"chain {chain} or an error")
            # The chain may be empty. A listing of all its rules begins with its name.
            return [] if self._is_empty_in_kernel(table, chain) else self._list(table, chain)
        start = f"-A {chain} "
        rules = [line[len(start):] for line in listing.split("\n") if line.startswith(start)]
        is_suspect = (table, chain) in self._not_shown or not chain.startswith(CHAIN_PREFIXES)
        if self.backend == NFT and is_suspect and not position and has_native_rule(
                self.family, table, chain, self.version):
            return corrected(self.family, table, chain, rules, self.version)
        return rules

    def _is_empty_in_kernel(self, table: str, chain: str) -> bool:
        """Return True if the kernel confirms that a chain exists without rules. That is faster than a command."""
        return self.backend == NFT and self._read_from_kernel(table, chain) == []

    def _read_from_kernel(self, table: str, chain: str) -> list[str] | None:
        rules = list(rules_by_handle(self.family, table, chain).values())
        return rules if rules or has_chain(self.family, table, chain) else None

    def restore(self, text: str) -> None:
        """Run ``iptables-restore --noflush``, which commits each table atomically. Raises ``ToolError``."""
        # -w and the timeout must be separate arguments.
        argv = [self._restore, "-w", str(self._lock_timeout), "--noflush"]
        delete_before, text, delete_after = split_input(self.family, text, self._not_shown)
        delete_rules(self.family, delete_before)
        transactions = text.count("\nCOMMIT\n")
        try:
            if self.backend == NFT:
                transactions = contention.write(argv, text, partial(parse_restore_input, NFT_FAMILIES[self.family]),
                                                transactions)
            else:
                run_tool(argv, text)
        except (ToolTimeoutError, BusyError):
            raise
        except ToolError as error:
            raise self._with_failed_lines(error, text) from None
        Iptables.transactions += transactions
        delete_rules(self.family, delete_after)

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


def _read_legacy(argv: Sequence[str], text: str | None) -> ToolResult:
    """Run a legacy command that lists rules. It fails if the ipset of a rule is destroyed before that is printed."""
    for _attempt in attempts():
        try:
            return run_tool(argv, text)
        except ToolError as error:
            if not _SET_IS_GONE.search(error.stderr):
                raise
            failure = error
    raise failure


def tool_version(*command: str) -> tuple[str, tuple[int, ...]]:
    """Return backend and version of an ``iptables-save`` command, such as ``("nft", (1, 8, 9))``."""
    argv = [*command, "--version"]
    text = run_tool(argv).stdout
    if not text.strip():
        raise SilentToolError(argv, "its version")
    return parse_version(text)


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
            raise SaveFormatError(f"{tool} cannot show table {match.group(1)}, because nft or a VPN has added rules to "
                                  f"it ({notice}). Use metal.nodenet.collect, which reads such a table, or also save "
                                  "the output of nft list ruleset")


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
