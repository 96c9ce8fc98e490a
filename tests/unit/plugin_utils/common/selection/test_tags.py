# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The collection evaluates tags as Ansible does, finds the tasks of its playbooks, and runs each only as a whole."""

from __future__ import annotations

from itertools import combinations, product

import pytest
from ansible import context
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible.utils.context_objects import CLIArgs
from ansible.vars.manager import VariableManager
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import COLLECTION
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.running_playbook import RunningPlaybook
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.tags import TagOptions, reached_tasks
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.whole_playbook import selection_problem

EVERYTHING = TagOptions(frozenset({"all"}), frozenset())
NOTHING = "metal.nodenet.verify would do nothing, and still succeed"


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


def play(file, tags=(), task_tags=()):
    """Return a play with one task. For a file of the collection, the check of tags reads the real tasks itself."""
    loader = DataLoader()
    task = {"name": f"Task of {file.stem}", "debug": None, "tags": list(task_tags)}
    loaded = Play.load({"hosts": "all", "tags": list(tags), "tasks": [task]},
                       VariableManager(loader, InventoryManager(loader, parse=False)), loader)
    loaded.get_path = lambda: f"{file}:1"
    return loaded


def ours(name, *tags):
    return play(COLLECTION / f"playbooks/{name}.yml", tags)


def own(tag):
    return play(COLLECTION / "site.yml", task_tags=[tag])


@pytest.fixture
def problem(monkeypatch):
    def with_options(*plays, **options):
        monkeypatch.setattr(context, "CLIARGS", CLIArgs(options))
        return selection_problem(RunningPlaybook(plays, plays[0], has_started=False, callbacks=[]))

    return with_options


@pytest.mark.parametrize(("option", "tag"), [("tags", "always"), ("tags", "never"), ("tags", "tagged"),
                                             ("skip_tags", "all"), ("skip_tags", "untagged")])
def test_special_tags_cannot_empty_an_audit(problem, option, tag):
    assert NOTHING in problem(ours("verify"), **{option: [tag]})


def test_a_site_cannot_run_a_part_of_a_playbook(problem):
    assert "apply would skip some of its tasks" in problem(own("mine"), ours("apply"), tags=["mine", "persistence"])


def test_a_task_that_runs_with_any_tag_is_no_excuse(problem):
    assert NOTHING in problem(own("always"), ours("verify", "audit"), tags=["audti"])
    assert problem(own("mine"), ours("verify", "audit"), tags=["mine"]) == ""


def test_tags_that_remove_none_of_our_tasks_are_accepted(problem):
    assert problem(own("mine"), ours("verify", "audit"), tags=["audit"],
                   skip_tags=["molecule-notest", "notest", "persistence"]) == ""


def test_a_run_starts_only_at_a_task_of_the_user(problem):
    plays = own("mine"), ours("apply")
    assert problem(*plays, start_at_task="Task of s*") == ""
    assert "is a task of metal.nodenet.apply" in problem(*plays, start_at_task="Task of apply")
    assert "matches no task" in problem(*plays, start_at_task="typo")
