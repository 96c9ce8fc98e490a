# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks do not depend on the user's strategy or stdout callback, and do not succeed without hosts."""

from __future__ import annotations

import pytest
import yaml
from ansible import constants
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import print_report
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.host_pattern import pattern_problem
from support.drivers.role import drive
from support.harness.fleet import TOP

#: Those that run on nodes.
PLAYBOOKS = sorted({path.stem for path in (TOP / "playbooks").glob("*.yml")}
                   - {"demo_inventory", "export", "molecule_init"})
GROUPS = {"all": ["node1", "node2"], "workers": ["node1"], "masters": ["node2"], "spare": []}


@pytest.fixture
def folder(tmp_path):
    """An inventory whose hosts do not exist."""
    (tmp_path / "inventory.yml").write_text(yaml.safe_dump({
        group: {"hosts": dict.fromkeys(hosts), "vars": {"ansible_connection": "metal.nodenet.netns"}}
        for group, hosts in GROUPS.items()}))
    return tmp_path


def test_every_play_sets_its_strategy():
    for name in PLAYBOOKS:
        assert {play.get("strategy") for play in yaml.safe_load((TOP / f"playbooks/{name}.yml").read_text())} == {
            "linear"}, name


@pytest.mark.parametrize(("callback", "is_text"), [
    ("default", True), ("ansible.posix.debug", True), ("ansible.posix.json", False), ("ansible.posix.jsonl", False)])
def test_a_table_stays_out_of_output_for_programs(monkeypatch, capsys, callback, is_text):
    monkeypatch.setattr(constants, "DEFAULT_STDOUT_CALLBACK", callback)
    print_report(["table"])
    printed = capsys.readouterr()
    assert ("table" in printed.out, "table" in printed.err) == (is_text, not is_text)


@pytest.mark.parametrize(("pattern", "limit", "problem"), [
    ("workers,mastrs", None, "matches 'mastrs'"), (["workers", "mastrs"], None, "matches 'mastrs'"),
    ("all:!mastrs", None, "matches 'mastrs'"), ("web*", None, "matches 'web*'"), ("workers[3]", None, "'workers[3]'"),
    ("spare", None, "matches no host"), ("workers:&masters", None, "matches no host"),
    ("workers", "node2", "within --limit 'node2'"), ("", None, "is not a pattern"), (True, None, "is not a pattern"),
    ("workers,spare", None, ""), ("workers,masters", "node2", ""), ("~node[12],!node2", None, ""),
    ("localhost", None, "")])
def test_each_part_of_a_pattern_must_match(pattern, limit, problem):
    message = pattern_problem(GROUPS, pattern, limit)
    assert message.startswith(f"nodenet_hosts: {pattern!r}") and problem in message if problem else message == ""


@pytest.mark.seeded(cases=4)
@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in PLAYBOOKS if name != "demo"])
def test_a_mistyped_pattern_stops_every_playbook(folder, name):
    drive(folder, f"metal.nodenet.{name}", nodenet_hosts="workrs").failed("nodenet_hosts: 'workrs'")


@pytest.mark.slow
def test_an_imported_playbook_takes_the_pattern_from_its_variables(folder):
    (folder / "own.yml").write_text(yaml.safe_dump([
        {"ansible.builtin.import_playbook": "metal.nodenet.remove", "vars": {"nodenet_hosts": "masters"}}]))
    assert drive(folder, "own.yml").count("unreachable") == {"node2": 1}


@pytest.mark.slow
def test_only_a_slice_may_have_no_hosts(folder):
    def verify(**variables):
        return drive(folder, "metal.nodenet.verify", "--limit", "node2", nodenet_hosts="workers", **variables)

    verify().failed("nodenet_hosts: 'workers' matches no host within --limit 'node2'")
    for variables in ({"nodenet_slice": True}, {"awx_workflow_job_id": 7}):
        assert "because the run is a slice" in verify(**variables).ok().flat
    drive(folder, "metal.nodenet.verify", "--syntax-check", nodenet_hosts="workrs").ok()


@pytest.mark.slow
def test_a_pattern_in_group_vars_is_not_ignored_silently(folder):
    (folder / "group_vars").mkdir()
    # The first host of the play does not have the variable.
    (folder / "group_vars/masters.yml").write_text("nodenet_hosts: masters")
    message = "nodenet_hosts: 'masters' has no effect as a variable of a host or group, so this run includes node1"
    assert drive(folder, "metal.nodenet.remove").failed(message).count("unreachable") == {"node1": 0}
    drive(folder, "metal.nodenet.verify").failed(f"[WARNING]: {message}")
    for option in ("--limit=masters", "--extra-vars=nodenet_hosts=all"):
        assert "has no effect" not in drive(folder, "metal.nodenet.remove", option).flat
