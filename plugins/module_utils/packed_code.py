# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports the code of an audit from one compressed text, which ``plugin_utils/diagnose/audit/audit_code.py`` builds.

Ansible compresses each file of a module separately. One text is smaller, and the controller's time for a host depends
mostly on the amount of data that SSH has to compress.
"""

from __future__ import annotations

import base64
import os
import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

PACKAGE = __name__.rpartition(".")[0]
#: Modules of the standard library. Python can be built without the first. Ansible itself needs the second.
SMALLEST, PORTABLE = "bz2", "zlib"


class MissingCompression(Exception):
    """This Python lacks the module that has packed the code."""


class _Importer:
    """The finder and loader of the packed files."""

    def __init__(self, sources: dict[str, str]) -> None:
        #: By the path below ``module_utils``.
        self._sources = sources

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        """Return None for a module that was not packed."""
        path = self._path_of(name)
        if not path:
            return None
        spec = ModuleSpec(name, self, origin=os.path.join(os.path.dirname(__file__), path),  # type: ignore[arg-type]
                          is_package=path.endswith("/__init__.py"))
        spec.has_location = True
        return spec

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python create the module."""

    def exec_module(self, module: ModuleType) -> None:
        """Run the code of a module."""
        code = compile(self.get_source(module.__name__), str(module.__file__), "exec", dont_inherit=True)
        exec(code, vars(module))  # pylint: disable=exec-used

    def get_source(self, name: str) -> str:
        """Return the source of a module. Tracebacks quote it."""
        return self._sources[self._path_of(name)]

    def _path_of(self, name: str) -> str:
        stem = name[len(PACKAGE) + 1:].replace(".", "/") if name.startswith(f"{PACKAGE}.") else ""
        return next((path for path in (f"{stem}.py", f"{stem}/__init__.py") if path in self._sources), "")


def encode(sources: dict[str, str], compression: str) -> str:
    """Return files as packed code. The keys are paths below ``module_utils``. Raises :class:`MissingCompression`."""
    text = "\0".join(f"{path}\n{source}" for path, source in sorted(sources.items()))
    return f"{compression}.{base64.b64encode(_library(compression).compress(text.encode(), 9)).decode()}"


def import_from(code: str, *names: str) -> list[ModuleType]:
    """Import modules such as ``commands.node_audit`` from packed code. Their later imports use it, too.

    ``code`` can be empty if the collection is installed. Raises :class:`MissingCompression`.
    """
    if code:
        compression, _dot, data = code.partition(".")
        files = _library(compression).decompress(base64.b64decode(data)).decode().split("\0")
        sys.meta_path.insert(0, _Importer(dict(file.split("\n", 1) for file in files)))
    return [import_module(f"{PACKAGE}.{name}") for name in names]


def _library(compression: str) -> ModuleType:
    try:
        return import_module(compression)
    except ImportError:
        raise MissingCompression(compression) from None
