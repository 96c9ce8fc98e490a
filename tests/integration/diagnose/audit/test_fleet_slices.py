# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit in two slices, which ansible-runner carries out as for AWX, and the merged report."""

from __future__ import annotations

import json
import shutil
import subprocess

import pytest
from support.drivers.controller import Controller
from support.harness.fleet import Fleet, cluster
from support.harness.node import node

HOSTS = ["node1", "node2", "node3", "node4"]


def run_slice(fleet, host):
    """Return what a job publishes. Its worker has a directory of its own, which is deleted."""
    job = fleet.folder / f"job-{host}"
    (job / "inventory").mkdir(parents=True)
    shutil.copy(fleet.folder / "inventory.yml", job / "inventory")
    subprocess.run(f"ansible-runner transmit . -p metal.nodenet.verify --limit {host} | ansible-runner worker --delete "
                   "| ansible-runner process .", shell=True, cwd=job, check=False)
    events = [json.loads(path.read_text()) for path in job.glob("artifacts/**/job_events/*.json")]
    (stats,) = [one["event_data"]["artifact_data"] for one in events if one["event"] == "playbook_on_stats"]
    return stats


@pytest.mark.play
def test_the_slices_become_one_report_that_names_missing_nodes(tmp_path):
    with node() as good, node() as flushed:
        fleet = Fleet(tmp_path, dict(zip(HOSTS, (good, flushed, good, good))), node_name="{{ inventory_hostname }}",
                      nodenet_cluster_file=str(tmp_path / "cluster.json"), node_calico_nat=False)
        good.module(cluster=str(fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))), remote_src=True)
        good.iptables("-t", "nat", "-I", "OUTPUT", "-m", "comment", "--comment", "{{ 6 * 7 }}", "-j", "ACCEPT")
        stats = {**run_slice(fleet, "node1"), **run_slice(fleet, "node2")}
        assert [one["summary"] for one in stats.values()] == ["1 node: 1 ok", "1 node: 1 differs"]
        assert len(json.dumps(stats)) < 4000

        controller = Controller(tmp_path, fleet.nodes, nodenet_cluster_file="cluster.json", node_calico_nat=False)
        controller.run("verify", "node3", nodenet_dir="third").ok()
        fleet.playbook("merge_reports", nodenet_reports=["third/verify.json"], **stats).failed(
            "4 nodes: 2 ok, 1 differs, 1 failed", "node2 there are no rules of kube-proxy", "{{ 6 * 7 }}",
            "node4 missing: no partial result has this node")
        assert (tmp_path / ".nodenet/verify.html").exists()
        verdicts = {host: one["verdict"] for host, one in controller.report()["nodes"].items()}
        assert verdicts == {"node1": "ok", "node2": "differs", "node3": "ok", "node4": "failed"}
        controller.run("merge_reports", nodenet_reports=["cluster.json"]).failed("cluster.json is not a result of")
