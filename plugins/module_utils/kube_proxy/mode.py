# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The interface of a mode of kube-proxy. Each mode implements it in the file ``mode.py`` of its package."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from ..finding import Message
from ..memo import Memo
from ..netfilter.kernel.programs import PROXY_PROGRAMS
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from .arguments import ProxyParams
from .objects.cluster import Cluster
from .options import ProxyOptions
from .versions import ProxyVersion

if TYPE_CHECKING:
    from .review.outline import Outline

_Plan = TypeVar("_Plan", bound=DataplanePlan)


class ProxyMode:
    """What shared code needs to know about any mode."""

    #: The value of kube-proxy's option ``mode``.
    name: str
    #: Its table in nftables; empty if its rules are in iptables.
    table = ""
    #: What an empty ``nodeport_addresses`` stands for; empty for all addresses.
    default_nodeport_addresses: Sequence[str] = ()
    #: Some patch releases have other rules than their minor version.
    differs_by_patch = False
    #: Rules select the endpoint, so the entry in conntrack keeps a flow on it.
    translates_with_rules = True
    #: The cluster IPs are addresses of the node.
    binds_cluster_ips = False


class ModeInput(NamedTuple):
    """What a mode computes its rules from."""

    params: ProxyParams
    node: NodeState
    node_addresses: Sequence[str]
    #: Receives the warnings about the rules.
    warnings: list[Message]
    memo: Memo
    #: Without these two, there is no desired state.
    cluster: Cluster | None = None
    options: ProxyOptions | None = None


class WritableMode(ProxyMode, ABC, Generic[_Plan]):
    """A mode whose rules the collection writes. The plans of its dataplane have its name."""

    @abstractmethod
    def dataplane(self, source: ModeInput, replaces: Dataplane | None = None) -> Dataplane:
        """Return its desired and its absent state. ``replaces``: the rules of another mode, which are removed."""

    @abstractmethod
    def may_have_rules(self, node: NodeState) -> bool:
        """Return False if it is certain, without reading any rules, that the node has none of this mode."""

    @abstractmethod
    def read_options(self, context: RunContext) -> tuple[dict[str, Any], list[str]]:
        """Return the options that its rules on the node show, and the versions that write such rules."""

    @abstractmethod
    def read_node_ports(self, context: RunContext) -> dict[str, list[str]]:
        """Return the CIDRs on which its rules accept node ports, for each family whose rules were not flushed."""

    @abstractmethod
    def options_in(self, plan: _Plan, is_desired: bool) -> dict[str, Any]:
        """Return the options that the desired or the current rules of a plan show."""

    @abstractmethod
    def modes_before(self, plan: _Plan) -> Iterator[str]:
        """Yield the names of the modes that have written the current service rules of a plan."""

    @abstractmethod
    def service_rules_before(self, plan: _Plan) -> Iterator[str]:
        """Yield current rules or map values of a plan: at least one for each service port, for ``service_of``."""

    @abstractmethod
    def outlines(self, plan: _Plan, real: _Plan | None) -> Iterator[Outline]:
        """Yield the outline of each family. ``plan``: with placeholders for endpoints. ``real``: with the real ones."""

    def kept_in(self, _plan: _Plan, _version: ProxyVersion) -> dict[str, Any]:
        """Return the values for ``ProxyParams.with_kept`` that the desired rules of a plan show."""
        return {}

    def advice_if_unsaved(self, _node: NodeState, _node_name: str) -> str:
        """Return what to save if saved files name the rules of this mode, but do not contain them."""
        return ""

    def shows_tcp_be_liberal(self, _context: RunContext) -> bool:
        """Return whether its rules on the node show that the sysctl ``nf_conntrack_tcp_be_liberal`` is set."""
        return False


def runs_beside_proxy(params: ProxyParams, node: NodeState) -> bool:
    """Return whether the rules are compared with those of a kube-proxy."""
    return params.state == "present" and bool(
        params.saves or params.has_stopped_proxy or (not params.takeover and node.programs(PROXY_PROGRAMS)))
