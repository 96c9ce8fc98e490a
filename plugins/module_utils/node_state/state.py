# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Everything that is read from a node. Each part is read when it is first needed, and only once."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from ..netfilter.backend_names import AUTO, NFT
from ..netfilter.errors import BackendError, NetfilterError
from ..netfilter.ipvs import Servers
from ..netfilter.kernel.backend import CurrentRules, IptablesTools, select_rules
from ..netfilter.kernel.interfaces import LocalRoute
from ..netfilter.kernel.nft import Nft
from ..netfilter.kernel.programs import OtherProgram
from ..netfilter.model import CurrentSet
from ..netfilter.nftables.listing import parse_table
from ..netfilter.nftables.model import NFT_FAMILIES, NftTable
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.rules.save_format import Dump
from .part import Part
from .parts.addresses import ADDRESSES, BROADCAST_ROUTES, INTERFACES, LOCAL_ROUTES, SAVED_ADDRESSES
from .parts.host import ALL_FAMILIES, ENABLED_FAMILIES, HOSTNAME, PROGRAMS
from .parts.ipvs import VIRTUAL_SERVERS
from .parts.network import NETWORK
from .parts.nft_tables import NFT_TABLES
from .parts.sysctls import sysctl_part

if TYPE_CHECKING:
    from .last_run import LastRun

_Value = TypeVar("_Value")


class NodeState:
    """The state of a node about which nothing is known. Subclasses read the kernel, files or a capture.

    All methods raise ``NetfilterError`` if their part cannot be read.
    """

    #: Whether this is the machine that the code runs on.
    is_live = False
    #: The support bundle that the state is from. Unlike files that a user has saved, it may lack any part.
    bundle = ""
    #: Returns the tool that reads nftables, and that writes the collection's own table.
    new_nft: type[Nft] = Nft

    def __init__(self) -> None:
        #: Seconds since 1970. No part of a live node is older.
        self.created_at = time.time()
        #: The small parts that are known so far, by key, as values that JSON can hold.
        self.facts: dict[str, Any] = {}
        #: By module, for those that a task or a step runs on this state. A capture has none.
        self.last_runs: dict[str, LastRun[Any]] = {}
        #: How parts were read, where that is unusual.
        self.notes: list[str] = []
        #: What was skipped in saved files.
        self.warnings: list[str] = []
        self._parts: dict[Hashable, Any] = {}
        self._locks: dict[Hashable, threading.Lock] = {}

    def _once(self, key: Hashable, read: Callable[[], _Value]) -> _Value:
        """Return a part, or raise its error. If another thread is reading it, wait for that."""
        with self._locks.setdefault(key, threading.Lock()):
            if key not in self._parts:
                try:
                    self._parts[key] = read()
                except NetfilterError as error:
                    self._parts[key] = error
        found: _Value = self._parts[key]
        if isinstance(found, NetfilterError):
            raise found
        return found

    # --- what subclasses provide ---

    def _find_tools(self, family: str) -> IptablesTools:
        raise BackendError(f"{family}: the iptables rules of this node are unknown", missing=True)

    def _backends(self, tools: IptablesTools, _requested: str) -> Sequence[str]:
        return list(tools.by_backend)

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return {}

    def _list_table(self, _family: str, _name: str) -> str | None:
        return None

    def _load(self, part: Part[Any]) -> None:
        """Add a small part to ``facts``, if this state has it."""

    # --- rules ---

    def tools(self, family: str) -> IptablesTools:
        """Return the iptables tools of an address family."""
        return self._once(("tools", family), lambda: self._find_tools(family))

    def dumps(self, family: str, requested: str = AUTO) -> dict[str, Dump]:
        """Return the iptables rules by backend. ``requested``: a backend to read even if it has no rules."""
        tools = self.tools(family)
        return {name: self._once(("dump", family, name), partial(tools.by_backend[name].save, ()))
                for name in self._backends(tools, requested)}

    def rules(self, family: str, backend: str, tables: Sequence[str], allow_both: bool) -> list[CurrentRules]:
        """Return the rules of the backend in use; see ``select_rules``. ``tables``: those that must be complete."""
        tools, dumps = self.tools(family), self.dumps(family, backend)
        for name, dump in dumps.items():
            tools.by_backend[name].check(dump, tables)
        return select_rules(tools, dumps, backend, allow_both)

    def lacks_rules(self, _family: str) -> bool:
        """Return whether tables that probably have rules of Kubernetes or the CNI were not saved."""
        return False

    def all_sets(self) -> Mapping[str, CurrentSet]:
        """Return all ipsets."""
        return self._once("sets", self._read_sets)

    def find_set(self, name: str) -> CurrentSet | None:
        """Return an ipset that a rule names; None if it does not exist."""
        return self.all_sets().get(name)

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        """Return those of these ipsets that exist. ``needed``: fail on a node without the command."""
        return {name: self.all_sets()[name] for name in names if name in self.all_sets()}

    def table_names(self) -> list[str]:
        """Return the names of all nftables tables."""
        return sorted({one.partition(" ")[2] for one in self.all_tables()})

    def all_tables(self) -> list[str]:
        """Return family and name of all nftables tables, such as ``inet firewalld``."""
        return self.read(NFT_TABLES)

    def native_tables(self, family: str) -> list[tuple[str, str]]:
        """Return family and name of the nftables tables that packets meet, except those that iptables shows."""
        try:
            shown = {name for backend, dump in self.dumps(family).items() if backend == NFT or not self.has(NETWORK)
                     for name in dump.tables if name not in dump.native_tables}
        except BackendError:
            shown = set()
        return [(kind, name) for kind, _blank, name in (one.partition(" ") for one in self.all_tables())
                if kind in ("inet", "netdev", "bridge") or (kind == NFT_FAMILIES[family] and name not in shown)]

    def table_text(self, family: str, name: str) -> str | None:
        """Return the listing of an nftables table; None if it does not exist. ``family``: ours or that of nft."""
        family = NFT_FAMILIES.get(family, family)
        return self._once(("listing", family, name), lambda: self._list_table(family, name))

    def table(self, family: str, name: str) -> NftTable | None:
        """Return an nftables table; None if it does not exist."""
        def parse() -> NftTable | None:
            text = self.table_text(family, name)
            return None if text is None else parse_table(text)

        return self._once(("table", NFT_FAMILIES.get(family, family), name), parse)

    def own_table(self, family: str) -> NftTable | None:
        """Return the collection's own table. A node without it needs no nft."""
        return self.table(family, OWN_TABLE) if f"{NFT_FAMILIES[family]} {OWN_TABLE}" in self.all_tables() else None

    def check_table(self, family: str, name: str) -> None:
        """Raise ``NetfilterError`` if an nftables table cannot be read."""
        self.table(family, name)

    def names_in_table(self, family: str, name: str) -> list[str]:
        """Return the names of the chains and sets in an nftables table."""
        table = self.table(family, name)
        return [*table.chains, *table.sets] if table else []

    def generation(self) -> int | None:
        """Return the generation of nftables from before the first table was read; None if it is unknown."""
        return None

    # --- small parts ---

    def has(self, part: Part[Any]) -> bool:
        """Return whether a part is known."""
        if part.key not in self.facts:
            self._once(("load", part.key), partial(self._load, part))
        return part.key in self.facts

    def read(self, part: Part[_Value]) -> _Value:
        """Return a part. One that is not known is empty, so ask :meth:`has` before you conclude anything from that."""
        return self._once(("part", part.key),
                          lambda: part.from_json(self.facts[part.key] if self.has(part) else part.unknown))

    def hostname(self) -> str:
        """Return the host name in lower case, as Kubernetes uses it; empty if it is unknown."""
        return self.read(HOSTNAME)

    def families(self, include_disabled: bool = False) -> Sequence[str]:
        """Return the address families; see ``node_families``."""
        return self.read(ALL_FAMILIES if include_disabled else ENABLED_FAMILIES)

    def addresses(self) -> list[str]:
        """Return the addresses of all interfaces."""
        return self.read(ADDRESSES)

    def local_routes(self, broadcast: bool = False) -> list[LocalRoute]:
        """Return the routes to local addresses, or those to broadcast addresses."""
        return self.read(BROADCAST_ROUTES if broadcast else LOCAL_ROUTES)

    def interfaces(self) -> list[str]:
        """Return the names of all interfaces."""
        return self.read(INTERFACES)

    def virtual_servers(self) -> Servers | None:
        """Return the virtual servers of IPVS; None if it is not loaded, or if they were not saved."""
        return self.read(VIRTUAL_SERVERS)

    def link_addresses(self) -> dict[str, list[str]]:
        """Return the addresses of each interface, without prefix lengths; nothing if they are unknown."""
        return self.read(SAVED_ADDRESSES) or {name: [text.partition("/")[0] for text in link.addresses]
                                              for name, link in self.read(NETWORK).links.items()}

    def sysctl(self, name: str) -> str:
        """Return the value of a sysctl such as ``net/ipv4/ip_forward``; empty if it is unknown."""
        return self.read(sysctl_part(name))

    def programs(self, names: Sequence[str]) -> list[OtherProgram]:
        """Return the processes of ``PROXY_PROGRAMS`` or ``FELIX_PROGRAMS``."""
        return [program for program in self.read(PROGRAMS) if program.name in names]
