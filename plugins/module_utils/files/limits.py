# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The limits for files that users provide. docs/limits.md#files lists them."""

from __future__ import annotations

#: Bytes in one file, after decompression. The largest clusters need a tenth of it.
FILE_BYTES = 1 << 30
#: Bytes and entries in an archive, after decompression, with those of the archives in it.
ARCHIVE_BYTES = 8 << 30
ARCHIVE_ENTRIES = 200_000
#: An archive can contain the archives of several nodes.
ARCHIVE_LEVELS = 2
#: Levels of lists and mappings in YAML, and of braces in a listing of nft.
NESTING = 200
#: Aliases can expand a YAML file by this factor, plus this number of characters.
ALIAS_FACTOR, ALIAS_CHARACTERS = 10, 1 << 20
