# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the modules of one execution share what they read, as long as another read would give the same.

Each module reads the node and the cluster file by itself. On a large node, ``iptables-save`` takes seconds, and so does
parsing its output or that file. To find the pods means to enter each network namespace.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from .netlink import nft_generation
from .process import BorrowedTool

_Output = TypeVar("_Output")

#: The last output by subject and path of a command, with the conditions of its run. None unless sharing is enabled.
_outputs: dict[tuple[str, str], tuple[object, Any] | None] | None = None
#: The parsed files by their content, in the order of their last use.
_parsed: dict[bytes, Any] = {}
#: A review compares the input of two runs.
_MOST_PARSED = 2
#: What an execution that changes nothing has read, by subject and network namespace. None in any other.
_seen: dict[tuple[str, int], Any] | None = None


@contextmanager
def enabled() -> Iterator[None]:
    """Share outputs within this block. It must stay in one network namespace."""
    global _outputs  # pylint: disable=global-statement
    _outputs = {}
    try:
        yield
    finally:
        _outputs = None
        _parsed.clear()


@contextmanager
def only_looking() -> Iterator[None]:
    """Share also what has no sign of a change, such as routes and pods. This block must not change the node."""
    global _seen  # pylint: disable=global-statement
    _seen = {}
    try:
        yield
    finally:
        _seen = None


def seen(subject: str, read: Callable[[], _Output], is_stale: bool = False) -> _Output:
    """Return what this look has read before, unless the caller knows it to be stale. Nobody may change the result."""
    if _seen is None:
        return read()
    key = subject, os.stat("/proc/thread-self/ns/net").st_ino
    if is_stale or key not in _seen:
        _seen[key] = read()
    result: _Output = _seen[key]
    return result


def parsed(content: bytes, parse: Callable[[], _Output]) -> _Output:
    """Return what a file has. Nobody may change the result."""
    if _outputs is None:
        return parse()
    if content not in _parsed and len(_parsed) == _MOST_PARSED:
        del _parsed[next(iter(_parsed))]
    result: _Output = _parsed.pop(content) if content in _parsed else parse()
    _parsed[content] = result
    return result


def version(path: str, read: Callable[[str], _Output]) -> _Output:
    """Return the version of a command. It is read again after a package or an alternative has replaced the file."""
    return _shared("version", path, lambda: _file_identity(path), lambda: read(path))


def rules(path: str, read: Callable[[], _Output], subject: str = "rules") -> _Output:
    """Return the rules that a command reads from nftables. They are read again after a transaction of any program."""
    return _shared(subject, path, lambda: (_file_identity(path), nft_generation()), read)


def _shared(subject: str, path: str, conditions: Callable[[], object], read: Callable[[], _Output]) -> _Output:
    outputs, key = _outputs, (subject, path)
    # The path of a borrowed command names another file.
    if outputs is None or isinstance(path, BorrowedTool):
        return read()
    try:
        # They are taken before the read, so a change during the read counts, too.
        current = conditions()
    except (OSError, LookupError):
        return read()
    last: tuple[object, _Output] | None = outputs.get(key)
    if last is None or last[0] != current:
        # The old rules must not stay in memory during the read.
        last = outputs[key] = None
        last = outputs[key] = current, read()
    return last[1]


def _file_identity(path: str) -> tuple[int, int, int]:
    status = os.stat(path)
    return status.st_dev, status.st_ino, status.st_ctime_ns
