#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of ``_follow_configuration``. Its action plugin does the work."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _follow_configuration
short_description: "Internal: check the options and credentials of the role follow"
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - The role C(metal.nodenet.follow) runs this on the controller, before it writes anything.
  - Refuses invalid options, warns if the credentials can write to the cluster, and returns the configuration of a node.
attributes:
  check_mode:
    description: Can run in check mode.
    support: full
  diff_mode:
    description: Returns what has changed in diff mode.
    support: none
  async:
    description: Supports being used with the C(async) keyword.
    support: none
options:
  kubeconfig:
    description: The variable C(follow_kubeconfig) of the role.
    type: path
    required: true
  context:
    description: The variable C(follow_context) of the role.
    type: str
    required: true
  token:
    description: The variable C(follow_token) of the role.
    type: str
    required: true
  check_credentials:
    description: The variable C(follow_check_credentials) of the role.
    type: bool
    required: true
  servers:
    description: The variable C(follow_servers) of the role.
    type: list
    elements: str
    required: true
  min_sync_period:
    description: The variable C(follow_min_sync_period) of the role.
    type: float
    required: true
  sync_period:
    description: The variable C(follow_sync_period) of the role.
    type: float
    required: true
  max_service_loss_percent:
    description: The variable C(follow_max_service_loss_percent) of the role.
    type: float
    required: true
  loss_confirmation_period:
    description: The variable C(follow_loss_confirmation_period) of the role.
    type: float
    required: true
  conntrack_timeouts:
    description: The variable C(follow_conntrack_timeouts) of the role.
    type: dict
    required: true
  conntrack:
    description: The variable C(follow_conntrack) of the role.
    type: dict
    default: {}
  healthz_bind_address:
    description: The variable C(follow_healthz_bind_address) of the role.
    type: str
    required: true
  metrics_bind_address:
    description: The variable C(follow_metrics_bind_address) of the role.
    type: str
    required: true
  directory:
    description: The directory on the node for certificates and credentials.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Check the variables of the role, without changing a node
  ansible.builtin.include_role:
    name: metal.nodenet.follow
    tasks_from: check
"""

RETURN = r"""
configuration:
  description: The content of the node's configuration file. It contains no credentials.
  returned: success
  type: dict
files:
  description: Names of the files in O(directory), with the keys C(ca) and C(token).
  returned: success
  type: dict
"""
