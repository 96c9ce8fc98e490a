#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.kube_nat_chains``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: kube_nat_chains
short_description: Program Kubernetes services into iptables or nftables like kube-proxy
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Sends connections to Services to their pods. It writes the rules that kube-proxy writes for the same Services and
    EndpointSlices, in iptables or nftables, for IPv4 and IPv6.
  - It needs root. Each task replaces all earlier rules of this module, so it must list all Services of the cluster. The
    rules are gone after a reboot, unless the role C(metal.nodenet.node) writes them.
  - It refuses to write while kube-proxy runs. Check mode then compares the rules of kube-proxy with the objects.
  - The manual has the details of each option and result, in C(docs/modules/kube_nat_chains.md).
seealso:
  - module: metal.nodenet.calico_masq
  - module: metal.nodenet.floating_ip
  - module: metal.nodenet.service_loop_block
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  services:
    description:
      - Service objects. This option and O(endpoint_slices) each replace the objects of their kind in O(cluster).
      - They have the form that C(kubectl get -o yaml) prints, as in the first example. C(apiVersion) and C(kind) can be
        left out. Other fields than the following are ignored, with a warning if they look misspelled.
      - C(metadata.name) is required. C(metadata.namespace) is V(default) by default.
      - C(spec.clusterIP) is the address of the service. Without it, the Service gets no rules. A dual-stack Service
        also has C(spec.clusterIPs) and C(spec.ipFamilies).
      - C(spec.ports) is a list. Each port has the number C(port), and can have C(name), C(protocol) (V(TCP) by default,
        V(UDP) or V(SCTP)) and C(nodePort). C(targetPort) is not used, because the EndpointSlice has the port of the
        pods.
      - C(spec.type) is V(ClusterIP) by default, V(NodePort), V(LoadBalancer) or V(ExternalName).
      - C(spec.externalIPs) and C(status.loadBalancer.ingress[].ip) are further addresses of the service.
        C(spec.loadBalancerSourceRanges) limits the clients of the latter.
      - C(spec.internalTrafficPolicy) and C(spec.externalTrafficPolicy) are V(Cluster) by default, or V(Local) to use
        only endpoints on this node. A load balancer can then have a C(spec.healthCheckNodePort).
      - C(spec.sessionAffinity) is V(None) by default, or V(ClientIP) to keep a client on one endpoint for
        C(spec.sessionAffinityConfig.clientIP.timeoutSeconds) (10800 by default).
    type: list
    elements: dict
  endpoint_slices:
    description:
      - EndpointSlice objects, which list the pods of the O(services). A service port without endpoints rejects
        connections.
      - C(metadata.name) is required. C(metadata.namespace) must be that of the Service, and the label
        C(kubernetes.io/service-name) in C(metadata.labels) must have its name.
      - C(addressType) is V(IPv4) or V(IPv6), and is required.
      - C(ports) is a list. In each, C(name) and C(protocol) must be those of a port of the Service, and C(port) is the
        port of the pods.
      - C(endpoints) is a list with one entry for each pod. C(addresses) is a list with the address of the pod.
        C(nodeName) is its node, which the traffic policy V(Local) needs. C(conditions) can have C(ready), C(serving)
        and C(terminating), and by default the pod is ready. C(hints) can have C(forZones) and C(forNodes).
    type: list
    elements: dict
  node_name:
    description:
      - Name of this node in the cluster. Endpoints on this node are local endpoints, which some traffic policies prefer
        or require. By default, the host name in lower case, as in kube-proxy.
    type: str
  node_labels:
    description:
      - Labels of this node. The zone for topology-aware routing is read from them.
      - By default, the labels of the Node object in O(cluster).
    type: dict
  node_addresses:
    description:
      - IP addresses of the node's interfaces, from which O(nodeport_addresses) selects.
      - By default, the addresses are read from the node. O(state=rendered) reads nothing from a node, and needs this
        option if O(nodeport_addresses) has CIDRs.
    type: list
    elements: str
  mode:
    description:
      - The mode of kube-proxy whose rules the module creates. V(nftables) needs O(layout=1.33) or newer, and C(nft).
        V(auto) detects it.
    type: str
    choices: [auto, iptables, nftables]
    default: auto
  layout:
    description:
      - The kube-proxy version whose rules the module creates. It can be written as C(kubectl get nodes) shows it, such
        as V(v1.30.2+k3s1). C(docs/versions.md) lists the supported versions. With V(auto), the module detects it. If
        neither the node nor the cluster shows the version, it is the newest one.
    type: str
    default: auto
  detect_local:
    description:
      - How to recognise traffic from pods, like C(detectLocalMode) of kube-proxy. Traffic to cluster IPs from other
        sources is masqueraded.
      - Detected by default. On a new node, it follows from the IP pools or the podCIDRs in which the endpoints lie.
      - Without any network or interface, traffic to cluster IPs is masqueraded only with O(masquerade_all=true).
    type: dict
    suboptions:
      mode:
        description:
          - V(cluster_cidr) and V(node_cidr) match the source address. V(bridge_interface) and V(interface_prefix) match
            the incoming interface.
        type: str
        choices: [cluster_cidr, node_cidr, bridge_interface, interface_prefix]
        default: cluster_cidr
      cidrs:
        description:
          - Pod CIDRs for the modes V(cluster_cidr) and V(node_cidr). The first CIDR of each family is used.
          - With V(node_cidr), the default is C(podCIDRs) of the Node object.
        type: list
        elements: str
        default: []
      interface:
        description:
          - Name of the bridge for V(bridge_interface), or beginning of the interface names for V(interface_prefix),
            without C(+).
        type: str
  masquerade_all:
    description:
      - Masquerade all traffic to cluster IPs.
      - Detected by default, otherwise V(false).
    type: bool
  masquerade_bit:
    description:
      - Bit of the packet mark that selects packets for masquerading, from 0 to 31.
      - Detected by default, otherwise V(14).
    type: int
  foreign_mark_mask:
    description:
      - Bits of the packet mark that other programs use, for example V(0xffff0000) for Calico. The module fails if
        O(masquerade_bit) is one of them.
    type: str
    default: '0x0'
  random_fully:
    description:
      - Whether masquerading selects source ports at random (C(--random-fully)). With V(auto) and V(enabled), it does if
        the node's iptables supports it.
    type: str
    choices: [auto, enabled, disabled]
    default: auto
  nodeport_addresses:
    description:
      - CIDRs of the node's addresses that accept connections to node ports. With an empty list, all addresses do.
      - Detected by default, otherwise an empty list. The task fails if the rules limit node ports to addresses that the
        node no longer has, and no source tells the CIDRs.
      - V(primary) selects the addresses of the Node object. It needs O(layout=1.31) or newer. Together with CIDRs,
        it needs O(layout=1.37) or newer.
    type: list
    elements: str
  localhost_nodeports:
    description:
      - Whether IPv4 loopback addresses accept connections to node ports. With O(layout=1.24) and O(layout=1.25) they
        always do.
      - It has no effect in nftables mode. There, only a running kube-proxy can serve node ports on loopback addresses.
      - These connections also need the sysctl C(route_localnet). The role C(metal.nodenet.prerequisites) sets it if
        this option is set or detected. The module switches it off before it removes the rule that makes it safe.
      - Detected by default, otherwise V(true).
    type: bool
  feature_gates:
    description:
      - The feature gates of kube-proxy that change its rules, each with V(true) or V(false). For example,
        C(AllowServiceExternalIPs) with V(false) gives the external IPs of Services no rules. C(docs/input.md) lists
        the gates. Other names are an error. Detected by default.
    type: dict
    version_added: 0.3.0
  tcp_be_liberal:
    description:
      - Whether connection tracking accepts TCP packets outside the window. If so, O(layout=1.29) and later have no rule
        that drops packets in state INVALID.
      - By default, the value of the node's sysctl C(net.netfilter.nf_conntrack_tcp_be_liberal).
    type: bool
  provide_mark_drop:
    description:
      - With O(layout=1.24), also create the chain C(KUBE-MARK-DROP) and the rule that drops marked packets. Enable this
        on nodes without a kubelet of that version, which otherwise creates them.
    type: bool
    default: false
  allowed_external_ips:
    description:
      - CIDRs that external IPs of Services must be in. The module creates no rules for other external IPs, and warns
        about them. By default, all external IPs are allowed.
    type: list
    elements: str
  conntrack_cleanup:
    description:
      - Delete the UDP flows in RV(stale_flows) after the update.
    type: bool
    default: true
  allow_empty:
    description:
      - Accept input without any Service. By default, the module fails in this case, because the cause is usually a
        failed read, and the run would remove all services from the node.
      - Also accept input from which the Service C(default/kubernetes), or all Services of C(kube-system), have
        vanished. By default, the module fails if the node's rules or its last run had them, also in check mode. The
        cause is usually C(kubectl get) without C(-A).
      - Also write input in which a misspelling would remove or redirect a rule. By default, the module fails.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Send connections to 10.96.0.80:80 and to the node port 30080 to two pods
  metal.nodenet.kube_nat_chains:
    services:
      - metadata: {namespace: default, name: web}
        spec:
          type: NodePort
          clusterIP: 10.96.0.80
          ports:
            - {name: http, protocol: TCP, port: 80, nodePort: 30080}
    endpoint_slices:
      - metadata:
          namespace: default
          name: web-1
          labels: {kubernetes.io/service-name: web}
        addressType: IPv4
        ports:
          - {name: http, protocol: TCP, port: 8080}
        endpoints:
          - addresses: [10.244.1.5]
          - addresses: [10.244.2.7]
    detect_local:
      cidrs: [10.244.0.0/16]

- name: Compare the rules of a running kube-proxy with the cluster
  metal.nodenet.kube_nat_chains:
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"
  check_mode: true
  diff: true

- name: Program the services of the cluster
  metal.nodenet.kube_nat_chains:
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"
    detect_local:
      cidrs: [10.244.0.0/16, 'fd00:10:244::/48']

- name: Audit a node on which kube-proxy 1.30 runs, and fail if its rules differ
  metal.nodenet.kube_nat_chains:
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"
    layout: '1.30'
  check_mode: true
  register: audit
  failed_when: audit is failed or audit is changed

- name: Render the rules on the controller
  metal.nodenet.kube_nat_chains:
    state: rendered
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"
  delegate_to: localhost

- name: Remove all rules of this module
  metal.nodenet.kube_nat_chains:
    state: absent
"""

# Shortened from the doc fragment netfilter by tests/tools/plugin_docs.py.
RETURN = r"""
diff:
  description: The differences between the current and the desired state, one entry for each family and
    table, and one for the sets of each family.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
detected:
  description: Value and source of each option that the module detected because the task did not set it.
  returned: for O(state=present) and O(state=rendered)
  type: dict
exposure_changes:
  description: The ways in that more or fewer clients outside the cluster reach.
  returned: in check mode, if a way in changes
  type: list
  elements: dict
  version_added: 0.16.0
findings:
  description: The differences and warnings as findings, as M(metal.nodenet.node_audit) returns them.
  returned: in check mode
  type: list
  elements: dict
differences:
  description: What differs, by name.
  returned: in check mode, if something differs
  type: dict
notes:
  description: What is unusual on the node but right, so that the module changes nothing because of it.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: str
not_compared:
  description: Why the module did not compare the rules of this node.
  returned: in check mode, if there is nothing to compare, for example because kube-proxy runs in IPVS
    mode
  type: str
option_changes:
  description: The options that change, each with C(name), C(before) and C(after).
  returned: in check mode without O(saves), if such an option changes
  type: list
  elements: dict
plan:
  description: Number of chains, rules, set members and connection-tracking flows that are added, changed
    and removed.
  returned: for O(state=present) and O(state=absent)
  type: dict
plan_sha256:
  description: Checksum of all changes and of the rules that they replace.
  returned: for O(state=present) and O(state=absent)
  type: str
stale_flows:
  description: Connection-tracking flows that the module deletes, except flows to one of the C(kept_endpoints).
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
is_node:
  description: V(false).
  returned: if O(cluster) has Nodes, and none of them is this host
  type: bool
followed:
  description: True if the run has used the objects of C(nodenet-follow) instead of O(cluster), and changes
    only options.
  returned: on a node on which the role C(metal.nodenet.follow) keeps the rules of this module up to date
  type: bool
  version_added: 0.7.0
left_to:
  description: The running program that keeps the rules.
  returned: if the playbook C(metal.nodenet.remove) has found kube-proxy or Felix
  type: str
  version_added: 0.12.0
remembered:
  description: Whether the configuration that is saved on the node has changed.
  returned: with O(remember=true), if the node has a saved configuration, or if entries that name pods
    change
  type: bool
traffic:
  description: What the plan changes for new connections, with the number of C(losses) and the C(changes),
    each with its C(text).
  returned: in check mode, if something changes
  type: dict
timings:
  description: Duration of each phase in seconds.
  returned: when the module has read the node's rules
  type: dict
rendered:
  description: The desired state in C(iptables-save) format, or as C(nft list table) prints it, by family
    and table.
  returned: for O(state=rendered)
  type: dict
gathered:
  description: The current chains, rules and sets of this module, in the format of RV(rendered).
  returned: for O(state=gathered)
  type: dict
rolled_back:
  description: Whether the module restored the previous state.
  returned: when writing failed
  type: bool
applied_tables:
  description: Tables that were written before the failure and then restored, for example V(ipv4 filter).
  returned: when writing failed
  type: list
  elements: str
failed_command:
  description: The command that failed, with its exit code, its error message and the input lines that
    it refers to.
  returned: when a command failed to write
  type: dict
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.run_module import run_module
from ..module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**public_arguments(KUBE_NAT_CHAINS.options.module_arguments()), supports_check_mode=True)
    run_module(module, KUBE_NAT_CHAINS)


if __name__ == "__main__":
    main()
