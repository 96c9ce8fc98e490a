# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's rule ids in diffs and counts.

An id is a hash of its rule and of all rules above it. So one new rule changes the ids of all later ones.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

_ID = r"cali:[A-Za-z0-9_-]{16}"
#: As iptables-save prints it; as the only comment of nft; and before a remark in that comment.
_SPELLINGS = re.compile(rf'-m comment --comment (?:"{_ID}"|{_ID}) | comment "{_ID};"|(?<= comment "){_ID}; ')


def without_ids_of_kept(before: Sequence[str], after: Sequence[str]) -> tuple[Sequence[str], Sequence[str]]:
    """Return the rules of a chain before and after a change. A rule on both sides loses its id, so it is equal."""
    if not (before and after and any("cali:" in rule for rule in (*before, *after))):
        return before, after
    plain = {rule: _SPELLINGS.sub("", rule) for rule in (*before, *after)}
    kept = {plain[rule] for rule in before}.intersection(plain[rule] for rule in after)
    old, new = ([plain[rule] if plain[rule] in kept else rule for rule in rules] for rules in (before, after))
    # A rollback restores the ids, too. If nothing else differs, they are the change.
    return (before, after) if old == new else (old, new)
