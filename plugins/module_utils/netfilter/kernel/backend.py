# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Detect the iptables backend of an address family, ``nft`` or ``legacy``, and read its rules.

Rules in both backends are active at the same time, with surprising results. So if one backend already has chains of
kube-proxy, the kubelet or Felix, only that one is used. If both have such chains, a module writes only if those of one
backend are unused, or left by the kubelet. Audits, removals and the node agent accept both.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import NamedTuple

from ...messages import join_first
from ..backend_names import AUTO, BACKENDS, NFT
from ..errors import BackendError
from ..model import FAMILIES, IPV4, Tables
from ..rules.save_format import Dump
from . import shared_reads
from .iptables import Iptables, base_name, tool_version
from .native_rules import CHAIN_PREFIXES
from .process import find_tool
from .table_names import legacy_tables

#: Finds a rule that is in a chain of Kubernetes or Calico, or that leads to one.
_kubernetes_rule = re.compile(f"-[Ajg] (?:{'|'.join(CHAIN_PREFIXES)})").search

#: Only a kubelet creates these chains. The images of kube-proxy and Felix use the backend that has them.
KUBELET_HINTS = ("KUBE-IPTABLES-HINT", "KUBE-KUBELET-CANARY")
#: The chains that a removal leaves to a kubelet. None of them translates or accepts a packet.
_KUBELET_CHAINS = (*KUBELET_HINTS, "KUBE-FIREWALL", "KUBE-MARK-DROP")
#: A removal alone leaves the chains of other programs. After a reboot alone, the node agent restores ours.
_HOW_TO_MOVE = ("run metal.nodenet.remove, let all programs use the same backend (update-alternatives), reboot the "
                "node, and write the rules again")

#: See :func:`merge_backends`.
LEGACY_SUFFIX = " (legacy)"


class CurrentRules(NamedTuple):
    """The rules of one address family in one backend."""

    tool: Iptables
    dump: Dump
    #: ``ipv4``, or ``ipv4 (legacy)`` if both backends are in use.
    label: str


class IptablesTools(NamedTuple):
    """The iptables tools of one address family on this node."""

    family: str
    by_backend: dict[str, Iptables]
    #: The backend of the plain command, ``iptables`` or ``ip6tables``.
    default: str

    def preferred(self, backend: str) -> Iptables:
        """Return the tool that is used if the node has no chains yet."""
        return self.by_backend[backend if backend in self.by_backend else self.default]


def node_families(include_disabled: bool = False) -> tuple[str, ...]:
    """Return the address families that are enabled in this network namespace.

    With ``include_disabled``, IPv6 is included if the kernel supports it, because old rules may exist.
    """
    if not os.path.exists("/proc/net/if_inet6"):
        return (IPV4,)
    return FAMILIES if include_disabled or not _is_ipv6_disabled() else (IPV4,)


def _is_ipv6_disabled() -> bool:
    try:
        with open("/proc/sys/net/ipv6/conf/all/disable_ipv6", encoding="ascii") as file:
            return file.read().strip() == "1"
    except OSError:
        return True


def find_tools(family: str, lock_timeout: int) -> IptablesTools:
    """Find the iptables tools of an address family. Raises ``BackendError`` if there are none."""
    base = base_name(family)
    by_backend: dict[str, Iptables] = {}
    default = ""
    for name in (base, *(f"{base}-{other}" for other in BACKENDS)):
        if name == f"{base}-{default}":
            continue
        save, restore = find_tool(name + "-save"), find_tool(name + "-restore")
        if save is None or restore is None:
            continue
        found, version = shared_reads.version(save, tool_version)
        default = default or found
        by_backend.setdefault(found, Iptables(family, found, (save, restore, find_tool(name)), version, lock_timeout))
    if not by_backend:
        raise BackendError(f"{family}: no {base}-save on this node: install the iptables package", True)
    return IptablesTools(family, by_backend, default)


def iptables_of_backend(family: str, backend: str, lock_timeout: int) -> Iptables:
    """Return a tool to list single chains of a known backend, without detecting anything. Raises ``BackendError``."""
    name = f"{base_name(family)}-{backend}"
    path = find_tool(name) or find_tool(base_name(family))
    if path is None:
        raise BackendError(f"{family}: no {name} on this node: install the iptables package", True)
    return Iptables(family, backend, (name + "-save", name + "-restore", path), (), lock_timeout)


def backends_to_read(tools: IptablesTools, backend: str) -> list[str]:
    """Return the backends of this node that may have rules, the default one and the requested one."""
    return [name for name in tools.by_backend
            if name in (NFT, tools.default, backend) or legacy_tables(tools.family)]


def backends_in_use(dumps: Mapping[str, Dump]) -> list[str]:
    """Return the backends that have chains of Kubernetes or Calico."""
    return [name for name, dump in dumps.items() if dump.has_chain(CHAIN_PREFIXES)]


def select_rules(tools: IptablesTools, dumps: Mapping[str, Dump], backend: str,
                 allow_both: bool = False) -> list[CurrentRules]:
    """Detect the backend of an address family, and return its rules.

    Arguments:
        backend: the requested backend or ``auto``
        dumps: the rules by backend
        allow_both: if both backends have Kubernetes or Calico chains, return both

    Raises ``BackendError`` if both backends have such chains, or only the one that was not requested.
    """
    family, by_backend, default = tools
    in_use = backends_in_use(dumps)
    if len(in_use) > 1 and not allow_both:
        in_use = _active_backends(dumps, default if backend == AUTO else backend)
    if len(in_use) > 1:
        if allow_both and backend == AUTO:
            return [CurrentRules(by_backend[name], dumps[name], f"{family} ({name})") for name in in_use]
        if not allow_both:
            raise BackendError(_both_in_use(family, dumps))
    selected = backend if backend != AUTO else (in_use[0] if in_use else default)
    if not allow_both and in_use and selected not in in_use:
        raise BackendError(f"{family}: backend {selected} was requested, but the chains are in {in_use[0]} "
                           f"({_chain_names(dumps[in_use[0]])}). Use backend {in_use[0]}, or {_HOW_TO_MOVE}")
    return [CurrentRules(by_backend[selected], dumps[selected], family)]


def _active_backends(dumps: Mapping[str, Dump], preferred: str) -> list[str]:
    """Return the backends that count, on a node that has chains of Kubernetes or Calico in both.

    A kubelet that has moved to the preferred backend leaves its chains in the other one until a reboot. These do not
    count. Neither do empty chains that no rule leads to, if the other backend has rules.
    """
    other_chains = (chain for name, dump in dumps.items() if name != preferred for _table, chain in _chains(dump))
    if dumps[preferred].has_chain(KUBELET_HINTS) and all(chain in _KUBELET_CHAINS for chain in other_chains):
        return [preferred]
    return [name for name, dump in dumps.items() if _kubernetes_rule(dump.text)] or list(dumps)


def other_backend_warnings(selected: Iptables, dumps: Mapping[str, Dump]) -> list[str]:
    """Return a warning if the backend that is not selected has chains of Kubernetes or Calico."""
    return [f"{selected.family}: the rules are written to the iptables backend {selected.backend}, but {name} also has "
            f"chains of Kubernetes or Calico ({_chain_names(dumps[name])}). The kernel evaluates both backends. Let "
            f"all programs use {selected.backend}, and reboot the node to remove these chains"
            for name in backends_in_use(dumps) if name != selected.backend]


def merge_backends(dumps: Mapping[str, Dump]) -> Tables:
    """Return the rules of all backends. If both have a table, ``LEGACY_SUFFIX`` follows the legacy one's name."""
    tables: Tables = {}
    for backend in sorted(dumps, reverse=True):
        found = dumps[backend].tables
        tables.update({name + LEGACY_SUFFIX if name in tables else name: table for name, table in found.items()})
    return tables


def _both_in_use(family: str, dumps: Mapping[str, Dump]) -> str:
    chains = "; ".join(f"{name} has {_chain_names(dump)}" for name, dump in dumps.items())
    return (f"{family}: both iptables backends have chains of Kubernetes or Calico, and both are active: {chains}. "
            f"To keep only one, {_HOW_TO_MOVE}")


def _chain_names(dump: Dump) -> str:
    """Return the first chains of Kubernetes and Calico, for messages."""
    return join_first([f"{table} {chain}" for table, chain in _chains(dump)], 3)


def _chains(dump: Dump) -> list[tuple[str, str]]:
    """Return table and name of the chains of Kubernetes and Calico."""
    return [(table, chain) for table, content in dump.tables.items() for chain in content.chains
            if chain.startswith(CHAIN_PREFIXES)]
