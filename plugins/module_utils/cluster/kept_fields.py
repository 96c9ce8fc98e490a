# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kinds and fields of Kubernetes objects that the modules read, as data."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..felix.options import PARAMETERS
from .node_annotations import NODE_ANNOTATIONS

#: The annotation for floating IPs of a Pod. Modules ignore Pods without it.
FLOATING_IPS_ANNOTATION = "cni.projectcalico.org/floatingIPs"
#: The label of an EndpointSlice that names its Service.
SERVICE_LABEL = "kubernetes.io/service-name"
#: The key of the ConfigMap kube-system/kube-proxy that has the configuration, as kubeadm and kubespray write it. It is
#: YAML in the cluster, and JSON in a reduced cluster file.
PROXY_CONFIG_KEY = "config.conf"
#: The kind of the items that say that another kind was read and has no objects; see ``kinds.py``.
MARKER_KIND = "EmptyKind"

#: The fields of an IPPool that rules depend on. The others are for the diagnosis.
POOL_RULE_FIELDS = ("cidr", "natOutgoing", "allowedUses")

_TYPE = {"apiVersion": True, "kind": True}
_FELIX_FIELDS = [parameter.field for parameter in PARAMETERS.values() if parameter.field]

#: Kind to fields. True stands for the whole value; a list applies to each item of a list.
KEPT_FIELDS: dict[str, Mapping[str, Any]] = {
    "Service": {
        **_TYPE,
        "metadata": {"name": True, "namespace": True, "labels": True, "annotations": {
            "service.kubernetes.io/topology-aware-hints": True, "service.kubernetes.io/topology-mode": True}},
        "spec": {"type": True, "clusterIP": True, "clusterIPs": True, "ipFamilies": True, "externalIPs": True,
                 "ports": [{"name": True, "port": True, "protocol": True, "nodePort": True}],
                 "sessionAffinity": True, "sessionAffinityConfig": True, "internalTrafficPolicy": True,
                 "externalTrafficPolicy": True, "healthCheckNodePort": True, "loadBalancerSourceRanges": True},
        "status": {"loadBalancer": {"ingress": [{"ip": True, "ipMode": True, "hostname": True}]}},
    },
    "EndpointSlice": {
        **_TYPE, "metadata": {"name": True, "namespace": True, "labels": True},
        "addressType": True, "ports": True,
        "endpoints": [{"addresses": True, "nodeName": True, "conditions": True, "hints": True}],
    },
    "Node": {
        **_TYPE,
        "metadata": {"name": True, "labels": True, "annotations": dict.fromkeys(NODE_ANNOTATIONS, True)},
        "spec": {"podCIDR": True, "podCIDRs": True},
        # Without the times of conditions, which change with each heartbeat.
        "status": {"addresses": True, "nodeInfo": {"kubeProxyVersion": True, "kubeletVersion": True},
                   "conditions": [{"type": True, "status": True}]},
    },
    "ServiceCIDR": {**_TYPE, "metadata": {"name": True}, "spec": {"cidrs": True}},
    # Only kube-system/kube-proxy.
    "ConfigMap": {**_TYPE, "metadata": {"name": True, "namespace": True}, "data": {PROXY_CONFIG_KEY: True}},
    "IPPool": {
        **_TYPE, "metadata": {"name": True},
        "spec": dict.fromkeys((*POOL_RULE_FIELDS, "vxlanMode", "ipipMode", "blockSize", "disabled", "disableBGPExport",
                               "nodeSelector"), True),
    },
    # Which node has a block of a pool. Unlike an IPAMBlock, it does not change with each pod.
    "BlockAffinity": {**_TYPE, "metadata": {"name": True}, "spec": {"cidr": True, "node": True, "state": True}},
    # The version of Calico, and whether it belongs to OpenStack.
    "ClusterInformation": {**_TYPE, "metadata": {"name": True}, "spec": {"calicoVersion": True, "clusterType": True}},
    "FelixConfiguration": {
        **_TYPE, "metadata": {"name": True, "annotations": True, "creationTimestamp": True},
        "spec": dict.fromkeys(sorted(("nodeSelector", *_FELIX_FIELDS)), True),
    },
    "BGPConfiguration": {
        **_TYPE, "metadata": {"name": True},
        "spec": {"serviceClusterIPs": True, "serviceExternalIPs": True, "serviceLoadBalancerIPs": True,
                 "nodeToNodeMeshEnabled": True, "listenPort": True},
    },
    "BGPPeer": {**_TYPE, "metadata": {"name": True},
                "spec": dict.fromkeys(("node", "nodeSelector", "peerIP", "peerSelector"), True)},
    "WorkloadEndpoint": {
        **_TYPE, "metadata": {"name": True, "namespace": True},
        "spec": {"node": True, "orchestrator": True, "ipNetworks": True, "ipNATs": True},
    },
    "Pod": {
        **_TYPE,
        "metadata": {"name": True, "namespace": True, "deletionTimestamp": True, "annotations": {
            FLOATING_IPS_ANNOTATION: True, "cni.projectcalico.org/podIPs": True, "cni.projectcalico.org/podIP": True,
            "vpc.amazonaws.com/pod-ips": True}},
        "spec": {"nodeName": True, "hostNetwork": True},
        "status": {"phase": True, "podIP": True, "podIPs": [{"ip": True}]},
    },
}
