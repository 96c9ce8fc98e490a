# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the archive of the code and its bytecode on a node, so that later modules neither receive nor compile it.

The node agent uses the bytecode, too, but never writes here.

The files are in ``/run``, so they need no writable disk, and a reboot removes them. Their names begin with the hash of
the archive. A file that is damaged, or that others could have written, counts as missing. Errors only cost time.
"""

from __future__ import annotations

import contextlib
import hashlib
import marshal
import os
from collections.abc import Iterator
from importlib.util import MAGIC_NUMBER

from .code_archive import CodeArchive

FOLDER = "/run/nodenet-code"
#: What a module does with the kept code, besides using it.
KEEP, LEAVE, DELETE = "keep", "leave", "delete"
#: Several controllers can have different versions.
_KEPT_VERSIONS = 3
_DIGEST_SIZE = hashlib.sha256().digest_size


def read_archive(sha256: str) -> CodeArchive | None:
    """Return the kept archive with this hash, if there is one."""
    data = _read(f"{sha256}.pyz")
    if hashlib.sha256(data).hexdigest() != sha256:
        return None
    archive = CodeArchive(data)
    archive.sha256 = sha256
    return archive


def read_bytecode(sha256: str) -> dict[str, bytes]:
    """Return what this version of Python has compiled of an archive."""
    name = _bytecode_name(sha256)
    data = memoryview(_read(name))
    digest, content = data[:_DIGEST_SIZE], data[_DIGEST_SIZE:]
    return dict(marshal.loads(content)) if digest == _digest(name, content) else {}


def keep_archive(archive: CodeArchive) -> None:
    """Store an archive, and delete the files of old ones."""
    _write(f"{archive.sha256}.pyz", archive.data)
    if not is_usable():
        return
    with contextlib.suppress(OSError):
        files = sorted(os.scandir(FOLDER), key=lambda file: file.stat().st_mtime, reverse=True)
        newest = [file.name.removesuffix(".pyz") for file in files if file.name.endswith(".pyz")][:_KEPT_VERSIONS]
        for file in files:
            if not file.name.startswith((archive.sha256, *newest)):
                os.unlink(file.path)


def keep_bytecode(sha256: str, bytecode: dict[str, bytes]) -> None:
    """Store what this version of Python has compiled of an archive."""
    name, content = _bytecode_name(sha256), marshal.dumps(bytecode)
    _write(name, _digest(name, content) + content)


@contextlib.contextmanager
def keeping_bytecode(archive: CodeArchive) -> Iterator[None]:
    """Store the bytecode of an archive if the block compiles some."""
    compiled_before = len(archive.bytecode)
    yield
    if len(archive.bytecode) > compiled_before:
        keep_bytecode(archive.sha256, archive.bytecode)


def new_socket_path(sha256: str) -> str:
    """Return an unused path for the socket of a resident process. It is deleted together with the archive."""
    return os.path.join(FOLDER, f"{sha256}.{os.urandom(6).hex()}.socket")


def delete_all() -> None:
    """Delete the code of all versions."""
    import shutil

    if is_usable():
        shutil.rmtree(FOLDER, ignore_errors=True)


def _bytecode_name(sha256: str) -> str:
    return f"{sha256}.{MAGIC_NUMBER.hex()}.bytecode"


def _digest(name: str, content: bytes | memoryview) -> bytes:
    digest = hashlib.sha256(name.encode())
    digest.update(content)
    return digest.digest()


def is_usable() -> bool:
    """Return whether the folder exists, and only this user can write to it."""
    try:
        # The mode of a symbolic link lets everybody write.
        return _is_private(os.lstat(FOLDER))
    except OSError:
        return False


def _is_private(status: os.stat_result) -> bool:
    return status.st_uid == os.geteuid() and not status.st_mode & 0o022


def _read(name: str) -> bytes:
    if is_usable():
        with contextlib.suppress(OSError), open(os.path.join(FOLDER, name), "rb") as file:
            if _is_private(os.fstat(file.fileno())):
                return file.read()
    return b""


def _write(name: str, data: bytes) -> None:
    # The node agent only reads.
    import tempfile

    with contextlib.suppress(OSError):
        os.makedirs(FOLDER, mode=0o700, exist_ok=True)
        if not is_usable():
            return
        handle, temporary = tempfile.mkstemp(prefix=f"{name}.", dir=FOLDER)
        try:
            with os.fdopen(handle, "wb") as file:
                file.write(data)
            os.replace(temporary, os.path.join(FOLDER, name))
        except OSError:
            os.unlink(temporary)
