# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ``nft`` with which the program writes the entries of pods. Its time depends on no other list of the node.

``nft`` reads all elements of a table's sets for a listing, and the chains of all tables for a write. So it works on a
private copy (``busy/private_copy.py``), which has neither the rules of the ingress filter nor any other table.
A listing is used again while the kernel has the same content, so a new pod does not wait for one.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from ...netfilter.kernel import nf_tables as nf
from ...netfilter.kernel.busy import contention
from ...netfilter.kernel.busy.private_copy import read_copy
from ...netfilter.kernel.busy.scope import CopyError, Scope
from ...netfilter.kernel.busy.tool_input import parse_script
from ...netfilter.kernel.netlink import table_objects
from ...netfilter.kernel.nft import Nft
from ...netfilter.kernel.table_outline import TableOutline, count_objects, hash_elements, read_outline
from ...netfilter.nftables.own_table import INGRESS_MODULE, PREFIXES, TABLE

#: With more chains and sets on the node, nft is faster on a copy.
_MANY_OBJECTS = 3000


class _Content(NamedTuple):
    """All that a listing depends on."""

    outline: TableOutline
    elements: bytes
    #: Named counters and the like.
    objects: object


#: The last listing of each family.
_listings: dict[str, tuple[_Content, str | None]] = {}


def _read_content(family: str) -> _Content | None:
    outline = read_outline(family, TABLE)
    if outline is None:
        return None
    of_filter = outline.part(PREFIXES[INGRESS_MODULE])
    sets = [name for name in outline.sets if of_filter is None or name not in of_filter.sets]
    return _Content(outline, hash_elements(family, TABLE, sets), table_objects(family, TABLE, nf.GET_OBJECT))


class QuickNft(Nft):
    """It lists the chains and sets of ``ingress_filter`` as empty, so it must not be used to write that module."""

    def list_table(self, family: str, name: str, chain: str = "") -> str | None:
        """Return the text of a table, None if it does not exist."""
        if name != TABLE or chain:
            return super().list_table(family, name, chain)
        content = _read_content(family)
        if content is None:
            return None
        listed_content, listing = _listings.get(family, (None, None))
        if content != listed_content:
            listing = self._list_without_filter(family, content.outline)
            if content == _read_content(family):
                _listings[family] = content, listing
        return listing

    def _list_without_filter(self, family: str, outline: TableOutline) -> str | None:
        name, prefix = TABLE, PREFIXES[INGRESS_MODULE]
        if outline.part(prefix) is None and count_objects() <= _MANY_OBJECTS:
            return super().list_table(family, name)
        chains, sets = ([own for own in names if not own.startswith(prefix)]
                        for names in (outline.chains, outline.named_sets()))
        # What is left of the filter keeps a plan from deleting the table.
        of_filter = [own for own in outline.named_sets() if own.startswith(prefix)][:1]
        with suppress(CopyError):
            scope = Scope(family, name, chains, outline.chains, sets=sets, known_objects=of_filter)
            return read_copy([self._path, "list", "table", family, name], None, [scope]).stdout
        return super().list_table(family, name)

    def run(self, script: str, warn: Callable[[str], None] | None = None) -> None:
        """Carry out a script as one transaction."""
        if script and count_objects() > _MANY_OBJECTS:
            with suppress(CopyError):
                self._count(contention.write_portably([self._path, "-f", "-"], script, parse_script))
                return
        super().run(script, warn)
