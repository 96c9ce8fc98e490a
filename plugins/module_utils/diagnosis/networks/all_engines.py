# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The programs that enforce network policies with iptables or nftables."""

from __future__ import annotations

from ...trace.model.packets import Step
from . import antrea, azure_npm, calico_policies, cilium, kube_network_policies, kube_router, multi_networkpolicy, weave
from .engine import PolicyEngine

ENGINES = (
    antrea.ENGINE,
    azure_npm.ENGINE,
    calico_policies.ENGINE,
    cilium.ENGINE,
    kube_network_policies.ENGINE,
    kube_router.ENGINE,
    multi_networkpolicy.ENGINE,
    weave.ENGINE,
)


def engine_of(step: Step) -> PolicyEngine | None:
    """Return the engine that has written a rule; None for a rule of any other program."""
    return next((engine for engine in ENGINES if engine.owns(step)), None)
