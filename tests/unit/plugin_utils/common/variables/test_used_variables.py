# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A variable that resembles one of the collection is the user's own if the playbook uses it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables import unknown_variables, used_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import (
    warn_about_unknown,
)
from support.samples.user_repository import write_files

NAME = "nodenat_probe_tasks"
USE = "{{ nodenat_probe_tasks | first }}"
TASKS = [{"debug": {"msg": USE}}]
LISTED = {"roles": ["own"]}
OWN = {"roles/own/tasks/main.yml": TASKS}


@pytest.fixture
def warns(tmp_path, monkeypatch):
    def run(play, files, **values):
        write_files(tmp_path, {"site.yml": [{"hosts": "all", **play}], **files})
        loaded = SimpleNamespace(get_path=lambda: f"{tmp_path}/site.yml:1", get_roles=list)
        monkeypatch.chdir(tmp_path)
        monkeypatch.setattr(used_variables, "running_playbook", lambda: SimpleNamespace(plays=[loaded]))
        warnings = []
        monkeypatch.setattr("ansible.utils.display.Display.warning", lambda _self, text: warnings.append(text))
        warn_about_unknown({NAME: ["10.96.0.0/12"], **values})
        return any(NAME in text for text in warnings)

    return run


@pytest.mark.parametrize(("play", "files"), [
    ({"tasks": TASKS}, {}), (LISTED, OWN), ({"roles": [{"role": "own"}]}, OWN),
    ({"tasks": [{"ansible.builtin.import_role": {"name": "own"}}]}, OWN),
    ({"tasks": [{"block": [{"include_role": "name=own"}]}]}, OWN),
    ({"tasks": [{"include_role": {"name": "{{ item }}"}, "loop": ["own"]}]}, OWN),
    (LISTED, {"roles/own/defaults/main.yml": {"own_cidr": USE}}),
    (LISTED, {"roles/own/vars/main/a.yml": {"own": {USE: 1}}}),
    (LISTED, {"roles/own/templates/a.j2": f"{{% for cidr in {NAME} %}}{{% endfor %}}"}),
    (LISTED, {"roles/own/templates/a.yml": f"# {USE}\n"}),
    (LISTED, {"roles/own/handlers/main.yml": [{"ping": None, "when": [f"{NAME} is defined"]}]}),
    (LISTED, {"roles/own/tasks/main.yml": [{"assert": {"that": NAME}}]}),
    (LISTED, {"roles/own/tasks/main.yml": [{"command": f"echo {{{{ lookup('vars', '{NAME}') }}}}"}]}),
    (LISTED, {"roles/own/meta/argument_specs.yml": {"argument_specs": {"main": {"options": {NAME: {"type": "str"}}}}}}),
    ({"roles": ["first"]}, {"roles/first/meta/main.yml": {"dependencies": [{"role": "own"}]}, **OWN}),
    ({"tasks": [{"include_tasks": "a/b.yml"}]}, {"a/b.yml": [{"import_tasks": {"file": "c.yml"}}], "a/c.yml": TASKS}),
    ({"tasks": [{"include_tasks": "{{ playbook_dir }}/a/{{ ansible_os_family }}.yml"}]}, {"a/Debian.yml": TASKS}),
    ({"tasks": [{"template": "src=a.j2 dest=/a"}]}, {"templates/a.j2": USE}),
    ({"tasks": [{"debug": {"msg": "{{ lookup('template', 'a.j2') }}"}}]}, {"a.j2": USE}),
    ({"vars_files": ["a.yml"]}, {"a.yml": {"own_cidr": USE}})])
def test_a_used_name_gets_no_warning(warns, play, files):
    assert not warns(play, files)


@pytest.mark.parametrize(("play", "files", "values"), [
    ({"tasks": [{"debug": {"msg": "{{ mine }}"}}]}, {}, {"mine": "{{ other }}", "other": [USE]}),
    ({"tasks": [{"include_role": {"name": "{{ item }}"}, "loop": "{{ mine }}"}]}, OWN, {"mine": ["own"]}),
    ({}, {"probes.yml": TASKS}, {"nodenet_probe_tasks": "probes.yml"})])
def test_a_use_through_a_variable_counts(warns, play, files, values):
    assert not warns(play, files, **values)


@pytest.mark.parametrize(("play", "files"), [
    ({}, OWN), ({"vars": {NAME: []}}, {}), ({"vars": {NAME: USE}}, {}), ({"roles": [{"role": "own", NAME: []}]}, {}),
    ({"tasks": [{"name": f"Set {NAME} for {{{{ inventory_hostname }}}}", "set_fact": {NAME: []}}]}, {}),
    (LISTED, {"roles/own/defaults/main.yml": {NAME: []}}),
    (LISTED, {"roles/own/tasks/main.yml": f"# {USE}\n[]"}),
    (LISTED, {"roles/own/templates/a.j2": f"{{# {USE} #}} {NAME} {{{{ {NAME}2 }}}}"})])
def test_a_name_that_is_only_set_or_mentioned_gets_a_warning(warns, play, files):
    assert warns(play, files, unused=USE)


@pytest.mark.parametrize("name", ["nodenet_overlaps", "nodenet_max_service_loss_percent"])
def test_a_variable_that_is_gone_is_neither_ignored_nor_taken_for_a_misspelling(monkeypatch, name):
    warnings = []
    monkeypatch.setattr(unknown_variables, "show_warning", warnings.append)
    warn_about_unknown({name: 20})
    assert warnings == [f"{name} no longer exists, because a run refuses losses by their cause. Remove it"]
