# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Applies random pull requests with kubectl, server-side apply and Helm, and compares the outages with their previews.

Each pull request has one namespace for each tool. ``NODENET_PREVIEW_SEED`` selects other pull requests.
"""

from __future__ import annotations

import json
import os
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

import pytest
import yaml
from live.control_plane import NODES, TOOLS, control_plane
from live.pull_requests import PullRequest
from support.fakes.cluster_api import Object
from support.harness.playbooks import PlaybookRun, run_playbook
from support.samples.user_repository import write_files

_PULLS = [PullRequest(number, os.environ.get("NODENET_PREVIEW_SEED") or "") for number in range(50)]


class Results(NamedTuple):
    """What has happened in the real cluster. The keys are namespaces."""

    #: The cluster with the bases.
    export: list[Object]
    #: The names of the Services of which a frontend has stopped working.
    losses: dict[str, list[str]]
    #: Why a tool could not apply a head.
    errors: dict[str, str]

    def is_harmless(self, pull: PullRequest) -> bool:
        """Return whether all tools have applied a head without a loss."""
        return not any(_namespace(pull, tool) in (*self.losses, *self.errors) for tool in TOOLS)


def _namespace(pull: PullRequest, tool: str) -> str:
    return f"{tool}-{pull.number}"


def _working_frontends(export: list[Object]) -> Iterator[tuple[str, str, object]]:
    """Yield the namespace, the Service and a description of each address and port that has an endpoint, by node."""
    backends = defaultdict(set)
    for item in export:
        if item["kind"] == "EndpointSlice":
            service = item["metadata"]["namespace"], item["metadata"]["labels"]["kubernetes.io/service-name"]
            for port in item["ports"] or ():
                backends[service, item["addressType"], port["name"], port["protocol"]].update(
                    endpoint.get("nodeName") for endpoint in item["endpoints"] or () if endpoint["conditions"]["ready"])
    for item in export:
        if item["kind"] == "Service":
            service, spec = (item["metadata"]["namespace"], item["metadata"]["name"]), item["spec"]
            for family, cluster_ip in zip(spec["ipFamilies"], spec["clusterIPs"]):
                for port in spec["ports"]:
                    if nodes := backends[service, family, port["name"], port["protocol"]]:
                        yield from ((*service, (port["protocol"], *frontend))
                                    for frontend in _frontends(spec, cluster_ip, port, nodes))


def _frontends(spec: Object, cluster_ip: str, port: Object, nodes: set[str]) -> Iterator[tuple[object, ...]]:
    is_ipv6 = ":" in cluster_ip
    yield from ((cluster_ip, port["port"], name) for name in NODES
                if name in nodes or spec["internalTrafficPolicy"] != "Local")
    yield from ((address, port["port"]) for address in spec.get("externalIPs", ()) if (":" in address) == is_ipv6)
    if "nodePort" in port:
        yield is_ipv6, port["nodePort"]


def apply_all(folder: Path) -> Results:
    """Apply all bases and the changes of other programs, and then all heads."""
    runs = {_namespace(pull, tool): (pull, tool) for pull in _PULLS for tool in TOOLS}
    with control_plane(folder) as cluster:
        for namespace, (pull, tool) in runs.items():
            cluster.admin.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
            assert not cluster.apply(tool, namespace, pull.base.manifests, []), pull.edits
            for change in pull.foreign_changes:
                path = f"/api/v1/namespaces/{namespace}/services/shop"
                service = cluster.admin.request("GET", path)
                change(service["spec"])
                cluster.admin.request("PUT", f"{path}?fieldManager=operator", service)
        before = cluster.settled_export()
        errors = {namespace: error for namespace, (pull, tool) in runs.items()
                  if (error := cluster.apply(tool, namespace, pull.head.manifests, pull.base.manifests))}
        after = cluster.settled_export()
    working, losses = set(_working_frontends(before)), defaultdict(set)
    assert {frontend[:2] for frontend in working} == {(space, name) for space in runs for name in ("shop", "db")}
    for namespace, name, _frontend in working - set(_working_frontends(after)):
        losses[namespace].add(name)
    return Results(before, {namespace: sorted(names) for namespace, names in losses.items()}, errors)


@pytest.fixture(scope="module")
def results(tmp_path_factory: pytest.TempPathFactory) -> Results:
    return apply_all(tmp_path_factory.mktemp("cluster"))


def _preview(folder: Path, results: Results, tool: str, pulls: list[PullRequest]) -> tuple[PlaybookRun, list[str]]:
    """Preview some pull requests together, as one repository. Return the run and the red lines of its summary."""
    namespaces = {_namespace(pull, tool): pull for pull in pulls}
    items = [item for item in results.export if item["kind"] == "Node" or item["metadata"]["namespace"] in namespaces]
    write_files(folder, {"cluster.json": json.dumps({"kind": "List", "items": items}),
                         "inventory.yml": {"nodes": {"hosts": dict.fromkeys(NODES)}}})
    for namespace, pull in namespaces.items():
        write_files(folder, {f"{name}/{namespace}.yml": yaml.safe_dump_all(
            {**manifest, "metadata": {**manifest["metadata"], "namespace": namespace}} for manifest in side.manifests)
            for name, side in (("base", pull.base), ("head", pull.head))})
    run = run_playbook(folder, "metal.nodenet.plan", nodenet_cluster_file="cluster.json", nodenet_access="none",
                       nodenet_proposed="head", nodenet_proposed_base="base", nodenet_refuse=["losses"])
    plan = folder / ".nodenet/plan.json"
    lines = json.loads(plan.read_text())["changes"] if plan.exists() else []
    return run, [line["text"] for line in lines if line["loss"]]


def _without_red_line(results: Results, tool: str, pulls: list[PullRequest], lines: list[str]) -> list[str]:
    return [f"{_namespace(pull, tool)}/{name}: {pull.edits}" for pull in pulls
            for name in results.losses.get(_namespace(pull, tool), ())
            if not any(re.search(rf"{_namespace(pull, tool)}/{name}(?![\w-])", line) for line in lines)]


def test_the_sample_has_each_kind_of_result(results: Results) -> None:
    harmful = [sum(_namespace(pull, tool) in results.losses for tool in TOOLS) for pull in _PULLS]
    assert harmful.count(len(TOOLS)) >= 15
    assert sum(0 < count < len(TOOLS) for count in harmful) >= 2, "too few results depend on the tool"
    assert sum(map(results.is_harmless, _PULLS)) >= 15
    assert len(results.errors) <= 15, results.errors


@pytest.mark.parametrize("tool", TOOLS)
def test_no_harmless_pull_request_is_refused(results: Results, tool: str, tmp_path: Path) -> None:
    run, red_lines = _preview(tmp_path, results, tool, list(filter(results.is_harmless, _PULLS)))
    assert red_lines == []
    run.ok()


@pytest.mark.parametrize("tool", TOOLS)
def test_each_loss_has_a_red_line(results: Results, tool: str, tmp_path: Path) -> None:
    harmful = [pull for pull in _PULLS if _namespace(pull, tool) in results.losses]
    # An error ends a preview, so a head that a tool has rejected gets a run of its own.
    rejected = [pull for pull in harmful if any(_namespace(pull, other) in results.errors for other in TOOLS)]
    accepted = [pull for pull in harmful if pull not in rejected]
    # A line names at most six Services, and a pull request can lose two.
    groups = [*(accepted[start:start + 3] for start in range(0, len(accepted), 3)), *([pull] for pull in rejected)]
    missed = []
    for number, pulls in enumerate(groups):
        run, red_lines = _preview(tmp_path / str(number), results, tool, pulls)
        run.failed()
        if red_lines or _namespace(pulls[0], tool) not in results.errors:
            assert red_lines, run.text
            missed += _without_red_line(results, tool, pulls, red_lines)
            cases = ElementTree.parse(tmp_path / f"{number}/.nodenet/plan.xml").iterfind(".//testcase[failure]")
            assert {Path(case.attrib["name"]).stem for case in cases} >= {_namespace(pull, tool) for pull in pulls}
    assert missed == []
