# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Molecule's copy of a base revision, made with the real git."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule import scenario
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.base import BaseCheckout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_listing import TaskListing
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError
from support.harness.ci_jobs import commit, git
from support.samples.builders import kubernetes_node, service
from support.samples.user_repository import write_files


def test_the_copy_has_the_revision_and_leaves_the_repository_alone(tmp_path):
    top = tmp_path / "my repository"
    project = top / "ansible"
    write_files(project, {"inventory.yml": "old", ".gitignore": "cluster.json\n", "cluster.json": "{}",
                          ".gitattributes": "* export-ignore\n"})
    git(top, "init", "--quiet")
    commit(top)
    git(top, "commit", "--quiet", "--allow-empty", "--message=Retire\n\nAccept-Loss: shop/web, {{ 1 }}")
    write_files(project, {"inventory.yml": "new", "host_vars/node1.yml": "new", "config/settings.yml": {
        "inventory": str(project / "inventory.yml"), "cluster": "cluster.json"}})
    before = {path: path.stat().st_mtime_ns for path in top.rglob("*")}
    head = Checkout(project, project, tmp_path / "work", print)
    base = BaseCheckout(head, "HEAD^")
    base.copy()
    assert Path(*base.settings.inventory).read_text() == "old" and not (base.project / "host_vars").exists()
    assert base.unversioned() == ["cluster.json"] and base.accepted() == ["shop/web", "{{ 1 }}"]
    assert {path: path.stat().st_mtime_ns for path in top.rglob("*")} == before
    for revision in ("missing", "--all", "HEAD^..HEAD", "1" * 40):
        with pytest.raises(ScenarioError, match="NODENET_BASE: .* is not a commit"):
            BaseCheckout(head, revision)


SETTINGS = {"config/settings.yml": {"inventory": "inventory.yml", "cluster": "cluster.yml", "playbook": "site.yml"}}
SITE = {"site.yml": [{"hosts": "all", "roles": ["metal.nodenet.node"]}]}
FILES = {"inventory.yml": {"all": {"hosts": {"node1": None}}}, "cluster.yml": kubernetes_node("node1")}


def base_of(tmp_path, old, new):
    top = tmp_path / "repository"
    write_files(top, {**FILES, **old})
    git(top, "init", "--quiet")
    commit(top, "refs/heads/start")
    write_files(top, {"gained.txt": "later"})
    commit(top, "refs/heads/target")
    git(top, "checkout", "--quiet", "start")
    write_files(top, new)
    commit(top)
    base = BaseCheckout(Checkout(top, top, tmp_path / "work", print), "target")
    base.copy()
    return base


@pytest.mark.parametrize(("old", "new", "is_first"), [
    (SITE, SETTINGS, True), ({**SETTINGS, "site.yml": []}, SITE, True), ({**SETTINGS, **SITE}, {}, False),
    ({**SETTINGS, "site.yml": []}, {}, False)])
def test_the_base_is_the_merge_base_and_knows_the_first_use(tmp_path, old, new, is_first):
    base = base_of(tmp_path, old, new)
    assert not (base.project / "gained.txt").exists() and base.is_before_first_use() == is_first


@pytest.mark.parametrize(("version", "is_other"), [("0.10.0", False), ("0.11.0", True)])
def test_another_version_of_the_collection_is_noticed(tmp_path, version, is_other):
    old, new = ({"requirements.yml": {"roles": roles, "collections": [{"name": "metal.nodenet", "version": pinned}]}}
                for roles, pinned in (([], "0.10.0"), (["example.clock"], version)))
    assert base_of(tmp_path, {**SETTINGS, **SITE, **old}, new).has_other_collection() == is_other


@pytest.mark.parametrize(("objects", "error"), [([], KeyError), ([service(ports=[{"port": "many"}])], ValueError)])
def test_only_invalid_input_is_a_base_that_cannot_converge(tmp_path, monkeypatch, objects, error):
    base = base_of(tmp_path, {**SETTINGS, **SITE, "cluster.yml": {"kind": "List", "items": objects or [service()]}}, {})
    monkeypatch.setattr(base, "read_hosts", dict)
    monkeypatch.setattr(scenario, "export_of", lambda _items, _hosts: {}["a bug"])
    with pytest.raises(error):
        scenario._nodes_of(base, TaskListing(base, None, ()))


def test_a_change_that_moves_the_settings_has_a_base_with_its_own(tmp_path):
    moved = {"config/settings.yml": {**SETTINGS["config/settings.yml"], "max_hosts": 5}}
    earlier = base_of(tmp_path, {"settings.yml": SETTINGS["config/settings.yml"], **SITE}, moved)
    top = tmp_path / "repository"
    (top / "settings.yml").unlink()
    head = Checkout(top, top, tmp_path / "work", print)
    base = BaseCheckout(head, earlier.commit)
    assert (head.settings.max_hosts, base.settings.max_hosts) == (5, None) and not base.is_before_first_use()


def test_what_a_job_installs_is_no_part_of_the_change(tmp_path):
    base = base_of(tmp_path, SETTINGS, {**SITE, "collections/ansible_collections/a/b/playbooks/c.yml": []})
    write_files(tmp_path / "repository", {"new.yml": [], ".nodenet-ci/roles/wall/tasks/main.yml": [],
                                          "venv/lib/site-packages/a/site.yml": []})
    assert [path.name for path in base.changed_files()] == ["site.yml", "new.yml"]
