#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet._persist_rules``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _persist_rules
short_description: "Internal: do the work of the role persistence"
version_added: 0.3.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Manages the node agent of M(metal.nodenet.node_agent) together with the systemd units that run it.
  - This is the task of the role C(metal.nodenet.persistence). Use the role, whose page has the details. Messages name
    the role's variables, which are these options with the prefix C(persistence_).
options:
  state:
    description:
      - V(present) installs the agent and the units. V(absent) removes the agent with its saved data, and the units.
      - V(forgotten) deletes the last-applied configurations of O(modules), and the units if none is left.
      - V(stopped) and V(started) stop and start healing, and the service of the role C(metal.nodenet.follow).
      - V(with_follow) installs the unit that loads the ingress filter at boot, which that service needs.
      - V(without_follow) removes that service and its credentials.
    type: str
    choices: [present, absent, forgotten, stopped, started, with_follow, without_follow]
    default: present
  modules:
    description: The modules for O(state=forgotten).
    type: list
    elements: str
    choices: [ingress_filter, kube_nat_chains, calico_masq, floating_ip, service_loop_block, calico_host_ips,
              egress_nat]
    default: [ingress_filter, kube_nat_chains, calico_masq, floating_ip, service_loop_block, calico_host_ips,
              egress_nat]
  units:
    description: Whether to manage the systemd units. V(auto) does so if systemd is running.
    type: str
    choices: [auto, always, never]
    default: auto
  unit_dir:
    description: Directory of the systemd units.
    type: path
    default: /etc/systemd/system
  heal:
    description: Install the timer that restores the rules after a flush.
    type: bool
    default: true
  heal_interval:
    description: Seconds between two checks.
    type: int
    default: 30
  timeout:
    description: Seconds after which systemd ends a restore or a check.
    type: int
    default: 600
  python:
    description: Path of the Python interpreter in the units. By default, they find one at each start.
    type: str
    default: ""
  leave_to_owner:
    description:
      - Internal. If kube-proxy runs, delete the last-applied configuration of the Services.
      - The collection's roles and playbooks set this option. Do not set it in a task.
    type: bool
extends_documentation_fragment:
  - metal.nodenet.agent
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
- name: Restore the rules after reboots, but not after flushes
  metal.nodenet._persist_rules:
    heal: false
"""

RETURN = r"""
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.agent.agent_options import PersistOptions
from ..module_utils.commands.persist_rules import run
from ..module_utils.runs.module_exit import WARNINGS, exit_with


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=PersistOptions.argument_spec(), supports_check_mode=True)
    options = PersistOptions.from_params(module.params, module.check_mode)
    warnings: list[str] = []
    exit_with(module, lambda: run(options, module._diff, warnings.append), **{WARNINGS: warnings})


if __name__ == "__main__":
    main()
