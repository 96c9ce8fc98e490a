# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the settings of a user's ``ansible.cfg`` that the scenario takes over. Molecule hides that file."""

from __future__ import annotations

import configparser
import os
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


def vault_variables(file: Path) -> dict[str, str]:
    """Return the variables of the environment for the vault passwords that a file names. Raises ``ValueError``.

    A variable that is already set wins. A password that is missing, or that needs a program or a prompt, is left out:
    Ansible would fail for it, even if nothing that runs is encrypted.
    """
    variables = {}
    for key, separator in (("vault_password_file", "\n"), ("vault_identity_list", ",")):
        sources = []
        for entry in configured_paths(file, key, separator):
            label, at, name = entry.partition("@") if separator == "," and "@" in entry else ("", "", entry)
            path = file.parent / os.path.expanduser(os.path.expandvars(name))
            if path.is_file() and path.stat().st_size and not os.access(path, os.X_OK):
                sources.append(f"{label}{at}{path}")
        if sources and f"ANSIBLE_{key.upper()}" not in os.environ:
            variables[f"ANSIBLE_{key.upper()}"] = ",".join(sources)
    return variables
