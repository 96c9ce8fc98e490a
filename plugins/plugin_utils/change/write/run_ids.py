# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ids of runs and commands."""

from __future__ import annotations

import secrets
from datetime import datetime, timezone

_ID_TIME = "%Y%m%dT%H%M%SZ"


def new_run_id() -> str:
    """Return an id that begins with the time of the controller."""
    return f"{datetime.now(timezone.utc):{_ID_TIME}}-{secrets.randbelow(10**6):06}"


def time_in(run_id: str) -> float:
    """Return the time in an id of ``new_run_id``; 0 for another id."""
    try:
        return datetime.strptime(run_id.partition("-")[0], _ID_TIME).replace(tzinfo=timezone.utc).timestamp()
    except ValueError:
        return 0
