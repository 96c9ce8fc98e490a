# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the objects of a snapshot the fields that version 4 had, for the checksum in an older plan."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any


def as_version_4(items: Iterable[Any]) -> list[Any]:
    """Return the items of a current snapshot without the later fields."""
    return [{**item, "spec": {key: value for key, value in item["spec"].items() if key != "nftablesMarkMask"}}
            if item["kind"] == "FelixConfiguration" and isinstance(item.get("spec"), dict) else item for item in items]
