# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Messages name the variables that roles and playbooks pass to options."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.option_variables import naming_variables

_TOP = Path(__file__).resolve().parents[3]
#: The role ``node`` sets these variables of the other roles.
_NODE = {name: value for file in ("kube_nat", "calico_nat")
         for name, value in yaml.safe_load((_TOP / f"roles/{file}/defaults/node.yml").read_text()).items()}
_FLEET = yaml.safe_load((_TOP / "playbooks/vars/fleet.yml").read_text())


class Task:
    """The part of Ansible's class that is needed."""

    def __init__(self, action: str, data: dict[str, Any]) -> None:
        self.action = action
        self._data = data

    def get_ds(self) -> dict[str, Any]:
        return self._data


def task_of(file: str, module: str) -> Task:
    """Return the task of a role or playbook that runs a module."""
    action = f"metal.nodenet.{module}"
    return Task(action, next(task for task in yaml.safe_load((_TOP / file).read_text()) if action in task))


KUBE_NAT = task_of("roles/kube_nat/tasks/main.yml", "kube_nat_chains")
MASQ = task_of("roles/calico_nat/tasks/main.yml", "calico_masq")
SNAPSHOT = task_of("playbooks/tasks/snapshot.yml", "cluster_snapshot")


@pytest.mark.parametrize(("task", "variables", "message", "expected"), [
    (KUBE_NAT, {}, "detect_local.cidrs: 'x' is not a CIDR", "kube_nat_detect_local.cidrs: 'x' is not a CIDR"),
    (KUBE_NAT, {}, "services[0].kind: 'Pod' is not Service", "kube_nat_services[0].kind: 'Pod' is not Service"),
    (KUBE_NAT, {}, "masquerade_bit: 3 is in foreign_mark_mask (0xf)",
     "kube_nat_masquerade_bit: 3 is in kube_nat_foreign_mark_mask (0xf)"),
    (KUBE_NAT, {}, "value of layout must be one of: auto, 1.24, got: 1.2",
     "value of kube_nat_layout must be one of: auto, 1.24, got: 1.2"),
    (KUBE_NAT, {}, "argument 'masquerade_bit' is of type str", "argument 'kube_nat_masquerade_bit' is of type str"),
    (KUBE_NAT, {}, "The backend and the services stay. Stop it first, or set takeover: true.",
     "The backend and the services stay. Stop it first, or set kube_nat_takeover: true."),
    (KUBE_NAT, _NODE, "Stop it first, or set takeover: true.", "Stop it first, or set node_takeover: true."),
    (KUBE_NAT, _NODE, "node_name: there is no Node 'detect_local'", "node_name: there is no Node 'detect_local'"),
    (KUBE_NAT, _NODE, "cluster: /c.yml contains no Node", "node_cluster: /c.yml contains no Node"),
    (KUBE_NAT, _NODE, "detect_local: mode", "kube_nat_detect_local: mode"),
    (MASQ, {}, "pools: the list is empty. Set allow_empty: true",
     "calico_nat_masq_pools: the list is empty. Set calico_nat_masq_allow_empty: true"),
    (SNAPSHOT, {}, "increase max_service_loss_percent (20)", "increase nodenet_max_service_loss_percent (20)"),
    (SNAPSHOT, _FLEET, "file: /c was not found", "nodenet_cluster_file: /c was not found"),
    (Task("metal.nodenet.floating_ip", {"metal.nodenet.floating_ip": {"node_name": "{{ inventory_hostname }}"}}), {},
     "node_name: 'x y' is not a valid name", "node_name: 'x y' is not a valid name"),
    (Task("metal.nodenet.floating_ip", {"local_action": "metal.nodenet.floating_ip"}), {}, "state: x", "state: x"),
])
def test_a_message_names_the_variable(task: Task, variables: dict[str, Any], message: str, expected: str) -> None:
    assert naming_variables(task, variables)(message) == expected


def test_all_options_of_the_roles_have_a_variable() -> None:
    for task in (KUBE_NAT, MASQ):
        change = naming_variables(task, {})
        for option in task.get_ds()[task.action]:
            assert option == "expect_plan" or change(f"{option}: x") != f"{option}: x"
