# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All modules that change rules, by name. The node agent uses them to repeat runs without Ansible."""

from __future__ import annotations

from ..egress.module import EGRESS_NAT
from ..felix.floating_ips.module import FLOATING_IP
from ..felix.host_ips.module import CALICO_HOST_IPS
from ..felix.masquerade.module import CALICO_MASQ
from ..felix.service_loops.module import SERVICE_LOOP_BLOCK
from ..ingress.module import INGRESS_FILTER
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..reconcile.definition import ModuleDefinition
from ..reconcile.states import ModuleOptions

#: In the order of ``last_applied.MODULE_ORDER``.
MODULES: dict[str, ModuleDefinition[ModuleOptions]] = {module.name: module for module in (
    INGRESS_FILTER, KUBE_NAT_CHAINS, CALICO_MASQ, FLOATING_IP, SERVICE_LOOP_BLOCK, CALICO_HOST_IPS, EGRESS_NAT)}
