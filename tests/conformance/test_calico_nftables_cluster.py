# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit and ``explain`` on the recorded cluster whose Felix uses nftables, healthy and damaged."""

from __future__ import annotations

import gzip
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState, find_node_files
from support.drivers.calico_audits import CALICO_MODULES, audit_files, findings_in, request_for
from support.drivers.explain import explain
from support.samples.calico_clusters import NODES, assemble

MASQ_MEMBER = (r"(set cali40masq-ipam-pools \{[^}]*?)\t\telements = .*\n", r"\1")
OUTGOING = (r"(chain nat-cali-nat-outgoing \{\n).*\n", r"\1")
JUMP = (r".* jump nat-cali-POSTROUTING .*\n", "")


@pytest.fixture
def items(tmp_path):
    return assemble("healthy-nftables", tmp_path)


def damage(folder, pattern, replacement):
    path = folder / "node1.nft.gz"
    text, count = re.subn(pattern, replacement, gzip.decompress(path.read_bytes()).decode())
    assert count == 1
    path.write_bytes(gzip.compress(text.encode()))


def results(items, path, modules=CALICO_MODULES, open_saved=None):
    return audit_node(request_for(items, modules, saves=str(path), node_name=path.name), open_saved)


def assert_compared_and_healthy(response):
    assert [finding for finding in findings_in(response) if finding["severity"] != "note"] == []
    for name in CALICO_MODULES:
        result = response["modules"][name]
        assert (result["detected"]["dataplane"]["value"], result["changed"]) == ("nftables", False)
        assert "not_compared" not in result


@pytest.mark.slow
@pytest.mark.parametrize("node", NODES)
def test_all_modules_of_a_healthy_node_are_compared(tmp_path, items, node):
    assert_compared_and_healthy(results(items, tmp_path / node, ["kube_nat_chains", *CALICO_MODULES]))


@pytest.mark.parametrize("bundle", ["", "sosreport"])
def test_the_listing_of_nftables_is_enough(tmp_path, items, bundle):
    for file in (*tmp_path.glob("node1.*tables*"), tmp_path / "node1.ipset-save"):
        file.unlink()
    assert_compared_and_healthy(results(items, tmp_path / "node1",
                                        open_saved=lambda path: SavedState(path, find_node_files(path), bundle)))


def test_without_that_listing_nothing_is_called_missing_or_ok(tmp_path, items):
    (tmp_path / "node1.nft.gz").unlink()
    for result in results(items, tmp_path / "node1")["modules"].values():
        assert not result["changed"]
        assert "nft list ruleset" in result["not_compared"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("change", "subject", "cause"), [
    (MASQ_MEMBER, "cali40masq-ipam-pools", "The set cali40masq-ipam-pools lacks its network"),
    (OUTGOING, "nat-cali-nat-outgoing", "do not reach a rule in Calico's chain nat-cali-nat-outgoing"),
    (JUMP, "nat-POSTROUTING", "do not reach a rule in Calico's chain nat-cali-nat-outgoing")])
def test_damage_differs_with_its_cause_and_effect(tmp_path, items, change, subject, cause):
    damage(tmp_path, *change)
    findings = audit_files(items, tmp_path / "node1")
    of_module = [finding for finding in findings if finding["module"] == "calico_masq"]
    assert any(subject in str(finding["subject"]) for finding in of_module if finding["severity"] == "drift")
    assert "not-masqueraded" in [finding["code"] for finding in of_module]
    answer = explain(items, lambda node: SavedState(str(tmp_path / node)), pod_of_node1(items), "198.51.100.10:80")
    assert answer.word == "no"
    assert cause in {finding.code: finding.evidence for finding in answer.findings}["masquerade-missing"]


def pod_of_node1(items):
    return next(f"shop/{item['metadata']['name']}" for item in items if item["kind"] == "Pod"
                and item["metadata"]["namespace"] == "shop" and item["spec"].get("nodeName") == "node1"
                and item["metadata"]["name"].startswith("web"))


@pytest.mark.slow
def test_a_rule_that_keeps_packets_from_masquerading_is_named(tmp_path, items):
    damage(tmp_path, r"chain nat-cali-POSTROUTING \{\n", r"\g<0>\t\tip saddr 10.244.0.0/16 accept\n")
    evidence = {finding["code"]: finding["evidence"] for finding in audit_files(items, tmp_path / "node1")}
    assert "ip saddr 10.244.0.0/16 accept" in evidence["masquerade-missing"]


@pytest.mark.slow
@pytest.mark.parametrize("reason", ["pool", "table"])
def test_ipv6_is_compared_if_anything_shows_that_it_is_on(tmp_path, items, reason):
    if reason == "pool":
        items.append({"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "six"},
                      "spec": {"cidr": "2001:db8:1::/48", "natOutgoing": True}})
    else:
        damage(tmp_path, r"table ip calico \{\n", r"table ip6 calico {\n}\n\g<0>")
    assert results(items, tmp_path / "node1", ["calico_masq"])["differs"]


@pytest.mark.slow
def test_a_part_without_objects_leaves_the_others_compared(tmp_path, items):
    modules = results([item for item in items if item["kind"] != "IPPool"], tmp_path / "node1",
                      ["kube_nat_chains", "calico_masq"])["modules"]
    assert [name for name, result in modules.items() if "not_compared" in result] == ["calico_masq"]
