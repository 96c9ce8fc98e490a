#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet._prepare_node``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _prepare_node
short_description: "Internal: do the work of the role prerequisites"
version_added: 0.3.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Installs missing packages, loads the kernel module C(br_netfilter), and sets sysctls now and at boot.
  - This is the task of the role C(metal.nodenet.prerequisites). Use the role, whose page has the details. Messages name
    the role's variables, which are these options with the prefix C(prerequisites_).
options:
  state:
    description:
      - V(absent) removes O(sysctl_file) and O(modules_file), and switches C(route_localnet) off.
    type: str
    choices: [present, absent]
    default: present
  stage:
    description:
      - Whether another task writes the service rules.
      - V(before_rules) leaves C(route_localnet) to a later task with V(after_rules), which does nothing else.
    type: str
    choices: [alone, before_rules, after_rules]
    default: alone
  install:
    description: Install packages.
    type: bool
    default: true
  packages:
    description: The packages to install. By default, those of the missing commands.
    type: list
    elements: str
    default: []
  iptables:
    description: The node needs iptables and ipset.
    type: bool
    default: true
  nftables:
    description: The node needs nft.
    type: bool
    default: false
  br_netfilter:
    description: Load C(br_netfilter) now and at boot.
    type: bool
    default: true
  ip_forward:
    description: Switch on IPv4 forwarding.
    type: bool
    default: true
  ipv6_forwarding:
    description: Switch on IPv6 forwarding, and keep the routes from router advertisements. By default, O(has_ipv6).
    type: bool
  has_ipv6:
    description: Whether the cluster has IPv6, if that is known.
    type: bool
  bridge_nf_call:
    description: Let iptables see the packets on bridges.
    type: bool
    default: true
  route_localnet:
    description:
      - Whether to set C(net.ipv4.conf.all.route_localnet) while the service rules allow it. With V(auto),
        O(localhost_nodeports) decides.
    type: str
    choices: [auto, always, never]
    default: auto
  layout:
    description: As for M(metal.nodenet.kube_nat_chains). V(auto) stands for the newest version.
    type: str
    default: auto
  nodeport_addresses:
    description: As for M(metal.nodenet.kube_nat_chains).
    type: list
    elements: str
    default: []
  localhost_nodeports:
    description: By default, whether the last run of M(metal.nodenet.kube_nat_chains) has set or detected that option.
    type: bool
  state_dir:
    description: As for M(metal.nodenet.kube_nat_chains).
    type: path
    default: /var/lib/nodenet
  has_agent:
    description: Note in O(state_dir) that the node agent sets C(route_localnet) after a boot.
    type: bool
    default: true
  sysctl_file:
    description: File with the sysctls to set at boot. Its other lines stay.
    type: path
    default: /etc/sysctl.d/90-nodenet.conf
  modules_file:
    description: File with the name of the kernel module to load at boot.
    type: path
    default: /etc/modules-load.d/nodenet.conf
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
attributes:
  check_mode:
    support: full
  diff_mode:
    support: full
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
requirements:
  - Python 3.9 or later on the node, without additional packages
  - root
"""

EXAMPLES = r"""
- name: Prepare a node for nftables mode
  metal.nodenet._prepare_node:
    iptables: false
    nftables: true
    route_localnet: never
"""

RETURN = r"""
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.module_exit import WARNINGS, exit_with
from ..module_utils.commands.prepare_node import PrepareOptions, run


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=PrepareOptions.argument_spec(), supports_check_mode=True)
    options = PrepareOptions.from_params(module.params, module.check_mode)
    warnings: list[str] = []
    exit_with(module, lambda: run(options, module._diff, warnings.append), **{WARNINGS: warnings})


if __name__ == "__main__":
    main()
