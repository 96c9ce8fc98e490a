#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.calico_host_ips``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: calico_host_ips
short_description: Maintain the set of the node's own addresses like Calico's Felix
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Creates the IP sets C(cali40this-host) and C(cali60this-host) with the local addresses of the node. Addresses of pod
    interfaces are not included. Link-local addresses of veths on a bridge are neither added nor removed.
  - With O(forward_check=true), the module also creates the chain C(cali-forward-check) in the table filter, which Felix
    uses on nodes with kube-proxy in IPVS mode, and the chain C(cali-set-endpoint-mark) if it does not exist. The module
    adds no jump to C(cali-forward-check). Felix does this when it starts. Without the other chains of Felix, the chain
    would drop the traffic of all pods.
  - A set whose revision calico/node cannot read is created again. That affects no packet, and is not part of
    RV(plan_sha256).
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.calico
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  workload_prefixes:
    description:
      - Prefixes of the names of pod interfaces.
      - Detected by default, from C(interfacePrefix).
    type: list
    elements: str
  exclude_interfaces:
    description:
      - Other interfaces whose addresses are not included, as names or as regular expressions between slashes, for
        example V(/^tun/).
      - Detected by default, from C(interfaceExclude).
    type: list
    elements: str
  addresses:
    description:
      - Local addresses of the node and their interfaces. By default, the module reads them from the kernel.
      - Required for O(state=rendered).
    type: list
    elements: dict
    suboptions:
      address:
        description: An address of the node.
        type: str
        required: true
      interface:
        description: The interface that has the address.
        type: str
        required: true
  forward_check:
    description:
      - Manage the chains for IPVS mode. With V(false), O(state=present) does not change them. O(state=absent) always
        removes them.
      - By default, they are managed if the interface C(kube-ipvs0) exists and Calico does not use the eBPF dataplane.
    type: bool
  nodeport_ranges:
    description:
      - Ports and port ranges of node ports for O(forward_check).
      - Detected by default, from the environment variable C(FELIX_KUBENODEPORTRANGES) of Felix. Felix ignores
        C(kubeNodePortRanges) of a FelixConfiguration.
    type: list
    elements: str
  iptables_mark_mask:
    description:
      - The bits of the packet mark that Felix may use, for O(forward_check).
      - Detected by default, from C(iptablesMarkMask), and with O(dataplane=nftables) from C(nftablesMarkMask). Felix
        before 3.32.4 reads the latter only if C(nftablesMode) is C(Enabled), and so does the module.
    type: str
  wireguard:
    description:
      - Whether Calico encrypts traffic with WireGuard. Felix then uses one of the bits in O(iptables_mark_mask) for it,
        which changes the marks for O(forward_check).
      - Detected by default, from C(wireguardEnabled) and C(wireguardEnabledV6).
    type: bool
  max_ipset_size:
    description:
      - Maximum number of members of each set (C(maxelem)).
      - It has no effect with O(dataplane=nftables), where sets have no size.
      - Detected by default, from C(maxIpsetSize).
    type: int
"""

EXAMPLES = r"""
- name: Create the sets of the node's own addresses
  metal.nodenet.calico_host_ips:

- name: Also create the chains for IPVS mode
  metal.nodenet.calico_host_ips:
    forward_check: true
    nodeport_ranges: ['30000:32767', '40080']

- name: Remove all sets and chains of this module
  metal.nodenet.calico_host_ips:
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
from ..module_utils.felix.host_ips.module import CALICO_HOST_IPS
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**public_arguments(CALICO_HOST_IPS.options.module_arguments()), supports_check_mode=True)
    run_module(module, CALICO_HOST_IPS)


if __name__ == "__main__":
    main()
