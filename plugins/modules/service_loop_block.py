#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.service_loop_block``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: service_loop_block
short_description: Block packets to unused service addresses like Calico's Felix
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Creates the chain C(cali-cidr-block) in the table filter, for IPv4 and IPv6, and the jump to it, which is the last
    rule of C(cali-FORWARD).
  - Without these rules, a packet to a service address that no service uses travels back and forth between the node and
    its gateway until its time to live expires. The module drops or rejects such packets.
  - Packets to existing services are not affected, because their destination has already been translated. Do not include
    service addresses that other components handle, such as a separate load balancer.
seealso:
  - module: metal.nodenet.kube_nat_chains
    description: Writes kube-proxy's rules for Services.
  - module: metal.nodenet.calico_masq
    description: Masquerades the traffic that leaves the pod networks.
  - module: metal.nodenet.floating_ip
    description: Forwards an external address to one pod.
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.calico
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  cidrs:
    description:
      - CIDRs and addresses of services to block, for both families. Either O(cidrs) or O(bgp_configuration) replaces
        those in O(cluster).
    type: list
    elements: str
  bgp_configuration:
    description:
      - BGPConfiguration object, or a list or List of such objects. The module blocks the service addresses of the
        object with the name C(default).
      - A range with host bits, such as C(192.0.2.130/26), is an error here and in O(cidrs). If the object in O(cluster)
        has one, the module ignores that whole object, like Felix. It then blocks nothing, and warns.
    type: raw
  exclusive:
    description:
      - Whether the task lists all ranges of the node. With V(true), the module removes all others, and
        O(state=absent) removes all its rules.
      - With V(false), the task adds, changes or removes only the ranges in its input. A range is identified by
        its network. Removing it does not unblock a part of a larger range.
      - Options that the task does not set then keep the values that the node has. Those that it sets apply to all
        ranges.
    type: bool
    default: true
    version_added: 0.3.0
  allow_empty:
    description:
      - Unblock all addresses although O(cluster) or O(bgp_configuration) has no BGPConfiguration. By default, the
        module fails if the node blocks addresses, because the cause is usually an incomplete export.
      - Also reset O(action) on a node that rejects packets although O(cluster) has no FelixConfiguration.
    type: bool
    default: false
  action:
    description:
      - What to do with the packets. V(disabled) leaves the chain empty.
      - Detected by default, from C(serviceLoopPrevention).
    type: str
    choices: [drop, reject, disabled]
  pools:
    description:
      - CIDRs or IPPool objects that must not be blocked, in addition to the IPPool objects in O(cluster). The module
        warns if a blocked range overlaps a pool, or fails with O(strict=true).
    type: list
    elements: raw
    default: []
  strict:
    description:
      - Fail if a blocked range overlaps one of the O(pools) or contains an address of the node. By default, the module
        only warns.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Drop packets to unused service addresses
  metal.nodenet.service_loop_block:
    cidrs: [10.96.0.0/12, 203.0.113.0/24, 'fd00:10:96::/112']

- name: Reject packets to unused addresses in the ranges that the cluster advertises
  metal.nodenet.service_loop_block:
    bgp_configuration: "{{ lookup('ansible.builtin.file', 'files/bgpconfigurations.json') | from_json }}"
    action: reject

- name: Use the cluster file that all modules can read
  metal.nodenet.service_loop_block:
    cluster: files/cluster.json
    action: reject

- name: Unblock one range, and keep the others
  metal.nodenet.service_loop_block:
    cidrs: [203.0.113.0/24]
    exclusive: false
    state: absent

- name: Remove all rules of this module
  metal.nodenet.service_loop_block:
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
  - before_header: ipv4 filter
    after_header: ipv4 filter
    before: |
      …
      # cali-cidr-block
    after: |
      …
      -A cali-cidr-block -d 203.0.113.0/24 … -j DROP
detected:
  description: Value and source of each option that the module detected because the task did not set it. The source is
    V(default) if no other one was found.
  returned: for O(state=present) and O(state=rendered)
  type: dict
  sample:
    action:
      value: drop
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
      count: 3
      names:
      - cali-FORWARD
      - cali-cidr-block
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
    losses: 1
    effects:
      dropped: 1
    changes:
    - subject: blocked range 203.0.113.0/24
      loss: true
      text: 'blocked range 203.0.113.0/24 from other hosts: forwarded → dropped'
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
from ..module_utils.felix.service_loops.entries import SERVICE_LOOP_ENTRIES
from ..module_utils.felix.service_loops.module import SERVICE_LOOP_BLOCK


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**SERVICE_LOOP_BLOCK.options.module_arguments(), supports_check_mode=True)
    run_module(module, with_single_entries(SERVICE_LOOP_BLOCK, SERVICE_LOOP_ENTRIES))


if __name__ == "__main__":
    main()
