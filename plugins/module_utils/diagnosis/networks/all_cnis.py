# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The CNIs that the diagnosis knows, and questions that concern all of them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ...netfilter.kernel.programs import OtherProgram, running_programs
from ...netfilter.model import FAMILIES
from ...node_state.part import Part
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from .amazon import Amazon
from .antrea import Antrea
from .calico import Calico, CalicoEbpf
from .cilium import Cilium
from .cni import Cni, CniSign, PodPool
from .flannel import Flannel
from .kube_ovn import KubeOvn
from .kube_router import KubeRouter, may_serve_services
from .link_use import sign_of_links
from .open_vswitch import OpenVswitch
from .ovn_kubernetes import OvnKubernetes
from .standard_plugins import StandardPlugins
from .weave import Weave

#: The first one stands for a CNI that is not recognised.
CNIS: tuple[type[Cni], ...] = (
    StandardPlugins,
    Amazon,
    Antrea,
    Calico,
    CalicoEbpf,
    Cilium,
    Flannel,
    KubeOvn,
    KubeRouter,
    OpenVswitch,
    OvnKubernetes,
    Weave,
)
KUBELET = "kubelet"
ROUTING_DAEMONS = tuple(name for cni in CNIS for name in cni.routing_daemons)
_CNI_AGENTS = tuple(dict.fromkeys(name for cni in CNIS for name in cni.agents))


def _running(_node: NodeState) -> list[str]:
    return sorted({program.name for program in running_programs((KUBELET, *ROUTING_DAEMONS, *_CNI_AGENTS))})


#: The programs of the pod network that run.
AGENTS: Part[frozenset[str]] = Part("agents", "processes", read=_running, from_json=frozenset, unknown=[])


def read_cnis(items: Iterable[Any], family: str) -> list[Cni]:
    """Return each CNI with the objects of a cluster."""
    objects = [item for item in items if isinstance(item, dict)]
    return [cni(objects, family) for cni in CNIS]


def pools_in(items: Iterable[Any]) -> list[PodPool]:
    """Return the pools of both address families."""
    objects = list(items)
    return [pool for family in FAMILIES for cni in read_cnis(objects, family) for pool in cni.pools]


def pool_networks(items: Iterable[Any]) -> list[str]:
    """Return the networks of the pools for pods."""
    return [pool.network for pool in pools_in(items) if pool.is_for_pods]


def link_sign(cni: type[Cni], node: NodeState) -> CniSign:
    """Return whether a node has links of a CNI, and whether these are in use."""
    network = node.read(NETWORK)
    if not cni.has_links(network.links or node.interfaces()):
        return CniSign.NONE
    if not network.links:
        return CniSign.IDLE_LINK
    return sign_of_links(cni, network, node.read(AGENTS).intersection(_CNI_AGENTS) if node.has(AGENTS) else None)


def without_leftovers(proxies: Iterable[OtherProgram], node: NodeState) -> list[OtherProgram]:
    """Return the proxies except those that are known only by the unused link of a CNI."""
    cnis = {cni.title: cni for cni in CNIS if cni.hidden_in}

    def is_used(proxy: OtherProgram) -> bool:
        if proxy.name == KubeRouter.title:
            return may_serve_services(node, node.read(AGENTS).intersection(_CNI_AGENTS))
        return proxy.name not in cnis or bool(link_sign(cnis[proxy.name], node))

    return list(filter(is_used, proxies))


def hidden_dataplanes(node: NodeState) -> list[type[Cni]]:
    """Return the CNIs on a node that handle the packets of pods where no trace sees them."""
    return [cni for cni in CNIS if cni.hidden_in and link_sign(cni, node)]


def hidden_policies(node: NodeState) -> list[str]:
    """Return the titles of the CNIs on a node whose network policies no trace sees."""
    return [cni.title for cni in CNIS if (cni.hidden_in or cni.hides_policies) and link_sign(cni, node)]
