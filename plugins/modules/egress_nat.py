# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.egress_nat``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: egress_nat
short_description: Set the source address of connections that pods open
version_added: 0.14.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Gives the connections of some pods a source address of their own, or lets them keep the pod's address, for IPv4 and
    IPv6. Connections to pods and to Services stay as they are, and so do open TCP connections. When a pod gains or
    loses an address, its UDP flows with another source are deleted.
  - It needs root, and C(nft) on the nodes that get rules. Each task replaces all earlier entries. The rules are gone
    after a reboot, unless the role C(metal.nodenet.node) writes them from C(node_egress).
  - The rules are in the nftables table C(nodenet), and come before the masquerading that CNIs do in iptables or
    nftables, but not before eBPF programs. The module also works beside a running Felix. A floating IP with
    C(outgoing) comes before all entries.
  - There is no gateway and no tunnel. Each node translates the connections of its own pods, so for several nodes, give
    each host its own address.
  - The manual has the details of each option and result, in C(docs/modules/egress_nat.md).
notes:
  - If an entry names pods, the task installs the node agent in O(state_dir), and starts the service C(nodenet-pods).
    That gives each new pod its rule, and removes it when the pod ends, until the next reboot.
seealso:
  - module: metal.nodenet.floating_ip
  - module: metal.nodenet.calico_masq
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  entries:
    description:
      - The first entry that matches a connection decides. An empty list removes all rules of this module.
    type: list
    elements: dict
    suboptions:
      from:
        description:
          - A network, or pods as C(NAMESPACE/POD), which can end with C(*), as in C(billing/invoice-*) or C(billing/*).
            Pods in the network of their node are left out.
          - The node finds its own pods. Only one that does not show their names needs the Pods in O(cluster).
        type: str
        required: true
      to:
        description:
          - Networks or addresses. By default, all except the addresses of pods and nodes. Multicast and broadcast are
            never translated.
        type: list
        elements: str
      address:
        description:
          - The new source, or V(keep) for the pod's own address. The receiver of such a connection needs a route to
            the pod.
          - Each node that has such pods must have the address, or announce it. The module does not add it.
        type: str
        required: true
      announce:
        description:
          - The node answers ARP or neighbour discovery for the address, also while it has no such pod. It does not get
            the address, so neither its programs nor its node ports can be reached there.
          - Give each host its own address. The module refuses one for which another machine already answers.
        type: bool
        version_added: 0.15.0
  pod_networks:
    description:
      - Networks of pods besides those that O(cluster) and the rules of Felix, kube-proxy and the CNI show. Connections
        to them are never translated. The module asks for this option if a pod is in no known network.
    type: list
    elements: str
  node_name:
    description:
      - The name of this node in the cluster. By default, the Node in O(cluster) that fits the host.
    type: str
"""

EXAMPLES = r"""
- name: Give a namespace its own address towards a partner, and let the office see all pods
  metal.nodenet.egress_nat:
    entries:
      - from: billing/*
        to: [198.51.100.10/32]
        address: 192.0.2.50
      - from: 10.244.0.0/16
        to: [198.51.100.128/25]
        address: keep

- name: Also give a network of pods an address for all that is outside the cluster. A task has the whole list
  metal.nodenet.egress_nat:
    entries:
      - from: billing/*
        to: [198.51.100.10/32]
        address: 192.0.2.50
      - from: 10.244.8.0/24
        address: "{{ egress_address }}"
        announce: true
    pod_networks: [10.244.0.0/16]

- name: Remove all rules of this module
  metal.nodenet.egress_nat:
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
left_to:
  description: The running program that keeps the rules.
  returned: if the playbook C(metal.nodenet.remove) has found kube-proxy or Felix
  type: str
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
from ..module_utils.egress.module import EGRESS_NAT
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    run_module(AnsibleModule(**public_arguments(EGRESS_NAT.options.module_arguments()), supports_check_mode=True),
               EGRESS_NAT)


if __name__ == "__main__":
    main()
