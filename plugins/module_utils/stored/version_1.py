# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts files of version 1 to version 2.

Version 1 has two forms that only their keys tell apart. The first form has ``witnesses`` in last-applied
configurations and ``documents`` in snapshots, where the second one has ``markers`` and ``applied``.
The values in this file describe those forms, so they must not follow later changes of the code.
"""

from __future__ import annotations

from .format import Content

_MARKER_KINDS = {"chain": "exists", "filled": "has rules", "rule": "has rule"}
#: Options that the first form lacks, with the values that give the same rules.
_ADDED_OPTIONS: dict[str, Content] = {
    "kube_nat_chains": {"mode": "iptables"},
    "calico_masq": {"external_nodes": [], "feature_detect_override": "", "node_name": None},
    "floating_ip": {"feature_detect_override": ""},
    "service_loop_block": {"dataplane": "iptables", "node_name": None},
    "calico_host_ips": {"cluster": None, "dataplane": "iptables", "iptables_mark_mask": "0xffff0000",
                        "node_name": None, "wireguard": False},
}
#: The first form has no detected values. So a task has set each option that has another value than these defaults.
_PROXY_DEFAULTS: Content = {"detect_local": None, "layout": "1.36", "localhost_nodeports": True,
                            "masquerade_all": False, "masquerade_bit": 14, "nodeport_addresses": []}


def last_applied(old: Content) -> Content:
    """Convert a last-applied configuration."""
    if old.get("removed") is True:
        return old
    module, params = old["module"], old["params"]
    if "witnesses" not in old:
        # The second form does not tell which options a task has set. It never inherited ``enabled``.
        return {**old, "explicit": ["enabled"] if params.get("enabled") else None}
    explicit = [name for name, default in _PROXY_DEFAULTS.items() if params.get(name, default) != default]
    if params.get("enabled") and not params["cluster"]:
        explicit.append("enabled")
    rules = [[*place, _MARKER_KINDS[kind], rule] for *place, kind, rule in old["witnesses"]["rules"]]
    return {"module": module, "params": {**_ADDED_OPTIONS[module], **params}, "cluster_sha256": old["input"],
            "markers": {**old["witnesses"], "rules": rules}, "explicit": explicit}


def rollback_snapshot(old: Content) -> Content:
    """Convert the snapshot of a guard. The last-applied configurations in it have versions of their own."""
    if "documents" not in old:
        return {"nftables": {}, **old}
    families = {family: {"tables": one["backends"], "sets": one["sets"]} for family, one in old["families"].items()}
    return {"families": families, "applied": old["documents"], "nftables": {}}


def follow_options(old: Content) -> Content:
    """Convert the options of the role follow, which set no timeouts of connection tracking."""
    return {"loss_confirmation_period": 60, "conntrack_timeouts": {}, **old}


def plan(old: Content) -> Content:
    """Convert a plan.json, which identifies its input by the checksum of a cluster snapshot of version 1."""
    return {**old, "snapshot": {**old["snapshot"], "format": 1}}
