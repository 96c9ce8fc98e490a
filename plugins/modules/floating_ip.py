#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.floating_ip``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: floating_ip
short_description: Forward external addresses to pods like Calico's Felix
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Creates the chains C(cali-fip-dnat) and C(cali-fip-snat) in the table nat, for IPv4 and IPv6. Packets to an external
    address (floating IP) are forwarded to its pod. This includes packets from the node itself and from the pod.
  - The module neither announces nor routes the address, so your network must lead it to the pod's node. It works beside
    kube-proxy, but not beside Felix.
  - If an external address is mapped to several pods, or a pod has several external addresses, the module warns and uses
    the address that comes first in text order, like Felix.
  - After a successful update, the module deletes the connection-tracking flows of external addresses that were removed
    or mapped to another pod. It also deletes UDP flows to an external address that began before its rules existed.
seealso:
  - module: metal.nodenet.kube_nat_chains
    description: Writes kube-proxy's rules for Services.
  - module: metal.nodenet.calico_masq
    description: Masquerades the traffic that leaves the pod networks.
  - module: metal.nodenet.service_loop_block
    description: Drops packets to unused service addresses.
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.calico
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  mappings:
    description:
      - Floating IPs, each with the name or the address of its pod. Either O(mappings) or O(objects) replaces
        those in O(cluster).
    type: list
    elements: dict
    suboptions:
      external:
        description: The external address.
        type: str
        required: true
      internal:
        description: A fixed address of the pod, of the same family. The module warns if O(cluster) contradicts it.
        type: str
      endpoint:
        description:
          - The pod as C(NAMESPACE/NAME). Its address and node come from the Pods in O(cluster), or else from an
            endpoint. Only that node gets the rule, and none does if the pod is gone.
          - Beside O(mappings[].internal), this can be any text.
        type: str
  named_pods:
    description:
      - Internal. The nodes and addresses of the pods that O(mappings) names.
      - The module's action plugin sets this option. Do not set it in a task.
    type: dict
  pod_addresses:
    description:
      - Internal. The addresses of the pods in O(cluster).
      - The module's action plugin sets this option. Do not set it in a task.
    type: list
    elements: str
  objects:
    description:
      - WorkloadEndpoint objects, or Pod objects with the annotation C(cni.projectcalico.org/floatingIPs). Objects of
        other nodes are ignored.
    type: list
    elements: dict
  exclusive:
    description:
      - Whether the task lists all floating IPs of the node. With V(true), the module removes all others, and
        O(state=absent) removes all its rules.
      - With V(false), the task adds, changes or removes only the floating IPs in its input. A mapping replaces
        the one with the same external address. O(state=absent) removes a mapping if its pod matches, too. A name is
        looked up only when its task runs.
      - Options that the task does not set then keep the values that the node has. Those that it sets apply to all
        floating IPs.
      - The rest of this description also holds for M(metal.nodenet.calico_masq) and
        M(metal.nodenet.service_loop_block).
      - The module reads the other entries from the rules, also from those that a stopped Felix has left. It fails if
        one of its chains has a rule that belongs to no entry. Filters such as O(families) apply only to the entries of
        this task.
      - If another program has deleted an entry from the rules, or has emptied the module's set or chain, the next task
        does not restore the entries, but names them in a warning.
      - The node keeps a record of the last run for entries that the rules cannot show, for example after all rules of
        an address family were flushed. A rollback restores that record, too.
      - After a reboot or a flush, the node agent restores the last-applied configuration as it is. So use
        O(remember=true) in all tasks of a module or in none. It stores all entries as one list, which replaces a
        stored cluster file, so the module no longer follows the cluster.
      - After the last entry is removed, the empty chains stay. O(state=absent) with O(exclusive=true) removes them.
    type: bool
    default: true
    version_added: 0.3.0
  allow_empty:
    description:
      - Remove the floating IPs of the node although O(cluster) or O(objects) has no Pod and no WorkloadEndpoint at all.
        By default, the module fails in this case, because the cause is usually an export without Pods.
      - It is also needed if the node would lose floating IPs because O(cluster) has no FelixConfiguration that could
        enable them, and O(enabled) is not set.
      - It is not needed if the input has Pods and none of them has a floating IP, or if the node has no floating IPs.
    type: bool
    default: false
  enabled:
    description:
      - Whether floating IPs are enabled in Felix's configuration. If not, only endpoints of OpenStack get rules, as in
        Felix.
      - Detected by default, from C(floatingIPs), if the floating IPs come from O(cluster). Otherwise V(true).
      - If the module keeps floating IPs that a node already has although C(floatingIPs) is not enabled, it warns. Set
        this option to confirm or remove them.
    type: bool
  metadata_address:
    description:
      - Address of the OpenStack metadata server, as C(ADDRESS) or C(ADDRESS:PORT). The default port is 8775. IPv4
        packets to 169.254.169.254 port 80 are forwarded to it. With an empty string, there is no such rule.
      - Detected by default, from C(metadataAddr) and C(metadataPort). As in Felix, they have an effect only if Calico's
        configuration indicates OpenStack.
    type: str
  feature_detect_override:
    description:
      - Features of iptables that Felix does not use, although they exist, such as V(SNATFullyRandom=false). The module
        ignores other features.
      - Detected by default, from C(featureDetectOverride).
    type: str
  conntrack_cleanup:
    description:
      - Delete the flows in RV(stale_flows) after the update.
    type: bool
    default: true
"""

EXAMPLES = r"""
- name: Forward an external address to a pod
  metal.nodenet.floating_ip:
    mappings:
      - external: 198.51.100.10
        endpoint: default/web-1
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"

- name: Read the floating IPs from the annotations of pods
  metal.nodenet.floating_ip:
    objects: "{{ (lookup('ansible.builtin.file', 'files/pods.json') | from_json)['items'] }}"
    node_name: "{{ inventory_hostname }}"

- name: Use the cluster file that all modules can read, exported with the Pods
  metal.nodenet.floating_ip:
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"

- name: Add floating IPs, and keep the others
  metal.nodenet.floating_ip:
    mappings:
      - external: "{{ item }}"
        internal: 10.244.1.5
    exclusive: false
  loop: [198.51.100.11, 198.51.100.12]

- name: Remove all rules of this module
  metal.nodenet.floating_ip:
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
    before: |-
      …
      # cali-fip-dnat
      …
    after: |-
      …
      :cali-fip-dnat - [0:0]
      …
detected:
  description: Value and source of each option that the module detected because the task did not set it. The source is
    V(default) if no other one was found.
  returned: for O(state=present) and O(state=rendered)
  type: dict
  sample:
    enabled:
      value: true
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
      count: 8
      names:
      - cali-fip-dnat
      - cali-fip-snat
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
      delivered: 1
    changes:
    - subject: floating IP 198.51.100.10
      loss: false
      text: 'floating IP 198.51.100.10 from anywhere: not translated → 10.244.1.5 100
        %'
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
from ..module_utils.felix.floating_ips.entries import FLOATING_IP_ENTRIES
from ..module_utils.felix.floating_ips.module import FLOATING_IP


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**FLOATING_IP.options.module_arguments(), supports_check_mode=True)
    run_module(module, with_single_entries(FLOATING_IP, FLOATING_IP_ENTRIES))


if __name__ == "__main__":
    main()
