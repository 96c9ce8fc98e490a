# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The exit codes of docs/reports.md for a node that cannot be reached."""

from __future__ import annotations

import re

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import TOP, cluster, make_nodes

_VARIABLES = {"merge_reports": {"nodenet_reports": [".nodenet/verify.json"]},
              "explain": {"source": "node1", "destination": "default/web0"}}


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_an_unreachable_node_gives_the_documented_exit_code(tmp_path):
    rows = re.findall(r"(?m)^\| (.*?) \|.*\| ([\d or]+) \|$", (TOP / "docs/reports.md").read_text(encoding="utf-8"))
    documented = {name: codes.split(" or ") for names, codes in rows for name in re.findall(r"`(\w+)`", names)}
    assert documented["verify"] == ["2"]
    nodes = make_nodes(["node1"])
    fleet = DrivenFleet(tmp_path, nodes, node_name="node1", nodenet_cluster_file="cluster.json")
    nodes["node1"].close()
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
    fleet.playbook("verify", nodenet_fail_on=["broken"]).ok()
    for name, codes in documented.items():
        run = fleet.playbook(name, **_VARIABLES.get(name, {})).failed("There is no network namespace")
        assert str(run.code) in codes, name
