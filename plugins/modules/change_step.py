#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the action plugin ``change_step``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: change_step
short_description: Make a decision for the playbooks that change nodes
version_added: 0.1.0
author:
  - the metal.nodenet authors (@metal-nodenet)
description:
  - Compares cluster and nodes with a plan, and determines the outcome of each node for the final table.
  - One step looks for a newer Python on a node. The others run only on the controller.
  - It reads internal variables of the playbooks, and its results are internal, too. Use the playbooks instead.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
  - ansible.builtin.action_common_attributes.conn
  - ansible.builtin.action_common_attributes.flow
options:
  step:
    description:
      - The step of the playbook.
    type: str
    required: true
attributes:
  check_mode:
    support: full
  diff_mode:
    support: none
  platform:
    platforms: posix
  action:
    support: full
  async:
    support: none
  become:
    support: partial
    details: Only to look for a newer Python.
  bypass_host_loop:
    support: none
  connection:
    support: partial
    details: Only to look for a newer Python.
  delegation:
    support: none
"""

EXAMPLES = r"""
- name: Warn about misspelled variables
  metal.nodenet.change_step:
    step: check_variables
"""

RETURN = r"""
"""
