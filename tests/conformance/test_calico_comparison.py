# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which rules of Calico the audit compares in the recorded cluster: backend, address families and dataplane."""

from __future__ import annotations

import pytest
from support.drivers.calico_audits import audit_files
from support.samples.calico_clusters import NODES, assemble

MASQ = ["calico_masq"]
POOL = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "six"},
        "spec": {"cidr": "2001:db8:1::/48", "natOutgoing": True}}


def alarms(findings):
    return [finding for finding in findings if finding["severity"] != "note"]


@pytest.mark.parametrize(("state", "node"), [
    *(("healthy", node) for node in NODES), ("healthy-nftables", "node1"), ("healthy-nftables", "node2"),
    ("o17-other-backend-clean", "node1"), ("o20-floating-ip-works", "node1"), ("o22-service-loop", "node1")])
def test_a_node_without_an_outage_has_only_notes(tmp_path, state, node):
    findings = audit_files(assemble(state, tmp_path), tmp_path / node)
    assert alarms(findings) == []


@pytest.mark.parametrize("reason", ["pool", "configuration", "chain"])
def test_ipv6_is_compared_if_anything_shows_that_it_is_on(tmp_path, reason):
    items = assemble("healthy", tmp_path)
    if reason == "pool":
        items.append(POOL)
    elif reason == "configuration":
        next(item for item in items if item["kind"] == "FelixConfiguration")["spec"]["ipv6Support"] = True
    else:
        file = tmp_path / "node1.ip6tables-save"
        file.write_text(file.read_text().replace(":KUBE-FORWARD ", ":cali-FORWARD - [0:0]\n:KUBE-FORWARD "))
    assert "missing" in [finding["code"] for finding in audit_files(items, tmp_path / "node1", MASQ)]


@pytest.mark.parametrize("is_swapped", [False, True])
def test_the_chains_of_the_present_pods_tell_the_backend(tmp_path, is_swapped):
    items = assemble("o18-other-backend-old-chains", tmp_path)
    if is_swapped:
        (tmp_path / "node1.iptables-legacy-save").rename(tmp_path / "node1.iptables-nft-save")
        (tmp_path / "node1.iptables-save").rename(tmp_path / "node1.iptables-legacy-save")
    live, old = ("nft", "legacy") if is_swapped else ("legacy", "nft")
    finding, outage = alarms(audit_files(items, tmp_path / "node1", MASQ))
    assert outage["code"] == "old-calico-chains"
    assert finding["evidence"].endswith(f"left over in the iptables backend {old}")
    assert f"Felix uses {live}" in finding["fix"]


def test_no_chains_are_to_be_deleted_if_the_backend_is_unknown(tmp_path):
    items = assemble("o18-other-backend-old-chains", tmp_path)
    for file in (*tmp_path.glob("node1.ip-*"), tmp_path / "node1.sysctl", tmp_path / "node1.bridge-fdb.json"):
        file.unlink()
    (finding,) = alarms(audit_files(items, tmp_path / "node1", MASQ))
    assert finding["code"] == "old-backend"
    assert "delete" not in finding["fix"].lower()
