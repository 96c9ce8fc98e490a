#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.commit_guard``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: commit_guard
short_description: Roll back changes on a node unless they are confirmed in time
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Protects a node from changes that make it unreachable. Arm a guard before a change and confirm it after you have
    tested the node. If the confirmation does not arrive in time, the node restores the previous rules by itself.
  - The guard restores the rules and sets of each module that has changed them since it was armed. Of a module that
    has only stored its configuration, it restores only that. Rules that other programs have written in the meantime
    are kept.
  - The undo of a confirmed run writes the earlier options of the modules that it has edited, with the node's present
    objects. Without edits, it restores the rules of that time. It fails afterwards if a Service leads to a pod of this
    node that has ended.
  - The rules of a running kube-proxy or Felix are left to it, unless O(takeover) is set, or the run has written them
    with C(takeover). After the confirmation, the latter counts only until that program restarts.
  - A run whose rules were left stays undoable. Roll it back again with O(run_id) and O(undo_confirmed), either with
    O(takeover) or after that program has stopped. This ends when a later write changes the same module.
  - The guard runs on the node and needs neither Ansible nor the controller. It is a systemd timer, or a background
    process where systemd cannot manage the network namespace.
  - If the node restarts while a guard is armed, it restores the previous rules at boot. This needs systemd or a call of
    the node agent's command C(restore) at boot.
  - Only one run at a time can have a guard on a node. Until it is confirmed or rolled back, modules of other runs do
    not write.
  - If a module or another program of the collection hangs and keeps a rollback from starting, the rollback kills it.
    A module that writes for the guarded run gets 10 seconds to finish.
  - Configurations that modules save with the option C(remember) become valid when the run is confirmed.
options:
  state:
    description:
      - V(armed) saves a snapshot and starts the timer. If the guard of this run is already armed, nothing changes and
        the timer is not extended. If the guard of another run has expired but its timer was killed, that run is rolled
        back first, with a warning.
      - V(confirmed) keeps the changes and stops the timer. Ansible opens a new connection for this task, so a node that
        cannot be reached after the change is not confirmed.
      - V(rolled_back) rolls back the run O(run_id), or the run whose guard is armed. If no guard is armed and O(run_id)
        is not set, it undoes the last confirmed run that changed rules or options, unless that is undone. A run that
        only stores newer objects or sets sysctls has nothing to undo after its confirmation. The undo of a confirmed
        run is refused if it would lock Ansible out.
      - V(gathered) returns the guard and the saved data of the node in RV(status), and its recent runs in RV(runs).
    type: str
    choices: [armed, confirmed, rolled_back, gathered]
    required: true
  run_id:
    description:
      - Unique name of the run. Use the same name for all tasks of the run, and the option C(guard) of the modules.
      - Up to 64 letters, digits, C(_), C(.) and C(-). Required for O(state=armed) and O(state=confirmed).
    type: str
  undo_confirmed:
    description:
      - Whether O(state=rolled_back) also undoes the run O(run_id) after its confirmation. The task fails if a later run
        with a guard is still armed, or has edited the same modules. A run without edits can be undone only until the
        next change. A node that the run has not changed stays as it is.
      - Later edits of the same modules without a guard are undone, too, and a warning names them. Read
        RV(since_last_run) first to avoid that.
    type: bool
    default: false
    version_added: 0.2.0
  takeover:
    description:
      - Whether O(state=rolled_back) restores the rules of the run although kube-proxy or Felix is running. Restart that
        program afterwards, or it can keep old rules until it writes all of them again.
    type: bool
    default: false
    version_added: 0.12.0
  timeout:
    description:
      - Seconds between arming and the rollback, from 5 to 86400. The run and its tests must finish in this time.
    type: int
    default: 120
  lock_timeout:
    description:
      - Seconds to wait for the xtables lock while another program holds it.
    type: int
    default: 10
  diff_limit:
    description:
      - Maximum number of lines in the diff of one table. V(0) removes the limit.
    type: int
    default: 5000
  controller:
    description:
      - Who arms the guard. Messages for other users contain this name. By default, user and host name of the
        controller.
    type: str
    default: ''
  keep_reachable:
    description:
      - Internal. The address and port on which Ansible reaches the node.
      - The module's action plugin sets this option. Do not set it in a task.
    type: dict
extends_documentation_fragment:
  - metal.nodenet.agent
  - ansible.builtin.action_common_attributes
attributes:
  check_mode:
    support: full
    details: Nothing is written, and no timer is started.
  diff_mode:
    support: full
    details: For O(state=rolled_back).
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
requirements:
  - Python 3.9 or later on the node, without additional packages
  - C(iptables) 1.8.7 or later on the node, with the nft or the legacy backend. For rules in nftables, C(nft) instead
  - root
seealso:
  - module: metal.nodenet.node_agent
"""

EXAMPLES = r"""
- name: Change a node, and roll back if it does not respond afterwards
  block:
    - name: Arm a guard that expires after two minutes
      metal.nodenet.commit_guard:
        state: armed
        run_id: change-4711
        timeout: 120

    - name: Program the services of the cluster
      metal.nodenet.kube_nat_chains:
        cluster: files/cluster.json
        guard: change-4711
        remember: true

    - name: Test a service through the node
      ansible.builtin.wait_for:
        host: 10.96.0.10
        port: 53
        timeout: 10

    - name: Keep the change
      metal.nodenet.commit_guard:
        state: confirmed
        run_id: change-4711

- name: Undo that change on the nodes that have it
  metal.nodenet.commit_guard:
    state: rolled_back
    run_id: change-4711
    undo_confirmed: true

- name: Restore the state before the last change of each node, whichever run has made it
  metal.nodenet.commit_guard:
    state: rolled_back
"""

RETURN = r"""
guard:
  description: The armed guard. For O(state=confirmed) and O(state=rolled_back), the guard that was armed before.
  returned: if there is or was a guard
  type: dict
  sample:
    run_id: change-4711
    armed_since: 2026-11-29 23:04:05 UTC
    deadline: 2026-11-29 23:06:05 UTC
    timer: systemd
    controller: admin@control
    state_dir: /var/lib/nodenet
wrote:
  description: What the run has written. V(rules) and V(options) can be undone after the confirmation, and V(objects)
    and V(sysctls) cannot. V(options) and V(objects) mean that a module has only stored its configuration.
  returned: for O(state=confirmed), if the guard was armed
  type: list
  elements: str
  sample: [rules, sysctls]
  version_added: 0.12.0
edited:
  description: The modules that have got other options, entries or hand-written objects.
  returned: for O(state=confirmed), if the guard was armed
  type: list
  elements: str
  version_added: 0.15.0
undoable:
  description: The ids of the runs that the node can undo now.
  returned: for O(state=gathered), and for O(state=confirmed) if the guard was armed
  type: list
  elements: str
  version_added: 0.15.0
dead_endpoints:
  description: The endpoints whose pods have ended. The run is undone although the task fails.
  returned: for O(state=rolled_back), if there are any
  type: list
  elements: str
  version_added: 0.15.0
restored:
  description: What the rollback restores, which are tables, sets and last-applied configurations.
  returned: for O(state=rolled_back)
  type: list
  elements: str
  sample: [ipv4 nat, last-applied configuration of kube_nat_chains]
not_restored:
  description: Says which rules and sysctls stay as they are, because kube-proxy or Felix is running.
  returned: for O(state=rolled_back)
  type: list
  elements: str
  version_added: 0.5.0
rules_before:
  description: The modules whose chains had rules before the run, whoever had written them. Chains that a kubelet also
    fills do not count. It is null if the node has no record of the run, or could not read the tables of nftables.
  returned: for O(state=confirmed) and O(state=rolled_back)
  type: list
  elements: str
  sample: [kube_nat_chains, calico_masq]
  version_added: 0.13.0
rules_left:
  description: Whether rules of the run are left to kube-proxy or Felix. Another rollback of the run can restore them.
  returned: for O(state=rolled_back)
  type: bool
  version_added: 0.13.0
reason:
  description: The expected connections that the run has broken. In the write of a role, a node tries these by
    itself.
  returned: for O(state=rolled_back), if the node has already rolled back because of them
  type: str
  version_added: 0.13.0
diff:
  description: The changes of the rollback, one entry for each family and table.
  returned: for O(state=rolled_back)
  type: list
  elements: dict
messages:
  description: Log of the rollback. It names objects that were not restored because other programs use them.
  returned: for O(state=rolled_back)
  type: list
  elements: str
runs:
  description: The recent runs with a guard, oldest first, except those that were confirmed without a write.
  returned: for O(state=gathered)
  type: list
  elements: dict
  contains:
    run_id:
      description: The name of the run. It is empty if the node has no record of it.
      type: str
    since:
      description: When the guard was armed, in seconds since 1970.
      type: float
    outcome:
      description: V(armed), V(confirmed), V(rolled_back), or V(rules_left) if its rollback has left rules to kube-proxy
        or Felix.
      type: str
    has_snapshot:
      description: Whether the node has the state before this run. Several runs can have that.
      type: bool
    wrote:
      description: See RV(wrote). It is null if the node has no record of it.
      type: list
      elements: str
      version_added: 0.12.0
    edited:
      description: See RV(edited).
      type: list
      elements: str
      version_added: 0.15.0
    later_edit:
      description: The run that must be undone before this one, or null.
      type: str
      version_added: 0.15.0
    later_changes:
      description: Like RV(since_last_run.changes), for a confirmed run that can be undone.
      type: list
      elements: dict
      version_added: 0.15.0
    was_confirmed:
      description: Whether it was rolled back after its confirmation.
      type: bool
      version_added: 0.15.0
own_rollbacks:
  description: The runs that the node has rolled back by itself, each with C(run_id) and C(reason). A run is listed
    until a real run of a role, or a task that arms a guard or rolls that run back, has reported it.
  returned: for O(state=gathered)
  type: list
  elements: dict
  version_added: 0.14.0
since_last_run:
  description: What tasks without a guard have changed since the last confirmed run. Healing and the service that
    follows the cluster do not count.
  returned: for O(state=gathered)
  type: dict
  version_added: 0.6.0
  contains:
    changes:
      description: One entry for each module, with its name in C(module) and the time of its last change in C(at), in
        seconds since 1970. C(in_rollback) is true if a rollback of that run also undoes this change.
      type: list
      elements: dict
    is_complete:
      description: False if the node has not recorded the tasks without C(remember) since that run.
      type: bool
clock:
  description: The time of the node, in seconds since 1970.
  returned: for O(state=gathered)
  type: float
status:
  description: The guard and the saved data of the node.
  returned: for O(state=gathered)
  type: dict
  contains:
    guard:
      description: The armed guard, or null.
      type: dict
    last:
      description: The last run with a guard, and how it ended.
      type: dict
    applied:
      description: Modules with a last-applied configuration.
      type: list
      elements: str
    pending:
      description: Modules whose new configuration becomes valid when the run is confirmed.
      type: list
      elements: str
    previous:
      description: Whether there is a snapshot to restore with O(state=rolled_back).
      type: bool
    written:
      description: Whether a module has written since the guard was armed.
      type: bool
    unfinished:
      description: Operations that were interrupted, V(confirmation) or V(rollback).
      type: list
      elements: str
    follow:
      description: Last update and errors of the service that follows the cluster, or null if it does not run.
      type: dict
  sample:
    guard:
    last: {run_id: change-4711, outcome: confirmed, at: 2026-11-29 23:05:10 UTC, reason: confirmed}
    applied: [kube_nat_chains]
    pending: []
    previous: true
    written: false
    unfinished: []
    follow:
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.commit_guard import GuardOptions, run
from ..module_utils.runs.module_exit import exit_with, warn_of


def main() -> None:
    """Run the module."""
    module = AnsibleModule(**GuardOptions.module_arguments(), supports_check_mode=True)
    exit_with(module, lambda: run(GuardOptions.from_params(module.params, module.check_mode), warn_of(module)))


if __name__ == "__main__":
    main()
