# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Caches the compiled code of Ansible modules and of collections, from the moment at which it is imported.

Ansible sends a module and its libraries to a node as source code in a zip file. To compile them takes half of the time
of a module. The cache is in ``__pycache__``, by the hash of the source.
"""

from __future__ import annotations

import builtins
import contextlib
import hashlib
import marshal
import os
import sys
import time
import zipimport
from types import CodeType

_ATTEMPTS, _PAUSE = 50, 0.004
_compile = zipimport._compile_source


def _read(file: str) -> CodeType | None:
    with contextlib.suppress(OSError), open(file, "rb") as cached:
        # marshal.load is several times slower, because it reads each value separately.
        code: CodeType = marshal.loads(cached.read())
        return code
    return None


def _wait_for_other(file: str) -> CodeType | None:
    """Return the code if another process has just begun to compile it. All nodes of a play need it at one moment."""
    with contextlib.suppress(OSError):
        os.makedirs(os.path.dirname(file), exist_ok=True)
        try:
            os.close(os.open(f"{file}.begun", os.O_CREAT | os.O_EXCL))
        except FileExistsError:
            for _attempt in range(_ATTEMPTS):
                time.sleep(_PAUSE)
                if code := _read(file):
                    return code
    return None


def _compile_cached(path: str, source: bytes) -> CodeType:
    folder = os.path.join(os.path.dirname(__file__), "__pycache__")
    file = os.path.join(folder, f"{hashlib.sha1(source).hexdigest()}.{sys.implementation.cache_tag}.pyc")
    if code := _read(file) or _wait_for_other(file):
        return code
    code = _compile(path, source)
    # The folder may be read-only, and another process may write the same file. In a container, it can have this pid.
    unfinished = f"{file}.{os.urandom(8).hex()}"
    with contextlib.suppress(OSError):
        with open(unfinished, "wb") as cached:
            marshal.dump(code, cached)
        os.replace(unfinished, file)
        os.unlink(f"{file}.begun")
    return code


def _compile_packed(source, filename, *arguments, **options):
    """Also cache the code of the controller, and what a node does not keep: that of audits and of the node agent."""
    if str(filename).startswith("/dev/null/nodenet/") and "optimize" in options:
        return _compile_cached(filename, source + f"\n# {filename}".encode())
    # Ansible imports the files of collections without Python's cache for compiled code.
    if sys._getframe(1).f_globals.get("__name__") == "ansible.utils.collection_loader._collection_finder":
        # With its path in a comment, a file does not share its entry with its copy in an archive.
        path = os.path.realpath(filename)
        return _compile_cached(path, os.fsencode(source) + f"\n# {path}".encode())
    # Without dont_inherit, the code would get the __future__ import of this file.
    if len(arguments) < 3:
        options.setdefault("dont_inherit", True)
    return _builtin_compile(source, filename, *arguments, **options)


zipimport._compile_source = _compile_cached
_builtin_compile, builtins.compile = builtins.compile, _compile_packed
