# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what each run would otherwise compute again from the files of the collection, such as their bytecode.

The cache is in Ansible's home, because the collection's directory is often read-only. Each file begins with a digest of
its input and its content, so no timestamp matters. A file that is outdated or damaged, or that others could have
written, counts as missing. Errors only cost time.
"""

from __future__ import annotations

import hashlib
import marshal
import os
import sys
import tempfile
from collections.abc import Callable
from contextlib import suppress
from importlib.util import MAGIC_NUMBER
from types import CodeType

import ansible.constants as C

FOLDER = os.path.join(C.ANSIBLE_HOME, "nodenet-code")
_DIGEST_SIZE = hashlib.sha256().digest_size


def cached_bytes(name: str, source: bytes, compute: Callable[[], bytes]) -> bytes:
    """Return the result of ``compute``, which depends only on ``source``. Only the last one of each name is kept."""
    of_source, kept = hashlib.sha256(source).digest(), _read(name)
    content = kept[_DIGEST_SIZE:]
    if kept[:_DIGEST_SIZE] != hashlib.sha256(of_source + content).digest():
        content = compute()
        _write(name, hashlib.sha256(of_source + content).digest() + content)
    return content


def cached_code(name: str, path: str, source: bytes, compile_source: Callable[[], CodeType]) -> CodeType:
    """The same for the code of a file. It has the path, for tracebacks."""
    settings = ascii((MAGIC_NUMBER, sys.flags.optimize, path)).encode()
    code: CodeType = marshal.loads(cached_bytes(f"{name}.{sys.implementation.cache_tag}", settings + source,
                                                lambda: marshal.dumps(compile_source())))
    return code


def _is_private(status: os.stat_result) -> bool:
    # The mode of a symbolic link lets everybody write.
    return status.st_uid == os.geteuid() and not status.st_mode & 0o022


def _read(name: str) -> bytes:
    with suppress(OSError):
        if _is_private(os.lstat(FOLDER)):
            with open(f"{FOLDER}/{name}", "rb", buffering=0) as file:
                if _is_private(os.fstat(file.fileno())):
                    return file.readall()
    return b""


def _write(name: str, data: bytes) -> None:
    with suppress(OSError):
        os.makedirs(FOLDER, mode=0o700, exist_ok=True)
        if not _is_private(os.lstat(FOLDER)):
            return
        handle, temporary = tempfile.mkstemp(dir=FOLDER)
        try:
            with os.fdopen(handle, "wb") as file:
                file.write(data)
            os.replace(temporary, f"{FOLDER}/{name}")
        except OSError:
            os.unlink(temporary)
