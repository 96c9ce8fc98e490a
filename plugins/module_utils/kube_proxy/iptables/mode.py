# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-proxy's iptables mode."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...finding import Message
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.model import DesiredState, Tables
from ...netfilter.plan.state_text import render_desired
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane
from ...reconcile.iptables import route_localnet
from ...reconcile.iptables.dataplane import IptablesDataplane
from ...reconcile.iptables.plan import IptablesPlan
from ..claims import claims_in
from ..differences import explain_rules
from ..ipvs.names import IPVS_SIGN
from ..mode import ModeInput, WritableMode
from ..objects.cluster import Cluster, terminating_endpoints
from ..options import IPTABLES, IPVS
from ..other_proxies import other_proxies
from ..review.outline import Outline
from .chain_names import FIREWALL, FORWARD, SERVICES, chain_titles, port_name_in
from .desired import absent_state, desired_state
from .outlines import outlines
from .ownership import has_kubelet_chains
from .read_options import accepts_invalid_packets, node_port_cidrs, options_from_rules, versions_from_rules
from .stale_flows import stale_flows


class IptablesMode(WritableMode[IptablesPlan]):
    """Chains in the tables nat and filter."""

    name = IPTABLES

    def dataplane(self, source: ModeInput, replaces: Dataplane | None = None) -> Dataplane:
        params, node = source.params, source.node
        dataplane = IptablesDataplane(
            partial(_desired_state, source), partial(_absent_state, source.warnings, params.state, node),
            partial(other_proxies, node), source.warnings, titles=chain_titles, service_of=port_name_in,
            node_addresses=source.node_addresses, pods=params.pod_cidrs, replaces=replaces,
            claims=claims_in(source.cluster))
        if params.state == "present":
            dataplane = dataplane._replace(differences=partial(explain_rules, params, node))
        if params.conntrack_cleanup:
            dataplane = dataplane._replace(stale_flows=partial(_stale_flows, source.cluster, source.node_addresses))
        return dataplane

    def may_have_rules(self, _node: NodeState) -> bool:
        return True

    def read_options(self, context: RunContext) -> tuple[dict[str, Any], list[str]]:
        texts = _texts(context)
        return options_from_rules(texts), versions_from_rules(texts)

    def read_node_ports(self, context: RunContext) -> dict[str, list[str]]:
        return node_port_cidrs(_texts(context))

    def options_in(self, plan: IptablesPlan, is_desired: bool) -> dict[str, Any]:
        texts: dict[str, str] = {}
        for state in (change.state for change in plan.changes):
            text = "".join(render_desired(state.desired).values()) if is_desired else state.current.dump.text
            texts[state.desired.family] = texts.get(state.desired.family, "") + text
        return options_from_rules(texts)

    def modes_before(self, plan: IptablesPlan) -> Iterator[str]:
        for dump in (change.state.current.dump for change in plan.changes):
            if "nat" in dump.tables and dump.tables["nat"].chains.get(SERVICES):
                yield IPVS if IPVS_SIGN in dump.text else IPTABLES

    def service_rules_before(self, plan: IptablesPlan) -> Iterator[str]:
        # A service port without endpoints has its rule in the table filter.
        for change in plan.changes:
            for table in change.state.current.dump.tables.values():
                yield from table.chains.get(SERVICES, ())

    def outlines(self, plan: IptablesPlan, real: IptablesPlan | None) -> Iterator[Outline]:
        return outlines(plan, real)

    def shows_tcp_be_liberal(self, context: RunContext) -> bool:
        return accepts_invalid_packets(_texts(context))


IPTABLES_MODE = IptablesMode()


def _texts(context: RunContext) -> dict[str, str]:
    texts: dict[str, str] = {}
    # A run that removes rules reads both backends.
    for rules in context.rules():
        texts[rules.tool.family] = texts.get(rules.tool.family, "") + rules.dump.text
    return texts


def _desired_state(source: ModeInput, family: str, tool: Iptables | None) -> DesiredState:
    options = source.options
    if source.cluster is None or options is None:
        raise NetfilterError(f"{family}: only the states present and rendered have desired rules")
    if options.random_fully and tool is not None and not tool.random_fully:
        source.warnings.append(f"{family}: this iptables version does not support --random-fully, so it is not used")
        options = replace(options, random_fully=False)
    state, warnings = desired_state(source.cluster, options, family, source.memo)
    source.warnings.extend(warnings)
    return state


def _absent_state(warnings: list[Message], state: str, node: NodeState, family: str, current: Tables) -> DesiredState:
    kubelet = has_kubelet_chains(current)
    if kubelet and state == "absent":
        warnings.append(f"{family}: KUBE-FIREWALL and KUBE-MARK-DROP stay, because a kubelet on this node uses them")
    filter_table = current.get("filter")
    if state == "present" and filter_table and FORWARD in filter_table.chains and (
            filter_table.policies.get("FORWARD") == "DROP"):
        warnings.append(f"{family} filter: the policy of FORWARD is DROP. Only in iptables mode, kube-proxy accepts "
                        "connections from outside to pods. Accept them with a rule of your own")
    drops_localnet = filter_table and any("-d 127.0.0.0/8" in rule for rule in filter_table.chains.get(FIREWALL, ()))
    if drops_localnet and not kubelet and node.is_live and route_localnet.is_on():
        user = route_localnet.other_user()
        warnings.append(route_localnet.open_warning(user) if user else
                        f"{route_localnet.NAME} is switched off before the DROP in KUBE-FIREWALL is removed")
    return absent_state(family, shared_with_kubelet=not kubelet)


def _stale_flows(cluster: Cluster | None, node_addresses: Sequence[str], current: Tables,
                 desired: DesiredState) -> list[FlowSelector]:
    return stale_flows({name: table.chains for name, table in current.items()},
                       {name: table.chains for name, table in desired.tables.items()}, desired.family, node_addresses,
                       terminating_endpoints(cluster, desired.family)
                       if cluster and cluster.version.keeps_terminating_flows else {})
