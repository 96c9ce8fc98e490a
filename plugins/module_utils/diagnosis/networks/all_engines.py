# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The programs that enforce network policies with iptables or nftables."""

from __future__ import annotations

from ...trace.model.packets import Step
from . import calico_policies, kube_router_policies
from .antrea import Antrea
from .cilium import Cilium
from .engine import PolicyEngine
from .weave import Weave

#: The chains of a policy of multi-networkpolicy have its number, as in MULTI-0-INGRESS.
_NUMBERED = tuple(f"MULTI-{digit}" for digit in range(10))

ENGINES = (
    PolicyEngine(Antrea.title, chains=("ANTREA-POL",)),
    PolicyEngine("Azure Network Policy Manager", chains=("AZURE-NPM",)),
    calico_policies.ENGINE,
    PolicyEngine(Cilium.title, chains=("CILIUM",)),
    # It is also built into kindnet.
    PolicyEngine("kube-network-policies", tables=("kube-network-policies", "kindnet-network-policies")),
    kube_router_policies.ENGINE,
    # It enforces policies for the additional networks of Multus.
    PolicyEngine("multi-networkpolicy", chains=("MULTI-INGRESS", "MULTI-EGRESS", *_NUMBERED),
                 tables=("multi_networkpolicy", "multi-networkpolicy")),
    PolicyEngine(Weave.title, chains=("WEAVE-NPC",)),
)


def engine_of(step: Step) -> PolicyEngine | None:
    """Return the engine that has written a rule; None for a rule of any other program."""
    return next((engine for engine in ENGINES if engine.owns(step)), None)
