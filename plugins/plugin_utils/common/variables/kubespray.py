# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What an inventory of kubespray says about nodes and cluster."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.kube_proxy.objects.cluster import ZONE_LABEL

_NODE_GROUPS = ("kube_node", "kube_control_plane", "calico_rr", "kube-node", "kube-master", "calico-rr")
Groups = Mapping[str, Sequence[str]]


def is_kubespray(groups: Groups) -> bool:
    """Return whether an inventory has the groups that kubespray requires."""
    return "etcd" in groups and ("kube_node" in groups or "kube-node" in groups)


def node_hosts(groups: Groups) -> str:
    """Return a pattern for all hosts, without those of kubespray that only run etcd or are a bastion."""
    if not is_kubespray(groups):
        return "all"
    others = {*groups["etcd"], *groups.get("bastion", ()), *{"bastion"}.intersection(groups["all"])}
    return ",!".join(["all", *sorted(others.difference(*(groups.get(name, ()) for name in _NODE_GROUPS)))])


def kubespray_api(inventory_dir: str) -> dict[str, str]:
    """Return the connection to the API: the kubeconfig that kubespray has written, otherwise the default one."""
    path = os.path.join(inventory_dir, "artifacts", "admin.conf")
    return {"kubeconfig": path} if os.path.exists(path) else {}


def kubespray_node_name(value: Callable[[str], Any]) -> str:
    """Return the name of a Node that kubespray has not also given to the host. ``value`` returns a variable or None."""
    name, overrides = value("kube_override_hostname"), value("override_system_hostname")
    if name is None and overrides is not None and not boolean(overrides, strict=False):
        name = value("inventory_hostname")
    return str(name or "").lower()


def kubespray_options(options: Mapping[str, Any], value: Callable[[str], Any]) -> dict[str, Any]:
    """Return the options of a module that follow from the variables of kubespray."""
    found: dict[str, Any] = {}
    if not options.get("node_name") and (name := kubespray_node_name(value)):
        found["node_name"] = name
    # kubespray has a variable node_labels, too. It only adds labels, so it must not hide the zone of the Node.
    labels = options.get("node_labels")
    if labels and ZONE_LABEL not in labels and labels == value("node_labels") and is_kubespray(value("groups") or {}):
        found["node_labels"] = None
    return found
