# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which rules of Calico an audit compares: those of which backend and which address families, or none."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..cluster.kinds import kinds_read
from ..cluster.own_node import own_node_name
from ..diagnosis.checks.old_tables import OLD_BACKEND
from ..felix.detect.backend import felix_backend
from ..felix.detect.families import WITHOUT_IPV6, has_ipv6_pool
from ..felix.module import other_agents
from ..felix.names import TABLE
from ..felix.options import APPEND, CalicoOptions
from ..finding import Finding
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import PROXY_PROGRAMS
from ..netfilter.model import IPV4, IPV6, Table
from ..netfilter.nftables.model import NFT_FAMILIES
from ..netfilter.rules.text import target_of
from ..node_state.state import NodeState
from ..reconcile.backends import audit_context, shared_families
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection
from ..reconcile.origin import Origin
from ..reconcile.states import ModuleOptions

_CHAINS = ("cali-",)
#: The chains to which kube-proxy jumps from the top of built-in chains.
_PROXY_TARGETS = frozenset(("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "KUBE-NODEPORTS", "KUBE-FORWARD",
                            "KUBE-FIREWALL", "KUBE-PROXY-FIREWALL"))


def calico_context(options: ModuleOptions, tables: Sequence[str], node: NodeState,
                   objects: Sequence[Any]) -> RunContext:
    """Return the context for the backend that Felix uses, which need not be that of kube-proxy."""
    context = audit_context(options, tables, node, _CHAINS)
    backend = _contested_backend(options, node, objects)
    if not backend or backend == context.options.backend or options.backend == context.options.backend:
        return context
    return RunContext(replace(options, backend=backend), tables, node, allow_both=True)


def old_chains(options: ModuleOptions, node: NodeState, objects: Sequence[Any]) -> Iterator[Finding]:
    """Yield a warning if both backends have chains of Calico. It names the old ones only if they are known."""
    backend = _contested_backend(options, node, objects)
    if backend:
        other = "legacy" if backend == "nft" else "nft"
        yield OLD_BACKEND.finding(f"chains of Calico are left over in the iptables backend {other}")._replace(
            fix=f"Felix uses {backend}. Delete only the chains cali-* of iptables-{other}, or reboot the node")
    elif backend is not None:
        yield OLD_BACKEND.finding("both iptables backends have chains of Calico, and nothing tells which of them "
                                  "Felix uses")._replace(fix="Reboot the node. Felix then writes only its own again")


def _contested_backend(options: ModuleOptions, node: NodeState, objects: Sequence[Any]) -> str | None:
    """Return Felix's backend if both have chains of Calico, an empty text if it is unknown, and otherwise None."""
    for _family, dumps in shared_families(node, options):
        if all(dump.has_chain(_CHAINS) for dump in dumps.values()):
            in_use = [name for name, dump in dumps.items() if dump.has_chain(("cali-PREROUTING", "cali-FORWARD"))]
            node_name = own_node_name(node, options, objects)
            return felix_backend(node, dumps, objects, node_name) or (in_use[0] if len(in_use) == 1 else "")
    return None


def expects_calico(context: RunContext) -> bool:
    """Return False for a node whose rules only the collection manages, without those of Calico."""
    node, options = context.node, context.options
    return bool(options.saves or other_agents(node) or TABLE in node.table_names()
                or (node.programs(PROXY_PROGRAMS) and not options.takeover)
                or any(rules.dump.has_chain(_CHAINS) for rules in context.rules_to_remove()))


def without_unused_ipv6(detection: Detection[Any], node: NodeState) -> Detection[Any]:
    """Return the detection for IPv4 only, if nothing sets the families and Calico has no pool and no chain in IPv6.

    All runs conclude this from Felix's own chains in the table filter. For an audit, any chain of Calico is enough,
    because saved files often have only the table nat.
    """
    params, detected, objects = detection.params, detection.detected or {}, detection.objects or ()
    if not isinstance(params, CalicoOptions) or detected.get("families", {}).get("source") is not Origin.DEFAULT or (
            "IPPool" not in kinds_read(objects) or has_ipv6_pool(objects)
            or _has_rules(node, IPV6, params) or not _has_rules(node, IPV4, params)):
        return detection
    return replace(detection, params=replace(params, families=[IPV4]), detected={
        **detected, "families": WITHOUT_IPV6._asdict()})


def below_kube_proxy(detection: Detection[Any], context: RunContext) -> Detection[Any]:
    """Return a detection that accepts Calico's jumps where they are, if only those of kube-proxy are above them.

    After a reboot or a flush, the node agent writes first, and kube-proxy then inserts its jumps at the top.
    """
    params = detection.params
    if not isinstance(params, CalicoOptions) or params.nftables:
        return detection
    targets = {target for rules in context.rules_to_remove() for table in rules.dump.tables.values()
               for target in _targets_above_calico(table)}
    if targets and targets <= _PROXY_TARGETS:
        return replace(detection, params=replace(params, insert_mode=APPEND))
    return detection


def _targets_above_calico(table: Table) -> Iterator[str]:
    """Yield the target of each rule above a jump to Calico's chains. The jump in POSTROUTING belongs at the end."""
    for chain in table.policies.keys() - {"POSTROUTING"}:
        targets = [target_of(rule) for rule in table.chains.get(chain, ())]
        if f"cali-{chain}" in targets:
            yield from targets[:targets.index(f"cali-{chain}")]


def _has_rules(node: NodeState, family: str, options: CalicoOptions) -> bool:
    """Return whether the dataplane in use has anything of Calico in a family."""
    if options.nftables:
        return f"{NFT_FAMILIES[family]} {TABLE}" in node.all_tables()
    return has_chains(node, family)


def has_chains(node: NodeState, family: str, prefixes: Sequence[str] = _CHAINS) -> bool:
    """Return whether a backend of iptables has such chains, by default those of Calico."""
    # The comparison reports the error if it needs these rules.
    with suppress(NetfilterError):
        return any(dump.has_chain(prefixes) for dump in node.dumps(family).values())
    return False
