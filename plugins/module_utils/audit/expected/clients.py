# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods that can stand for all pods of a node in an audit.

A review may use the address of a future pod. An audit must not, and neither that of a pod which has ended: the plugin
``bridge`` masquerades each pod with a rule of its own, and Felix has rules only for the pods that it knows.
"""

from __future__ import annotations

from contextlib import suppress

from ...cluster.workloads import WORKLOADS
from ...expectations.expectation import as_address
from ...expectations.layout import ClusterLayout, of_family
from ...expectations.results import ExpectationRequest
from ...expectations.viewpoint import viewpoint_of
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.namespaces import in_pods
from ...netfilter.model import FAMILIES
from ...node_state.local_pods import absent_pods
from ...node_state.parts.listeners import POD_SOCKETS
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState

#: The fact with the addresses that pods had before the rules were read.
_EARLIER_PODS = "pods before the rules"


def note_pods(node: NodeState) -> None:
    """Note the pods of the running node. Call this before its rules are read."""
    with suppress(OSError, NetfilterError):
        node.facts[_EARLIER_PODS] = [address for addresses in in_pods(bool, lambda _namespace, own: own)
                                     for address in addresses]


def lasting_pods(node: NodeState, layout: ClusterLayout, name: str, request: ExpectationRequest) -> list[str]:
    """Return the addresses of the pods that the node had while its rules were read. ``name``: that of its Node."""
    pods = list(filter(as_address, viewpoint_of(node.read(NETWORK), layout, name, request).pods))
    if running := node.read(POD_SOCKETS):
        own = [address for address in sorted(running.keys() - {*pods}) if layout.node_of(address) == name]
        pods = [address for address in (*pods, *own) if address in running]
    if earlier := node.facts.get(_EARLIER_PODS):
        pods = list(filter({*earlier}.__contains__, pods))
    absent = {*absent_pods(node, pods)}
    return [pod for pod in pods if pod not in absent]


def typical_pods(pods: list[str], node: NodeState, layout: ClusterLayout) -> list[str]:
    """Return for each family the pods that the objects show as settled, or else all."""
    unsettled = {address for pod in node.read(WORKLOADS).pods if not pod.is_settled for address in pod.addresses}
    settled = [pod for pod in pods if pod in layout.node_by_pod and pod not in unsettled]
    return [pod for family in FAMILIES for pod in of_family(settled, family) or of_family(pods, family)]
