# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The guest's ``sitecustomize``. It gives the node agent code that was compiled outside of the emulator."""

from __future__ import annotations

import builtins
import marshal
import os
import zlib
from typing import Any

_FOLDER = "/usr/lib/nodenet-test/compiled"
#: The agent's files have names that begin so.
_PREFIX = "/dev/null/"
_compile = builtins.compile


def fill(agent: str) -> None:
    """Compile all files of an agent."""
    import zipfile

    os.makedirs(_FOLDER)
    with zipfile.ZipFile(agent) as archive:
        for name in archive.namelist():
            if name.endswith(".py"):
                source = archive.read(name)
                with open(_path(_PREFIX + name, source), "wb") as file:
                    marshal.dump(_compile(source, _PREFIX + name, "exec", dont_inherit=True, optimize=0), file)


def _path(name: str, source: bytes) -> str:
    return f"{_FOLDER}/{zlib.crc32(name.encode() + source)}-{len(source)}"


def _load_or_compile(source: Any, filename: Any, *arguments: Any, **options: Any) -> Any:
    if isinstance(source, bytes) and str(filename).startswith(_PREFIX) and os.path.exists(_path(filename, source)):
        with open(_path(filename, source), "rb") as file:
            return marshal.loads(file.read())
    return _compile(source, filename, *arguments, **options)


builtins.compile = _load_or_compile
