# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The routes, rules and DNS servers in the pods at the ends of a connection. Only ``explain`` asks for them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Any, NamedTuple

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.namespaces import run_in
from ..netfilter.kernel.pod_namespaces import PodNamespace, find_namespaces
from .from_capture import CapturedState, capture
from .from_kernel import KernelState
from .part import Part
from .parts import addresses, host, listeners, neighbours, network, nft_tables
from .resolver_files import has_own_resolver, read_resolver
from .state import NodeState

_PARTS = (network.NETWORK, neighbours.NEIGHBOURS, addresses.ADDRESSES, addresses.LOCAL_ROUTES,
          addresses.BROADCAST_ROUTES, nft_tables.NFT_TABLES, host.LEGACY_TABLES, listeners.NODE_LISTENERS)
_MOST_PODS = 30


class InsidePod(NamedTuple):
    """A pod, read like a small node."""

    namespace: PodNamespace
    state: NodeState
    #: Empty if its ``resolv.conf`` is unknown.
    dns_servers: Sequence[str]


def _from_json(pods: Mapping[str, Any]) -> dict[str, InsidePod]:
    return {address: InsidePod(PodNamespace(*namespace), CapturedState(state), servers)
            for address, (namespace, state, servers) in pods.items()}


INSIDE_PODS = Part("inside of pods", "routes and rules of pods", read=None, from_json=_from_json, unknown={})


def read_pods(node: NodeState, uids: Mapping[str, str]) -> None:
    """Add pods to the state of this node, as far as they can be read. ``uids``: by address; empty if unknown."""
    pods = node.facts[INSIDE_PODS.key] = {}
    with suppress(NetfilterError), ExitStack() as cleanup:
        namespaces = find_namespaces(uids.__contains__, uids, cleanup)
        for address in list(filter(namespaces.__contains__, uids))[:_MOST_PODS]:
            namespace = namespaces[address]
            servers = read_resolver(namespace.pid).servers if has_own_resolver(namespace.pid) else ()
            with suppress(NetfilterError, OSError):
                pods[address] = namespace, run_in(namespace.descriptor, capture_pod), servers


def capture_pod() -> dict[str, Any]:
    """Return the state of this thread's namespace, for ``CapturedState``. A pod without rules needs no tool."""
    pod = KernelState(read_only=True)
    return capture(pod, small_parts=_PARTS,
                   with_rules=bool(pod.all_tables()) or any(pod.read(host.LEGACY_TABLES).values()))
