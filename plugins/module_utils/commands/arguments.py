# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of the modules that change rules. An audit checks its options with them, too."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    HostIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams


def _one_input(*names: str) -> dict[str, Any]:
    """Return the conditions of a module that needs exactly one of these options."""
    return {"mutually_exclusive": [names],
            "required_if": [("state", state, names, True) for state in ("present", "rendered")]}


#: The keyword arguments of ``AnsibleModule`` by module.
ARGUMENTS: dict[str, dict[str, Any]] = {
    "kube_nat_chains": {
        "argument_spec": ProxyParams.argument_spec(),
        **_one_input("cluster", "services"),
        "mutually_exclusive": [("cluster", "services"), ("cluster", "endpoint_slices")],
        "required_by": {"endpoint_slices": ["services"]},
    },
    "calico_masq": {"argument_spec": MasqueradeOptions.argument_spec(), **_one_input("pools", "cluster")},
    "floating_ip": {"argument_spec": FloatingIPOptions.argument_spec(), **_one_input("mappings", "objects", "cluster")},
    "service_loop_block": {"argument_spec": ServiceLoopOptions.argument_spec(),
                           **_one_input("cidrs", "bgp_configuration", "cluster")},
    "calico_host_ips": {"argument_spec": HostIPOptions.argument_spec()},
}
