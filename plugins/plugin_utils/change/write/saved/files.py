# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and writes the files of results."""

from __future__ import annotations

import fcntl
import json
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from .....module_utils.stored.format import NewerFormatError, StateError
from .....module_utils.stored.formats import WRITE_RESULT
from ....common.files import make_report_folder, write_private
from .content import SavedResult
from .markdown import RUNS, own_name

_LAST = "result"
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


def last_result(folder: str) -> SavedResult | None:
    """Return the result of the last command; None if there is none. Raises ``NewerFormatError``.

    A damaged file must not stop a rollback, so the newest own result takes its place.
    """
    last = Path(folder, f"{_LAST}.json")
    candidates = [last, *_own_files(folder)] if last.exists() else []
    return next(filter(None, map(_read, candidates)), None)


def _read(path: Path) -> SavedResult | None:
    try:
        return SavedResult.of_data(WRITE_RESULT.read(json.loads(path.read_bytes()), str(path)))
    except NewerFormatError:
        raise
    except (OSError, ValueError, KeyError, TypeError, AttributeError, StateError):
        return None


def save_result(folder: str, result: SavedResult, markdown: str, names: Sequence[str], has_written: bool) -> str:
    """Write the files, and return the path of the Markdown. Raises ``OSError``.

    ``names``: the ids under which the command keeps its own result, if it ``has_written`` something or may have.
    """
    data = json.dumps(WRITE_RESULT.stamp(result.as_data()), indent=1).encode()
    contents = {"json": data, "md": markdown.encode()}
    own = [os.path.join(folder, own_name(name)) for name in names]
    if has_written:
        make_report_folder(os.path.join(folder, RUNS))
    for path in (*(own if has_written else ()), os.path.join(folder, _LAST)):
        for suffix, content in contents.items():
            write_private(f"{path}.{suffix}", content)
    if result.ended:
        for path in () if has_written else own:
            _remove(Path(f"{path}.json"))
        _remove_old(folder, result)
    return os.path.join(folder, f"{_LAST}.md")


def _remove_old(folder: str, result: SavedResult) -> None:
    needed = {Path(folder, f"{own_name(run_id)}.json")
              for saved in (result, *result.earlier) for run_id in saved.run_ids}
    for path in _own_files(folder)[_KEPT:]:
        if path not in needed:
            _remove(path)


def _own_files(folder: str) -> list[Path]:
    """Return the newest first. An id begins with its time."""
    return sorted(Path(folder).glob(f"{own_name('[0-9]*Z-*')}.json"), reverse=True)


def _remove(path: Path) -> None:
    for file in (path, path.with_suffix(".md")):
        file.unlink(missing_ok=True)
