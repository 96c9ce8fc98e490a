# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No decrypted value of a user's role is in what the scenario prints or raises. No container is started."""

from __future__ import annotations

import textwrap

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import StepFailed
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.isolation import review_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.review import changing_tasks
from support.samples.user_repository import write_files

TASKS = """
- {name: "Write {{ single }}", template: {src: agent.j2, dest: "{{ playbook_dir }}/agent.conf"}, notify: reload}
- {name: Copy, copy: {src: key, dest: "{{ playbook_dir }}/key"}}
- {name: Loop, debug: {msg: "{{ item }}"}, loop: ["{{ single }}", "{{ lines | b64encode }}"], register: registered}
- {debug: {var: registered}}
- {name: Warn, talk: {text: "{{ of_file }}"}}
- {name: Assert, assert: {that: false, fail_msg: "{{ lines }}"}, ignore_errors: true}
- {include_tasks: encrypted.yml, loop: ["{{ of_file }}"]}
- meta: flush_handlers
- {name: "Fail {{ of_file }}", fail: {msg: "{{ item }}"}, loop: ["{{ single }}"]}
"""
TALK = """
import sys
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        text = self._task.args["text"]
        Display().display(text), Display().warning(text), print(text, file=sys.stderr)
        return {"warnings": [text + "!"]}
"""


def encrypted(text):
    return VaultLib().encrypt(text, VaultSecret(b"password")).decode()


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", str(tmp_path / "password"))
    write_files(tmp_path, {
        "password": "password", "hosts": "node-1",
        "config/settings.yml": {"inventory": "hosts", "playbook": "site.yml"},
        "group_vars/all/file.yml": encrypted("of_file: marked-file\nlines: |\n  marked-first\n  marked-second\n"),
        "group_vars/all/single.yml": "single: !vault |\n" + textwrap.indent(encrypted("marked-single"), "  "),
        "site.yml": [{"name": "Play {{ title }}", "hosts": "all", "gather_facts": False, "roles": ["agent"],
                      "vars_files": ["title.yml"], "vars": {"molecule_connection": "local"}}],
        "title.yml": encrypted("title: marked-title"), "action_plugins/talk.py": TALK,
        "roles/agent/tasks/main.yml": TASKS, "roles/agent/files/key": encrypted("marked-key\n"),
        "roles/agent/tasks/encrypted.yml": encrypted("[{name: marked-name, debug: }]"),
        "roles/agent/templates/agent.j2": "{{ single }}\n{{ lines }}",
        "roles/agent/handlers/main.yml": [{"name": "Reload {{ title }}", "listen": "reload", "debug": None}]})
    return tmp_path


def failed_review(folder):
    """Return the printed text, and the error."""
    shown = []
    head = Checkout(folder, folder, folder / "work", shown.append)
    with pytest.raises(StepFailed) as raised:
        head.run_playbook(review_command(head.settings, head.work, {"node-1": "none"}, [], []), head.search_paths)
    return "\n".join(shown), raised.value


@pytest.mark.play
def test_only_the_output_that_a_user_asks_for_has_values(repository, monkeypatch):
    monkeypatch.setenv("NODENET_FULL_OUTPUT", "true")
    shown, error = failed_review(repository)
    log, _title, full = shown.partition("Ansible's own output:")
    assert "marked" not in f"{log} {error} {error.failure} {error.lines}"
    # Since version 2.22, Ansible masks some of them itself.
    for text in ("+marked-single", "+marked-second", "item=marked-file", "marked-name", "marked-title"):
        assert text in full or "$REDACTED$" in full
    assert changing_tasks(error.lines) == ["agent : Write {{ single }}", "agent : Copy"]
    assert "RUNNING HANDLER [agent : Reload {{ title }}]" in log
    assert error.failure.cause.endswith("in the task agent : Fail {{ of_file }} (roles/agent/tasks/main.yml:10)")


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize("files", [
    {"title.yml": encrypted("title: !marked-tag x")}, {"group_vars/all/file.yml": encrypted("a: !marked-tag x")},
    {"site.yml": [{"hosts": "{{ title }}", "vars_files": ["title.yml"], "serial": "{{ title }}"}]},
    {"roles/agent/tasks/main.yml": [{"include_role": {"name": "{{ single }}"}}]},
    {"roles/agent/tasks/main.yml": [{"debug": None, "loop": "{{ single }}"}]}])
def test_an_error_of_ansible_has_no_value(repository, files):
    write_files(repository, {**files, "hosts": "node-1\n[marked-title]\nnode-1"})
    shown, error = failed_review(repository)
    assert "marked" not in f"{shown} {error} {error.failure} {error.lines}"
    assert "NODENET_FULL_OUTPUT" in str(error)


@pytest.mark.play
def test_without_a_password_a_failure_has_its_message_but_no_diff(repository, monkeypatch):
    monkeypatch.delenv("ANSIBLE_VAULT_PASSWORD_FILE")
    write_files(repository, {"group_vars/all/file.yml": "{}", "title.yml": "title: x",
                             "roles/agent/tasks/main.yml": [
        {"copy": {"content": "marked", "dest": str(repository / "file")}}, {"fail": {"msg": "the end"}}]})
    shown, error = failed_review(repository)
    assert "marked" not in shown and "the end" in shown
    assert error.failure.cause.endswith("in the task agent : fail: the end")
