# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan for a host without Services pins the changes of its rules and their losses, and not the cluster."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import DESIRED_SHA256, OWN_SHA256
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.enforce import EnforcedPlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.pins import pins_of, stored_pins
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import write_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options

PLANNED = {"plan_sha256": "plan", OWN_SHA256: "own", DESIRED_SHA256: "rules"}
MODULES: Any = SimpleNamespace(options=lambda _module: Options({}, {}), outlook=lambda _results: {})


def saved_plan(folder: Path, *modules: str) -> Path:
    settings: Any = SimpleNamespace(values={})
    pins = pins_of(settings, dict.fromkeys(modules, Options({}, {})), dict.fromkeys(modules, PLANNED), None)
    write_plan(str(folder / "plan.json"), {"snapshot": {"sha256": "export"}, "losses": {},
                                           "hosts": {"node1": dict.fromkeys(modules, "plan")},
                                           "pins": stored_pins({"node1": pins})})
    return folder / "plan.json"


def enforced(path: Path) -> EnforcedPlan:
    return EnforcedPlan(str(path), current_endpoints=False)


def test_only_a_host_with_services_needs_the_planned_objects(tmp_path: Path) -> None:
    plan = enforced(saved_plan(tmp_path, "calico_masq"))
    assert not plan.pins_objects("node1") and plan.pins_objects("unplanned")
    assert enforced(saved_plan(tmp_path, "kube_nat_chains", "calico_masq")).pins_objects("node1")


@pytest.mark.parametrize(("result", "problem"), [
    (PLANNED, ""),
    # The CNI has added a rule for a new pod to a shared chain.
    ({**PLANNED, "plan_sha256": "other"}, ""),
    ({**PLANNED, "plan_sha256": "other", OWN_SHA256: "other"}, "the node's rules have changed"),
    ({"plan_sha256": "other", OWN_SHA256: "other", DESIRED_SHA256: "other"}, "the input has changed"),
    # An interrupted run has written the plan.
    ({"plan_sha256": "", DESIRED_SHA256: "rules"}, ""),
    ({"plan_sha256": "", DESIRED_SHA256: "other"}, "no longer gives the planned rules")])
def test_the_changes_of_the_node_decide(tmp_path: Path, result: dict[str, str], problem: str) -> None:
    plan = enforced(saved_plan(tmp_path, "calico_masq"))
    text = plan.node_problem("node1", {"calico_masq": result}, MODULES, is_only_use=True)
    assert problem in text and bool(text) == bool(problem)


@pytest.mark.parametrize(("export", "sha256", "is_compared"), [
    ("export", "plan", False), ("newer", "plan", True), ("export", "other", True)])
def test_losses_are_compared_beside_other_objects_or_rules(tmp_path: Path, export: str, sha256: str,
                                                           is_compared: bool) -> None:
    assert enforced(saved_plan(tmp_path, "calico_masq")).may_have_other_losses(
        "node1", {"calico_masq": {"plan_sha256": sha256}}, {"calico_masq": {"cluster_sha256": export}}) == is_compared
