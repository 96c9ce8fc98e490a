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
  - Lets pods reach hosts outside the cluster. A packet gets the address of its node if its source is in a pool with
    outgoing NAT, and its destination is in no pool. The rules are those of Calico's Felix, for IPv4 and IPv6.
  - It needs root. Each task replaces all earlier rules of this module, unless it has O(exclusive=false). The rules are
    gone after a reboot, unless the role C(metal.nodenet.node) writes them.
  - It works beside kube-proxy, but refuses to write beside Felix.
  - The manual has the details of each option and result, in C(docs/modules/calico_masq.md).
seealso:
  - module: metal.nodenet.kube_nat_chains
  - module: metal.nodenet.floating_ip
  - module: metal.nodenet.service_loop_block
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
      - In a loop, the default is V(false), so that each item keeps the pools of the others.
    type: bool
    default: true
    version_added: 0.3.0
  allow_empty:
    description:
      - Accept input without any pool. By default, the module fails in this case, because the cause is usually a failed
        read, and pods could lose their masquerading. An empty O(pools) needs this only on a node that has pools.
      - Also accept a O(cluster) without Nodes or without FelixConfiguration on a node whose rules depend on them.
      - Also write input in which a misspelling would remove or redirect a rule. By default, the module fails.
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
from ..module_utils.felix.masquerade.entries import MASQUERADE_ENTRIES
from ..module_utils.felix.masquerade.module import CALICO_MASQ
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**public_arguments(CALICO_MASQ.options.module_arguments()), supports_check_mode=True)
    run_module(module, with_single_entries(CALICO_MASQ, MASQUERADE_ENTRIES))


if __name__ == "__main__":
    main()
