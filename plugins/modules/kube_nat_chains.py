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
  - Creates the rules that kube-proxy in iptables mode creates for the same Services and EndpointSlices, in the tables
    nat, filter and mangle, for IPv4 and IPv6.
  - If kube-proxy runs on the node and has processed the same objects, check mode reports no change. Use this to audit a
    node.
  - The module manages the chains of kube-proxy (C(KUBE-SERVICES), C(KUBE-SVC-*) and so on) and the jumps to them. It
    never changes rules of other programs. Like kube-proxy, it inserts a missing jump at the top of the built-in chain,
    and does not move an existing one. Except in C(POSTROUTING), jumps to C(cali-) chains stay above it.
  - Updates are atomic. Each packet sees either the old or the new rules of its service. The module reads both families
    and computes all changes before it writes, with one C(iptables-restore) call for each family. With the nft backend,
    a change of more than 500 chains is written in several calls, each of which updates complete service ports.
  - After a successful update, the module deletes UDP flows that connection tracking would still send to endpoints that
    no longer serve the service.
  - If an endpoint has several addresses, the first one is used, as the Kubernetes API defines.
  - The source ranges of a Service apply to its load-balancer addresses, not to its node ports.
  - The module detects the kube-proxy options that the task does not set, from O(layout) to O(feature_gates). It
    asks the kube-proxy that runs on the node. If none answers, it uses the ConfigMap C(kube-system/kube-proxy) and
    the Node object in O(cluster), what earlier runs have found, and the rules on the node. C(docs/detection.md) says
    which wins. If no source provides an option, it has kube-proxy's default value. RV(detected) has the values and
    their sources.
  - In nftables mode (O(mode)), the module creates the tables C(ip kube-proxy) and C(ip6 kube-proxy) instead. It changes
    only the elements, rules and chains that differ. For each family, all changes become effective at once.
  - If kube-proxy runs in IPVS mode, or not in the given O(mode), check mode reports no change, and RV(not_compared)
    says why. Otherwise the module fails, unless O(takeover=true). M(metal.nodenet.node_audit) compares IPVS mode.
  - One run switches a node between iptables mode and nftables mode. If no kube-proxy runs, but the node has its rules
    of the other mode, the run first writes and verifies the new rules, and then removes the old ones. No connection
    fails meanwhile, and established connections keep their endpoints. If a step fails, the node gets its old rules
    again. Clients of a Service with session affinity may reach another endpoint.
seealso:
  - module: metal.nodenet.calico_masq
    description: Masquerades the traffic that leaves the pod networks.
  - module: metal.nodenet.floating_ip
    description: Forwards an external address to one pod.
  - module: metal.nodenet.service_loop_block
    description: Drops packets to unused service addresses.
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
        port of the pods. If the port of the Service has no name, C(name) must be an empty string.
      - C(endpoints) is a list with one entry for each pod. C(addresses) is a list with the address of the pod.
        C(nodeName) is its node, which the traffic policy V(Local) needs. C(conditions) can have C(ready), C(serving)
        and C(terminating), and by default the pod is ready. C(hints) can have C(forZones) and C(forNodes).
    type: list
    elements: dict
  node_name:
    description:
      - Name of this node in the cluster. Endpoints on this node are local endpoints, which some traffic policies prefer
        or require.
      - By default, the host name in lower case, as in kube-proxy.
      - If no Node has that name, the inventory's name and C(ansible_host) of the host select the Node, with or
        without a domain, or by address. They also do so if this option only repeats the inventory's name.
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
      - With V(auto), it is the mode of the kube-proxy that runs on the node. If none answers, the module uses the
        last-applied configuration, the ConfigMap C(kube-system/kube-proxy) in O(cluster), and the rules on the node, in
        this order. If no source provides it, the mode is V(iptables).
      - With O(state=gathered), V(auto) is the mode of the rules on the node. With O(state=absent), it stands for both
        modes.
    type: str
    choices: [auto, iptables, nftables]
    default: auto
  layout:
    description:
      - The kube-proxy version whose rules the module creates. It can be written as C(kubectl get nodes) shows it, such
        as V(v1.30.2+k3s1). C(docs/versions.md) lists the supported versions.
      - A minor version stands for its newest patch release. V(1.33.0-5) stands for 1.33.0 to 1.33.5, which have other
        base chains in nftables mode.
      - With V(auto), the module detects it. If neither the node nor the cluster shows the version, it is the
        newest one.
    type: str
    default: auto
  detect_local:
    description:
      - How to recognise traffic from pods, like C(detectLocalMode) of kube-proxy. Traffic to cluster IPs from other
        sources is masqueraded.
      - Detected by default. If no source provides it, traffic to cluster IPs is masqueraded only with
        O(masquerade_all=true).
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
      - Detected by default, otherwise V(true).
    type: bool
  feature_gates:
    description:
      - The feature gates of kube-proxy that change its rules, each with V(true) or V(false). For example,
        C(AllowServiceExternalIPs) with V(false) gives the external IPs of Services no rules. C(docs/detection.md)
        lists the gates. Other names are an error.
      - Detected by default. Here, the ConfigMap comes before the last-applied configuration. RV(detected) has this
        option only if a gate differs from its default.
      - If you set this option, the gates that it does not name have the defaults of O(layout).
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
  review:
    description:
      - Internal. In check mode on a node, also describe the changes apart from endpoints. The playbooks set this option
        for C(nodenet_current_endpoints). The form of that description is internal.
    type: bool
    default: false
  allow_empty:
    description:
      - Accept input without any Service. By default, the module fails in this case, because the cause is usually a
        failed read, and the run would remove all services from the node.
      - Also accept input from which the Service C(default/kubernetes), or all Services of C(kube-system), have
        vanished. By default, the module fails if the node's rules or its last run had them, also in check mode. The
        cause is usually C(kubectl get) without C(-A).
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

# Copied from the doc fragment netfilter by tests/tools/plugin_docs.py.
RETURN = r"""
diff:
  description: The differences between the current and the desired state, one entry for each family and table, and one
    for the sets of each family. Comments name the service ports of chains that have a hash in their name.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
  sample:
    - before_header: ipv4 nat
      after_header: ipv4 nat
      before: "# KUBE-SVC-4HWD6WD2BXF6N7ZC: default/web:p80 (tcp)\n…"
      after: "# KUBE-SVC-4HWD6WD2BXF6N7ZC: default/web:p80 (tcp)\n…"
detected:
  description: Value and source of each option that the module detected because the task did not set it. The source is
    V(default) if no other one was found.
  returned: for O(state=present) and O(state=rendered)
  type: dict
  sample: {masquerade_bit: {value: 14, source: running kube-proxy}, insert_mode: {value: insert, source: default}}
findings:
  description: The differences and warnings as findings, as M(metal.nodenet.node_audit) returns them.
  returned: in check mode
  type: list
  elements: dict
differences:
  description:
    - What differs, by name. Rules of a Service have the name of its service port, other rules the name of their chain.
    - The keys are C(missing), C(changed) and C(left_over), each with C(count) and the first C(names).
    - C(stale) replaces them if the rules are those that kube-proxy wrote for an older state of the cluster. Then,
      C(last_sync) is the time of kube-proxy's last successful update, or C(proxy) says why it is unknown. With
      O(saves), both are missing.
    - C(cause) is there if an option, another version of kube-proxy, or a flushed table explains differences.
  returned: in check mode, if something differs
  type: dict
  sample: {cause: 'masquerade_bit: 14 is set, but the rules on the node use 20',
           changed: {count: 2, names: [KUBE-MARK-MASQ, KUBE-POSTROUTING]}}
notes:
  description: What is unusual on the node but right, so that the module changes nothing because of it.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: str
  sample: ['ipv4 nat: 18 chains are no longer used. …']
not_compared:
  description: Why the module did not compare the rules of this node.
  returned: in check mode, if there is nothing to compare, for example because kube-proxy runs in IPVS mode
  type: str
option_changes:
  description:
    - The options that change, each with C(name), C(before) and C(after). The mode and the backend come first.
    - An option is listed only if its old value is known. It comes from the rules on the node, from a running
      kube-proxy or from the last run. C(before) is null if that run did not set the option. In a role, C(variable) is
      the variable of the option. C(source) names the object or file from which the new value was detected.
      C(typed_before) and C(typed_after) are the values as they were given, where the rules show others.
  returned: in check mode without O(saves), if such an option changes
  type: list
  elements: dict
  sample: [{name: mode, before: nftables, after: iptables}]
plan:
  description: Number of chains, rules, set members and connection-tracking flows that are added, changed and removed.
  returned: for O(state=present) and O(state=absent)
  type: dict
  sample: {chains: {added: 4, changed: 2, removed: 0}, rules: {added: 9, changed: 1, removed: 0},
           set_members: {added: 0, changed: 0, removed: 0}, flows: {added: 0, changed: 0, removed: 3}}
plan_sha256:
  description: Checksum of all changes and of the rules that they replace. It is the same on nodes that change in the
    same way, and empty if nothing changes. Pass it to O(expect_plan) to apply exactly these changes.
  returned: for O(state=present) and O(state=absent)
  type: str
stale_flows:
  description: Connection-tracking flows that the module deletes, except flows to one of the C(kept_endpoints). Either
    the change makes them invalid, or an earlier run has left them, because it was interrupted or because an endpoint
    was still terminating.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
  sample: [{family: ipv4, protocol: udp, destinations: [10.96.0.10], port: 53, service: 'kube-system/dns:dns',
            reason: 'endpoints removed: 10.244.1.5 port 5353', kept_endpoints: ['10.244.2.7:5353']}]
is_node:
  description: Always V(false). The host gets rules all the same, as a node without pods.
  returned: if O(cluster) has Nodes, and none of them is this host
  type: bool
followed:
  description:
    - True if the run has used the objects of C(nodenet-follow) instead of O(cluster), and changes only options.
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
  returned: with O(remember=true)
  type: bool
traffic:
  description: What the plan changes for new connections. Computed from all rules on the node, also those of other
    programs.
  returned: in check mode, if something changes
  type: dict
  contains:
    count:
      description: The number of changes. It is 0 if only the form of the rules changes.
      type: int
    effects:
      description: The number of changes by effect, see O(refuse).
      type: dict
    losses:
      description: The number of changes with C(loss).
      type: int
    complete:
      description: False if there may be more changes, also if C(count) is 0.
      type: bool
    unfinished:
      description: Why the comparison is not complete. The plan affects more than 200 destinations, the budget is used
        up, or too many rules cannot be evaluated.
      type: str
    unlisted:
      description: The losses, unknown effects, changes for floating IPs and changes with C(other_networks) or C(lifts)
        that C(changes) has no room for, without their chains. It is missing if there are none.
      type: list
      elements: dict
    changes:
      description: The first 100 changes, the losses first. A key that does not apply to a change can be missing.
      type: list
      elements: dict
      contains:
        subject:
          description: The service, or a string such as C(floating IP 203.0.113.7) or C(pods of the pool default to the
            outside).
          type: str
        text:
          description: The change as one line.
          type: str
        loss:
          description: Whether connections fail that could work before.
          type: bool
        before:
          description: What happens to the connections now. C(masqueraded) is true if all of them get a new source
            address. If only some do, C(masqueraded_from) names their clients. C(source) is the new address, unless it
            is that of the node. C(affinity) is true if clients keep their endpoint.
          type: list
          elements: dict
        after:
          description: What happens to them after the run, with the keys of C(before).
          type: list
          elements: dict
        unused:
          description: True for the addresses and ports of a range that no Service has.
          type: bool
        entries:
          description: The changed floating IPs, pools and blocked ranges that the change is about.
          type: list
          elements: str
        foreign_sources:
          description: New source addresses that the node does not have.
          type: list
          elements: str
        addresses:
          description: The addresses of a Service's frontend. A node port has none.
          type: list
          elements: str
        port:
          description: The port of that frontend.
          type: int
        frontend:
          description: Whether that frontend is V(added), V(removed) or V(kept).
          type: str
        node_addresses:
          description: The addresses of the node on which a node port opens or closes.
          type: list
          elements: str
        stopped_addresses:
          description: Replaces C(node_addresses) if a rule stops the connections that are not translated.
          type: list
          elements: str
        interfaces:
          description: The interfaces on which a filter ends or begins masquerading.
          type: list
          elements: str
        failure:
          description: How connections fail afterwards. It is V(stopped), V(unserved), V(unmasqueraded), V(remote-pod),
            V(no-pod), V(foreign-source) or V(displaced).
          type: str
        failing_clients:
          description: The kinds of clients that fail.
          type: list
          elements: str
        reason:
          description: What stops the connections, or why they are not masqueraded.
          type: str
        covered_hosts:
          description: The hosts in new pools that pods lose.
          type: list
        key_texts:
          description: The texts by which a plan identifies the change, for the fields in which they differ.
          type: dict
        host_ports:
          description: The ports of the node's own processes that no longer get the connections.
          type: list
        floating_ip:
          description: The floating IP that the connections go to.
          type: str
        only_from_node:
          description: True if only the node opens the connections.
          type: bool
        other_networks:
          description: Each C(network) of the node in which the connections begin to use a fixed C(source) from another
            network, and the C(services) with endpoints there. Its hosts may have no route to that address.
          type: list
          elements: dict
        lifts:
          description: What kept the clients out before. It is V(source-ranges), V(blocked-range), V(node-addresses) for
            a node port that was closed on these addresses, or V(no-frontend) for an address that the Service did not
            have. It is missing for other changes, such as a Service that gets endpoints, and for the first rules of a
            node.
          type: str
  sample:
    complete: true
    unfinished: ''
    count: 1
    losses: 0
    effects: {endpoints: 1}
    changes:
      - subject: default/web:http
        service: default/web:http
        protocol: tcp
        destination: 10.96.0.80:80
        source: anywhere
        effects: [endpoints]
        loss: false
        before:
          - {result: delivered, endpoint: '10.244.1.5:80', percent: 100.0, masqueraded: false, chains: [KUBE-SVC-…]}
        after:
          - {result: delivered, endpoint: '10.244.2.7:80', percent: 100.0, masqueraded: false, chains: [KUBE-SVC-…]}
        text: 'default/web:http 10.96.0.80:80 from anywhere: 10.244.1.5:80 100 % → 10.244.2.7:80 100 %'
timings:
  description: Duration of each phase in seconds.
  returned: when the module has read the node's rules
  type: dict
  sample: {read: 0.012, render: 0.003, plan: 0.002, difference: 0.001, flows: 0.0, apply: 0.02, verify: 0.011}
rendered:
  description: The desired state in C(iptables-save) format, or as C(nft list table) prints it, by family and table. The
    key C(sets) has the IP sets.
  returned: for O(state=rendered)
  type: dict
  sample: {ipv4: {nat: "*nat\n…"}, sets: {cali40masq-ipam-pools: "create …"}}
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
  description: The command that failed, with its exit code, its error message and the input lines that it refers to.
  returned: when a command failed to write
  type: dict
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.run_module import run_module
from ..module_utils.kube_proxy.module import KUBE_NAT_CHAINS


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**KUBE_NAT_CHAINS.options.module_arguments(), supports_check_mode=True)
    run_module(module, KUBE_NAT_CHAINS)


if __name__ == "__main__":
    main()
