# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Everything that is read from a node. Each part is read when it is first needed, and only once."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, TypeVar

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError, NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.ipvs import Servers, VirtualServer
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import interfaces
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import (
    AUTO,
    CurrentRules,
    IptablesTools,
    node_families,
    select_rules,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import udp_destinations
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.interfaces import LocalRoute
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import NFT
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipvs import read_virtual_servers
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import nft_tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import (
    FELIX_PROGRAMS,
    PROXY_PROGRAMS,
    OtherProgram,
    running_programs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import (
    LINK_SYSCTLS,
    Link,
    read_network,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES, NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump

_Value = TypeVar("_Value")
_NETWORK_SYSCTLS = (
    *(f"net.ipv4.conf.all.{name}" for name in LINK_SYSCTLS), "net.ipv6.conf.all.forwarding",
    "net.bridge.bridge-nf-call-iptables", "net.bridge.bridge-nf-call-ip6tables",
    "net.netfilter.nf_conntrack_count", "net.netfilter.nf_conntrack_max")


class NodeState:
    """The state of a node about which nothing is known. Subclasses read the kernel, files or a capture.

    All methods raise ``NetfilterError`` if their part cannot be read.
    """

    #: Whether this is the machine that the code runs on.
    is_live = False
    #: The support bundle that the state is from. Unlike files that a user has saved, it may lack any part.
    bundle = ""

    def __init__(self) -> None:
        #: The results of :meth:`fact`.
        self.facts: dict[str, Any] = {}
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

    def all_sets(self) -> Mapping[str, CurrentSet]:
        """Return all ipsets."""
        return self._once("sets", self._read_sets)

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        """Return those of these ipsets that exist. ``needed``: fail on a node without the command."""
        return {name: self.all_sets()[name] for name in names if name in self.all_sets()}

    def table_names(self) -> list[str]:
        """Return the names of all nftables tables."""
        return sorted({one.partition(" ")[2] for one in self.all_tables()})

    def all_tables(self) -> list[str]:
        """Return family and name of all nftables tables, such as ``inet firewalld``."""
        return self.fact("nftables tables", nft_tables, [])

    def native_tables(self, family: str) -> list[tuple[str, str]]:
        """Return family and name of the nftables tables that packets meet, except those that iptables shows."""
        try:
            shown = {name for backend, dump in self.dumps(family).items() if backend == NFT or not self.network()
                     for name in dump.tables if not any(f"`{name}'" in text for text in dump.notices)}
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

    def generation(self) -> int | None:
        """Return the generation of nftables from before the first table was read; None if it is unknown."""
        return None

    # --- small parts ---

    def fact(self, name: str, read: Callable[[], _Value], unknown: object) -> _Value:
        """Return a small part that JSON can hold. ``read`` reads it on this machine, so other states never call it."""
        if name not in self.facts:
            self.facts[name] = read() if self.is_live else unknown
        found: _Value = self.facts[name]
        return found

    def hostname(self) -> str:
        """Return the host name in lower case, as Kubernetes uses it; empty if it is unknown."""
        return self.fact("hostname", lambda: os.uname().nodename.strip().lower(), "")

    def families(self, include_disabled: bool = False) -> Sequence[str]:
        """Return the address families; see ``node_families``."""
        return self.fact("all families" if include_disabled else "families", partial(node_families, include_disabled),
                         FAMILIES)

    def addresses(self) -> list[str]:
        """Return the addresses of all interfaces."""
        return self.fact("addresses", interfaces.local_addresses, [])

    def local_routes(self, broadcast: bool = False) -> list[LocalRoute]:
        """Return the routes to local addresses, or those to broadcast addresses."""
        return [LocalRoute(*one) for one in self.fact(
            "broadcast routes" if broadcast else "local routes", partial(interfaces.local_routes, broadcast), [])]

    def interfaces(self) -> list[str]:
        """Return the names of all interfaces."""
        return self.fact("interfaces", lambda: sorted(interfaces.interfaces()), [])

    def network(self) -> dict[str, Any]:
        """Return the result of ``read_network`` with the ``sysctls`` that concern all links; empty if it is unknown."""
        return self.fact("network", lambda: {**read_network(), "sysctls": {
            name: _read_sysctl(name.replace(".", "/")) for name in _NETWORK_SYSCTLS}}, {})

    def virtual_servers(self) -> Servers | None:
        """Return the virtual servers of IPVS; None if it is not loaded, or if they were not saved."""
        def convert() -> Servers | None:
            found = self.fact("ipvs", read_virtual_servers, None)
            return found and {key: VirtualServer(*one) for key, one in found.items()}

        return self._once("ipvs", convert)

    def link_addresses(self) -> dict[str, list[str]]:
        """Return the addresses of each interface, without prefix lengths; nothing if they are unknown."""
        return {name: [text.partition("/")[0] for text in Link(*link).addresses]
                for name, link in self.network().get("links", {}).items()}

    def udp_flows(self, family: str) -> list[tuple[str, int, str, int, bool]]:
        """Return the result of ``udp_destinations``."""
        return self.fact(f"{family} flows", partial(udp_destinations, family), [])

    def sysctl(self, name: str) -> str:
        """Return the value of a sysctl such as ``net/ipv4/ip_forward``; empty if it is unknown."""
        return self.fact(name, partial(_read_sysctl, name), "")

    def programs(self, names: Sequence[str]) -> list[OtherProgram]:
        """Return the processes of ``PROXY_PROGRAMS`` or ``FELIX_PROGRAMS``."""
        found = self.fact("programs", partial(running_programs, (*PROXY_PROGRAMS, *FELIX_PROGRAMS)), [])
        return [OtherProgram(*one) for one in found if one[0] in names]


def _read_sysctl(name: str) -> str:
    try:
        with open(f"/proc/sys/{name}", encoding="ascii") as file:
            return file.read().strip()
    except OSError:
        return ""
