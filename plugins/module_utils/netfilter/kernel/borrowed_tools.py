# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Choose the commands that read a node, if its own are missing or too old. They never write rules.

The other commands are those of kube-proxy and Felix, and those of the node if this process runs in a pod.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property

from ..backend_names import BACKENDS, LEGACY
from ..errors import BackendError, ToolError
from ..nftables.model import NFT_FAMILIES
from ..nftables.protocol_names import with_protocol_names
from .backend import IptablesTools, find_tools
from .ipset import Ipset
from .iptables import Iptables, base_name, tool_version
from .nft import OLDEST_NFT, Nft, nft_tables
from .process import find_tool
from .programs import PROXY_PROGRAMS, OtherProgram, is_in_pod
from .table_names import legacy_tables
from .tool_sources import ToolSource, tool_sources

_TABLES = ("raw", "mangle", "nat", "filter")


class BorrowedTools:
    """The commands for one read of a node."""

    def __init__(self, programs: Sequence[OtherProgram], notes: list[str]) -> None:
        """``notes`` receives a sentence for each command that is not the node's own."""
        self._sources, self._notes = tool_sources(programs), notes
        self._versions: dict[tuple[ToolSource, str], tuple[str, tuple[int, ...]]] = {}
        #: The nft that has last succeeded. It is tried first.
        self._working_nft = ""

    def iptables(self, family: str, lock_timeout: int) -> IptablesTools:
        """Return the tools of an address family. Raises ``BackendError`` if nobody has any."""
        missing = None
        try:
            _family, by_backend, default = find_tools(family, lock_timeout)
        except BackendError as error:
            by_backend, default, missing = {}, "", error
        own = {backend: _text(tool.version) for backend, tool in by_backend.items()}
        lenders = {}
        for source in self._sources:
            for variant in ("", *BACKENDS):
                # The plain command of a proxy has written its rules. An older one does not print all their details.
                is_wanted = (variant not in by_backend and _has_tables(family, variant) if variant
                             else source.name in PROXY_PROGRAMS)
                tool = self._iptables_of(source, family, variant) if is_wanted or not by_backend else None
                if tool and (tool.backend not in by_backend or by_backend[tool.backend].version < tool.version):
                    by_backend[tool.backend], lenders[tool.backend] = tool, source
                    default = default or tool.backend
        if missing and not by_backend:
            raise missing
        for backend, source in lenders.items():
            self._note(f"The rules were read with iptables-save {_text(by_backend[backend].version)} {source.place}",
                       own.get(backend, ""))
        if LEGACY not in by_backend and legacy_tables(family):
            self._add(f"{family}: the tables of the iptables backend legacy were not checked, because there is no "
                      f"{base_name(family)}-legacy-save")
        return IptablesTools(family, by_backend, default)

    def _iptables_of(self, source: ToolSource, family: str, variant: str) -> Iptables | None:
        name = "-".join(filter(None, (base_name(family), variant)))
        save = source.find(f"{name}-save")
        if save is None:
            return None
        if (source, variant) not in self._versions:
            try:
                self._versions[source, variant] = tool_version(save)
            except ToolError:
                return None
        backend, version = self._versions[source, variant]
        # iptables-restore only lists the chains of a table that iptables-save cannot show.
        return Iptables(family, backend, (save, source.find(f"{name}-restore") or "", None), version, 0)

    def ipset(self) -> Ipset:
        """Return the first ipset that there is."""
        for source in () if find_tool("ipset") else self._sources:
            if path := source.find("ipset"):
                self._note(f"The sets were read with the ipset {source.place}", "")
                return Ipset(path)
        return Ipset()

    def list_table(self, family: str, name: str, chain: str = "") -> str | None:
        """Return what the first nft lists that does not fail; see ``Nft.list_table``.

        An nft can crash on what a newer one has written in any table, so kube-proxy's is not always the right one.
        """
        errors = []
        for path, source in sorted(self._nfts, key=lambda nft: nft[0] is not self._working_nft):
            try:
                text = Nft(path).list_table(family, name, chain)
            except ToolError as error:
                errors.append(error)
                continue
            self._working_nft = path
            if source:
                self._note(f"The tables were read with the nft {source.place}",
                           "one that cannot read them" if find_tool("nft") else "")
            return with_protocol_names(text) if source and text else text
        if errors:
            raise errors[0]
        return Nft().list_table(family, name, chain)

    @cached_property
    def _nfts(self) -> Sequence[tuple[str, ToolSource | None]]:
        """Each nft with its source, in the order in which they are tried."""
        own, borrowed = find_tool("nft"), list(self._borrowed_nfts())
        if own is None:
            return borrowed
        with suppress(ToolError):
            # Such an old one prints some rules wrongly instead of failing.
            if borrowed and tool_version(own)[1] < OLDEST_NFT:
                return [*borrowed, (own, None)]
        return [(own, None), *borrowed]

    def _borrowed_nfts(self) -> Iterator[tuple[str, ToolSource]]:
        for source in self._sources:
            if path := source.find("nft"):
                yield path, source

    def _note(self, text: str, own: str) -> None:
        # In a pod, the image has no commands, whatever the node has.
        if own or not is_in_pod():
            self._add(f"{text}, because this node has {own or 'none'}")

    def _add(self, note: str) -> None:
        if note not in self._notes:
            self._notes.append(note)


def _has_tables(family: str, backend: str) -> bool:
    if backend == LEGACY:
        return bool(legacy_tables(family))
    return not {f"{NFT_FAMILIES[family]} {table}" for table in _TABLES}.isdisjoint(nft_tables())


def _text(version: Sequence[int]) -> str:
    return ".".join(map(str, version))
