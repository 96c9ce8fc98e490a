# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the constants of the type ``Code``. Each is defined in the file that reports it."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import cache
from importlib import import_module
from pathlib import Path

from ...module_utils.finding import BROKEN, DRIFT, ERROR, INFO, NOTE, UNKNOWN, WARNING, Code
from ..common.files import COLLECTION

_PLUGINS = COLLECTION / "plugins"
_PACKAGE = __name__.rsplit(".", 3)[0]
_READINESS = _PLUGINS / "module_utils/diagnosis/readiness"
#: The most severe first.
SEVERITIES = (ERROR, BROKEN, DRIFT, UNKNOWN, INFO, WARNING, NOTE)
_DEFINITION = re.compile(r"^(\w+) = Code\(", re.MULTILINE)


@cache
def audit_codes() -> Mapping[str, Code]:
    """Return the codes of audits and of ``explain`` by name, the most severe first. Reports use this order."""
    codes = sorted(_codes(False).values(), key=lambda code: SEVERITIES.index(code.severity))
    return {code.name: code for code in codes}


def readiness_codes() -> Mapping[str, Code]:
    """Return the codes of ``nftables_readiness`` by name."""
    return _codes(True)


def definitions(of_readiness: bool = False) -> Iterator[tuple[Path, Code]]:
    """Yield each code with its file, relative to ``plugins``."""
    for path in sorted(path for path in _PLUGINS.rglob("*.py") if path.is_relative_to(_READINESS) == of_readiness):
        # Importing all files would take long.
        for constant in _DEFINITION.findall(path.read_text(encoding="utf-8")):
            relative = path.relative_to(_PLUGINS)
            yield relative, getattr(import_module(".".join([_PACKAGE, *relative.with_suffix("").parts])), constant)


def _codes(of_readiness: bool) -> Mapping[str, Code]:
    codes: dict[str, Code] = {}
    for path, code in definitions(of_readiness):
        if codes.setdefault(code.name, code) is not code:
            raise ValueError(f"{path}: the code {code.name} is also defined in another place")
    return codes
