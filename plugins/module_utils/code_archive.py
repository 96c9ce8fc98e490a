# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports the code for nodes from its archive, which ``plugin_utils/common/node/agent_archive.py`` builds.

The archive is a zip file with ``plugins/modules`` and ``plugins/module_utils`` as the package ``nodenet``. All modules
run from it, and it is the node agent, too. It stays in memory, so an import cannot fail because a file was deleted.
"""

from __future__ import annotations

import hashlib
import io
import marshal
import sys
from functools import cached_property
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from zipfile import ZipFile

PACKAGE = "nodenet"
#: The argument of the module ``_run_code`` that says what to run. All others belong to that module.
REQUEST = "nodenet_code"
#: The key of a result that asks for the archive. Nothing has run then.
NEEDS_ARCHIVE = "nodenet_needs_archive"
#: The argument that lets a command leave a resident process (``commands/resident.py``), and the key of a result with
#: the path of its socket.
MAY_STAY, RESIDENT = "may_stay", "nodenet_resident"


class CodeArchive:
    """The finder and loader of the files in an archive."""

    def __init__(self, data: bytes, package: str = PACKAGE) -> None:
        self.data = data
        #: The marshalled code of each file that was compiled, by its path in the archive.
        self.bytecode: dict[str, bytes] = {}
        self._package = package

    @cached_property
    def _files(self) -> ZipFile:
        # A process that finds all its bytecode need not read the list of files.
        from zipfile import ZipFile

        return ZipFile(io.BytesIO(self.data))  # pylint: disable=consider-using-with

    @cached_property
    def _paths(self) -> dict[str, str]:
        return {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): path
                for path in self._files.namelist() if path.startswith(f"{self._package}/")}

    def _path_of(self, name: str) -> str | None:
        if name.partition(".")[0] != self._package:
            return None
        stem = name.replace(".", "/")
        compiled = [path for path in (f"{stem}.py", f"{stem}/__init__.py") if path in self.bytecode]
        return compiled[0] if compiled else self._paths.get(name)

    @cached_property
    def sha256(self) -> str:
        """The hash of the archive, which identifies this version of the code."""
        return hashlib.sha256(self.data).hexdigest()

    def install(self) -> None:
        """Let all later imports of the package use this archive."""
        sys.meta_path.insert(0, self)

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        """Return None for a module that is not in the archive."""
        path = self._path_of(name)
        if path is None:
            return None
        is_package = path.endswith("/__init__.py")
        return ModuleSpec(name, self, origin=path, is_package=is_package)  # type: ignore[arg-type]

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python create the module."""

    def exec_module(self, module: ModuleType) -> None:
        """Run the code of a module."""
        path = str(self._path_of(module.__name__))
        if path in self.bytecode:
            code = marshal.loads(self.bytecode[path])
        else:
            # With an absolute path that cannot exist, a traceback quotes no other file of that name.
            code = compile(self._files.read(path), f"/dev/null/{path}", "exec", dont_inherit=True, optimize=0)
            self.bytecode[path] = marshal.dumps(code)
        exec(code, vars(module))  # pylint: disable=exec-used

    def get_source(self, name: str) -> str:
        """Return the source of a module. Tracebacks quote it."""
        return self._files.read(self._paths[name]).decode()
