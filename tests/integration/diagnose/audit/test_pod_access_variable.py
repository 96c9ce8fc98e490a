# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``nodenet_access`` where no pod may be made. The pods themselves are tested in ``tests/lab/test_pod_access.py``."""

from __future__ import annotations

import json

import pytest
from support.drivers.role import drive
from support.harness.fleet import cluster
from support.harness.node import node
from support.harness.playbooks import write_inventory

pytestmark = pytest.mark.slow
WARNING = "[WARNING]: nodenet_access applies only to the playbooks verify, explain, collect and nftables_readiness"


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "cluster.json").write_text(json.dumps(cluster(["10.244.1.5"], 1, ["node1"])))
    with node() as only:
        write_inventory(tmp_path, {"node1": only}, nodenet_access="pod", node_name="node1", node_calico_nat=False,
                        nodenet_cluster_file=str(tmp_path / "cluster.json"))
        yield tmp_path


@pytest.mark.parametrize("playbook", ["plan", "rollback"])
def test_other_playbooks_warn_and_use_the_connection_of_the_inventory(folder, playbook):
    run = drive(folder, f"metal.nodenet.{playbook}", "--check")
    assert run.flat.count(WARNING) == 1 and run.count("unreachable") == {"node1": 0}, run.text
    assert playbook != "plan" or not run.code, run.text


def test_pods_need_an_api(folder):
    drive(folder, "metal.nodenet.verify").failed("nodenet_access: pod needs the API of the cluster")


@pytest.mark.parametrize("playbook", ["verify", "explain", "apply"])
def test_a_wrong_value_ends_the_run(folder, playbook):
    drive(folder, f"metal.nodenet.{playbook}", nodenet_access="ssh").failed(
        "nodenet_access: 'ssh' is not one of inventory, pod")
