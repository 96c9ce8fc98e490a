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
  - Forwards an external address, a floating IP, to one pod. The rules are those of Calico's Felix, for IPv4 and IPv6.
  - It needs root. Each task replaces all earlier rules of this module, unless it has O(exclusive=false). The rules are
    gone after a reboot, unless the role C(metal.nodenet.node) writes them.
  - An address in the nodes' own subnet needs O(mappings[].announce). For any other, your network needs a route that
    leads it to the pod's node.
  - The keys C(announce), C(outgoing) and C(ports) of a mapping go beyond Felix. Their rules are in the nftables table
    C(nodenet), so they need C(nft) on the node.
  - It works beside kube-proxy. Beside Felix, all rules of O(mappings) are in the table C(nodenet), and stay there until
    a task has O(takeover). Floating IPs from objects are then only compared.
  - The manual has the details of each option and result, in C(docs/modules/floating_ip.md).
seealso:
  - module: metal.nodenet.kube_nat_chains
  - module: metal.nodenet.calico_masq
  - module: metal.nodenet.service_loop_block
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
        description: The external address. It must not be a multicast, network or broadcast address.
        type: str
        required: true
      internal:
        description: A fixed address of the pod, of the same family. The module warns if O(cluster) contradicts it.
        type: str
      endpoint:
        description:
          - The pod as C(NAMESPACE/NAME). Only its node gets the rule, and none does if the pod is gone. A node that
            does not show the names of its pods needs the Pods or the endpoints in O(cluster).
          - The task installs the node agent in O(state_dir), and starts the service C(nodenet-pods), which moves the
            rule with the pod until the next reboot.
          - Beside O(mappings[].internal), this can be any text.
        type: str
      announce:
        description:
          - The pod's node answers ARP or neighbour discovery for the address, and tells its neighbours after each move.
            It does not get the address itself, so its own programs cannot use it.
          - The module refuses an address for which another machine already answers.
        type: bool
        version_added: 0.14.0
      outgoing:
        description:
          - Servers outside the cluster see this address as the source of the pod's connections. This needs a known
            network of pods.
        type: bool
        version_added: 0.14.0
      ports:
        description:
          - Only these ports are reachable, such as V(25), V(53/udp) or V(8000-8010). The default protocol is TCP. All
            other new connections are dropped, also ping. Open connections stay.
          - The key must not be empty. To open all ports, leave it out.
          - Such a mapping has no rule in Felix's chains, so that no flush can leave it open.
        type: list
        elements: raw
        version_added: 0.14.0
  pod_networks:
    description:
      - For O(mappings[].outgoing), the networks of pods besides those that O(cluster) and the rules of Felix,
        kube-proxy and the CNI show. Connections to them are never translated.
    type: list
    elements: str
    version_added: 0.14.0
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
      - With V(false), the task adds, changes or removes only the floating IPs in its input. A mapping replaces the one
        with the same external address. O(state=absent) removes a mapping by that address. If you also give its pod,
        that must match.
      - Options that the task does not set then keep the values that the node has. Those that it sets apply to all
        floating IPs.
      - In a loop, the default is V(false), so that each item keeps the floating IPs of the others.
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
      - Also write input in which a misspelling would remove or redirect a rule. By default, the module fails.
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

- name: Give a pod an address of the nodes' subnet in both directions, with two open ports
  metal.nodenet.floating_ip:
    mappings:
      - external: 192.0.2.25
        endpoint: mail/smtp-0
        announce: true
        outgoing: true
        ports: [25, 587]
    exclusive: false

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

- name: Remove one floating IP
  metal.nodenet.floating_ip:
    mappings:
      - external: 198.51.100.12
    exclusive: false
    state: absent

- name: Remove all rules of this module
  metal.nodenet.floating_ip:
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
entry_effects:
  description: Whether packets do what each pool, floating IP, blocked range, ingress or egress entry
    asks for.
  returned: by a task of a module with such entries, for O(state=present) without O(saves)
  type: list
  elements: dict
  version_added: 0.13.0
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
from ..module_utils.felix.entries.task import with_single_entries
from ..module_utils.felix.floating_ips.entries import FLOATING_IP_ENTRIES
from ..module_utils.felix.floating_ips.module import FLOATING_IP
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    arguments = public_arguments(FLOATING_IP.options.module_arguments())
    # A task can remove an entry by its address alone. The variables of a role have whole entries.
    del arguments["argument_spec"]["mappings"]["required_one_of"]
    module = AnsibleModule(**arguments, supports_check_mode=True)
    run_module(module, with_single_entries(FLOATING_IP, FLOATING_IP_ENTRIES))


if __name__ == "__main__":
    main()
