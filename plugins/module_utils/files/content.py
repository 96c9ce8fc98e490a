# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads any file that a user provides. Compression and encoding are recognised by content."""

from __future__ import annotations

import gzip
import io
import json
import os
import re
import zlib
from typing import NamedTuple

from . import limits

GZIP_MAGIC = b"\x1f\x8b"
VAULT_MAGIC = b"$ANSIBLE_VAULT;"
NO_MEMORY = "does not fit into the memory of this process"
_OTHER_MAGIC = {b"\xfd7zXZ\0": "xz", b"BZh9": "bzip2", b"\x28\xb5\x2f\xfd": "zstd", b"PK\x03\x04": "zip"}
#: A terminal inside a terminal doubles the carriage return.
_LINE_END = re.compile(r"\r(?:\r?\n)?")
_HIDDEN = "***HIDDEN***"
_hidden_address = re.compile(r'(?:"(?:clusterIP|address)": *"|(?:-[sdrtu]|--to-destination|addr|inet|dnat to) )'
                             + re.escape(_HIDDEN)).search
#: The end of a parser's message that quotes its input.
_QUOTED_LINE = re.compile(r""": ['"].*['"…]\Z""")
#: The parts of such a line that are shown, because they tell why the command's output is missing.
_known_failure = re.compile("Permission denied|Operation not permitted|command not found|No such file or directory"
                            "|a password is required|--More--").search


class InputError(ValueError):
    """A file that cannot be used. The message continues a sentence that begins with the name of the file.

    It names a line by its number, and drops the quoted line: what no parser understands can be any secret.
    """

    def __init__(self, problem: str, line: int = 0) -> None:
        if line:
            problem = f"cannot be read at line {line}: {_QUOTED_LINE.sub(_failure_in, problem)}"
        super().__init__(problem)


def _failure_in(quoted_line: re.Match[str]) -> str:
    failure = _known_failure(quoted_line[0])
    return f": {failure[0]}" if failure else ""


class IncompleteOutput(InputError):
    """The file is intact, but an option of its command has left out what is needed."""


class InputFile(NamedTuple):
    """A file, which may have been taken out of an archive."""

    path: str
    #: Its name in messages.
    title: str


def is_special(path: str) -> bool:
    """Return whether a path is no file, such as a pipe, whose read may never end. A broken link fails when read."""
    return os.path.exists(path) and not os.path.isfile(path)


def read_bytes(path: str) -> bytes:
    """Return the content of a file as it is. Raises :class:`InputError`."""
    try:
        with open(path, "rb") as file:
            size = os.fstat(file.fileno()).st_size
            # A pipe has no size.
            parts = [file.read(size)] if size <= limits.FILE_BYTES else []
            while size <= limits.FILE_BYTES and (part := file.read(1 << 20)):
                parts.append(part)
                size += len(part)
    except OSError as error:
        raise InputError(f"cannot be read: {error.strerror}") from None
    if size > limits.FILE_BYTES:
        raise InputError(f"has more than {limits.FILE_BYTES} bytes")
    content = b"".join(parts)
    if content.startswith(VAULT_MAGIC):
        raise InputError("is encrypted with Ansible Vault. Only exports and saved files that the controller reads are "
                         "decrypted. Use a decrypted copy")
    return content


def to_utf8(data: bytes) -> bytes:
    """Return content without compression, byte order mark and carriage returns. Raises :class:`InputError`.

    The encodings are those that ``json.loads`` takes. Bytes that are not UTF-8 are kept.
    """
    for magic, name in _OTHER_MAGIC.items():
        if data.startswith(magic):
            raise InputError(f"is compressed with {name}. Unpack it, or use gzip")
    try:
        if data.startswith(GZIP_MAGIC):
            data = _gunzip(data)
        text = data.decode(json.detect_encoding(data), "surrogateescape")
        return _LINE_END.sub("\n", text).encode("utf-8", "surrogateescape")
    except UnicodeDecodeError as error:
        raise InputError(f"is not valid text. It begins like {error.encoding}, but is damaged or cut off") from None
    except MemoryError:
        raise InputError(NO_MEMORY) from None


def read_text(path: str) -> str:
    """Return the text in a file. Bytes that are not UTF-8 are kept. Raises :class:`InputError`."""
    return to_utf8(read_bytes(path)).decode("utf-8", "surrogateescape")


def check_not_redacted(text: str) -> None:
    """Raise :class:`InputError` if troubleshoot.sh has removed addresses from objects or rules."""
    found = _hidden_address(text) if _HIDDEN in text else None
    if found:
        raise InputError(f"addresses are replaced by {_HIDDEN}. Make the support bundle again with --redact=false",
                         text.count("\n", 0, found.start()) + 1)


def _gunzip(data: bytes) -> bytes:
    try:
        # Seeking measures the content without keeping it, so a refusal needs little memory.
        with gzip.open(io.BytesIO(data)) as file:
            if file.seek(limits.FILE_BYTES + 1) > limits.FILE_BYTES:
                raise InputError(f"has more than {limits.FILE_BYTES} bytes after decompression")
            file.seek(0)
            return file.read()
    except EOFError:
        raise InputError("cannot be read: the gzip data is incomplete") from None
    except (OSError, zlib.error) as error:
        raise InputError(f"cannot be read: {error}") from None
