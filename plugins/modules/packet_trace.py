#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.packet_trace``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: packet_trace
short_description: Show which rules a packet meets, and where it arrives
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Follows a request and its reply through a node, and returns each rule that they meet, why the rule matched or did
    not, and where they arrive. It sends no packet and changes nothing.
  - It evaluates both backends of iptables, ipsets, all tables of nftables, routes, routing rules, and the sysctls for
    forwarding, reverse path filtering and bridges.
  - If an option such as O(source) is not set, the trace covers all its possible values. It has a branch for each group
    of packets that the rules treat differently.
  - Rules that pick an endpoint at random also lead to branches, with their shares.
  - If a condition cannot be evaluated, such as the owner of a process, the trace has a branch for both answers, and
    names the condition. It never guesses.
  - The trace is that of a client that has not connected before (session affinity). With O(source) and
    O(source_port), it uses an existing flow.
options:
  destination:
    description:
      - Address or network that the packet is sent to, such as a cluster IP. It also selects the address family.
    type: str
    required: true
  destination_port:
    description:
      - Port that the packet is sent to. By default, any port.
    type: int
  protocol:
    description:
      - Name or number of the protocol.
    type: str
    default: tcp
  source:
    description:
      - Address or network of the sender. V(node) or an address of the node means that a process on the node sends the
        packet. By default, any other host or pod.
    type: str
  source_port:
    description:
      - Port of the sender. By default, any port.
    type: int
  in_interface:
    description:
      - Interface on which the packet arrives. By default, that of the route to a single O(source); otherwise any.
    type: str
  out_interface:
    description:
      - Interface on which the packet leaves the node. By default, that of its route; with O(saves), any.
    type: str
  connection_state:
    description:
      - State of the packet's connection. Only new connections meet the table C(nat).
    type: str
    choices: [invalid, new, established, related, untracked]
    default: new
  rendered:
    description:
      - RV(metal.nodenet.kube_nat_chains#module:rendered) of a module of this collection. Its chains replace those on
        the node, so the trace shows what happens after that module has changed the node.
    type: dict
  saves:
    description:
      - Use saved rules of another machine instead of those of this machine. The common path of the files without their
        suffixes, such as V(/tmp/bundle/node-1) for C(node-1.iptables-save), C(node-1.ip6tables-save) and
        C(node-1.ipset-save). C(node-1.nft) has the output of C(nft list ruleset).
    type: path
  node_addresses:
    description:
      - Addresses of the machine whose rules O(saves) has. Node ports are only found with them.
    type: list
    elements: str
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
attributes:
  check_mode:
    support: full
  diff_mode:
    support: none
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: full
requirements:
  - Python 3.9 or later on the node, without additional packages
  - root on the node, and C(iptables) 1.8.7 or later, or C(nft) in nftables mode, unless O(saves) is set. The commands
    of k3s, kube-proxy or Felix are enough
"""

EXAMPLES = r"""
- name: Show how a pod reaches a service
  metal.nodenet.packet_trace:
    source: 10.244.1.5
    destination: 10.96.0.80
    destination_port: 80
  register: trace

- name: Print the path
  ansible.builtin.debug:
    msg: "{{ trace.summary + trace.tree }}"

- name: Check that no client outside of the cluster is dropped at a node port
  metal.nodenet.packet_trace:
    destination: 192.0.2.11
    destination_port: 30080
  register: trace
  failed_when: trace.ends | selectattr('result', 'in', ['dropped', 'rejected']) | length > 0
"""

RETURN = r"""
summary:
  description:
    - Where the packets arrive, one line for each place.
    - A line begins with a percentage if that holds for all packets of the trace, and otherwise with C(depends on).
  returned: success
  type: list
  elements: str
  sample:
    - '50 %: translated to 10.244.1.5:8080, source address kept'
    - '50 %: translated to 10.244.2.7:8080, source address kept'
tree:
  description: The trace as text. Indented lines belong to the branch above them.
  returned: success
  type: list
  elements: str
  sample:
    - PREROUTING, table nat
    - '  PREROUTING 1: -m comment --comment "kubernetes service portals" -j KUBE-SERVICES'
ends:
  description:
    - Where the packets arrive, with one entry for each way there.
    - C(result) is V(delivered) to C(endpoint) after a translation, V(untranslated), V(dropped), V(rejected), or
      V(unknown) if a rule has a target that cannot be evaluated.
    - C(percent) is the share of connections, C(masqueraded) tells whether the source address is replaced, C(mark) is
      the final mark, and C(assumptions) has the conditions that could not be evaluated.
    - C(works) tells whether the request, the reply and the client's next packet all pass this node. If not, C(cause)
      has C(code), C(text), C(fix), C(table), C(chain) and C(direction).
    - C(source), C(destination), C(destination_port), C(in_interface), C(out_interface) and C(gateway) describe the
      request at its end. Each is empty unless it has a single value. C(local) is true if the node itself receives it.
    - C(reply_steps) has the rules that the reply matches.
    - C(steps) has each rule that the packets meet. C(mismatch) is the first condition that was false; it is empty for
      rules that match. C(position) is 0 for the policy of a chain.
  returned: success
  type: list
  elements: dict
notes:
  description: What the trace does not evaluate.
  returned: success
  type: list
  elements: str
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.packet_trace import TraceOptions, trace_packet
from ..module_utils.runs.module_exit import exit_with


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=TraceOptions.argument_spec(), supports_check_mode=True)
    exit_with(module, lambda: trace_packet(module.params))


if __name__ == "__main__":
    main()
