# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the ``Offer`` of a node: what it tells new nodes about kube-proxy's options."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ...cluster.input import node_name_of
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...option_table import AUTO
from ...reconcile.origin import Origin
from ..arguments import ProxyParams
from ..modes import DEFAULT_MODE, mode_named
from .decide import Clues
from .node_ports import NODE_PORTS, NodePorts
from .other_nodes import Offer, offered_networks
from .past_runs import PastRun
from .running import RunningProxy, ask_proxy
from .sources import DEFAULTS, LAYOUT, supported_versions

_MOST_ADDRESSES = 16


def offer_of(params: ProxyParams, node: NodeState, clues: Clues, run: PastRun) -> dict[str, Any]:
    """Return the offer as JSON; nothing unless a role asks for it. ``run``: the options that this run has decided."""
    if params.other_nodes is None:
        return {}
    offer = Offer(clues.is_new or clues.is_provisional, bool(clues.cluster.options), _names(params, node),
                  {}, is_provisional=clues.is_provisional)
    if offer.asks:
        return offer._asdict()
    values = {name: run.options[name].value for name in DEFAULTS if not run.is_guess(name)}
    if params.mode == AUTO and (values or run.mode != DEFAULT_MODE.name):
        values["mode"] = run.mode
    if versions := _versions(node, clues):
        values[LAYOUT] = versions
    if accepting := _accepting(run):
        values[NODE_PORTS] = offered_networks(values[NODE_PORTS], (
            address for link in node.read(NETWORK).links.values() for address in link.addresses))
    return offer._replace(values=_with_default_addresses(values, run.mode), accepting=accepting)._asdict()


def offer_of_proxy(params: ProxyParams, node: NodeState, running: RunningProxy) -> dict[str, Any]:
    """Return the offer of a node whose kube-proxy has another mode than the run."""
    if params.other_nodes is None:
        return {}
    values = {name: value for name, value in running.options.items() if name in DEFAULTS}
    return Offer(names=_names(params, node), values=_with_default_addresses(values, running.mode))._asdict()


def _accepting(run: PastRun) -> list[str]:
    """Return the addresses that accept node ports, if only rules tell them."""
    value, origin = run.options[NODE_PORTS]
    return [cidr.partition("/")[0] for cidr in NodePorts.of_value(value).addresses] if origin is Origin.RULES else []


def _with_default_addresses(values: Mapping[str, Any], mode: str) -> dict[str, Any]:
    """An empty list has another meaning in each mode."""
    if values.get(NODE_PORTS) == []:
        return {**values, NODE_PORTS: list(mode_named(mode).default_nodeport_addresses)}
    return dict(values)


def _versions(node: NodeState, clues: Clues) -> Sequence[str]:
    """Return the versions that kube-proxy can have. The kubelet of one node says nothing about another."""
    if running := ask_proxy(node):
        return supported_versions(running.version, []) or clues.evidence.versions
    if not clues.past:
        return clues.evidence.versions
    known = clues.past[-1].options.get(LAYOUT)
    return [known.value] if known and known.origin not in (Origin.DEFAULT, Origin.NODE_OBJECT) else []


def _names(params: ProxyParams, node: NodeState) -> list[str]:
    return [node_name_of(params.node_name), *node.addresses()[:_MOST_ADDRESSES]]
