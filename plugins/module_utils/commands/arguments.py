# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of the modules that change rules. An audit checks its options with them, too."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import cluster_arguments
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import calico_arguments
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import proxy_arguments
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import common_arguments

_CALICO = {**common_arguments(), **calico_arguments(), **cluster_arguments()}
_MAPPING = {"external": {"type": "str", "required": True}, "internal": {"type": "str", "required": True},
            "endpoint": {"type": "str"}}
_ADDRESS = {"address": {"type": "str", "required": True}, "interface": {"type": "str", "required": True}}

#: The keyword arguments of ``AnsibleModule`` by module.
ARGUMENTS: dict[str, dict[str, Any]] = {
    "kube_nat_chains": {
        "argument_spec": {**common_arguments(), **cluster_arguments(), **proxy_arguments()},
        "mutually_exclusive": [("cluster", "services"), ("cluster", "endpoint_slices")],
        "required_by": {"endpoint_slices": ["services"]},
        "required_if": [("state", state, ("cluster", "services"), True) for state in ("present", "rendered")],
    },
    "calico_masq": {
        "argument_spec": {
            **_CALICO,
            "pools": {"type": "list", "elements": "dict"},
            "allow_empty": {"type": "bool", "default": False},
            "nat_outgoing_address": {"type": "str"},
            "nat_port_range": {"type": "str"},
            "interface_filter": {"type": "str"},
            "exclusions": {"type": "str", "choices": ["pools", "pools_and_hosts"]},
            "hosts": {"type": "list", "elements": "raw", "default": []},
            "external_nodes": {"type": "list", "elements": "str"},
            "feature_detect_override": {"type": "str"},
            "max_ipset_size": {"type": "int"},
        },
        "mutually_exclusive": [("pools", "cluster")],
        "required_if": [("state", state, ("pools", "cluster"), True) for state in ("present", "rendered")],
    },
    "floating_ip": {
        "argument_spec": {
            **_CALICO,
            "mappings": {"type": "list", "elements": "dict", "options": _MAPPING},
            "objects": {"type": "list", "elements": "dict"},
            "allow_empty": {"type": "bool", "default": False},
            "enabled": {"type": "bool"},
            "metadata_address": {"type": "str"},
            "feature_detect_override": {"type": "str"},
            "conntrack_cleanup": {"type": "bool", "default": True},
        },
        "mutually_exclusive": [("mappings", "objects", "cluster")],
        "required_if": [("state", state, ("mappings", "objects", "cluster"), True)
                        for state in ("present", "rendered")],
    },
    "service_loop_block": {
        "argument_spec": {
            **_CALICO,
            "cidrs": {"type": "list", "elements": "str"},
            "bgp_configuration": {"type": "raw"},
            "allow_empty": {"type": "bool", "default": False},
            "action": {"type": "str", "choices": ["drop", "reject", "disabled"]},
            "pools": {"type": "list", "elements": "raw", "default": []},
            "strict": {"type": "bool", "default": False},
        },
        "mutually_exclusive": [("cidrs", "bgp_configuration", "cluster")],
        "required_if": [("state", state, ("cidrs", "bgp_configuration", "cluster"), True)
                        for state in ("present", "rendered")],
    },
    "calico_host_ips": {
        "argument_spec": {
            **_CALICO,
            "workload_prefixes": {"type": "list", "elements": "str"},
            "exclude_interfaces": {"type": "list", "elements": "str"},
            "addresses": {"type": "list", "elements": "dict", "options": _ADDRESS},
            "forward_check": {"type": "bool"},
            "nodeport_ranges": {"type": "list", "elements": "str"},
            "iptables_mark_mask": {"type": "str"},
            "wireguard": {"type": "bool"},
            "max_ipset_size": {"type": "int"},
        },
    },
}
