# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the settings of a user's ``ansible.cfg`` that the scenario takes over. Molecule hides that file."""

from __future__ import annotations

import configparser
from pathlib import Path


def configured_paths(file: Path | None, key: str, separator: str) -> list[str]:
    """Return the paths in a setting of the section defaults, as they are written. Raises ``ValueError``."""
    parser = configparser.ConfigParser(inline_comment_prefixes=(";",), interpolation=None)
    try:
        parser.read(file or [], encoding="utf-8")
    except configparser.Error as error:
        raise ValueError(f"cannot read {file}: {error}") from None
    paths = parser.get("defaults", key, fallback="").strip("\"'").split(separator)
    return [path.strip() for path in paths if path.strip()]
