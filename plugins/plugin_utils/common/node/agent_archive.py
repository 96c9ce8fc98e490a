# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds the node agent: a Python zip application with the code in ``module_utils``."""

from __future__ import annotations

import functools
import hashlib
import io
import json
import os
import zipfile
from collections.abc import Iterator

from ....module_utils.stored.formats import AGENT_FORMATS, AGENT_MANIFEST
from ..files import COLLECTION

_SOURCE = str(COLLECTION / "plugins/module_utils")
_PACKAGES = ("ansible_collections", "metal", "nodenet", "plugins")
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

from ansible_collections.metal.nodenet.plugins.module_utils import _zip_import
from ansible_collections.metal.nodenet.plugins.module_utils.commands.cli import main

sys.exit(main())
"""
#: The only files that import Ansible, which a node does not have.
_EXCLUDED = (os.path.join("commands", "run_module.py"), os.path.join("commands", "module_exit.py"))
_SHEBANG = b"#!/usr/bin/env python3\n"
_EPOCH = (1980, 1, 1, 0, 0, 0)


@functools.lru_cache(maxsize=1)
def agent_archive() -> tuple[bytes, str]:
    """Return the archive and its SHA-256. They depend only on the code: files are sorted and have no timestamps."""
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in sorted(_files()):
            entry = zipfile.ZipInfo(name, _EPOCH)
            entry.external_attr = 0o644 << 16
            entry.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(entry, data)
    data = _SHEBANG + out.getvalue()
    return data, hashlib.sha256(data).hexdigest()


def _files() -> Iterator[tuple[str, bytes]]:
    """Yield the name in the archive and the content of each file."""
    yield "__main__.py", _MAIN
    yield AGENT_MANIFEST, json.dumps(AGENT_FORMATS).encode()
    for depth in range(1, len(_PACKAGES) + 1):
        yield "/".join((*_PACKAGES[:depth], "__init__.py")), b""
    for folder, _folders, names in os.walk(_SOURCE):
        for name in names:
            path = os.path.join(folder, name)
            relative = os.path.relpath(path, _SOURCE)
            if name.endswith(".py") and relative not in _EXCLUDED:
                with open(path, "rb") as file:
                    yield "/".join((*_PACKAGES, "module_utils", *relative.split(os.sep))), file.read()
