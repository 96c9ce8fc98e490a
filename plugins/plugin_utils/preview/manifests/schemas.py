# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The fields of the evaluated kinds and their types, as data for ``field_types.py``.

Services and EndpointSlices have all of their fields here. The other kinds have those that the modules read.
"""

from __future__ import annotations

from typing import Any

from ....module_utils.cluster.kept_fields import KEPT_FIELDS, PROXY_CONFIG_KEY
from ....module_utils.felix.options import FELIX_OPTIONS
from .field_types import (
    ADDRESS,
    ANY,
    CIDR,
    FLAG,
    PRIVATE_TEXT,
    REACHABLE_ADDRESS,
    TEXT,
    SomeFields,
    TextMap,
    either,
    integer,
    matching,
    one_of,
)

_LABEL = r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
_DOMAIN = r"[a-z0-9](?:[-a-z0-9]*[a-z0-9])?(?:\.[a-z0-9](?:[-a-z0-9]*[a-z0-9])?)*"
_WORD = r"[A-Za-z0-9](?:[-\w.]{0,61}[A-Za-z0-9])?"
_SHORT = "a name of at most 63 lower-case letters, digits and hyphens"
SHORT_NAME = matching(_SHORT, _LABEL)
_NAME = matching("a name of lower-case letters, digits, hyphens and dots", rf"(?=.{{1,253}}\Z){_DOMAIN}")
_OPTIONAL_NAME = matching(_SHORT, f"(?:{_LABEL})?")
_LABELS = TextMap(matching("a valid key", f"(?:{_DOMAIN}/)?{_WORD}"),
                  matching("a string of at most 63 letters, digits, hyphens, underscores and dots", f"(?:{_WORD})?"))
_PORT, _OPTIONAL_PORT = integer(1, 65535), integer(0, 65535)
_PROTOCOL = one_of("TCP", "UDP", "SCTP")
_POLICY = one_of("Cluster", "Local")
_CLUSTER_IP = either("an IP address or None", ADDRESS, one_of("None"))
_PORT_NAME = matching("", r"|(?=.{1,15}\Z)(?=.*[a-z])[a-z0-9]+(?:-[a-z0-9]+)*")
_UINT32 = integer(0, 2 ** 32 - 1)
_ENCAPSULATION = one_of("Never", "Always", "CrossSubnet")
_PORT_RANGE = either("a port or a range of ports", _OPTIONAL_PORT, TEXT)

#: The API server sets or ignores these fields of ``metadata``.
SERVER_METADATA = ("uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp", "selfLink",
                   "deletionGracePeriodSeconds", "managedFields")
_METADATA = {
    "name": _NAME, "namespace": _OPTIONAL_NAME, "labels": _LABELS,
    "annotations": TextMap(matching("a valid key", f"(?i)(?:{_DOMAIN}/)?{_WORD}"), PRIVATE_TEXT),
    **dict.fromkeys(("generateName", "ownerReferences", "finalizers", *SERVER_METADATA), ANY)}
_OBJECT = {"apiVersion": TEXT, "kind": TEXT, "metadata": _METADATA}

_SERVICE_SPEC = {
    "type": one_of("ClusterIP", "NodePort", "LoadBalancer", "ExternalName"),
    "selector": _LABELS,
    "ports": [{"name": _OPTIONAL_NAME, "port": _PORT, "protocol": _PROTOCOL, "appProtocol": TEXT,
               "nodePort": _OPTIONAL_PORT,
               "targetPort": either("a port, or a name of at most 15 characters with a letter", _OPTIONAL_PORT,
                                    _PORT_NAME)}],
    "clusterIP": _CLUSTER_IP, "clusterIPs": [_CLUSTER_IP], "ipFamilies": [matching("IPv4 or IPv6", "IPv[46]")],
    "ipFamilyPolicy": one_of("SingleStack", "PreferDualStack", "RequireDualStack"),
    "externalIPs": [ADDRESS], "externalName": matching("a host name", rf"(?:{_DOMAIN}\.?)?"),
    "sessionAffinity": one_of("None", "ClientIP"),
    "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": integer(-2 ** 31, 2 ** 31 - 1)}},
    "internalTrafficPolicy": _POLICY, "externalTrafficPolicy": _POLICY, "healthCheckNodePort": _OPTIONAL_PORT,
    "loadBalancerIP": TEXT, "loadBalancerClass": TEXT, "loadBalancerSourceRanges": [CIDR],
    "allocateLoadBalancerNodePorts": FLAG, "publishNotReadyAddresses": FLAG,
    "trafficDistribution": one_of("PreferClose", "PreferSameZone", "PreferSameNode"),
}
_ENDPOINT = {
    "addresses": [TEXT], "conditions": dict.fromkeys(("ready", "serving", "terminating"), FLAG),
    "nodeName": _NAME, "zone": TEXT, "hostname": SHORT_NAME, "targetRef": ANY, "deprecatedTopology": ANY,
    "hints": {"forZones": [{"name": TEXT}], "forNodes": [{"name": _NAME}]}}
_OPTION_TYPES = {"bool": FLAG, "int": _UINT32, "list": ANY, "str": TEXT}
#: A field has the type of its option. The entries below that are for fields without an option, or with another type.
_FELIX_SPEC = SomeFields({
    **dict.fromkeys(KEPT_FIELDS["FelixConfiguration"]["spec"], TEXT),
    **{entry.parameter.field: _OPTION_TYPES[entry.spec["type"]] for entry in FELIX_OPTIONS if entry.parameter},
    "interfacePrefix": TEXT, "interfaceExclude": TEXT, "externalNodesList": [TEXT],
    **dict.fromkeys(("bpfEnabled", "healthEnabled", "ipv6Support", "wireguardEnabled", "wireguardEnabledV6"), FLAG),
    **dict.fromkeys(("iptablesMarkMask", "nftablesMarkMask"), _UINT32),
    "healthPort": _OPTIONAL_PORT, "metadataPort": _OPTIONAL_PORT,
    "natPortRange": _PORT_RANGE, "kubeNodePortRanges": [_PORT_RANGE],
    "chainInsertMode": matching("Insert or Append", "(?i)insert|append|"),
    "serviceLoopPrevention": matching("one of Drop, Reject, Disabled", "(?i)drop|reject|disabled|"),
    "iptablesBackend": matching("one of Auto, Legacy, NFT", "(?i)auto|legacy|nft|"),
    "floatingIPs": one_of("Enabled", "Disabled"), "nftablesMode": one_of("Enabled", "Disabled", "Auto"),
    "natOutgoingExclusions": one_of("IPPoolsOnly", "IPPoolsAndHostIPs")})
_COUNT = integer(0, 2 ** 31 - 1)
_CONTAINERS = [SomeFields(name=TEXT, ports=[SomeFields(name=_PORT_NAME._replace(description="a name of a port"),
                                                       containerPort=_PORT, protocol=_PROTOCOL,
                                                       hostPort=_OPTIONAL_PORT, hostIP=TEXT)])]
#: What is read of any workload, and of its template.
WORKLOAD_SPEC = SomeFields(replicas=_COUNT, ordinals=SomeFields(start=_COUNT))
POD_TEMPLATE = SomeFields(metadata=SomeFields(labels=_LABELS), spec=SomeFields(
    containers=_CONTAINERS, initContainers=_CONTAINERS, hostNetwork=FLAG, nodeName=TEXT, nodeSelector=_LABELS))
_ADDRESSES = [{"ip": REACHABLE_ADDRESS, "nodeName": _NAME, "hostname": SHORT_NAME, "targetRef": ANY}]
_SLICE_PORTS = [{"name": _OPTIONAL_NAME, "port": _OPTIONAL_PORT, "protocol": _PROTOCOL, "appProtocol": TEXT}]
ENDPOINTS = {**_OBJECT, "subsets": [{"addresses": _ADDRESSES, "notReadyAddresses": _ADDRESSES, "ports": _SLICE_PORTS}]}


def _with_spec(spec: dict[str, Any]) -> dict[str, Any]:
    return {**_OBJECT, "spec": spec, "status": ANY}


SCHEMAS: dict[str, dict[str, Any]] = {
    "Service": {**_with_spec(_SERVICE_SPEC), "metadata": {**_METADATA, "name": SHORT_NAME}},
    "EndpointSlice": {**_OBJECT, "addressType": one_of("IPv4", "IPv6", "FQDN"), "endpoints": [_ENDPOINT],
                      "ports": _SLICE_PORTS},
    "Node": _with_spec(SomeFields(podCIDR=either(CIDR.description, CIDR, one_of()), podCIDRs=[CIDR])),
    "Pod": _with_spec(SomeFields(nodeName=TEXT, hostNetwork=FLAG)),
    "ConfigMap": {**_OBJECT, "data": SomeFields({PROXY_CONFIG_KEY: PRIVATE_TEXT}), "binaryData": ANY, "immutable": ANY},
    "IPPool": _with_spec(SomeFields(
        cidr=CIDR, natOutgoing=FLAG, disabled=FLAG, disableBGPExport=FLAG, blockSize=integer(0, 128),
        allowedUses=[one_of("Workload", "Tunnel", "LoadBalancer")], vxlanMode=_ENCAPSULATION, ipipMode=_ENCAPSULATION)),
    "BGPConfiguration": _with_spec(SomeFields(
        dict.fromkeys(("serviceClusterIPs", "serviceExternalIPs", "serviceLoadBalancerIPs"),
                      [{"cidr": either(CIDR.description, CIDR, ADDRESS)}]),
        nodeToNodeMeshEnabled=FLAG, listenPort=_PORT)),
    "FelixConfiguration": _with_spec(_FELIX_SPEC),
    "WorkloadEndpoint": _with_spec(SomeFields(node=TEXT, orchestrator=TEXT, ipNetworks=[TEXT],
                                              ipNATs=[{"internalIP": TEXT, "externalIP": TEXT}])),
}
