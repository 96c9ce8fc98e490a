# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filters that read results and plans in the playbooks of users."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.filter.differing_hosts import differing_hosts
from ansible_collections.metal.nodenet.plugins.filter.read_plan import read_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import Recorder
from support.harness.fleet import TOP


def test_the_hosts_with_a_change_differ(tmp_path):
    for host, changed in (("node1", False), ("node2", True)):
        Recorder(str(tmp_path), host, "calico_masq").write({"changed": False})
        Recorder(str(tmp_path), host, "kube_nat_chains").write({"changed": changed})
    assert differing_hosts(str(tmp_path)) == ["node2"]


def test_a_plan_of_the_first_release_gives_the_hashes_of_a_host():
    folder = TOP / "tests/upgrade/releases/e3e5924/controller"
    [snapshot] = folder.glob("snapshots/cluster-*")
    plan = read_plan(str(folder / "plan.json"), "node1", str(snapshot))
    assert plan["same_input"]
    assert [module for module, sha256 in plan["expected"].items() if sha256] == ["kube_nat_chains"]
    assert read_plan(str(folder / "plan.json"), "node9")["expected"] == {}
