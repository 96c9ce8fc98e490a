# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the state of this network namespace."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from ..netfilter.backend_names import AUTO
from ..netfilter.kernel import shared_reads
from ..netfilter.kernel.backend import IptablesTools, backends_to_read, find_tools
from ..netfilter.kernel.borrowed_tools import BorrowedTools
from ..netfilter.kernel.embedded_proxy import runs_proxy
from ..netfilter.kernel.fingerprint import current_generation
from ..netfilter.kernel.ipset import Ipset
from ..netfilter.kernel.nft import chains_and_sets
from ..netfilter.kernel.nft_messages import Fields
from ..netfilter.kernel.process import find_tool
from ..netfilter.kernel.programs import (
    EMBEDDING_PROGRAMS,
    FELIX_PROGRAMS,
    PROXY_PROGRAMS,
    OtherProgram,
    running_programs,
)
from ..netfilter.kernel.set_forms import tables_of_newer_nft, unportable_sets
from ..netfilter.model import CurrentSet, Tables
from ..netfilter.nftables.model import NFT_FAMILIES, NftTable
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.rules.save_format import Dump
from .part import Part
from .parts.host import PROGRAMS
from .state import NodeState

#: The name of a chain that no table has.
_NO_CHAIN = "nodenet-none"
#: Each set costs a process. If a node has more, as with network policies, one process reads all.
_MOST_SINGLE_SETS = 30


class KernelState(NodeState):
    """The state of this node."""

    is_live = True

    def __init__(self, lock_timeout: int = 10, read_only: bool = False) -> None:
        """``read_only``: nothing will be written, so the commands of kube-proxy and Felix may read the node."""
        super().__init__()
        self._lock_timeout, self._read_only = lock_timeout, read_only
        #: What earlier runs have left: by family and backend, and by family and name with the generation.
        self._assumed_dumps: dict[str, dict[str, Dump]] = {}
        self._assumed_tables: dict[tuple[str, str], tuple[int, NftTable | None]] = {}

    def assume_rules(self, tools: IptablesTools, backend: str, tables: Tables) -> None:
        """Use the iptables rules that an earlier run has left, instead of reading the family."""
        self._parts["tools", tools.family] = tools
        self._assumed_dumps.setdefault(tools.family, {})[backend] = Dump.of_tables(tables)

    def assume_table(self, family: str, name: str, table: NftTable | None, generation: int) -> None:
        """Use the table that an earlier run has left, unless nftables has changed since."""
        self._assumed_tables[family, name] = generation, table

    def dumps(self, family: str, requested: str = AUTO) -> dict[str, Dump]:
        """Return the iptables rules by backend. ``requested``: a backend to read even if it has no rules."""
        return dict(self._assumed_dumps.get(family) or super().dumps(family, requested))

    def table(self, family: str, name: str) -> NftTable | None:
        """Return an nftables table; None if it does not exist."""
        left = self._assumed_tables.get((family, name))
        return left[1] if left and left[0] == self.generation() else super().table(family, name)

    def has_listed(self, family: str, name: str) -> bool:
        """Return whether an nftables table has been read, or is being read."""
        return ("listing", NFT_FAMILIES[family], name) in self._locks

    def check_table(self, family: str, name: str) -> None:
        """Raise ``NetfilterError`` if nft is missing or crashes. Unless that is likely, no rules are read."""
        def check() -> None:
            if tables_of_newer_nft():
                self.table(family, name)
            else:
                self.run_nft_list(NFT_FAMILIES[family], name, _NO_CHAIN)

        self._once(("check", family, name), check)

    def run_nft_list(self, family: str, name: str, chain: str = "") -> str | None:
        """Return the listing of a table or of one chain, as it is now; see ``Nft.list_table``."""
        return (self._borrowed() if self._read_only else self.new_nft()).list_table(family, name, chain)

    def names_in_table(self, family: str, name: str) -> list[str]:
        """Return the names of the chains and sets in an nftables table, without waiting for its rules."""
        return self._once(("names", family, name), lambda: chains_and_sets(NFT_FAMILIES[family], name))

    def unportable_sets(self, family: str, name: str) -> list[Fields]:
        """Return the sets of an nftables table that crash older versions of nft, unless an earlier run has looked."""
        left = self._assumed_tables.get((family, name))
        if left and left[0] == self.generation():
            return []
        return self._once(("unportable", family, name), lambda: unportable_sets(NFT_FAMILIES[family], name))

    def generation(self) -> int | None:
        """Return the generation of nftables from before the first table was read; None if it is unknown."""
        return self._once("generation", current_generation)

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        """Return those of these ipsets that exist, with their references. Other sets are not read."""
        wanted = tuple(names)
        return self._once(("sets", wanted), lambda: self._ipset().read(wanted, needed))

    def find_set(self, name: str) -> CurrentSet | None:
        """Return an ipset that a rule names. A block list of another program is read only if a trace meets it."""
        if self._read_only or "sets" in self._parts or not self._ipset().is_installed:
            return super().find_set(name)
        for key, sets in list(self._parts.items()):
            if isinstance(key, tuple) and key[0] == "sets" and name in key[1] and isinstance(sets, dict):
                return sets.get(name)
        names = self._once("set names", self._ipset().names)
        if len(names) > _MOST_SINGLE_SETS:
            return super().find_set(name)
        return self._once(("set", name), lambda: self._ipset().read_one(name)) if name in names else None

    def _load(self, part: Part[Any]) -> None:
        if part is PROGRAMS and self._read_only:
            self.facts[part.key] = list(filter(_is_active, self._processes()))
        elif part.read and ((value := part.read(self)) is not None or part.unknown is None):
            self.facts[part.key] = value

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return self._ipset().read_all()

    def _list_table(self, family: str, name: str) -> str | None:
        self.generation()
        read = partial(self.run_nft_list, family, name)
        # Most modules read the own table. It is small, and only transactions change it.
        if name == OWN_TABLE and not self._read_only and (path := find_tool("nft")):
            return shared_reads.rules(path, read, f"table {family} {name}")
        return read()

    def _backends(self, tools: IptablesTools, requested: str) -> Sequence[str]:
        return backends_to_read(tools, requested)

    def _find_tools(self, family: str) -> IptablesTools:
        return (self._borrowed().iptables if self._read_only else find_tools)(family, self._lock_timeout)

    def _ipset(self) -> Ipset:
        return self._borrowed().ipset() if self._read_only else Ipset()

    def _processes(self) -> list[OtherProgram]:
        return self._once("processes", lambda: running_programs((*PROXY_PROGRAMS, *FELIX_PROGRAMS)))

    def _borrowed(self) -> BorrowedTools:
        return self._once("borrowed", lambda: BorrowedTools(self._processes(), self.notes))


def _is_active(program: OtherProgram) -> bool:
    """Return False for a program whose kube-proxy is disabled. A run that writes does not ask: it may start later."""
    if program.name not in EMBEDDING_PROGRAMS:
        return True
    return runs_proxy(program.pid)
