# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ids that Felix writes into the comments of its rules.

An id is a hash of the rule and of all rules before it in the chain. Felix hashes the text that it writes, which differs
from the text that the tools list.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterable

_ID_LENGTH = 16
#: Follows the name of a chain in the seed of the rules that Felix always appends to it.
APPENDS = "*appends*"


def rule_ids(seed: str, texts: Iterable[str]) -> list[str]:
    """Return the ids of a chain's rules, given their hashed texts. ``seed``: the name of the chain."""
    ids = []
    digest = first_digest(seed)
    for text in texts:
        digest = next_digest(digest, text)
        ids.append(id_of(digest))
    return ids


def first_digest(seed: str) -> bytes:
    """Return the digest that the first rule of a chain builds on."""
    return hashlib.sha224(seed.encode()).digest()


def next_digest(previous: bytes, text: str) -> bytes:
    """Return the digest of a rule; ``previous`` is the digest of the rule before it."""
    # Comments of other programs may contain any bytes.
    return hashlib.sha224(previous + text.encode(errors="surrogateescape")).digest()


def id_of(digest: bytes) -> str:
    """Return the id of the rule with this digest."""
    return base64.urlsafe_b64encode(digest).decode()[:_ID_LENGTH]
