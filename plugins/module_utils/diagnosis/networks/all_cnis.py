# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The CNIs that the diagnosis knows, and questions that concern all of them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ...netfilter.model import FAMILIES
from ...node_state.state import NodeState
from .amazon import Amazon
from .antrea import Antrea
from .calico import Calico, CalicoEbpf
from .cilium import Cilium
from .cni import Cni, PodPool
from .flannel import Flannel
from .kube_ovn import KubeOvn
from .kube_router import KubeRouter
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


def hidden_dataplanes(node: NodeState) -> list[type[Cni]]:
    """Return the CNIs on a node that handle the packets of pods where no trace sees them."""
    return [cni for cni in CNIS if cni.hidden_in and cni.is_on_node(node.interfaces())]


def hidden_policies(node: NodeState) -> list[str]:
    """Return the titles of the CNIs on a node whose network policies no trace sees."""
    return [cni.title for cni in CNIS if (cni.hidden_in or cni.hides_policies) and cni.is_on_node(node.interfaces())]
