#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The documentation of ``metal.nodenet._explain_step``. Its action plugin does the work."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _explain_step
short_description: "Internal: do one step of the playbook explain"
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Follows a connection from a source to a destination, as far as the nodes on its path have been read. It returns the
    hosts to read next. If there are none, a step without O(read) prints the answer and writes a page.
  - The playbook C(metal.nodenet.explain) runs all steps. They change nothing and leave no file on a node.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
options:
  source:
    description: Starts a new question. A pod as C(NAMESPACE/NAME), the name of a node, or an address.
    type: str
  destination:
    description:
      - A Service or a pod as C(NAMESPACE/NAME), or as C(NAMESPACE/NAME:PORT) with the name or number of a port. If both
        have this name, it means the Service. The prefixes C(service/) and C(pod/) select one kind.
      - Or any address as C(ADDRESS:PORT), with an IPv6 address in brackets.
      - Or a name in DNS as C(NAME:PORT). The source resolves it in the first step with O(read), which needs O(cluster).
      - A number can have a protocol, as in C(53/udp).
    type: str
    default: ""
  frontend:
    description:
      - V(cluster_ip), V(node_port), V(load_balancer), V(external_ip), or the address of one of them.
      - By default, pods and nodes use the cluster IP. Other sources use the first that exists of load balancer IP,
        external IP, node port and cluster IP.
    type: str
    default: ""
  via:
    description:
      - The node whose node port is used, or at which packets from outside arrive.
      - By default, this is the node of the source, or else a node with an endpoint.
    type: str
    default: ""
  cluster:
    description: One of the options C(file), C(objects) and C(api) of M(metal.nodenet.cluster_snapshot), with its value.
    type: dict
    default: {}
  saves:
    description: A directory on the controller with the saved rules of nodes. No node is accessed.
    type: path
  connect:
    description: Whether to check the answer with real packets, sent by M(metal.nodenet.connection_probe).
    type: bool
    default: false
  watch:
    description: Seconds for which the nodes watch for the packets of a source outside the cluster.
    type: int
    default: 0
    version_added: 0.3.0
  max_nodes:
    description: How many nodes are read at most.
    type: int
    default: 10
  dest:
    description: The directory on the controller for C(explain.html). Without it, no page is written.
    type: path
  question:
    description: Continues the question with this RV(question). The options of its first step stay in effect.
    type: str
  read:
    description: With O(question), read and trace this node. The task must be delegated to its host.
    type: str
attributes:
  check_mode:
    support: full
  diff_mode:
    support: none
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
"""

EXAMPLES = r"""
- name: Explain a connection from saved files, which needs only one step
  metal.nodenet._explain_step:
    source: shop/cart-7d9f
    destination: default/web
    cluster:
      file: cluster.json
    saves: saves
  run_once: true
"""

RETURN = r"""
question:
  description: Identifies the question until the playbook ends.
  returned: always
  type: str
unread:
  description: The nodes to read next, each with the keys C(node) and C(host). Nodes that watch packets come again.
  returned: always
  type: list
  elements: dict
answer:
  description: Whether the connection works. One of V(yes), V(no), V(partly) and V(unknown).
  returned: without O(read), if RV(unread) is empty
  type: str
reachable:
  description: Whether the answer is V(yes).
  returned: without O(read), if RV(unread) is empty
  type: bool
not_checked:
  description: What was not checked on the paths that work, such as the listener or the network between the nodes.
  returned: without O(read), if RV(unread) is empty
  type: list
  elements: str
findings:
  description:
    - What stops the connection, then what else the checks have found about it. The codes are those of an audit.
    - Each has the keys C(code), C(severity), C(nodes), C(module), C(subject), C(total), C(evidence) and C(fix).
  returned: without O(read), if RV(unread) is empty
  type: list
  elements: dict
lines:
  description: The lines that are printed.
  returned: without O(read), if RV(unread) is empty
  type: list
  elements: str
"""
