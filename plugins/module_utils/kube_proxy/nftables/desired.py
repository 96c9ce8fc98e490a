# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the table that kube-proxy in nftables mode would program."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ...finding import Message
from ...memo import NO_MEMO, Memo
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.plan import same_chain
from ..objects.cluster import Cluster
from ..options import PRIMARY, ProxyOptions
from ..service_ports import service_ports
from .context import render_context
from .current import desired_service_cidrs
from .fixed_objects import chains, sets
from .localhost import with_localhost_rejects
from .names import is_of_service
from .service_rules import port_rules

DECLARATION = ('comment "rules for kube-proxy"',)


def with_defaults(options: ProxyOptions) -> ProxyOptions:
    """Return the options with the defaults of nftables mode, where they differ from those of iptables mode."""
    return options if options.nodeport_addresses else replace(options, nodeport_addresses=(PRIMARY,))


def desired_table(cluster: Cluster, options: ProxyOptions, family: str, service_cidrs: Sequence[str] = (),
                  memo: Memo = NO_MEMO) -> tuple[NftTable, list[Message]]:
    """Return kube-proxy's table of one family, and warnings about the cluster and the options.

    ``service_cidrs``: the networks of cluster IPs, if they are known. Raises ``ValueError`` if kube-proxy has no
    nftables mode in this version.
    """
    if not options.version.nftables_mode:
        raise ValueError(f"layout: nftables mode is not supported for kube-proxy {options.version.name}")
    options = memo.call((family, "options"), lambda same: same, with_defaults(options))
    ports, endpoints, warnings = service_ports(cluster, options, family, memo)
    context = memo.call((family, "context"), render_context, options, family)
    all_sets = sets(context, family)
    all_chains = chains(context, family, service_cidrs)
    elements: dict[str, dict[str, str]] = {name: dict(one.elements) for name, one in all_sets.items()}
    for port, port_endpoints in zip(ports, endpoints):
        rules = memo.call((family, "rules", port.key), port_rules, port, port_endpoints, context)
        for name, key, rest in rules.elements:
            elements[name].setdefault(key, rest)
        all_sets.update(rules.sets)
        all_chains.update(rules.chains)
    for name, found in elements.items():
        all_sets[name] = all_sets[name]._replace(elements=found)
    table = NftTable(all_sets, all_chains, DECLARATION)
    if options.localhost_gate:
        table = with_localhost_rejects(table, ports, options, family)
    return table, list(dict.fromkeys(warnings))


def desired_for_node(cluster: Cluster, options: ProxyOptions, family: str, current: NftTable | None,
                     beside_proxy: bool, memo: Memo = NO_MEMO,
                     kept_cidrs: Sequence[str] = ()) -> tuple[NftTable, list[Message]]:
    """Return the result of :func:`desired_table` for a node that has the table ``current``.

    ``beside_proxy``: a running kube-proxy has written that table. ``kept_cidrs``: see ``desired_service_cidrs``.
    """
    cidrs = desired_service_cidrs(cluster, family, current, beside_proxy, kept_cidrs)
    table, warnings = desired_table(cluster, options, family, cidrs, memo)
    return table if current is None else _with_stale_chains(table, current, options, family), warnings


def _with_stale_chains(desired: NftTable, current: NftTable, options: ProxyOptions, family: str) -> NftTable:
    """Add the unmodified chains of another version that kube-proxy leaves after an upgrade or downgrade in place.

    They repeat checks of other chains, or no rule leads to them. A run that converts the table itself deletes them.
    """
    version = options.version
    other = replace(version, nftables_early_filters=not version.nftables_early_filters, nftables_hairpin_set=False)
    candidates = chains(render_context(replace(options, version=other), family), family, ())
    stale = {name: current.chains[name] for name, chain in candidates.items()
             if name not in desired.chains and name in current.chains and same_chain(current.chains[name], chain)}
    if not stale or not all(is_of_service(name) or name in current.chains or name in current.sets
                            for name in (*desired.chains, *desired.sets)):
        return desired
    return desired._replace(chains={**desired.chains, **stale}, optional_chains=tuple(stale))
