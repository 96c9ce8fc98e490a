# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The argument spec of the module ``kube_nat_chains``."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.detect import AUTO
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import MODES


def proxy_arguments() -> dict[str, dict[str, Any]]:
    """Return the part of the argument spec that no other module has."""
    detect_local = {
        "mode": {"type": "str", "choices": ["cluster_cidr", "node_cidr", "bridge_interface", "interface_prefix"],
                 "default": "cluster_cidr"},
        "cidrs": {"type": "list", "elements": "str", "default": []},
        "interface": {"type": "str"},
    }
    return {
        "services": {"type": "list", "elements": "dict"},
        "endpoint_slices": {"type": "list", "elements": "dict"},
        "node_name": {"type": "str"},
        "node_labels": {"type": "dict"},
        "node_addresses": {"type": "list", "elements": "str"},
        "mode": {"type": "str", "choices": [AUTO, *MODES], "default": AUTO},
        "layout": {"type": "str", "default": AUTO},
        "detect_local": {"type": "dict", "options": detect_local},
        "masquerade_all": {"type": "bool"},
        "masquerade_bit": {"type": "int"},
        "foreign_mark_mask": {"type": "str", "default": "0x0"},
        "random_fully": {"type": "str", "choices": ["auto", "enabled", "disabled"], "default": "auto"},
        "nodeport_addresses": {"type": "list", "elements": "str"},
        "localhost_nodeports": {"type": "bool"},
        "tcp_be_liberal": {"type": "bool"},
        "provide_mark_drop": {"type": "bool", "default": False},
        "allowed_external_ips": {"type": "list", "elements": "str"},
        "conntrack_cleanup": {"type": "bool", "default": True},
        "review": {"type": "bool", "default": False},
        "allow_empty": {"type": "bool", "default": False},
    }
