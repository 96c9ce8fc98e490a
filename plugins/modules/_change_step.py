#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the action plugin ``_change_step``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _change_step
short_description: "Internal: check the variables of a playbook, or take a step of a review or a write"
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Warns about misspelled variables of the collection, and fails if C(nodenet_hosts) is set where it has no effect.
  - Each task of the role C(node) is one of its steps.
  - The playbooks and roles use it, so you need not. Its results are internal.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
  - ansible.builtin.action_common_attributes.conn
  - ansible.builtin.action_common_attributes.flow
options:
  step:
    description:
      - V(check_variables) in a playbook, V(find_node) in the role C(follow). The others are in C(roles/node/tasks).
    type: str
    required: true
  arguments:
    description:
      - The input of an internal step.
    type: dict
    default: {}
    version_added: 0.10.0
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
    support: full
  bypass_host_loop:
    support: none
  connection:
    support: full
  delegation:
    support: none
"""

EXAMPLES = r"""
- name: Warn about misspelled variables
  metal.nodenet._change_step:
    step: check_variables
"""

RETURN = r"""
"""
