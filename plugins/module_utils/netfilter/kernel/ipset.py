# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run the ``ipset`` command.

Only the requested sets are listed. Listing all would fail if a foreign set has a type that the command does not know.
If the command prints no set at all, the kernel is asked whether there is none.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from ...messages import short_repr
from ..errors import SaveFormatError, SilentToolError, ToolError, ToolTimeoutError
from ..model import NOMATCH, CurrentSet
from .process import find_tool, run_tool
from .set_revisions import PORTABLE_REVISIONS, create_portable_set, newest_revision
from .without_commands import sets_in_kernel

_ERROR_LINE = re.compile(r"[Ee]rror in line (\d+)")
_MAXELEM = re.compile(r"\bmaxelem ([0-9]{1,10})\b")
_FAMILY = re.compile(r"\bfamily (\w+)")
_NETMASK = re.compile(r"\bnetmask ([0-9]{1,3})\b")
_CREATION = re.compile(r"(?m)^create (\S+) (\S+) family (inet6?) maxelem ([0-9]+)$")
#: The types that this collection writes.
_OWN_TYPES = ("hash:net", "hash:ip")
_is_address = re.compile(r"[0-9a-fA-F.:]+(?:/[0-9]+)?").fullmatch
_is_number = re.compile(r"[0-9]{1,10}").fullmatch
_UNREADABLE = "not supported by userspace"
_IN_USE = "in use by a kernel component"
#: Seconds to wait between attempts to delete a set that the kernel still uses.
_RETRY_DELAYS = (0.01, 0.05, 0.1, 0.2, 0.5, 1.0)

_Content = TypeVar("_Content")


class Ipset:
    """The ``ipset`` command of this node."""

    def __init__(self, path: str = "") -> None:
        self._path = path or find_tool("ipset")

    @property
    def is_installed(self) -> bool:
        """Whether there is a command to run."""
        return self._path is not None

    def read(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        """Return those of the named sets that exist. Raises ``ToolError``.

        If the command is not installed, this is an error only if ``needed`` is True.
        """
        requested = list(names)
        if not requested or (self._path is None and not needed):
            return {}
        return self._read_each(self._existing(requested), self._read_set)

    def read_all(self) -> dict[str, CurrentSet]:
        """Return all sets, without the number of references. Raises ``ToolError``."""
        if self._path is None:
            return {}
        try:
            return parse_save(self._run(["save"])) or self._read_each(sets_in_kernel(), self._read_set)
        except ToolTimeoutError:
            raise
        except (ToolError, SaveFormatError):
            # A set has a type that the command does not know.
            return self._read_each(self.names(), self._read_set)

    def names(self) -> list[str]:
        """Return the names of all sets. Raises ``ToolError``."""
        return self._run(["list", "-name"]).split() or list(sets_in_kernel())

    def read_one(self, name: str) -> CurrentSet | None:
        """Return what :meth:`read_all` has for one of these names."""
        try:
            return parse_save(self._print_set("save", name)).get(name)
        except ToolTimeoutError:
            raise
        except (ToolError, SaveFormatError):
            return self._read_each([name], self._read_set).get(name)

    def restore(self, text: str) -> None:
        """Execute commands in order. The first error stops it, and earlier changes stay. Raises ``ToolError``.

        No set is created in a newer revision than the portable one, not even for a moment.
        """
        start = 0
        for creation in _CREATION.finditer(text):
            name, set_type, family, maxelem = creation.groups()
            try:
                if self._is_too_new(set_type, family):
                    self._restore_part(text, start, creation.start())
                    create_portable_set(name, set_type, family, int(maxelem))
                    start = creation.end()
            except OSError as error:
                raise ToolError(f"the kernel has refused '{creation[0]}': {error}", ["ipset", "restore"]) from None
        self._restore_part(text, start, len(text))

    def _restore_part(self, text: str, start: int, end: int) -> None:
        if not text[start:end].strip():
            return
        try:
            # The empty lines keep the line numbers in errors.
            self._run(["restore"], "\n" * text.count("\n", 0, start) + text[start:end])
        except ToolTimeoutError:
            raise
        except ToolError as error:
            raise _with_failed_line(error, text) from None

    def _is_too_new(self, set_type: str, family: str) -> bool:
        """Return whether the command would choose a newer revision than the portable one. Raises ``OSError``."""
        portable = PORTABLE_REVISIONS.get(set_type)
        if portable is None or newest_revision(set_type, family) <= portable:
            return False
        known = re.findall(rf"(?m)^\s+{set_type}\s+([0-9]+)\s", self._run(["help"]))
        return not known or max(map(int, known)) > portable

    def destroy(self, name: str) -> None:
        """Delete a set. Retries, because the kernel releases a set shortly after the last rule that used it."""
        for delay in _RETRY_DELAYS:
            try:
                self._run(["destroy", name])
                return
            except ToolError as error:
                if _IN_USE not in error.stderr:
                    raise
            time.sleep(delay)
        self._run(["destroy", name])

    def _existing(self, names: Sequence[str]) -> list[str]:
        existing = set(self.names())
        return [name for name in names if name in existing]

    def _read_each(self, names: Iterable[str], read: Callable[[str], _Content]) -> dict[str, _Content]:
        """Return what a function reads of each set, without the sets that another program destroys meanwhile."""
        contents = {}
        for name in names:
            try:
                contents[name] = read(name)
            except ToolError as error:
                if isinstance(error, ToolTimeoutError) or self._existing([name]):
                    raise
        return contents

    def _read_set(self, name: str) -> CurrentSet:
        try:
            return parse_list(self._print_set("list", name))
        except ToolError as error:
            if _UNREADABLE in error.stderr:
                return CurrentSet("", "", 0, frozenset(), unreadable=error.stderr)
            raise

    def _print_set(self, command: str, name: str) -> str:
        text = self._run([command, name])
        if not text.strip():
            raise SilentToolError([self._path or "ipset", command, name], "the set or an error")
        return text

    def _run(self, arguments: Sequence[str], text: str | None = None) -> str:
        argv = [self._path or "ipset", *arguments]
        if self._path is None:
            raise ToolError("no ipset on this node: install the ipset package", argv)
        return run_tool(argv, text).stdout


def parse_list(text: str) -> CurrentSet:
    """Parse the output of ``ipset list NAME``. Raises ``ToolError``."""
    head, _members, tail = text.partition("\nMembers:\n")
    fields = dict(line.split(": ", 1) for line in head.split("\n") if ": " in line)
    header = fields.get("Header", "")
    maxelem, family = _MAXELEM.search(header), _FAMILY.search(header)
    references = fields.get("References", "0")
    set_type = fields.get("Type", "")
    members = frozenset(line.split(" ", 1)[0] for line in tail.split("\n") if line)
    # Members of other types may look different. They are never written.
    invalid = next((member for member in members if not _is_address(member)), "") if set_type in _OWN_TYPES else ""
    exceptions = tuple(line.split(" ", 1)[0] for line in tail.split("\n") if _is_exception(line))
    if invalid or not _is_number(references):
        raise ToolError(f"the output of ipset list for set {short_repr(fields.get('Name', ''))} contains an unexpected "
                        f"value: {short_repr(invalid or references)}", ["ipset", "list"])
    return CurrentSet(set_type, family.group(1) if family else "", int(maxelem.group(1)) if maxelem else 0,
                      members, int(references), exceptions=exceptions)


def _is_exception(line: str) -> bool:
    """Return whether a member has the flag ``nomatch``. Its comment may have that word, too."""
    return NOMATCH in line and NOMATCH in re.sub(r'"[^"]*"', "", line)


def parse_save(text: str) -> dict[str, CurrentSet]:
    """Parse the output of ``ipset save``, which does not tell how many rules use a set. Raises ``SaveFormatError``."""
    options: dict[str, str] = {}
    members: dict[str, set[str]] = {}
    exceptions: dict[str, list[str]] = {}
    for line in filter(str.strip, text.splitlines()):
        command, name, rest = (*line.split(" ", 2), "", "")[:3]
        if command not in ("create", "add") or not rest:
            raise SaveFormatError(f"not a line of ipset save: {short_repr(line)}")
        if command == "create":
            options[name] = rest
        else:
            members.setdefault(name, set()).add(rest.split(" ", 1)[0])
            if _is_exception(rest):
                exceptions.setdefault(name, []).append(rest.split(" ", 1)[0])
    sets = {}
    for name, text_of_set in options.items():
        maxelem, family = _MAXELEM.search(text_of_set), _FAMILY.search(text_of_set)
        netmask = _NETMASK.search(text_of_set)
        sets[name] = CurrentSet(text_of_set.split(" ", 1)[0], family.group(1) if family else "",
                                int(maxelem.group(1)) if maxelem else 0, frozenset(members.get(name, ())),
                                exceptions=tuple(exceptions.get(name, ())), netmask=int(netmask[1]) if netmask else 0)
    return sets


def _with_failed_line(error: ToolError, text: str) -> ToolError:
    """Add the line of the input that failed to an error."""
    match = _ERROR_LINE.search(error.stderr)
    lines = text.splitlines()
    line = int(match.group(1)) if match else None
    excerpt = [f"{line}: {lines[line - 1]}"] if line and 0 < line <= len(lines) else []
    return ToolError("\n  ".join([str(error), *excerpt]), error.argv, error.rc, error.stderr, "", line, excerpt)
