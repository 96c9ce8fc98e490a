#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the action plugin ``_collect_archive``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _collect_archive
short_description: "Internal: save a cluster and the states of its nodes in one archive"
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Writes the archive of the playbook C(metal.nodenet.collect), from which C(verify) and C(explain) work without access
    to the cluster and its nodes.
  - The archive has names, labels, addresses, rules and routes. It has no Secrets, credentials, or environments of pods.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
  - ansible.builtin.action_common_attributes.conn
  - ansible.builtin.action_common_attributes.flow
options:
  snapshot:
    description: The result of M(metal.nodenet.cluster_snapshot).
    type: dict
    required: true
  cluster:
    description:
      - The option C(file), C(objects) or C(api) of that task. Pods are read from there, unless that task had
        O(metal.nodenet.cluster_snapshot#module:workloads=true).
    type: dict
    default: {}
  hosts:
    description: The hosts that were audited with O(metal.nodenet.node_audit#module:collect=true) in this run.
    type: list
    elements: str
    required: true
  dest:
    description: Path of the archive on the controller. It is also written in check mode.
    type: path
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
    support: none
  bypass_host_loop:
    support: none
  connection:
    support: none
  delegation:
    support: none
"""

EXAMPLES = r"""
- name: Write the archive
  metal.nodenet._collect_archive:
    snapshot: "{{ snapshot }}"
    hosts: "{{ ansible_play_hosts_all }}"
    dest: collected.tar.gz
  run_once: true
"""

RETURN = r"""
path:
  description: The absolute path of the archive.
  returned: success
  type: str
missing_hosts:
  description: The hosts whose state the archive lacks.
  returned: success
  type: list
  elements: str
"""
