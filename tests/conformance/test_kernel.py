# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the module in a network namespace for every recording of kube-proxy, with both iptables backends.

An audit of the recorded rules finds no difference, and applying the recorded cluster gives the recorded rules.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from conformance.cases import Case, all_cases, shared_folder
from conformance.saved_rules import kube_lines, sorted_rules
from fuzz.budget import sample
from support.harness.node import Node, node

#: After the change, two slices contradict each other about an endpoint. By chance, kube-proxy chose the other one than
#: the collection does when it writes rules.
_OTHER_CHOICE = {("r017", "1.31")}

_comment = re.compile(r'-m comment --comment "[^"]*" ')


@pytest.fixture(scope="session", autouse=True)
def _print_missing_collection() -> None:
    if shared_folder() is None:
        print("\nconformance: only the project's own recordings; NODENET_CONFORMANCE can name a larger collection")


def _parameters(second_only: bool = False, keeps_old_rules: bool = False) -> list[Any]:
    return [pytest.param(case, version, backend, id=f"{case.name}-{version}-{backend}")
            for case in all_cases(large=keeps_old_rules)
            for version in (case.second_versions if second_only else case.versions)
            for backend in ("nft", "legacy") if not second_only
            or case.keeps_old_rules == keeps_old_rules and (case.name, version) not in _OTHER_CHOICE]


def _for_writes(second_only: bool = False, keeps_old_rules: bool = False) -> list[Any]:
    """Return all recordings for the nft backend, and the newest one of each cluster for the legacy backend.

    Both get the same rules, and the audit shows that the legacy backend accepts and prints them.
    """
    parameters = _parameters(second_only, keeps_old_rules)
    newest = {one.values[0].name: one for one in parameters if one.values[2] == "legacy"}
    return [*(one for one in parameters if one.values[2] == "nft"), *newest.values()]


def _with_conntrack_calls() -> list[Any]:
    """Return the parameters of recordings that include the conntrack calls, even if there were none."""
    return [one for one in _parameters(second_only=True)
            if one.values[2] == "nft" and one.values[0].conntrack(one.values[1]) is not None]


@pytest.fixture
def kube_node(backend: str, case: Case) -> Iterator[Node]:
    """Return a node with the interfaces of the recorded node."""
    with node(backend) as one:
        for name, addresses in case.config["interfaces"].items():
            one.add_interface(name, addresses)
        yield one


def module_arguments(case: Case, version: str, folder: Path, second: bool = False) -> dict[str, Any]:
    """Return module arguments that correspond to the options of the recorded kube-proxy."""
    config = case.config
    mode = config["detect_local"]
    path = folder / f"cluster{second:d}.json"
    objects = case.objects(second)
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return {
        "allow_empty": not {"Service", "EndpointSlice"} <= {item["kind"] for item in objects},
        "cluster": str(path), "remote_src": True, "node_name": config["node"], "layout": version,
        "detect_local": {"mode": mode, "cidrs": config["cluster_cidrs"] if mode == "cluster_cidr" else [],
                         "interface": config.get(mode)},
        **{name: config[name] for name in ("masquerade_all", "masquerade_bit", "nodeport_addresses",
                                           "localhost_nodeports")},
    }


def _load(one: Node, case: Case, version: str, second: bool = False) -> None:
    """Load the recorded rules. The counters that they name must exist before."""
    texts = {family: case.dump(version, family, second).read_text() for family in FAMILIES}
    if any("nfacct" in text for text in texts.values()):
        for counter in ("ct_state_invalid_dropped_pkts", "localhost_nps_accepted_pkts"):
            one.exec("nfacct", "add", counter)
    for family, text in texts.items():
        one.load(family, text, flush=True)


@pytest.mark.seeded
@pytest.mark.guarantee(1)
@pytest.mark.parametrize(("case", "version", "backend"), [
    *(one for one in _parameters() if one.values[2] == "nft"),
    *sample((one for one in _parameters() if one.values[2] == "legacy"), 20)])
def test_audit_of_the_recorded_state_reports_nothing(kube_node: Node, case: Case, version: str, tmp_path: Path) -> None:
    _load(kube_node, case, version)
    before = kube_node.saves()
    result = kube_node.module(check=True, **module_arguments(case, version, tmp_path))
    assert not result.get("failed"), result["msg"]
    assert result["diff"] == []
    assert not result["changed"]
    assert kube_node.saves() == before


@pytest.mark.seeded(cases=10)
@pytest.mark.parametrize(("case", "version", "backend"),
                         sample((one for one in _parameters() if one.values[2] == "nft"), 20))
@pytest.mark.slow
def test_audit_without_options_reports_nothing(kube_node: Node, case: Case, version: str, tmp_path: Path) -> None:
    _load(kube_node, case, version)
    arguments = module_arguments(case, version, tmp_path)
    path = Path(arguments["cluster"])
    cluster = json.loads(path.read_text())
    for item in cluster["items"]:
        if item["kind"] == "Node":
            item.setdefault("status", {})["nodeInfo"] = {"kubeletVersion": f"v{version}.1"}
    path.write_text(json.dumps(cluster))
    result = kube_node.module(check=True, **{name: arguments[name] for name in (
        "cluster", "remote_src", "node_name", "allow_empty")})
    assert not result.get("failed"), result["msg"]
    assert result["diff"] == []


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("case", "version", "backend"), sample(_for_writes(), 14))
def test_apply_to_an_empty_node_gives_the_recorded_state(kube_node: Node, case: Case, version: str, backend: str,
                                                         tmp_path: Path) -> None:
    """The audit shows that a second run changes nothing. Check mode is compared for one version of each cluster."""
    run = kube_node.four_ways if version == case.versions[-1] else kube_node.module
    result = run(**module_arguments(case, version, tmp_path), backend=backend)
    assert result["changed"] and not result.get("failed")
    for family in FAMILIES:
        assert sorted_rules(kube_node.save(family)) == sorted_rules(case.dump(version, family).read_text())
    removed = run(state="absent", backend=backend)
    assert removed["changed"] and not removed.get("failed")
    for family in FAMILIES:
        assert kube_lines(kube_node.save(family)) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("case", "version", "backend"), sample(_for_writes(second_only=True), 8))
def test_update_gives_the_second_state_and_writes_only_chains_that_differ(kube_node: Node, case: Case, version: str,
                                                                          tmp_path: Path) -> None:
    _load(kube_node, case, version)
    result = kube_node.four_ways(**module_arguments(case, version, tmp_path, second=True))
    for family in FAMILIES:
        before, after = (sorted_rules(case.dump(version, family, second).read_text()) for second in (False, True))
        assert sorted_rules(kube_node.save(family)) == after
        changed = {(table, chain) for table in after for chain in before[table].keys() | after[table].keys()
                   if before[table].get(chain) != after[table].get(chain)}
        assert _written_chains(result, family) == changed


@pytest.mark.seeded
@pytest.mark.parametrize(("case", "version", "backend"), sample(_parameters(second_only=True, keeps_old_rules=True), 2))
@pytest.mark.slow
def test_rules_that_kube_proxy_removes_later_are_no_difference(kube_node: Node, case: Case, version: str,
                                                               tmp_path: Path) -> None:
    _load(kube_node, case, version, second=True)
    before = kube_node.saves()
    result = kube_node.four_ways(**module_arguments(case, version, tmp_path, second=True))
    assert not result["changed"]
    assert kube_node.saves() == before


@pytest.mark.seeded
@pytest.mark.parametrize(("case", "version", "backend"), sample(_for_writes(second_only=True, keeps_old_rules=True), 1))
@pytest.mark.slow
def test_update_of_a_cluster_of_about_1000_endpoints(kube_node: Node, case: Case, version: str, tmp_path: Path) -> None:
    _load(kube_node, case, version)
    result = kube_node.four_ways(**module_arguments(case, version, tmp_path, second=True))
    assert result["changed"]
    for family in FAMILIES:
        ours, recorded = (sorted_rules(_comment.sub("", text)) for text in (
            kube_node.save(family), case.dump(version, family, second=True).read_text()))
        for table, chains in ours.items():
            assert {chain: recorded[table].get(chain) for chain in chains} == chains


def _written_chains(result: dict[str, Any], family: str) -> set[tuple[str, str]]:
    """Return table and chain of every section of the diff."""
    written = set()
    for entry in result["diff"]:
        entry_family, table = entry["after_header"].split(" ")
        if entry_family == family:
            written |= {(table, line[2:].split(" ")[0].rstrip(":")) for line in entry["after"].splitlines()
                        if line.startswith("# ")}
    return written


def test_recordings_have_conntrack_calls() -> None:
    calls = [one.values[0].conntrack(one.values[1]) for one in _with_conntrack_calls()]
    assert len([some for some in calls if some]) >= 10
    assert [] in calls


@pytest.mark.parametrize(("case", "version", "backend"), _with_conntrack_calls())
@pytest.mark.slow
def test_update_selects_all_flows_that_kube_proxy_deleted(kube_node: Node, case: Case, version: str,
                                                          tmp_path: Path) -> None:
    _load(kube_node, case, version)
    result = kube_node.module(check=True, **module_arguments(case, version, tmp_path, second=True))
    calls = case.conntrack(version)
    assert calls is not None
    assert [call for call in calls if not _is_selected(call, result["stale_flows"])] == []
    if not calls:
        assert result["stale_flows"] == []
    assert all(selector["reason"] for selector in result["stale_flows"])


def _is_selected(call: str, selectors: list[dict[str, Any]]) -> bool:
    """Return whether the module deletes the flows of a recorded conntrack call.

    The calls are ``-D --orig-dst IP [--dst-nat IP] -p udp`` and ``-D -p udp --dport PORT [--dst-nat IP]``, with
    ``-f ipv6`` for IPv6. The module also compares the port of the frontend in the first case, and the addresses of
    the node in the second.
    """
    words = call.split()
    options = {words[at]: words[at + 1] for at in range(len(words) - 1) if words[at].startswith("-")}
    endpoint = options.get("--dst-nat")
    return any(
        selector["family"] == options.get("-f", "ipv4") and selector["protocol"] == options["-p"]
        and (options["--orig-dst"] in selector["destinations"] if "--orig-dst" in options
             else int(options["--dport"]) == selector["port"])
        and endpoint not in [kept.rpartition(":")[0].strip("[]") for kept in selector["kept_endpoints"]]
        for selector in selectors)
