#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of ``metal.nodenet.plan_report``. The action plugin of this name does the work."""

from __future__ import annotations

DOCUMENTATION = r"""
module: plan_report
short_description: Summarise the changes on all nodes in one table
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Reads the results that the modules of this collection recorded for each host, and prints a table with one line for
    all hosts with the same changes. If connections would be dropped, rejected or no longer masqueraded, another line
    names their services.
  - The modules record their results if the variable C(nodenet_results_dir) names a directory. A relative path is below
    Ansible's temporary directory of this run. With C(nodenet_results_only), a module that fails does not fail its task,
    and the output of the task contains no diff.
  - With O(dest), it also writes the plan to C(plan.json), to which C(nodenet_plan) can pin a write, and a
    report to C(plan.html) and C(plan.md). The report first shows which options change, then what changes for traffic,
    then one diff for each group of hosts.
  - The page C(plan.html) needs no other file, no network and no JavaScript. It has a diagram for each service whose
    traffic changes.
  - It runs on the controller and does not connect to hosts. Use it with C(run_once).
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
  - ansible.builtin.action_common_attributes.conn
  - ansible.builtin.action_common_attributes.flow
options:
  results_dir:
    description:
      - Directory with the recorded results, as in C(nodenet_results_dir). The files are C(<host>/<module>.json).
      - Required unless O(merge) or O(begin) is set.
    type: path
  ignore:
    description:
      - Findings that an audit leaves out. Each is a code, or a dictionary with C(code) and C(subject). A subject is
        the name of a service, a service port, a chain or a set, and can have wildcards, such as V(monitoring/*).
    type: list
    elements: raw
    default: []
  fail_on:
    description:
      - The verdicts for which an audit returns RV(failure). V(incomplete) is the verdict V(not compared) for rules
        that the node uses.
      - V(changes) is for plans. With it, a plan returns RV(failure) if a host would change, and V(not compared) also
        applies to the plan. If it is the only entry, an audit uses the default.
    type: list
    elements: str
    choices: [broken, differs, failed, incomplete, not compared, changes]
    default: [broken, differs, failed, incomplete]
  merge:
    description:
      - Report one audit that consists of these partial results. Each is the path of a C(verify.json), or a value in
        RV(stats). If several have the same host, the newest one counts.
    type: list
    elements: raw
  begin:
    description:
      - Report nothing, but remove the files of an earlier report from O(dest), and write a JUnit file with an error for
        each host. Use it as the first task, so that a run that stops early leaves no old result.
      - O(audit) and O(readiness) select the report.
    type: bool
    version_added: 0.2.0
  keep:
    description:
      - Files that O(begin) must not remove, because the run reads them.
    type: list
    elements: path
    default: []
    version_added: 0.2.0
  hosts:
    description:
      - Hosts to report on. Hosts without results count as failed.
    type: list
    elements: str
    required: true
  errors:
    description:
      - Error messages of failed hosts, by host name.
    type: dict
    default: {}
  error_variable:
    description:
      - The name of a host variable that has the error message of a failed host.
    type: str
  dest:
    description:
      - Directory for C(plan.json), C(plan.html), C(plan.md) and C(plan.xml). An audit writes the same four files with
        the name C(verify).
      - The XML file is a JUnit report with one test case for each host.
    type: path
  snapshot:
    description:
      - Information about the input of the modules, which the plan includes. The keys are C(sha256), C(source), C(path)
        and C(services), as M(metal.nodenet.cluster_snapshot) returns them.
    type: dict
    default: {}
  window:
    description:
      - What C(plan.md) and C(plan.html) say about the change window, such as its probes. Each key is a subject, and its
        value is a list of lines.
    type: dict
    default: {}
  audit:
    description:
      - Print a verdict for each group of hosts instead of a plan, and the services that differ. The verdicts are C(ok),
        C(broken), C(differs), C(not compared) and C(failed).
    type: bool
    default: false
  readiness:
    description:
      - Print the findings of M(metal.nodenet.nftables_readiness) instead of a plan.
      - The only file in O(dest) is C(nftables_readiness.xml).
    type: bool
    default: false
attributes:
  check_mode:
    support: full
    details: The files in O(dest) are written in check mode too, because plans are made in check mode.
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
- name: Summarise the changes on all hosts
  metal.nodenet.plan_report:
    results_dir: /tmp/results
    hosts: "{{ ansible_play_hosts_all }}"
    dest: plans
  run_once: true
  register: report

- name: Fail if a node would change
  ansible.builtin.fail:
    msg: "{{ report.differing_hosts | metal.nodenet.compact_hosts }}"
  run_once: true
  when: report.differing_hosts | length > 0
"""

RETURN = r"""
changes:
  description:
    - The summary as sentences, the losses of working traffic first. There is one for each loss and each other edit.
    - Each has its C(text), its C(hosts), whether it is a C(loss), and a C(warning), which is usually empty.
  returned: for a plan
  type: list
  elements: dict
  sample:
    - {text: 'floating IP 198.51.100.10: node1 → node2', hosts: [node1, node2], loss: false, warning: ''}
table:
  description:
    - Lines of the table. C(+) is the number of added objects, C(~) of changed and C(-) of removed objects.
    - C(configuration) means that the last-applied configuration on the node changes.
  returned: without O(begin)
  type: list
  elements: str
  sample:
    - nodes          module           changes
    - node[001-200]  kube_nat_chains  chains +4 ~2, rules +9
summary:
  description: Number of hosts with changes, without changes, and with errors.
  returned: without O(begin)
  type: str
  sample: '201 nodes: 200 to change, 0 unchanged, 1 failed'
groups:
  description: Groups of hosts with the same changes, with counts and the names of changed chains and sets.
  returned: without O(begin)
  type: list
  elements: dict
differing_hosts:
  description: Hosts on which something changes.
  returned: without O(begin)
  type: list
  elements: str
broken_hosts:
  description: Hosts on which something certainly breaks services.
  returned: with O(audit) or O(merge)
  type: list
  elements: str
failure:
  description: A message that names the hosts, if one has a verdict of O(fail_on) or no plan. Otherwise empty.
  returned: without O(readiness) and O(begin)
  type: str
failed_hosts:
  description: Hosts without a plan.
  returned: without O(begin)
  type: list
  elements: str
html:
  description: Path of C(plan.html), or of C(verify.html) with O(audit).
  returned: with O(dest)
  type: str
verify_json:
  description: Path of C(verify.json).
  returned: with O(dest), for an audit
  type: str
verify_md:
  description: Path of C(verify.md).
  returned: with O(dest), for an audit
  type: str
junit:
  description: Path of the JUnit file.
  returned: with O(dest)
  type: str
stats:
  description: The audit in a small form for M(ansible.builtin.set_stats), under a key that depends on O(hosts).
  returned: for an audit
  type: dict
plan_json:
  description: Path of C(plan.json).
  returned: with O(dest), without O(audit)
  type: str
plan_md:
  description: Path of C(plan.md).
  returned: with O(dest), without O(audit)
  type: str
"""
