# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects of Calico in its two API groups, during a migration from the old one to the new one."""

from __future__ import annotations

OLD, NEW = "crd.projectcalico.org/v1", "projectcalico.org/v3"
PLURALS = {"IPPool": "ippools", "BGPConfiguration": "bgpconfigurations", "FelixConfiguration": "felixconfigurations",
           "ClusterInformation": "clusterinformations", "GlobalNetworkPolicy": "globalnetworkpolicies",
           "HostEndpoint": "hostendpoints", "BlockAffinity": "blockaffinities", "BGPPeer": "bgppeers"}
_NETWORKS = {"first": "10.244.0.0/16", "added": "10.245.0.0/16", "last": "10.246.0.0/16"}


def calico_object(group, kind, name, **spec):
    """Return an object of Calico."""
    return {"apiVersion": group, "kind": kind, "metadata": {"name": name}, "spec": spec}


def pool(group, name):
    """Return the IPPool ``first``, ``added`` or ``last``."""
    return calico_object(group, "IPPool", name, cidr=_NETWORKS[name], natOutgoing=True)


def information(group, is_ready):
    """Return the ClusterInformation, which locks its group unless it is ready."""
    return calico_object(group, "ClusterInformation", "default", calicoVersion="v3.32.1", datastoreReady=is_ready)


def pools_in(items):
    """Return group and name of each IPPool."""
    return sorted((item["apiVersion"], item["metadata"]["name"]) for item in items if item["kind"] == "IPPool")
