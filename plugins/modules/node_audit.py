#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.node_audit``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: node_audit
short_description: Compare all rules of a node with the cluster
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Compares a node with the rules that kube-proxy and Calico's Felix would write, and returns findings. It also checks
    whether other rules, routes or sysctls break services.
  - It traces the node's part in the variable C(node_expect). Only a report of all hosts judges these traces, such as
    that of C(metal.nodenet.verify).
  - On a cluster that changes, it reads a node again before it reports a difference.
  - It changes nothing and leaves no file on the node. The task does not fail if the node differs; see RV(verdict).
  - The playbook C(metal.nodenet.verify) runs it on all nodes.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
options:
  snapshot:
    description:
      - The result of M(metal.nodenet.cluster_snapshot). By default, the cluster file is that of the variable
        C(node_cluster).
      - If it was made with O(metal.nodenet.cluster_snapshot#module:record_changes), the rules of a service are right if
        they match any state that it had from O(tolerance) seconds before the node was read until just after.
    type: dict
    default: {}
  modules:
    description:
      - The modules whose rules are compared, each with its options. The keys are V(kube_nat_chains), V(calico_masq),
        V(floating_ip), V(service_loop_block), V(calico_host_ips), V(egress_nat) and V(ingress_filter).
      - By default, modules and options come from the variables of the role C(metal.nodenet.node). Without the variable
        C(node_calico_nat), Calico's rules are compared if their list is set, or if O(snapshot) has Calico.
      - A module that these variables neither describe nor switch off is compared with the node's last-applied
        configuration.
    type: dict
  saves:
    description:
      - A directory, support bundle or archive of C(metal.nodenet.collect) on the controller. The saved state of the
        node is compared, and the node is not accessed.
    type: path
  collect:
    description:
      - Keep the state of the node on the controller, for the archive of the playbook C(metal.nodenet.collect).
    type: bool
    default: false
  connect:
    description:
      - Also open the connections of the variable C(node_expect). It has no effect with O(saves).
    type: bool
    default: false
  tolerance:
    description:
      - Seconds that a node may need to apply a change of the cluster.
    type: int
    default: 10
  request:
    description:
      - Internal. The data that the node needs for the comparison.
      - The module's action plugin sets this option. Do not set it in a task.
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
- name: Read the cluster, and record how it changes
  metal.nodenet.cluster_snapshot:
    api: {}
    dest: snapshots
    record_changes: true
  run_once: true
  register: snapshot

- name: Audit the rules of kube-proxy
  metal.nodenet.node_audit:
    snapshot: "{{ snapshot }}"
    modules:
      kube_nat_chains:
        node_name: "{{ inventory_hostname }}"
  register: audit
  failed_when: audit.verdict != 'ok'
"""

RETURN = r"""
verdict:
  description: One of V(ok), V(differs), V(broken), V(not compared) and V(failed).
  returned: always
  type: str
findings:
  description: What was found, with the keys C(code), C(severity), C(module), C(subject), C(total), C(evidence) and
    C(fix).
  returned: unless the variable C(nodenet_results_only) is true
  type: list
  elements: dict
modules:
  description: The result that each module has in check mode, by name.
  returned: unless the variable C(nodenet_results_only) is true
  type: dict
"""

import gc

from ansible.module_utils.basic import AnsibleModule


def main() -> None:
    """Run the module."""
    # Each playbook reads the documentation above, and must not load the audit for that.
    from ..module_utils.commands.node_audit import respond
    from ..module_utils.runs.module_exit import exit_with

    module = AnsibleModule(argument_spec={
        "snapshot": {"type": "dict", "default": {}},
        "modules": {"type": "dict"},
        "saves": {"type": "path"},
        "collect": {"type": "bool", "default": False},
        "connect": {"type": "bool", "default": False},
        "tolerance": {"type": "int", "default": 10},
        # It is too large for the node's log.
        "request": {"type": "str", "no_log": True},
    }, supports_check_mode=True)
    # An audit creates many small objects that stay, so garbage collection only costs time.
    gc.disable()
    exit_with(module, lambda: {"response": respond(module.params["request"])})


if __name__ == "__main__":
    main()
