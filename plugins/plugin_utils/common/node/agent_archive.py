# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds the archive of the code for nodes. Modules run from it, and as a zip application it is the node agent."""

from __future__ import annotations

import base64
import functools
import hashlib
import io
import json
import marshal
import os
import zipfile
import zlib
from collections.abc import Iterator

from ....module_utils.code_archive import PACKAGE
from ....module_utils.stored.formats import AGENT_FORMATS, AGENT_MANIFEST
from ..code_cache import cached_bytes
from ..files import COLLECTION
from ..run_store import once_per_run

_PLUGINS = str(COLLECTION / "plugins")
#: Operators start the agent with ``python3``, which may be older than the Python of the modules and units.
_MAIN = b"""import os
import sys

if sys.version_info < (3, 9):
    for minor in range(20, 8, -1):
        for folder in os.get_exec_path() + ["/usr/local/bin"]:
            python = os.path.join(folder, "python3.%d" % minor)
            if os.path.isabs(python) and os.access(python, os.X_OK):
                os.execv(python, [python] + sys.argv)
    sys.exit("The node agent needs Python 3.9 or newer, but %s is %s" % (sys.executable, sys.version.split()[0]))

from nodenet.module_utils.code_archive import CodeArchive
from nodenet.module_utils.kept_code import read_bytecode

with open(__loader__.archive, "rb") as file:
    archive = CodeArchive(file.read())
archive.bytecode.update(read_bytecode(archive.sha256))
archive.install()

from nodenet.module_utils.commands.cli import main

sys.exit(main())
"""
_SHEBANG = b"#!/usr/bin/env python3\n"
_EPOCH = (1980, 1, 1, 0, 0, 0)


@functools.lru_cache(maxsize=1)
def agent_archive() -> tuple[bytes, str]:
    """Return the archive and its SHA-256. They depend only on the code: files are sorted and have no timestamps.

    The files are not compressed, because that is quicker, and the archive becomes smaller if it is compressed whole.
    """
    files = sorted(_files())
    with open(__file__, "rb") as this_file:
        # Later versions of marshal's format depend on reference counts.
        data = cached_bytes("archive", marshal.dumps([this_file.read(), files], 2), lambda: _packed(files))
    return data, hashlib.sha256(data).hexdigest()


def _packed(files: list[tuple[str, bytes]]) -> bytes:
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, data in files:
            entry = zipfile.ZipInfo(name, _EPOCH)
            entry.external_attr = 0o644 << 16
            archive.writestr(entry, data)
    return _SHEBANG + out.getvalue()


def archive_sha256() -> str:
    """Return the hash of the archive of this run. All its tasks use one archive, even if a file is edited meanwhile."""
    return once_per_run("code hash", (), lambda _name: _of_run()[1])


def archive_as_text() -> str:
    """Return the archive of this run in the form for the module ``_run_code``."""
    def as_text(_name: str) -> str:
        data, sha256 = _of_run()
        return base64.b64encode(cached_bytes("archive.zlib", sha256.encode(), lambda: zlib.compress(data))).decode()

    return once_per_run("code as text", (), as_text)


def _of_run() -> tuple[bytes, str]:
    return once_per_run("code", (), lambda _name: agent_archive())


def _files() -> Iterator[tuple[str, bytes]]:
    """Yield the name in the archive and the content of each file."""
    yield "__main__.py", _MAIN
    yield AGENT_MANIFEST, json.dumps(AGENT_FORMATS).encode()
    yield f"{PACKAGE}/__init__.py", b""
    yield f"{PACKAGE}/modules/__init__.py", b""
    for package in ("modules", "module_utils"):
        for folder, _folders, names in os.walk(os.path.join(_PLUGINS, package)):
            for name in names:
                # Editors leave hidden files with the same suffix.
                if name.endswith(".py") and not name.startswith("."):
                    with open(os.path.join(folder, name), "rb", buffering=0) as file:
                        yield f"{PACKAGE}{folder.removeprefix(_PLUGINS)}/{name}", file.read()
