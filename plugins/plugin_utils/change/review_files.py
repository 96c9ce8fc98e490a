# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides under which names a command saves its review, and which earlier files it replaces."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Collection
from pathlib import Path
from typing import NamedTuple

from ..common.files import write_private
from ..common.report.earlier_files import remove_report
from ..common.report.results import results_folder

_CLAIMS, _WHOLE = "nodenet-review-files", "review"


class _Claim(NamedTuple):
    """One name in one directory."""

    folder: str
    name: str
    #: Whether a plan had this name before the command.
    existed: bool
    #: Whether the command is pinned to that plan, and leaves it alone.
    is_kept: bool

    @property
    def plan(self) -> str:
        return os.path.join(self.folder, f"{self.name}.json")


def claim_files(folder: str, role: str, has_several_uses: Callable[[], bool],
                pinned_plans: Callable[[], Collection[str]]) -> None:
    """Remove the files of the last review, so that a review that fails does not seem to have written them.

    Only the first call of a command for a role does anything. Needs the lock of the reviews.
    """
    claims, own = _claims(), _WHOLE if role == "node" else f"{_WHOLE}-{role}"
    known = {claim.name for claim in claims if claim.folder == folder}
    if own in known:
        return
    pinned = pinned_plans()
    for name in {own, _WHOLE if known or has_several_uses() else own} - known:
        plan = os.path.join(folder, f"{name}.json")
        claims.append(_Claim(folder, name, os.path.exists(plan), os.path.exists(plan) and plan in pinned))
    write_private(str(results_folder(_CLAIMS)), json.dumps(claims).encode())
    remove_files(folder, without=known)


def names_in(folder: str) -> list[str]:
    """Return the names of the review in a directory, the main one first; none if a pinned plan is there."""
    claims = [claim for claim in _claims() if claim.folder == folder]
    return [] if any(claim.is_kept for claim in claims) else sorted(claim.name for claim in claims)


def remove_files(folder: str, without: Collection[str] = ()) -> None:
    """Remove the review from a directory. Raises ``OSError`` and ``NewerFormatError``."""
    for name in set(names_in(folder)).difference(without):
        remove_report(Path(folder), name, keep=())
        Path(folder, f"{name}.xml").unlink(missing_ok=True)


def is_replaced(plan: str) -> bool:
    """Return whether this command has removed the plan that an earlier one has saved under this absolute path."""
    return any(claim.plan == plan and claim.existed and names_in(claim.folder) for claim in _claims())


def _claims() -> list[_Claim]:
    path = results_folder(_CLAIMS)
    return list(map(_Claim._make, json.loads(path.read_bytes()))) if path.exists() else []
