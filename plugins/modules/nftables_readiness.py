#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.nftables_readiness``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: nftables_readiness
short_description: List what changes when kube-proxy switches to nftables mode
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - The default mode of kube-proxy changes from iptables to nftables in Kubernetes 1.40. Some traffic is treated
    differently then. This module lists the services of the cluster and the properties of the node for which the switch
    makes a difference, and what to do before it. It changes nothing.
  - The node can be in iptables mode or in IPVS mode.
  - Each finding disappears when its action is done. So a node without findings can be switched without a difference for
    new connections to services.
  - The module detects the version and the configuration of kube-proxy as M(metal.nodenet.kube_nat_chains) does.
extends_documentation_fragment:
  - metal.nodenet.cluster
  - ansible.builtin.action_common_attributes
options:
  cluster_sha256:
    description:
      - Internal. SHA-256 checksum of the file O(cluster) on the node. The module fails if the file has another
        checksum.
      - The module's action plugin sets this option. Do not set it in a task.
    type: str
  node_candidates:
    description:
      - Internal. The Nodes that the inventory's name and C(ansible_host) of this host fit, by name, with or without a
        domain, or by address. If the cluster has no Node with the name of the host, the module uses the only one of
        them. It fails if there are several.
      - The module's action plugin sets this option, except with O(remote_src=true). Do not set it in a task.
    type: list
    elements: str
  cluster:
    required: true
  node_name:
    description:
      - Name of this node in the cluster. By default, the host name in lower case.
    type: str
  state_dir:
    description:
      - Directory on the node for data that the collection keeps between runs, such as cluster files.
    type: path
    default: /var/lib/nodenet
attributes:
  check_mode:
    support: full
    details: The module never changes rules.
  diff_mode:
    support: none
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
requirements:
  - Python 3.9 or later on the node, without additional packages
  - C(iptables) 1.8.7 or later, on the node, in k3s, or in the container of kube-proxy or Felix
  - root, or the capabilities C(NET_ADMIN) and C(NET_RAW)
notes:
  - Node ports on C(127.0.0.1) are not reported if kube-proxy has counted no packet to them since the node started. It
    counts since version 1.31, if the kernel supports that.
  - Rules of a firewall in its own nftables table apply in iptables mode as in nftables mode.
  - The comparison takes about 20 milliseconds for each address and port of a service.
seealso:
  - name: Virtual IPs and Service Proxies
    description: What the documentation of Kubernetes says about the two modes.
    link: https://kubernetes.io/docs/reference/networking/virtual-ips/#migrating-from-iptables-mode-to-nftables
"""

EXAMPLES = r"""
- name: Find out what changes in nftables mode
  metal.nodenet.nftables_readiness:
    cluster: files/cluster.json
    node_name: "{{ inventory_hostname }}"
  register: readiness

- name: Show the findings
  ansible.builtin.debug:
    msg: "{{ readiness.findings }}"
  when: not readiness.ready
"""

RETURN = r"""
ready:
  description: Whether there are no findings, and everything was checked.
  returned: success
  type: bool
mode:
  description: The current mode of kube-proxy. With V(nftables), only stale rules of the other mode and sets that
    crash its nft are reported.
  returned: success
  type: str
findings:
  description:
    - What changes, with C(text), and what to do before the switch, with C(action).
    - C(service), C(protocol), C(port) and C(addresses) are empty where they do not apply.
  returned: success
  type: list
  elements: dict
  sample:
    - kind: node_port_address
      service: default/web:http
      protocol: tcp
      port: 30080
      addresses: [192.0.2.100]
      text: The node port answers only on the primary address of the node
      action: "Set nodePortAddresses in the configuration of kube-proxy: …"
counts:
  description: Number of findings by kind.
  returned: success
  type: dict
  sample: {node_port_address: 12, firewall: 3}
not_checked:
  description: Kinds of findings that may be missing, because data was not available, with C(kind) and C(reason).
  returned: success
  type: list
  elements: dict
detected:
  description: Value and source of each option of kube-proxy, as in M(metal.nodenet.kube_nat_chains).
  returned: success
  type: dict
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.nftables_readiness import check_readiness, readiness_arguments
from ..module_utils.runs.module_exit import WARNINGS, exit_with


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=readiness_arguments(), supports_check_mode=True)
    warnings: list[str] = []
    exit_with(module, lambda: check_readiness(module.params, warnings), **{WARNINGS: warnings})


if __name__ == "__main__":
    main()
