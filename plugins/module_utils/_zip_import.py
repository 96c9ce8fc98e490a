# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Importing this halves the time that Python needs to import the rest of the collection from a zip file.

Ansible sends a module as a zip file of sources, and the node agent is one, too. ``zipimport`` compiles each source
twice: first only to tell its file name. That is a quarter of the time of an audit. So each entry point imports this
module first. It also ends a Python that is too old, before anything is written.
"""

from __future__ import annotations

import os
import sys
import zipimport

if sys.hexversion < 0x03090000:
    raise SystemExit(f"metal.nodenet needs Python 3.9 or newer, but {sys.executable} is {sys.version.split()[0]}")

_FOLDER = os.path.dirname(__file__)


class _Importer(zipimport.zipimporter):
    """Imports from the packages below this folder, which have only sources."""

    def __init__(self, path: str) -> None:
        if not path.startswith(_FOLDER):
            raise ImportError(f"{path} is not part of the collection")
        super().__init__(path)

    def get_filename(self, fullname: str) -> str:
        """Return the path of a module's source."""
        path = os.path.join(self.archive, self.prefix, fullname.rpartition(".")[2])
        return os.path.join(path, "__init__.py") if self.is_package(fullname) else f"{path}.py"


if isinstance(__spec__.loader, zipimport.zipimporter):
    sys.path_hooks.insert(0, _Importer)
    sys.path_importer_cache.pop(_FOLDER, None)
