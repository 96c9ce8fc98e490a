# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks of a host are reviewed by what they leave together."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.play_record import ModuleTask
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_steps import task_steps

MODULE, FIRST, SECOND, IPV6 = "service_loop_block", "10.96.0.0/12", "10.112.0.0/12", "fd00:96::/108"
EXPORT = {"cluster": ["/cluster.json"]}


def adds(*cidrs, **options):
    return {"cidrs": list(cidrs), "exclusive": False, **options}


def whole(*cidrs):
    return {"cidrs": list(cidrs), "exclusive": True, "state": "present", "allow_empty": True}


@pytest.mark.parametrize(("tasks", "earlier", "looks"), [
    ([{"cidrs": [FIRST], "refuse": []}], [], [{"cidrs": [FIRST]}]),
    ([{"cidrs": [FIRST]}, {"cidrs": [SECOND]}], [], [{"cidrs": [SECOND]}]),
    ([{"cidrs": [FIRST]}, adds(SECOND)], [], [whole(FIRST, SECOND)]),
    ([{"state": "absent"}, adds(SECOND)], [], [whole(SECOND)]),
    ([adds(FIRST, SECOND), adds(FIRST, state="absent")], [], [whole(SECOND)]),
    ([adds(FIRST)], [adds(FIRST), adds(SECOND)], [{"cidrs": [FIRST], "exclusive": True}]),
    ([adds(FIRST, state="absent")], [adds(FIRST)], [whole()]),
    ([], [EXPORT], [{**EXPORT, "cidrs": [], "allow_empty": True}]),
    ([], [{"state": "absent"}], []),
    ([{"cidrs": [FIRST], "families": ["ipv4"]}], [{"cidrs": [IPV6], "families": "ipv6"}],
     [{"cidrs": [FIRST], "families": ["ipv4"]}, {"cidrs": [], "families": ["ipv6"], "allow_empty": True}]),
    ([{**EXPORT, "exclusive": False}, adds(FIRST)], [], [{**EXPORT, "exclusive": False}, adds(FIRST)])])
def test_tasks_are_joined_and_deleted_ones_get_an_empty_list(tasks, earlier, looks):
    new, old = ([ModuleTask("node1", MODULE, options) for options in side] for side in (tasks, earlier))
    assert task_steps(new, old, ()) == [{MODULE: options} for options in looks]


def test_entries_that_move_to_the_role_are_left_to_its_review():
    task = ModuleTask("node1", MODULE, adds(FIRST))
    assert task_steps([], [task], [MODULE]) == []
    assert task_steps([task], [], [MODULE]) == [{MODULE: adds(FIRST)}]
