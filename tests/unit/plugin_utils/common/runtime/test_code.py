# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""When the controller uses the resident process of a node, and when it starts a module."""

from __future__ import annotations

from types import SimpleNamespace

import ansible.constants as C
import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.code_archive import MAY_STAY, RESIDENT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime import code

STAYS, DONE = {"changed": True, RESIDENT: "/run/a.socket"}, {"changed": True}
REMOVAL = {"steps": [{"module": "node_agent", "options": {"state": "absent"}}]}


@pytest.fixture(autouse=True)
def _own_run(tmp_path, monkeypatch):
    monkeypatch.setattr(C, "DEFAULT_LOCAL_TMP", str(tmp_path))
    monkeypatch.setattr(code, "archive_sha256", lambda: "0" * 64)


def run(*answers, arguments=None, is_check=False, delegate=None):
    """Return the result of ``steps``, and each module that has run with whether it could leave a process."""
    modules, waiting = [], list(answers)

    def execute(module_name, module_args, **_options):
        modules.append((module_name.rpartition(".")[2], bool(module_args.get(MAY_STAY))))
        return waiting.pop(0)

    action = SimpleNamespace(_task=SimpleNamespace(async_val=0, check_mode=is_check, delegate_to=delegate),
                             _execute_module=execute)
    return code.run_from_archive(action, "steps", arguments or {"steps": []}, {"inventory_hostname": "node1"}), modules


def test_only_the_host_that_has_a_process_is_asked():
    assert run(STAYS) == (DONE, [("_run_code", True)])
    assert run(DONE) == (DONE, [("_ask_resident", False)])
    assert run(DONE, delegate="node2") == (DONE, [("_run_code", True)])


def test_check_mode_and_a_removal_start_none():
    assert run(DONE, is_check=True)[1] == [("_run_code", False)]
    run(STAYS)
    assert run(DONE, arguments=REMOVAL)[1] == [("_run_code", False)]


def test_a_process_that_has_ended_is_replaced():
    run(STAYS)
    assert run({"nodenet_not_begun": "absent"}, STAYS) == (DONE, [("_ask_resident", False), ("_run_code", True)])
    assert run(DONE)[1] == [("_ask_resident", False)]


def test_after_a_refusal_the_host_gets_only_modules():
    run(STAYS)
    assert run({"nodenet_not_begun": "refused"}, DONE) == (DONE, [("_ask_resident", False), ("_run_code", False)])
    assert run(DONE)[1] == [("_run_code", False)]


def test_a_step_that_may_have_begun_is_not_repeated():
    run(STAYS)
    killed = {"failed": True, "rc": 137, "module_stdout": ""}
    assert run(killed) == (killed, [("_ask_resident", False)])
