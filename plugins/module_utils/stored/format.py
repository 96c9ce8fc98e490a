# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A format of stored JSON files: its version, and how files of earlier versions are converted."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ..messages import short_repr
from ..netfilter.errors import NetfilterError

Content = dict[str, Any]


class StateError(NetfilterError):
    """Stored state cannot be used, or does not allow the operation."""


class NewerFormatError(StateError):
    """A newer release wrote a file. It must neither be used, replaced nor removed."""


class Format(NamedTuple):
    """One format. A file without a version has version 1."""

    name: str
    #: The first function converts version 1 to version 2, and so on. To change the format, append one.
    migrations: Sequence[Callable[[Content], Content]] = ()
    #: The key that has the version.
    key: str = "version"

    @property
    def version(self) -> int:
        """The version that this release writes."""
        return len(self.migrations) + 1

    def stamp(self, content: Mapping[str, Any]) -> Content:
        """Return what is written to a file: the content with the version."""
        return {self.key: self.version, **content}

    def read(self, stored: Any, path: str) -> Content:
        """Return the parsed file ``path`` in the current format, without the version. Raises ``StateError``."""
        if not isinstance(stored, dict):
            raise StateError(f"{path} is damaged: it has no JSON object. "
                             "Read docs/troubleshooting.md#events before you remove it")
        content = dict(stored)
        version = content.pop(self.key, 1)
        if isinstance(version, bool) or not isinstance(version, int) or version < 1:
            raise StateError(f"{path} is damaged: {self.key} is {short_repr(version)}")
        if version > self.version:
            raise NewerFormatError(
                f"{path}: a newer release of metal.nodenet wrote this file. It has version {version} of the format "
                f"'{self.name}', and this release reads up to version {self.version}. The file was not changed. "
                "Upgrade the collection")
        try:
            for migrate in self.migrations[version - 1:]:
                content = migrate(content)
        except (KeyError, IndexError, TypeError, ValueError, AttributeError) as error:
            raise StateError(f"{path} is damaged: {error!r}") from None
        return content

    def check_replaceable(self, path: str) -> None:
        """Raise ``NewerFormatError`` if a newer release wrote the file. Other faults are left to its reader."""
        # A snapshot has many megabytes. Keys are written in sorted order, so the end usually has the version.
        end = f',"{self.key}":{self.version}}}\n'.encode()
        try:
            with open(path, "rb") as file:
                file.seek(max(0, os.path.getsize(path) - len(end)))
                if file.read() != end:
                    file.seek(0)
                    self.read(json.load(file), path)
        except (OSError, ValueError, RecursionError, StateError) as error:
            if isinstance(error, NewerFormatError):
                raise
