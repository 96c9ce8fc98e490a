# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Why a step of the scenario has failed: the advice, and the first lines of review.md."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.ansible_cfg import vault_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checks import Check, ways_out
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import (
    FailedTask,
    Failure,
    PlaybookOutput,
    playbook_failure,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.shown_tasks import ShownTask
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.review_files import ReviewFiles, ScenarioResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.scenario import Scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, Settings

NO_LOSS = ScenarioResult("The review has found no loss", ["A note"], "# Plan\n\n**No loss**",
                         "<header><h1>Plan</h1></header>")
ADVICE = ("ANSIBLE_VAULT_PASSWORD_FILE", "the file packages", "molecule-notest")


@pytest.mark.parametrize(("action", "result", "advice"), [
    ("copy", {"msg": "Attempting to decrypt but no vault secrets found."}, [True, False, True]),
    ("ansible.builtin.apt", {"results": [{"msg": "fine"}, {"failed": True, "msg": "No package"}]}, [False, True, True]),
    ("command", {"msg": "Error executing command.", "rc": 2}, [False, True, True]),
    ("shell", {"msg": "non-zero return code", "rc": 127, "delta": "0:00:00.1"}, [False, True, True]),
    ("community.general.modprobe", {"msg": "Module not found"}, [False, False, True]),
    ("command", {"msg": "non-zero return code", "rc": 2, "delta": "0:00:00.1"}, [False, False, False]),
    ("template", {"msg": "'policy' is undefined"}, [False, False, False]),
    ("metal.nodenet.floating_ip", {"msg": "So the export is partial or old"}, [False, False, False])])
def test_the_advice_fits_the_cause(action, result, advice):
    task = FailedTask.of("node1", ShownTask("Set up", "site.yml:3", is_ours=False), action, result)
    failure = playbook_failure("it has failed", task, PlaybookOutput([], [], can_decrypt=False))
    message = result.get("msg", "No package").rstrip(".")
    assert failure.cause == f"it has failed: on node1, in the task Set up: {message}"
    assert [text in " ".join(failure.advice) for text in ADVICE] == advice
    withheld = playbook_failure("it has failed", task, PlaybookOutput([], [], can_decrypt=True))
    assert withheld.cause == "it has failed: on node1, in the task Set up (site.yml:3)"
    assert withheld.advice[:-1] == failure.advice and "NODENET_FULL_OUTPUT" in withheld.advice[-1]


@pytest.mark.parametrize(("line", "has_advice"), [
    ("[ERROR]: Attempting to decrypt but no vault secrets found", True),
    ("ERROR! the role 'wall' was not found", False)])
def test_without_a_failed_task_the_cause_is_ansibles_error(line, has_advice):
    output = PlaybookOutput(["PLAY [nodes]"], ["+a diff", line, "--- before", "+a diff"], can_decrypt=False)
    failure = playbook_failure("it has failed", None, output)
    assert failure.cause == f"it has failed: {line.partition(' ')[2]}"
    assert bool(failure.advice) == has_advice and failure.details == [line]


@pytest.mark.parametrize("origin", ["Origin: {}:7:3", "The error appears to be in '{}': line 7, column 3"])
def test_with_a_vault_password_only_the_place_of_ansibles_error_is_told(tmp_path, origin):
    (file := tmp_path / "site.yml").touch()
    full = ["[ERROR]: marked", origin.format(file), "Origin: /marked:1", "7 token: marked"]
    failure = playbook_failure("it has failed", None, PlaybookOutput([], full, can_decrypt=True))
    assert "marked" not in str(failure) and failure.cause == f"it has failed ({file}:7)"


def test_only_a_vault_password_that_cannot_fail_is_taken_over(tmp_path, monkeypatch):
    for name in ("ANSIBLE_VAULT_PASSWORD_FILE", "ANSIBLE_VAULT_IDENTITY_LIST"):
        monkeypatch.delenv(name, raising=False)
    for name, text in {"pass word": "one", "prod": "two", "empty": "", "script": "#!/bin/sh"}.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "script").chmod(0o755)
    file = tmp_path / "ansible.cfg"
    file.write_text("[defaults]\nvault_password_file = pass word\n"
                    "vault_identity_list = a@prod, b@script, c@prompt, empty, d@missing\n")
    assert vault_variables(file) == {"ANSIBLE_VAULT_PASSWORD_FILE": str(tmp_path / "pass word"),
                                     "ANSIBLE_VAULT_IDENTITY_LIST": f"a@{tmp_path}/prod"}
    monkeypatch.setenv("ANSIBLE_VAULT_PASSWORD_FILE", "/other")
    (tmp_path / "prod").unlink()
    assert vault_variables(file) == {}


def test_the_named_patterns_skip_exactly_the_failed_kind_of_check():
    failed = Check("node1", "node port", "shop/we[b]", "shop/we[b]: node port, tcp 192.0.2.1 30080", "", {})
    of_entry, of_skip = ways_out([failed, Check("node1", "expectation", "expect:dns", "", "", {})])
    settings = Settings(skip=json.loads(of_skip[of_skip.index("["):]))
    assert settings.skips(failed.name) and not settings.skips("shop/we[b]: cluster IP, tcp 10.96.0.1 80")
    assert of_entry.endswith("node_expect: expect:dns")


@pytest.fixture
def files(tmp_path):
    return ReviewFiles(Checkout(tmp_path, tmp_path, tmp_path / "work", print))


def first_lines(files):
    return [line for line in files.path.read_text().splitlines() if line]


def test_a_failed_verify_stands_before_a_good_verdict(files):
    files.save(NO_LOSS)
    assert first_lines(files)[0] == "# Molecule has not finished"
    files.add_failure("verify", Failure("2 checks failed <b>", ["Skip them"], ["FAILED on node1"]))
    assert first_lines(files)[:7] == [
        "# Molecule has failed in the step verify", "**2 checks failed `<b>`**", "Skip them",
        "```text", "FAILED on node1", "```", "- The review has found no loss"]
    page = files.path.with_suffix(".html").read_text()
    assert page.index("2 checks failed &lt;b&gt;") < page.index("no loss") < page.index("<h1>Plan")
    files.add_success("Verify has passed")
    assert first_lines(files)[:3] == [
        "# Molecule has passed", "**The review has found no loss**", "- Verify has passed"]


def test_another_writer_of_services_stands_before_the_verdict(files):
    files.save(NO_LOSS._replace(writer_changes=["Not kube-proxy"]))
    files.add_success("Verify has passed")
    assert first_lines(files)[:3] == [
        "# Molecule has passed", "> **Warning:** Not kube-proxy.", "**The review has found no loss**"]
    page = files.path.with_suffix(".html").read_text()
    assert page.index("Not kube-proxy") < page.index("no loss")


@pytest.mark.parametrize(("lines", "is_folded"), [(4, False), (5, True)])
def test_the_page_escapes_the_details_and_folds_long_ones(files, lines, is_folded):
    files.add_failure("verify", Failure("it fails", details=["<b>"] * lines))
    page = files.path.with_suffix(".html").read_text()
    assert "<pre>" + "\n".join(["&lt;b&gt;"] * lines) + "</pre>" in page
    assert ("<details>" in page, "<details>" in files.path.read_text()) == (is_folded, is_folded)


def test_the_first_failure_stays(files):
    files.save(NO_LOSS)
    files.add_failure("idempotence", Failure("it changes"))
    files.add_success("Verify has passed")
    files.add_failure("destroy", Failure("podman is gone"))
    assert first_lines(files)[:2] == ["# Molecule has failed in the step idempotence", "**it changes**"]


def test_bad_input_replaces_the_review_of_an_earlier_run(files, tmp_path, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 0)
    files.save(NO_LOSS._replace(tests="Verify has passed"))
    (tmp_path / "config").mkdir()
    (tmp_path / "config/settings.yml").write_text("cluster: .")
    folders = {"MOLECULE_SCENARIO_DIRECTORY": tmp_path, "MOLECULE_PROJECT_DIRECTORY": tmp_path,
               "MOLECULE_EPHEMERAL_DIRECTORY": tmp_path / "work", "NODENET_BASE": "main"}
    with pytest.raises(ScenarioError):
        Scenario({name: str(path) for name, path in folders.items()}, print).run("create")
    title, cause, *others = first_lines(files)
    assert title == "# Molecule has failed in the step create" and "inventory is missing" in cause
    assert others == ["- The review has not run", "- Verify has not run"]
