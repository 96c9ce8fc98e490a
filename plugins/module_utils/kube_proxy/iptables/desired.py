# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the state that kube-proxy in iptables mode would program."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...finding import Message
from ...memo import NO_MEMO, Memo
from ...netfilter.model import Chain, DesiredState, DesiredTable, Jump
from ..objects.cluster import Cluster
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePort
from ..options import ProxyOptions
from ..service_ports import ServicePorts, ports_by_namespace
from . import chain_names, fixed_chains
from .context import LARGE_CLUSTER, RenderContext, port_chains, render_context
from .frontends import FrontendRules, add_frontend_rules
from .jumps import jump_targets, jumps, tolerated_targets
from .ownership import TABLES, atomic_groups, owns
from .service_chains import add_service_chains


class _Rules(NamedTuple):
    """Everything that a service port, or a namespace, adds to the desired state."""

    frontends: FrontendRules
    chains: dict[str, Chain]


def desired_state(cluster: Cluster, options: ProxyOptions, family: str,
                  memo: Memo = NO_MEMO) -> tuple[DesiredState, list[Message]]:
    """Return the desired state of one family, and warnings about the cluster and the options.

    Raises ``ValueError`` if the cluster was read for another kube-proxy version than the options name.
    """
    # Comparing identical options is faster.
    options = memo.call((family, "options"), lambda same: same, options)
    namespaces, warnings = ports_by_namespace(cluster, options, family, memo)
    large = sum([len(endpoints) for one in namespaces.values() for endpoints in one.endpoints]) > LARGE_CLUSTER
    context = memo.call((family, "context"), render_context, options, family, large)
    rules = _joined([memo.nested((family, "rules", name), _rules, one, context) for name, one in namespaces.items()])
    tables = {
        "mangle": _by_name(fixed_chains.canary()),
        "filter": _filter_chains(options, family, rules.frontends),
        "nat": _nat_chains(options, family, rules),
    }
    state = {table: _table(table, tables[table], jumps(options, table), options.owns_kube_firewall,
                           options.version.uses_mark_drop)
             for table in TABLES}
    state["nat"] = state["nat"]._replace(may_keep_unused_chains=context.large_cluster)
    return DesiredState(family, state), list(dict.fromkeys(warnings))


def _rules(services: ServicePorts, context: RenderContext, memo: Memo) -> _Rules:
    return _joined([memo.call(port.key, _port_rules, port, endpoints, context)
                    for port, endpoints in zip(services.ports, services.endpoints)])


def _joined(parts: Sequence[_Rules]) -> _Rules:
    joined = _Rules(FrontendRules([], [], [], [], [], []), {})
    for part in parts:
        for into, added in zip(joined.frontends, part.frontends):
            into += added
        joined.chains.update(part.chains)
    return joined


def _port_rules(port: ServicePort, endpoints: Sequence[Endpoint], context: RenderContext) -> _Rules:
    chains = port_chains(port, endpoints, context.options)
    rules = _Rules(FrontendRules([], [], [], [], [], []), {})
    add_frontend_rules(chains, context, rules.frontends)
    add_service_chains(chains, context, rules.chains)
    return rules


def absent_state(family: str, shared_with_kubelet: bool = False) -> DesiredState:
    """Return the state of a node without kube-proxy of any version.

    ``shared_with_kubelet``: include KUBE-FIREWALL and KUBE-MARK-DROP, which a kubelet also uses.
    """
    return DesiredState(family, {table: _table(table, {}, (), shared_with_kubelet, shared_with_kubelet)
                                 for table in TABLES})


def _table(table: str, chains: dict[str, Chain], table_jumps: tuple[Jump, ...], firewall: bool,
           mark_drop: bool) -> DesiredTable:
    return DesiredTable(chains, table_jumps, owns(table, firewall, mark_drop), jump_targets(table, firewall),
                        tolerated_targets(table, firewall), atomic_groups=atomic_groups,
                        public_chains=frozenset((chain_names.MARK_MASQ, chain_names.MARK_DROP)))


def _unordered(name: str, rules: Sequence[str], last: Sequence[str] = ()) -> Chain:
    """Return a chain with rules of all service ports. Only the rules in ``last`` have a fixed position: the end."""
    return Chain(name, (*rules, *last), ordered=False, tail=len(last))


def _by_name(*chains: Chain) -> dict[str, Chain]:
    return {one.name: one for one in chains}


def _filter_chains(options: ProxyOptions, family: str, frontends: FrontendRules) -> dict[str, Chain]:
    chains = [
        _unordered(chain_names.SERVICES, frontends.services),
        _unordered(chain_names.EXTERNAL_SERVICES, frontends.external_services),
        fixed_chains.forward(options),
        _unordered(chain_names.NODEPORTS, frontends.nodeports),
        fixed_chains.canary(),
    ]
    if not options.version.uses_mark_drop:
        chains.append(_unordered(chain_names.PROXY_FIREWALL, frontends.proxy_firewall))
    if options.owns_kube_firewall:
        chains.append(fixed_chains.firewall(options, family))
    return _by_name(*chains)


def _nat_chains(options: ProxyOptions, family: str, rules: _Rules) -> dict[str, Chain]:
    """Return the chains of nat. Each chain follows the chains that it jumps to."""
    return {
        **_by_name(fixed_chains.mark_masq(options), fixed_chains.canary()),
        **(_by_name(fixed_chains.mark_drop(options)) if options.version.uses_mark_drop else {}),
        **rules.chains,
        **_by_name(
            _unordered(chain_names.NODEPORTS, rules.frontends.nat_nodeports),
            _unordered(chain_names.SERVICES, rules.frontends.nat_services,
                       fixed_chains.nodeport_jumps(options, family)),
            fixed_chains.postrouting(options)),
    }
