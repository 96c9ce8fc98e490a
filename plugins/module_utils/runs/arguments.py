# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of the modules that change rules, for the controller. A module imports only its own."""

from __future__ import annotations

from typing import Any

from ..egress.options import EgressOptions
from ..felix.options import FloatingIPOptions, HostIPOptions, MasqueradeOptions, ServiceLoopOptions
from ..ingress.options import IngressOptions
from ..kube_proxy.arguments import ProxyParams

#: The keyword arguments of ``AnsibleModule`` by module.
ARGUMENTS: dict[str, dict[str, Any]] = {
    "ingress_filter": IngressOptions.module_arguments(),
    "kube_nat_chains": ProxyParams.module_arguments(),
    "calico_masq": MasqueradeOptions.module_arguments(),
    "floating_ip": FloatingIPOptions.module_arguments(),
    "service_loop_block": ServiceLoopOptions.module_arguments(),
    "calico_host_ips": HostIPOptions.module_arguments(),
    "egress_nat": EgressOptions.module_arguments(),
}
