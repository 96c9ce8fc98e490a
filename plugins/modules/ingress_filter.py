# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.ingress_filter``. The first table of ARCHITECTURE.md shows where its code is."""

from __future__ import annotations

DOCUMENTATION = r"""
module: ingress_filter
short_description: Let only some clients connect to ports of a node or of a floating IP
version_added: 0.15.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Drops the new connections to some ports, unless their client is listed, for IPv4 and IPv6. It works for node ports,
    host ports, floating IPs, load balancers and the programs of the node. Pods, Nodes and the node itself always get
    in. Open connections stay.
  - It needs root, and C(nft) on the nodes that get rules. Each task replaces all earlier entries. The rules are gone
    after a reboot, unless the role C(metal.nodenet.node) writes them from C(node_ingress).
  - The rules are one chain in the nftables table C(nodenet), before all translations, but not before eBPF programs.
    They only drop, so they open nothing that another program closes. The module also works beside kube-proxy and Felix.
  - Unless it has O(refuse=[]), a task fails if it keeps out a client that is connected or was allowed, lets in more
    than four small networks, or adds an entry that protects nothing. One that would lock Ansible out always fails.
  - The manual has the details, in C(docs/modules/ingress_filter.md).
notes:
  - The task installs the node agent in O(state_dir), and starts the service C(nodenet-pods). That restores the rules
    when another program removes or changes them, until the next reboot.
seealso:
  - module: metal.nodenet.floating_ip
  - module: metal.nodenet.egress_nat
extends_documentation_fragment:
  - metal.nodenet.netfilter
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  entries:
    description:
      - The first entry that has the address and the port of a connection decides. An empty list removes all rules of
        this module.
    type: list
    elements: dict
    suboptions:
      name:
        description:
          - What reviews and accepted losses call the entry, such as V(office-web). By default, its address and ports.
        type: str
      address:
        description:
          - The address or network that clients connect to, such as a floating IP or a range of load balancers. By
            default, each address of the node, in both families.
        type: str
      ports:
        description:
          - Ports and ranges, such as V(25), V(53/udp) or V(30000-32767). Without a protocol, they are those of TCP.
        type: list
        elements: raw
        required: true
      allow:
        description:
          - The addresses and networks of the clients. A family that the list lacks is closed, and V(0.0.0.0/0) or
            V(::/0) opens one. With an empty list, only pods and nodes get in.
        type: list
        elements: str
        required: true
  pod_networks:
    description:
      - Networks of pods besides those that O(cluster) and the rules of Felix, kube-proxy and the CNI show. They always
        get in. The module asks for this option if a pod is in no known network.
    type: list
    elements: str
  node_name:
    description:
      - The name of this node in the cluster. By default, the Node in O(cluster) that fits the host.
    type: str
"""

EXAMPLES = r"""
- name: Open one node port to the office, close the others, and limit the clients of a floating IP
  metal.nodenet.ingress_filter:
    entries:
      - ports: [30080]
        allow: [198.51.100.0/24]
      - ports: [30000-32767, 30000-32767/udp]
        allow: []
      - address: 192.0.2.25
        ports: [587]
        allow: [198.51.100.0/24, "2001:db8:5::/48"]

- name: Remove all rules of this module
  metal.nodenet.ingress_filter:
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
ingress_edits:
  description: The ingress entries that change.
  returned: by a task of C(ingress_filter) in check mode, if something changes
  type: list
  elements: dict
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
from ..module_utils.ingress.module import INGRESS_FILTER
from ..module_utils.runs.internal_options import public_arguments


def main() -> None:
    """Run the module."""
    run_module(AnsibleModule(**public_arguments(INGRESS_FILTER.options.module_arguments()),
                             supports_check_mode=True), INGRESS_FILTER)


if __name__ == "__main__":
    main()
