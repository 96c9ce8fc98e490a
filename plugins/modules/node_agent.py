#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.node_agent``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: node_agent
short_description: Install the agent that restores a node's rules after a reboot or a flush
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Installs the node agent, a single Python file that contains the code of the modules and runs without Ansible. It is
    copied only to nodes that do not have this version.
  - To call it at boot and at regular intervals, use the role
    C(metal.nodenet.persistence), or create your own systemd units or cron jobs.
  - The command C(restore) restores the rules of modules that saved their configuration with the option C(remember). If
    a guard of M(metal.nodenet.commit_guard) is armed, it rolls back the unconfirmed change instead. Run it at boot.
  - The command C(heal) checks whether a program has flushed the rules, and restores them if so. It also gives node
    ports to new addresses. On an unchanged node, it takes only a few small reads. Run it at regular intervals.
  - The command C(status) prints the armed guard and the saved data. The command C(roll-back) is for the timer of a
    guard. The command C(check) reads the rules as a rollback does. A node runs it before it relies on a new agent.
  - The command C(trace) shows which rules a packet meets, as M(metal.nodenet.packet_trace) does. The command C(compare)
    shows which connections the saved rules of two nodes treat differently.
  - The commands log to standard error. The exit code is 0 if the node is in the desired
    state, and 1 otherwise.
options:
  state:
    description:
      - V(present) installs the node agent.
      - V(absent) removes the node agent and everything else in O(state_dir), such as saved configurations, cached
        cluster files and snapshots, and the systemd unit for guards. Rules are not changed. The module fails if a guard
        is armed.
      - V(forgotten) deletes only the last-applied configurations of O(modules), so that the node agent no longer
        restores their rules. Rules are not changed. The configurations stay while a guard is armed or the role
        C(metal.nodenet.follow) is installed, see RV(kept_because).
    type: str
    choices: [present, absent, forgotten]
    default: present
  modules:
    description:
      - The modules for O(state=forgotten).
    type: list
    elements: str
    choices: [ingress_filter, kube_nat_chains, calico_masq, floating_ip, service_loop_block, calico_host_ips,
              egress_nat]
    default: [ingress_filter, kube_nat_chains, calico_masq, floating_ip, service_loop_block, calico_host_ips,
              egress_nat]
    version_added: 0.3.0
extends_documentation_fragment:
  - metal.nodenet.agent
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
    support: none
requirements:
  - Python 3.9 or later on the node, without additional packages
  - root
"""

EXAMPLES = r"""
- name: Install the node agent
  metal.nodenet.node_agent:
  register: agent

- name: Restore the rules of this node now
  ansible.builtin.command:
    argv: [python3, /var/lib/nodenet/agent/nodenet.pyz, restore]
  changed_when: true

- name: Keep the floating IPs, but stop restoring them
  metal.nodenet.node_agent:
    state: forgotten
    modules: [floating_ip]

- name: Remove the node agent and all saved data
  metal.nodenet.node_agent:
    state: absent
"""

RETURN = r"""
path:
  description: Path of the node agent, for systemd units and cron jobs.
  returned: for O(state=present)
  type: str
  sample: /var/lib/nodenet/agent/nodenet.pyz
python:
  description: Path of the Python interpreter that has run the module. The agent can use it.
  returned: for O(state=present)
  type: str
  sample: /usr/bin/python3
launcher:
  description: A command to put before RV(python) in a systemd unit. It finds another Python if that one is gone.
  returned: for O(state=present)
  type: str
  version_added: 0.10.0
stored:
  description: The modules that had a last-applied configuration before this task.
  returned: for O(state=forgotten)
  type: list
  elements: str
  sample: [kube_nat_chains, floating_ip]
  version_added: 0.3.0
remaining:
  description: The modules that have one after this task.
  returned: for O(state=forgotten)
  type: list
  elements: str
  sample: [kube_nat_chains]
  version_added: 0.3.0
kept_because:
  description: Why the configurations of O(modules) were not deleted. Empty if they were, or if there are none.
  returned: for O(state=forgotten)
  type: str
  version_added: 0.3.0
installed:
  description: Whether the node has a node agent.
  returned: for O(state=forgotten)
  type: bool
  version_added: 0.3.0
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.node_agent import NodeAgentOptions, run
from ..module_utils.runs.module_exit import exit_with, warn_of


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**NodeAgentOptions.module_arguments(), supports_check_mode=True)
    exit_with(module, lambda: run(NodeAgentOptions.from_params(module.params, module.check_mode), warn_of(module)))


if __name__ == "__main__":
    main()
