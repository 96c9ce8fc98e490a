# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Jobs and playbooks that were written against 0.11.0."""

from __future__ import annotations

import json

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

pytestmark = pytest.mark.slow

ROLE = {"ansible.builtin.include_role": {"name": "metal.nodenet.node"}}


class Site:
    """Two nodes that have the rules of two Services."""

    def __init__(self, folder, nodes):
        self.fleet = DrivenFleet(folder, nodes, node_cluster="cluster.json", nodenet_dir="reports",
                                 node_prerequisites=False, persistence_units="never", ansible_become=False,
                                 node_name="{{ inventory_hostname }}")
        self.fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
        for name, host in nodes.items():
            assert host.module(cluster=str(folder / "cluster.json"), remote_src=True, node_name=name,
                               remember=True, state_dir=str(self.fleet.state_dir(name)))["changed"]

    def run(self, playbook, *options):
        if not isinstance(playbook, str):
            playbook = str(self.fleet.write("site.yml", [{"gather_facts": False, **play} for play in playbook]))
        return self.fleet.run(playbook, *options)

    def hosts_with(self, text):
        return [name for name, saves in self.fleet.saves().items() if text in json.dumps(saves)]


@pytest.fixture
def site(tmp_path):
    with node() as first, node() as second:
        yield Site(tmp_path, {"node1": first, "node2": second})


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("victim", ["node2", "node1"])
def test_the_result_of_a_job_that_rolls_back_after_a_failure_has_that_failure(site, victim):
    site.fleet.write("cluster.json", cluster(["10.244.1.6"], services=2))
    probe = {"name": "health", "retries": 0, "command": ["test", "{{ inventory_hostname }}", "!=", victim]}
    variables = site.fleet.write("window.json", {"nodenet_probes": [probe], "node_probe_expectations": True})
    site.run([{"hosts": "nodes", "tasks": [ROLE]}], "-e", f"@{variables}").failed()
    written = site.fleet.read("reports/result.json")
    assert "health" in written["hosts"][victim]["details"]
    for _repeated in range(2):
        site.run("metal.nodenet.rollback").ok()
        result = site.fleet.read("reports/result.json")
        assert not result["complete"] and result["run_ids"] == written["run_ids"]
        assert result["hosts"][victim] == written["hosts"][victim]
        assert "health" in (site.fleet.folder / "reports/result.md").read_text()
    assert not site.hosts_with("10.244.1.6")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("options", [["-e", "node_probe_expectations=true"], ["--check"], ["-e", "node_refuse=losses"]],
                         ids=["tried", "check", "judged"])
def test_a_run_shows_the_warnings_that_a_registered_result_had(site, options):
    site.fleet.write("cluster.json", cluster(["10.244.1.6", "10.244.1.600"], services=2))
    assert "10.244.1.600" in site.run([{"hosts": "node1", "tasks": [ROLE]}], *options).ok().text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("is_guarded", [True, False], ids=["guarded", "unguarded"])
def test_later_plays_are_judged_on_their_own_after_a_rescued_refusal(site, is_guarded):
    site.fleet.write("lossy.json", cluster(["10.244.1.6"], services=1))
    site.fleet.write("cluster.json", cluster(["10.244.1.7"], services=2))
    gate = {"node_refuse": ["losses"], "node_probe_expectations": is_guarded}
    attempt = {"block": [{**ROLE, "vars": {"node_cluster": "lossy.json"}}], "rescue": [{"ansible.builtin.debug": None}]}
    run = site.run([{"hosts": "node1", "vars": gate, "tasks": [attempt]},
                    {"hosts": "node2", "vars": gate, "tasks": [ROLE]},
                    {"hosts": "node2", "vars": gate, "tasks": [attempt]},
                    {"hosts": "node1", "vars": gate, "tasks": [ROLE]}]).ok()
    assert run.count("rescued") == {"node1": 1, "node2": 1}
    assert site.hosts_with("10.244.1.7") == site.hosts_with("default/web1") == ["node1", "node2"]
