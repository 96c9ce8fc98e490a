# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Molecule's copy of a base revision, made with the real git."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.base import BaseCheckout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError
from support.harness.ci_jobs import commit, git
from support.samples.user_repository import write_files


def test_the_copy_has_the_revision_and_leaves_the_repository_alone(tmp_path):
    top = tmp_path / "my repository"
    project = top / "ansible"
    write_files(project, {"inventory.yml": "old", ".gitignore": "cluster.json\n", "cluster.json": "{}",
                          ".gitattributes": "* export-ignore\n"})
    git(top, "init", "--quiet")
    commit(top)
    git(top, "commit", "--quiet", "--allow-empty", "--message=Retire\n\nAccept-Loss: shop/web, {{ 1 }}")
    write_files(project, {"inventory.yml": "new", "host_vars/node1.yml": "new", "settings.yml": {
        "inventory": str(project / "inventory.yml"), "cluster": "cluster.json"}})
    before = {path: path.stat().st_mtime_ns for path in top.rglob("*")}
    head = Checkout(project, project / "settings.yml", tmp_path / "work", print)
    base = BaseCheckout(head, "HEAD^")
    base.copy()
    assert Path(*base.settings.inventory).read_text() == "old" and not (base.project / "host_vars").exists()
    assert base.unversioned() == ["cluster.json"] and base.accepted() == ["shop/web", "{{ 1 }}"]
    assert {path: path.stat().st_mtime_ns for path in top.rglob("*")} == before
    for revision in ("missing", "--all", "HEAD^..HEAD", "1" * 40):
        with pytest.raises(ScenarioError, match="NODENET_BASE: .* is not a commit"):
            BaseCheckout(head, revision)
