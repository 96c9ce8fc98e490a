# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a plan changes by name: the field ``differences`` of a result."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..finding import Message, text_of

MISSING = "missing"
CHANGED = "changed"
LEFT_OVER = "left_over"
STALE = "stale"
#: How the name of an announcement begins. Its address follows.
ANNOUNCEMENT = "announcement of "
_MAX_NAMES = 20


class Names(NamedTuple):
    """The service ports, chains and sets that differ in the same way."""

    names: Sequence[str]
    #: A result that was read from a file has only the first names.
    total: int

    @classmethod
    def of(cls, names: Collection[str]) -> Names:
        """Return the names in alphabetical order: Services, then chains and sets."""
        return cls(sorted(names, key=lambda name: ("/" not in name, name)), len(names))


class Differences(NamedTuple):
    """How the current state differs from the desired one."""

    #: By ``MISSING``, ``CHANGED``, ``LEFT_OVER`` and ``STALE``.
    kinds: Mapping[str, Names] = {}
    #: What explains all differences, such as a flush or another option.
    cause: Message = ""
    #: For stale rules: when kube-proxy last updated them, in seconds since 1970, or else why that is unknown.
    last_sync: float | None = None
    proxy: str = ""
    #: For stale rules: the address families that have them. Only the node knows that.
    families: Sequence[str] = ()

    @property
    def names(self) -> set[str]:
        """The names of all kinds."""
        return {name for kind in self.kinds.values() for name in kind.names}

    def only(self, names: set[str]) -> Differences:
        """Return the differences that have one of these names."""
        return self._replace(kinds={key: Names.of(common) for key, kind in self.kinds.items()
                                    if (common := names.intersection(kind.names))})

    def joined(self, other: Differences) -> Differences:
        """Return these differences with the names of further ones."""
        kinds = dict(self.kinds)
        for key, added in other.kinds.items():
            kinds[key] = Names.of({*kinds.get(key, added).names, *added.names})
        return self._replace(kinds=kinds)

    def to_json(self) -> dict[str, Any]:
        """Return the field, with only the first names of each kind."""
        synced = "" if self.last_sync is None else time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.last_sync))
        texts = {"cause": text_of(self.cause), "proxy": self.proxy, "last_sync": synced}
        return {**{key: text for key, text in texts.items() if text},
                **{key: {"count": kind.total, "names": list(kind.names[:_MAX_NAMES])}
                   for key, kind in self.kinds.items()}}


def summarize_kinds(changes: Iterable[tuple[str, object, object]]) -> Differences:
    """Return what is missing, changed and left over.

    ``changes``: a name with what is removed and what is added. Empty values count as nothing.
    """
    kinds: dict[str, str] = {}
    for name, removed, added in changes:
        kind = CHANGED if removed and added else LEFT_OVER if removed else MISSING
        kinds[name] = kind if kinds.get(name, kind) == kind else CHANGED
    return Differences({kind: Names.of([name for name, found in kinds.items() if found == kind])
                        for kind in (MISSING, CHANGED, LEFT_OVER) if kind in kinds.values()})
