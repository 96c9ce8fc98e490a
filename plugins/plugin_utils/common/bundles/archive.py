# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Unpacks the needed files of tar and zip archives.

The files get numbers as names, and links and devices are not created. So no archive can write outside its directory.
"""

from __future__ import annotations

import bz2
import gzip
import lzma
import os
import posixpath
import shutil
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import IO, Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files import limits
from ....module_utils.files.content import GZIP_MAGIC, InputError, InputFile
from ....module_utils.messages import one_line, short_repr
from .layouts import is_bundle_archive, may_be_needed

#: tarfile's mode ``r:*`` would bypass ``_SmallReads``, and take minutes to try lzma on a large file of zeros.
_OPENERS: dict[bytes, Callable[..., Any]] = {GZIP_MAGIC: gzip.open, b"\xfd7zXZ\0": lzma.open, b"BZh": bz2.open}
_ZIP_MAGIC = b"PK\x03\x04"
_ERRORS = (OSError, EOFError, ValueError, RuntimeError, zlib.error, lzma.LZMAError, tarfile.TarError,
           zipfile.BadZipFile)
_BLOCK = 1 << 20
_LONGEST_NAME = 4096
#: Name and size of an entry, and what opens it; None unless it is a regular file.
_Entry = tuple[str, int, "Callable[[], Any] | None"]


def is_archive(path: str) -> bool:
    """Return whether a file begins like an archive."""
    if not os.path.isfile(path):
        return False
    try:
        with _decompressed(path) as file:
            head = file.read(tarfile.BLOCKSIZE)
    except _ERRORS:
        return False
    return head.startswith(_ZIP_MAGIC) or head[257:263] in (b"ustar\0", b"ustar ")


def unpack_archive(archive: InputFile, folder: str) -> dict[str, str]:
    """Return the path of each file by its name; an empty one if it was not unpacked. Raises ``ClusterFileError``."""
    os.makedirs(folder, mode=0o700, exist_ok=True)
    try:
        return dict(_Unpacker(folder).files(archive.path, 1))
    except InputError as error:
        raise ClusterFileError(f"{archive.title} {error}") from None
    except (*_ERRORS, MemoryError) as error:
        raise ClusterFileError(f"{archive.title} cannot be unpacked. It may be damaged or cut off: "
                               f"{one_line(error)}") from None


class _Unpacker:
    """Counts entries and bytes over all levels."""

    def __init__(self, folder: str) -> None:
        self._folder, self._entries, self._bytes = folder, 0, 0

    def files(self, path: str, level: int) -> Iterator[tuple[str, str]]:
        if level > limits.ARCHIVE_LEVELS:
            raise InputError(f"has more than {limits.ARCHIVE_LEVELS} levels of archives")
        for given, size, open_entry in _entries(path):
            self._count(given, size)
            name = posixpath.normpath("/" + given.replace("\\", "/")).lstrip("/")
            if is_hidden(name) or given.endswith("/"):
                continue
            if open_entry is None or not (may_be_needed(name) or is_bundle_archive(name)):
                yield name, ""
                continue
            if size > limits.FILE_BYTES:
                raise InputError(f"contains {one_line(name)}, which has more than {limits.FILE_BYTES} bytes")
            target = os.path.join(self._folder, str(self._entries))
            with open_entry() as source, open(target, "wb") as file:
                shutil.copyfileobj(source, file, _BLOCK // 2)
            if is_bundle_archive(name):
                yield from ((f"{name}/{inner}", where) for inner, where in self.files(target, level + 1))
                os.unlink(target)
            else:
                yield name, target

    def _count(self, name: str, size: int) -> None:
        self._entries += 1
        self._bytes += size
        if size < 0 or len(name) > _LONGEST_NAME:
            raise InputError(f"has an invalid entry: {short_repr(name)}")
        if self._entries > limits.ARCHIVE_ENTRIES:
            raise InputError(f"has more than {limits.ARCHIVE_ENTRIES} entries")
        if self._bytes > limits.ARCHIVE_BYTES:
            raise InputError(f"has more than {limits.ARCHIVE_BYTES} bytes after decompression")


def is_hidden(name: str) -> bool:
    """Return whether a relative path is that of a hidden file, or leads through a hidden directory."""
    return "/." in f"/{name}"


class _SmallReads:
    """A file that refuses large reads. ``tarfile`` reads a header into memory, whatever size it claims to have."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file, self.seek, self.tell, self.seekable = file, file.seek, file.tell, file.seekable
        #: The result of the last read.
        self.last = b""

    def read(self, size: int) -> bytes:
        if not 0 <= size <= _BLOCK:
            raise InputError(f"has a header of more than {_BLOCK} bytes")
        self.last = self._file.read(size)
        return self.last


def _entries(path: str) -> Iterator[_Entry]:
    with _decompressed(path) as file:
        is_zip = file.read(len(_ZIP_MAGIC)) == _ZIP_MAGIC
        file.seek(0)
        if is_zip:
            with zipfile.ZipFile(path) as zipped:
                for one in zipped.infolist():
                    is_link = stat.S_ISLNK(one.external_attr >> 16)
                    yield one.filename, one.file_size, None if is_link else partial(zipped.open, one)
            return
        guarded: Any = _SmallReads(file)
        with tarfile.open(fileobj=guarded, mode="r:") as tar:
            for entry in tar:
                # tarfile keeps all headers, and the sizes of the entries do not include them.
                entry.pax_headers, entry.linkname, entry.uname, entry.gname = {}, "", "", ""
                if entry.offset > limits.ARCHIVE_BYTES:
                    raise InputError(f"has more than {limits.ARCHIVE_BYTES} bytes after decompression")
                yield (entry.name + "/" * entry.isdir(), entry.size,
                       partial(tar.extractfile, entry) if entry.isfile() else None)
        # tarfile takes a missing or damaged header for the end.
        if guarded.last != bytes(tarfile.BLOCKSIZE):
            raise EOFError("the end of the archive is missing")
        # The checksum of the compression follows.
        file.read(_BLOCK)


def _decompressed(path: str) -> IO[bytes]:
    with open(path, "rb") as file:
        head = file.read(6)
    opener = next((one for magic, one in _OPENERS.items() if head.startswith(magic)), None)
    return opener(path, "rb") if opener else open(path, "rb")
