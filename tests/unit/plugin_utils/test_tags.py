# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The collection evaluates tags as Ansible does, and finds the tasks that its playbooks include."""

from __future__ import annotations

from itertools import combinations, product

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import COLLECTION
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.tags import TagOptions, reached_tasks

EVERYTHING = TagOptions(frozenset({"all"}), frozenset())


def subsets(*names):
    return [frozenset(chosen) for size in range(3) for chosen in combinations(names, size)]


@pytest.mark.parametrize("tags", subsets("a", "b", "always", "never"), ids=lambda tags: ",".join(sorted(tags)))
def test_tags_select_the_same_tasks_as_in_ansible(tags):
    task = Task(block=Block(play=Play()))
    task.set_loader(DataLoader())
    task.tags = list(tags)
    choices = subsets("a", "all", "always", "never", "tagged", "untagged")
    for only, skip in product(filter(None, choices), choices):
        assert TagOptions(only, skip).selects(tags) == task.evaluate_tags(only, skip, {}), (only, skip)


def test_each_include_of_each_playbook_is_found():
    for playbook in {*COLLECTION.glob("playbooks/*.yml"), *COLLECTION.glob("playbooks/molecule/*.yml")}:
        assert playbook.stem == "demo_inventory" or list(reached_tasks(playbook, frozenset(), EVERYTHING))


def test_an_include_passes_on_only_the_tags_of_apply(tmp_path):
    (tmp_path / "part_a.yml").write_text("- {name: inner, debug: , tags: 'x, y'}")
    (tmp_path / "site.yml").write_text(
        "- tasks: [{name: outer, include_tasks: {file: 'part_{{ kind }}.yml', apply: {tags: [applied]}}, tags: [own]}]")

    def tasks(*only):
        return list(reached_tasks(tmp_path / "site.yml", frozenset({"site"}), TagOptions(frozenset(only), frozenset())))

    assert tasks("own") == [("inner", {"site", "applied", "x", "y"})]
    assert tasks("x") == [("outer", {"site", "own"})]
