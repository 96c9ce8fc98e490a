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
  - Drops or rejects packets to service addresses that no Service uses. Otherwise they travel between the node and its
    gateway until their time to live expires. The rules are those of Calico's Felix, for IPv4 and IPv6.
  - It needs root. Each task replaces all earlier rules of this module, unless it has O(exclusive=false). The rules are
    gone after a reboot, unless the role C(metal.nodenet.node) writes them.
  - Existing Services are not affected. Do not block addresses that another component handles, such as a separate load
    balancer.
  - It works beside kube-proxy, but refuses to write beside Felix.
  - The manual has the details of each option and result, in C(docs/modules/service_loop_block.md).
seealso:
  - module: metal.nodenet.kube_nat_chains
  - module: metal.nodenet.calico_masq
  - module: metal.nodenet.floating_ip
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
      - In a loop, the default is V(false), so that each item keeps the ranges of the others.
    type: bool
    default: true
    version_added: 0.3.0
  allow_empty:
    description:
      - Unblock all addresses although O(cluster) or O(bgp_configuration) has no BGPConfiguration. By default, the
        module fails if the node blocks addresses, because the cause is usually an incomplete export.
      - Also reset O(action) on a node that rejects packets although O(cluster) has no FelixConfiguration.
      - Also write input in which a misspelling would remove or redirect a rule. By default, the module fails.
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
      - CIDRs or IPPool objects that must not be blocked, in addition to the IPPool objects in O(cluster). By default,
        a task refuses a new range that overlaps one of them, see O(refuse).
    type: list
    elements: raw
    default: []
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
from ..module_utils.felix.service_loops.entries import SERVICE_LOOP_ENTRIES
from ..module_utils.felix.service_loops.module import SERVICE_LOOP_BLOCK
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**public_arguments(SERVICE_LOOP_BLOCK.options.module_arguments()), supports_check_mode=True)
    run_module(module, with_single_entries(SERVICE_LOOP_BLOCK, SERVICE_LOOP_ENTRIES))


if __name__ == "__main__":
    main()
