# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and writes the files of results."""

from __future__ import annotations

import fcntl
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from .....module_utils.agent.commit_confirm.guard import format_time
from .....module_utils.stored.format import NewerFormatError, StateError
from .....module_utils.stored.formats import WRITE_RESULT
from ....common.files import make_report_folder, write_private
from .content import SavedResult
from .markdown import RUNS, own_name

_LAST = "result"
_SUFFIXES = ("json", "md")
#: So many own results stay although no node can undo their runs. A node remembers as many runs.
_KEPT = 20


@contextmanager
def folder_lock(folder: str) -> Iterator[None]:
    """Create a folder, and let one process at a time change its files. Raises ``OSError``."""
    make_report_folder(folder)
    lock = os.open(folder, os.O_RDONLY)
    try:
        # NFS cannot lock a directory.
        with suppress(OSError):
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield
    finally:
        os.close(lock)


def aside_of(path: Path) -> Path:
    """Return where :func:`set_aside` puts a file."""
    return path.with_name(f".outdated-{path.name}")


def set_aside(path: Path) -> None:
    """Hide a file that cannot be brought up to date. A full disk allows that. In a read-only directory, empty it."""
    try:
        path.replace(aside_of(path))
    except OSError:
        with suppress(OSError):
            os.truncate(path, 0)


def last_result(folder: str) -> SavedResult | None:
    """Return the result of the last command; None if there is none. Raises ``NewerFormatError``."""
    last = Path(folder, f"{_LAST}.json")
    if last.exists():
        return _read(last) or _of_own_files(folder)
    if not aside_of(last).exists():
        return None
    # What has followed the result that was set aside is unknown, so it does not count as complete.
    known = _read(aside_of(last)) or _of_own_files(folder) or SavedResult(None, None)
    return SavedResult(None, None, known.sequence, format_time(aside_of(last).stat().st_ctime),
                       reason="The result of this command could not be saved.", guards=known.guards,
                       earlier=[replace(known, earlier=(), guards=()), *known.earlier])


def _of_own_files(folder: str) -> SavedResult | None:
    """Return the newest own result, with those that it refers to. A damaged file must not stop a rollback."""
    newest = next(filter(None, map(_read, _own_files(folder))), None)
    if newest is None:
        return None
    others = filter(None, (_read(Path(folder, f"{own_name(run_id)}.json")) for run_id in newest.refers_to))
    return replace(newest, refers_to=(), earlier=[
        *newest.earlier, *(replace(saved, earlier=(), refers_to=(), guards=()) for saved in others)])


def _read(path: Path) -> SavedResult | None:
    try:
        return SavedResult.of_data(WRITE_RESULT.read(json.loads(path.read_bytes()), str(path)))
    except NewerFormatError:
        raise
    except (OSError, ValueError, KeyError, TypeError, AttributeError, StateError):
        return None


def save_result(folder: str, result: SavedResult, markdown_of: Callable[[SavedResult], str], names: Sequence[str],
                has_written: bool) -> str:
    """Write the files, and return the path of the Markdown. Raises ``OSError``.

    ``names``: the ids under which the command keeps its own result, if it ``has_written`` something or may have.
    """
    def write(saved: SavedResult, *paths: str) -> None:
        data = json.dumps(WRITE_RESULT.stamp(saved.as_data()), indent=1)
        for suffix, content in zip(_SUFFIXES, (data, markdown_of(saved))):
            for path in paths:
                write_private(f"{path}.{suffix}", content.encode())

    own, last = [os.path.join(folder, own_name(name)) for name in names], os.path.join(folder, _LAST)
    if has_written:
        make_report_folder(os.path.join(folder, RUNS))
        write(result.alone(), *own)
    write(result, last)
    _remove(aside_of(Path(f"{last}.json")))
    if result.ended:
        for path in () if has_written else own:
            _remove(Path(f"{path}.json"))
        _remove_old(folder, result)
    return f"{last}.md"


def remove_last_result(folder: str) -> None:
    """Remove the files that a command could not replace. The next one still learns from them what can be undone."""
    for suffix in _SUFFIXES:
        set_aside(Path(folder, f"{_LAST}.{suffix}"))


def last_files(folder: str) -> dict[str, bytes]:
    """Return the files of the last result by their suffix."""
    with suppress(OSError):
        return {suffix: Path(folder, f"{_LAST}.{suffix}").read_bytes() for suffix in _SUFFIXES}
    return {}


def restore_last_files(folder: str, contents: Mapping[str, bytes]) -> None:
    """Put back what :func:`last_files` has returned. Raises ``OSError``."""
    if not contents:
        _remove(Path(folder, f"{_LAST}.json"))
    for suffix, content in contents.items():
        write_private(os.path.join(folder, f"{_LAST}.{suffix}"), content)


def _remove_old(folder: str, result: SavedResult) -> None:
    needed = {Path(folder, f"{own_name(run_id)}.json")
              for saved in (result, *result.earlier) for run_id in saved.run_ids}
    for path in _own_files(folder)[_KEPT:]:
        if path not in needed:
            _remove(path)


def _own_files(folder: str) -> list[Path]:
    """Return the newest first. Those of older releases have only the time at the start of their id."""
    files = Path(folder).glob(f"{own_name('[0-9]*Z-*')}.json")
    return sorted(files, key=lambda path: (_sequence_in(path), path), reverse=True)


def _sequence_in(path: Path) -> int:
    """Read only the start of a file. One of an older release can have many megabytes."""
    with suppress(OSError), path.open("rb") as file:
        if match := re.search(rb'"sequence": (\d+)', file.read(200)):
            return int(match[1])
    return 0


def _remove(path: Path) -> None:
    for file in (path, path.with_suffix(".md")):
        file.unlink(missing_ok=True)
