# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules that the real kube-proxy wrote, compared as saved files on another machine."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conformance.cases import Case, all_cases
from fuzz.budget import sample
from support.harness.node import Node, node

# test_kernel.py audits the same recordings after loading them.
pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def other_machine() -> Iterator[Node]:
    """A machine without the addresses and the rules of the recorded nodes."""
    with node() as one:
        yield one


#: In these clusters, a Service with endpoints also loses an external IP. Such an additional rule can be damage, too.
_LOSE_EXTERNAL_IP = ("r003-1.24", "r007", "r015-1.3", "r017-1.24", "r023")


def compare(machine: Node, case: Case, version: str, tmp_path: Path, second: bool = False,
            second_rules: bool = False) -> dict[str, Any]:
    """Compare recorded rules with a recorded cluster. ``second`` stands for those after the change."""
    name = case.config["node"]
    shutil.copy(case.dump(version, "ipv4", second_rules), tmp_path / f"{name}.iptables-save")
    shutil.copy(case.dump(version, "ipv6", second_rules), tmp_path / f"{name}.ip6tables-save")
    items = case.objects(second)
    for item in items:
        if item["kind"] == "Node":
            item.setdefault("status", {})["nodeInfo"] = {"kubeProxyVersion": f"v{version}.1"}
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    arguments: dict[str, Any] = {"cluster": str(tmp_path / "cluster.json"), "remote_src": True, "allow_empty": True}
    result = machine.module(check=True, saves=str(tmp_path / name), **arguments)
    assert not result.get("failed"), result["msg"]
    return result


@pytest.mark.seeded(cases=20)
@pytest.mark.parametrize(("case", "version"), [
    pytest.param(case, version, id=f"{case.name}-{version}") for case in all_cases() for version in case.versions])
def test_saved_rules_of_kube_proxy_have_no_difference(other_machine: Node, case: Case, version: str,
                                                      tmp_path: Path) -> None:
    result = compare(other_machine, case, version, tmp_path)
    assert result["diff"] == []
    assert result["detected"]["layout"]["value"] == version


@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize(("case", "version"), sample([
    pytest.param(case, version, id=f"{case.name}-{version}") for case in all_cases()
    for version in case.second_versions], 8))
def test_rules_that_missed_a_change_of_the_cluster_are_stale(other_machine: Node, case: Case, version: str,
                                                             tmp_path: Path) -> None:
    found = compare(other_machine, case, version, tmp_path, second=True)["differences"]
    assert "cause" not in found
    assert ("stale" in found) is not f"{case.name}-{version}".startswith(_LOSE_EXTERNAL_IP)


@pytest.mark.parametrize("version", ["1.24", "1.30", "1.31", "1.36"])
def test_either_choice_between_contradicting_slices_is_right(other_machine: Node, version: str, tmp_path: Path) -> None:
    case = next(one for one in all_cases() if one.name == "r017")
    result = compare(other_machine, case, version, tmp_path, second=True, second_rules=True)
    assert result["diff"] == []
    assert any("svc-19-ipv4-0 and svc-19-ipv4-1 contradict each other" in one for one in result["warnings"])
