#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.calico_masq``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: calico_masq
short_description: Masquerade outgoing traffic of pods like Calico's Felix
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Creates the chain C(cali-nat-outgoing) in the table nat and its sets of IP pools, for IPv4 and IPv6. A packet is
    masqueraded if its source is in a pool with outgoing NAT and its destination is in no pool.
  - A set of nftables cannot have a network inside another one. With O(dataplane=nftables), the module leaves out such a
    pool or host, which changes nothing for packets. Felix 3.32.1 would fail here.
  - A UDP flow that begins while the rules are missing keeps the address of its pod. So when the module changes or
    restores rules, it deletes the pools' UDP flows to the outside that have neither masquerading nor replies. A killed
    run can leave them.
  - Once an old O(nat_outgoing_address) is removed from the node, the next run deletes its UDP flows. That needs an
    earlier run that has seen the address there.
  - Disabled pools are treated like enabled ones, as in Felix.
  - O(nat_outgoing_address) applies to IPv4 only. IPv6 packets get the address of the outgoing interface. Felix would
    fail here.
seealso:
  - module: metal.nodenet.kube_nat_chains
    description: Writes kube-proxy's rules for Services.
  - module: metal.nodenet.floating_ip
    description: Forwards an external address to one pod.
  - module: metal.nodenet.service_loop_block
    description: Drops packets to unused service addresses.
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.calico
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  pools:
    description:
      - All IP pools of the cluster. Each item is an IPPool object, a List of IPPool objects, or a dictionary with the
        keys C(cidr) and C(masquerade). Traffic to addresses of a missing pool would be masqueraded.
      - They replace the IPPool objects in O(cluster), which are used by default.
    type: list
    elements: dict
  exclusive:
    description:
      - Whether the task lists all pools of the node. With V(true), the module removes all others, and
        O(state=absent) removes all its rules.
      - With V(false), the task adds, changes or removes only the pools in its input. A pool is identified by its
        CIDR.
      - Options that the task does not set then keep the values that the node has. Those that it sets apply to all
        pools.
    type: bool
    default: true
    version_added: 0.3.0
  allow_empty:
    description:
      - Accept input without any pool. By default, the module fails in this case, because the cause is usually a failed
        read, and the run would stop all masquerading. An empty O(pools) needs this only on a node that has pools.
      - Also accept a O(cluster) without Nodes or without FelixConfiguration on a node whose rules depend on them.
    type: bool
    default: false
  nat_outgoing_address:
    description:
      - IPv4 source address for masqueraded packets. With an empty string, they get the address of the outgoing
        interface.
      - Detected by default, from C(natOutgoingAddress).
    type: str
  nat_port_range:
    description:
      - Range of source ports for TCP and UDP, for example V(32768:65535). With an empty string, any port.
      - Detected by default, from C(natPortRange).
    type: str
  interface_filter:
    description:
      - Masquerade only packets that leave through this interface. A C(+) at the end matches all interfaces whose name
        starts with the text before it. With an empty string, all interfaces.
      - With O(dataplane=nftables), the rule has C(*) in place of this C(+). Felix 3.32.1 would fail here.
      - Detected by default, from C(iptablesNATOutgoingInterfaceFilter).
    type: str
  exclusions:
    description:
      - Destinations that are not masqueraded. V(pools_and_hosts) adds the O(hosts) to the pools, and needs Calico 3.31
        or later.
      - Detected by default, from C(natOutgoingExclusions).
    type: str
    choices: [pools, pools_and_hosts]
  hosts:
    description:
      - The hosts of the cluster for O(exclusions=pools_and_hosts), as addresses, CIDRs or Node objects.
      - By default, the Node objects in O(cluster).
      - The address of a Node is in its annotation C(projectcalico.org/IPv4Address) or C(projectcalico.org/IPv6Address).
        Without it, Calico 3.33 takes the C(InternalIP) or C(ExternalIP), while 3.31 and 3.32 leave the Node out.
    type: list
    elements: raw
    default: []
  external_nodes:
    description:
      - Addresses and CIDRs of hosts outside the cluster that are treated like its O(hosts). Felix does this only for
        IPv4, and so does the module.
      - Detected by default, from C(externalNodesList).
    type: list
    elements: str
  feature_detect_override:
    description:
      - Features of iptables that Felix does not use, although they exist, such as
        V(MASQFullyRandom=false,SNATFullyRandom=false). The module ignores other features.
      - Detected by default, from C(featureDetectOverride).
    type: str
  max_ipset_size:
    description:
      - Maximum number of members of each set (C(maxelem)).
      - It has no effect with O(dataplane=nftables), where sets have no size.
      - Detected by default, from C(maxIpsetSize).
    type: int
"""

EXAMPLES = r"""
- name: Masquerade the outgoing traffic of one of two pools
  metal.nodenet.calico_masq:
    pools:
      - cidr: 10.244.0.0/16
        masquerade: true
      - cidr: 10.245.0.0/16
        masquerade: false

- name: Read the pools from a file and limit the source ports
  metal.nodenet.calico_masq:
    pools: "{{ (lookup('ansible.builtin.file', 'files/ippools.json') | from_json)['items'] }}"
    nat_port_range: '32768:65535'

- name: Use the cluster file that all modules can read
  metal.nodenet.calico_masq:
    cluster: files/cluster.json

- name: Audit a node on which Felix runs, and fail if its rules differ
  metal.nodenet.calico_masq:
    cluster: files/cluster.json
  check_mode: true
  register: audit
  failed_when: audit is failed or audit is changed

- name: Add one pool, and keep the others
  metal.nodenet.calico_masq:
    pools:
      - cidr: 10.246.0.0/16
        masquerade: true
    exclusive: false

- name: Remove all rules and sets of this module
  metal.nodenet.calico_masq:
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
  - before_header: ipv4 sets
    after_header: ipv4 sets
    before: |-
      # set cali40network-ip-pools
      …
    after: |-
      # set cali40network-ip-pools
      …
      add cali40network-ip-pools 10.244.0.0/16
      …
detected:
  description: Value and source of each option that the module detected because the task did not set it. The source is
    V(default) if no other one was found.
  returned: for O(state=present) and O(state=rendered)
  type: dict
  sample:
    exclusions:
      value: pools
      source: default
    insert_mode:
      value: insert
      source: default
entry_effects:
  description: Whether packets do what each pool, floating IP or blocked range asks for. An item has C(kind), C(entry),
    C(family) and C(state), which is V(in_effect), V(without_effect) or V(unknown). C(reason) explains the last two.
  returned: by a task of C(calico_masq), C(floating_ip) or C(service_loop_block), for O(state=present) without O(saves)
  type: list
  elements: dict
  version_added: 0.13.0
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
  sample:
    missing:
      count: 5
      names:
      - cali-nat-outgoing
      - cali40masq-ipam-pools
      - …
notes:
  description: What is unusual on the node but right, so that the module changes nothing because of it.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: str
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
    count: 1
    losses: 0
    effects:
      masqueraded: 1
    changes:
    - subject: pods of the pool 10.244.0.0/16 to the outside
      loss: false
      text: 'pods of the pool 10.244.0.0/16 to the outside: source kept → masqueraded'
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
from ..module_utils.felix.entries.task import with_single_entries
from ..module_utils.felix.masquerade.entries import MASQUERADE_ENTRIES
from ..module_utils.felix.masquerade.module import CALICO_MASQ


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**CALICO_MASQ.options.module_arguments(), supports_check_mode=True)
    run_module(module, with_single_entries(CALICO_MASQ, MASQUERADE_ENTRIES))


if __name__ == "__main__":
    main()
