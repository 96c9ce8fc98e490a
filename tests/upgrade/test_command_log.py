# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The log takes over the three files that 0.12.0 and 0.13.0 have in ``nodenet_dir``."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import rollback_warnings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_ids import time_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import enter_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.log import read_log
from support.drivers.role import DrivenFleet
from support.harness.commits import run_release
from support.harness.fleet import cluster
from support.harness.node import node

RUN = "20261201T100000Z-000001"


@pytest.mark.parametrize(("seconds_after_run", "runs"), [(None, [RUN]), (-60, [RUN]), (0.5, [RUN]), (60, [])])
def test_the_log_has_the_order_and_the_changes_of_the_older_files(tmp_path, seconds_after_run, runs):
    change = {"run_id": "earlier", "time": 1.5, "hosts": ["node1"], "reason": "a probe has failed", "marks": ["mark"]}
    files = {"last-run.json": {"run_id": RUN, "host": "node1"}, "rolled-back.json": {"changes": [change]}}
    if seconds_after_run:
        attempt = {"started_by": "apply", "time": time_in(RUN) + seconds_after_run}
        files["failed-attempts.json"] = {"hosts": {"node1": attempt}}
    for name, content in files.items():
        (tmp_path / name).write_text(json.dumps({"version": 1, **content}))
    for expected_files in (set(files), {"log.json"}):
        assert {path.name for path in tmp_path.iterdir()} == expected_files
        assert list(read_log(str(tmp_path)).last_write.runs) == runs
        assert "a probe has failed" in rollback_warnings(str(tmp_path), ["mark"])[0]
        enter_command(str(tmp_path), "rollback")


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize(("release", "is_refused"), [("55fe9483", True), ("9a0e7121", False)], ids=["0.13.0", "0.12.0"])
def test_the_run_in_the_directory_of_a_release_is_undone(tmp_path, release, is_refused):
    with node() as network:
        fleet = DrivenFleet(tmp_path, {"node1": network}, node_cluster="cluster.json", nodenet_dir="reports",
                            node_prerequisites=False, persistence_units="never", node_families=["ipv4"],
                            node_name="node1", node_refuse=["losses"])
        fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
        run_release(release, tmp_path, "metal.nodenet.apply").ok()
        [run_id] = fleet.read("reports/result.json")["run_ids"]
        options = {}
        if is_refused:
            fleet.write("cluster.json", cluster(["10.244.1.5"]))
            run_release(release, tmp_path, "metal.nodenet.apply").failed("default/web1")
            assert f"nodenet_rollback_run={run_id}" in fleet.playbook("rollback").ok().flat
            assert "default/web1" in network.save("ipv4")
            options = {"nodenet_rollback_run": run_id}
        fleet.playbook("rollback", **options).ok()
        assert ":KUBE-" not in network.save("ipv4")
        assert fleet.read("reports/result.json")["undone"] == [run_id]
        assert {path.name for path in (tmp_path / "reports").glob("*.json")} == {"log.json", "result.json"}
