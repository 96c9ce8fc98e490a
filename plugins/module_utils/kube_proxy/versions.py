# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Differences between kube-proxy versions, as data.

The module option ``layout`` selects an entry by its name. A minor version stands for its newest patch release. Earlier
patch releases with other rules have an entry such as ``1.33.0-5``. Each entry states only what its version changed.
``docs/versions.md`` says which versions were compared with recordings.

That all other patch releases write the rules of their minor version is known from source code and changelog up to
1.24.17, 1.25.16, 1.26.15, 1.27.16, 1.28.15, 1.29.15, 1.30.14, 1.31.14, 1.32.13, 1.33.13, 1.34.4, 1.35.12, 1.36.8 and
1.37.3.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

_HEADLESS_LABEL = "service.kubernetes.io/headless"
PROXY_NAME_LABEL = "service.kubernetes.io/service-proxy-name"
_HINTS_ANNOTATION = "service.kubernetes.io/topology-aware-hints"
HINTS_ANNOTATIONS = (_HINTS_ANNOTATION, "service.kubernetes.io/topology-mode")


@dataclass(frozen=True)
class ProxyVersion:
    """The behaviour of one kube-proxy version, where versions differ."""

    name: str
    #: kube-proxy ignores Services and EndpointSlices that have one of these labels, whatever its value.
    excluded_service_labels: frozenset[str]
    excluded_slice_labels: frozenset[str]
    #: ``externalTrafficPolicy`` also applies to the external IPs of Services of type ClusterIP.
    external_ips_follow_external_policy: bool
    #: Feature LoadBalancerIPMode: a load balancer IP with ``ipMode: Proxy`` gets no rules.
    load_balancer_ip_mode: bool
    #: A source range such as 0.0.0.0/0 makes kube-proxy ignore all source ranges of the Service. Without this, it is
    #: one more rule that accepts traffic.
    zero_cidr_clears_source_ranges: bool
    #: Endpoint IPs appear in comments and chain names as the EndpointSlice spells them, otherwise in canonical form.
    endpoint_ips_as_written: bool
    #: If two slices have the same endpoint, the entry on this node wins, otherwise the entry that is not terminating.
    duplicates_prefer_local: bool
    #: Annotations that enable topology hints. The first one that a Service has decides. None: hints are always enabled.
    hints_annotations: tuple[str, ...] | None
    #: Annotation values that enable hints. None: every value except ``disabled`` and ``Disabled``.
    hints_annotation_values: frozenset[str] | None
    #: Hints can name nodes as well as zones.
    node_hints: bool
    #: Feature ProxyTerminatingEndpoints: if no endpoint is ready, terminating endpoints that still serve get traffic.
    proxy_terminating_endpoints: bool
    #: iptables mode marks unwanted packets with KUBE-MARK-DROP, and a rule of the kubelet drops them. Without this,
    #: KUBE-PROXY-FIREWALL drops them.
    uses_mark_drop: bool
    #: kube-proxy creates KUBE-FIREWALL in iptables mode. Without this, only the kubelet does.
    owns_kube_firewall: bool
    #: KUBE-FW- chains end with a rule that has only a comment: who drops the other traffic.
    firewall_chains_end_with_comment: bool
    #: The option --iptables-localhost-nodeports exists. Without it, loopback addresses always accept node ports.
    localhost_nodeports_option: bool
    #: Loopback addresses accept node ports only if ``nodeport_addresses`` contains 127.0.0.1. Without this, any
    #: network in 127.0.0.0/8 is sufficient.
    localhost_nodeports_need_127_0_0_1: bool
    #: kube-proxy compares the source ranges of load balancers with the node's IP. Without this, it compares them with
    #: its bind address, 0.0.0.0 or ::.
    detects_node_ip: bool
    #: KUBE-FORWARD does not drop INVALID packets if the sysctl nf_conntrack_tcp_be_liberal is set.
    conntrack_tcp_liberal: bool
    #: Node ports get no rules if ``nodeport_addresses`` matches none of the node's IPs.
    nodeports_need_node_ip: bool
    #: ``nodeport_addresses`` accepts the value ``primary``.
    nodeport_addresses_primary: bool
    #: ``nodeport_addresses`` accepts ``primary`` together with CIDRs.
    nodeport_addresses_combined: bool
    #: The collection supports nftables mode for this version.
    nftables_mode: bool
    #: nftables mode masquerades hairpin connections by a set, and endpoints have chains only with session affinity.
    #: Without this, each endpoint has a chain with a rule that marks such connections.
    nftables_hairpin_set: bool
    #: nftables mode masquerades traffic to the port of a cluster IP. Without this, traffic to any of its ports.
    nftables_masquerades_by_port: bool
    #: nftables mode has a simple rule for a service with one endpoint.
    nftables_single_dnat: bool
    #: nftables mode checks for missing endpoints at priority -110, in the hook output thus before DNAT. Without this,
    #: at priority 0. Two base chains also have other names.
    nftables_early_filters: bool
    #: The default of the feature gate ``LOCALHOST_GATE``. None if the version does not have it.
    nftables_localhost_gate: bool | None
    #: Only a gate in ``gates.py`` switches these off: rules for ``externalIPs``, the field ``internalTrafficPolicy``,
    #: and ServiceCIDR objects.
    serves_external_ips: bool = True
    internal_traffic_policy: bool = True
    reads_service_cidrs: bool = True

    @property
    def minor(self) -> str:
        """The minor version, such as ``1.33``."""
        return ".".join(self.name.split(".")[:2])

    @property
    def minor_number(self) -> int:
        """The number of the minor version, such as 33."""
        return int(self.name.split(".")[1])

    @property
    def patches(self) -> range:
        """The patch releases in the name; empty for the entry of a minor version."""
        first, _dash, last = self.name[len(self.minor) + 1:].partition("-")
        return range(int(first), int(last) + 1) if last else range(0)

    @property
    def keeps_terminating_flows(self) -> bool:
        """Whether UDP flows to a terminating endpoint that still serves stay until it is gone. This changes no rule."""
        return self.minor_number >= 30


_V1_24 = ProxyVersion(
    name="1.24",
    excluded_service_labels=frozenset((_HEADLESS_LABEL, PROXY_NAME_LABEL)),
    excluded_slice_labels=frozenset((_HEADLESS_LABEL, PROXY_NAME_LABEL)),
    external_ips_follow_external_policy=False,
    load_balancer_ip_mode=False,
    zero_cidr_clears_source_ranges=False,
    endpoint_ips_as_written=True,
    duplicates_prefer_local=True,
    hints_annotations=(_HINTS_ANNOTATION,),
    hints_annotation_values=frozenset(("Auto", "auto")),
    node_hints=False,
    proxy_terminating_endpoints=False,
    uses_mark_drop=True,
    owns_kube_firewall=False,
    firewall_chains_end_with_comment=False,
    localhost_nodeports_option=False,
    localhost_nodeports_need_127_0_0_1=False,
    detects_node_ip=False,
    conntrack_tcp_liberal=False,
    nodeports_need_node_ip=True,
    nodeport_addresses_primary=False,
    nodeport_addresses_combined=False,
    nftables_mode=False,
    nftables_hairpin_set=False,
    nftables_masquerades_by_port=True,
    nftables_single_dnat=False,
    nftables_early_filters=True,
    nftables_localhost_gate=None,
)

_V1_25 = replace(_V1_24, name="1.25", uses_mark_drop=False)

_V1_26 = replace(_V1_25, name="1.26", proxy_terminating_endpoints=True, localhost_nodeports_option=True)

_V1_27 = replace(
    _V1_26,
    name="1.27",
    hints_annotations=HINTS_ANNOTATIONS,
    hints_annotation_values=None,
    owns_kube_firewall=True,
    firewall_chains_end_with_comment=True,
)

_V1_28 = replace(_V1_27, name="1.28", detects_node_ip=True, nodeports_need_node_ip=False)

_V1_29 = replace(_V1_28, name="1.29", external_ips_follow_external_policy=True, conntrack_tcp_liberal=True)

_V1_30 = replace(_V1_29, name="1.30", load_balancer_ip_mode=True)

_V1_31 = replace(_V1_30, name="1.31", hints_annotations=None, nodeport_addresses_primary=True)

_V1_32 = replace(_V1_31, name="1.32")

_V1_33_0 = replace(_V1_32, name="1.33.0-5", nftables_mode=True)
_V1_33 = replace(_V1_33_0, name="1.33", nftables_early_filters=False)

_V1_34 = replace(_V1_33, name="1.34", zero_cidr_clears_source_ranges=True, node_hints=True,
                 nftables_masquerades_by_port=False)

_V1_35 = replace(_V1_34, name="1.35")

_V1_36 = replace(
    _V1_35,
    name="1.36",
    excluded_service_labels=frozenset((PROXY_NAME_LABEL,)),
    excluded_slice_labels=frozenset((_HEADLESS_LABEL,)),
    endpoint_ips_as_written=False,
    duplicates_prefer_local=False,
    nftables_hairpin_set=True,
)

_V1_37 = replace(_V1_36, name="1.37", nodeport_addresses_combined=True, nftables_single_dnat=True,
                 nftables_localhost_gate=False)

_V1_38 = replace(_V1_37, name="1.38", localhost_nodeports_need_127_0_0_1=True, nftables_localhost_gate=True)

#: Versions by name, the oldest first.
PROXY_VERSIONS: dict[str, ProxyVersion] = {version.name: version for version in (
    _V1_24, _V1_25, _V1_26, _V1_27, _V1_28, _V1_29, _V1_30, _V1_31, _V1_32, _V1_33_0, _V1_33, _V1_34, _V1_35, _V1_36,
    _V1_37, _V1_38)}


def versions_with(versions: Iterable[ProxyVersion], **features: bool | None) -> list[ProxyVersion]:
    """Return the versions whose fields have these values. None stands for a value that is not known."""
    return [version for version in versions
            if all(value in (None, getattr(version, name)) for name, value in features.items())]
