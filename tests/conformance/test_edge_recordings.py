# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recorded nodes whose pods are not masqueraded, or that have taken the address of another node."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from conformance.test_ipvs import WEB, Saved
from support.drivers.audits import alarms
from support.drivers.calico_audits import audit_files
from support.drivers.explain import codes_of, explain
from support.samples.calico_clusters import assemble

INTERNET = "198.51.100.10:443"


@pytest.mark.slow
@pytest.mark.parametrize(("state", "code", "words", "questions"), [
    ("o15-pod-outside-pools", "pod-outside-pools", "10.250.0.5 is in no IPPool", [
        ("shop/old-1", INTERNET, "node1"), ("shop/old-1", "10.244.2.11:8080", "node2"),
        ("default/tool-2", "10.250.0.5:8080", "node2")]),
    ("o16-masq-member-deleted", "masquerade-missing", "cali40masq-ipam-pools", [
        ("shop/cart-1", INTERNET, "node1"), ("shop/cart-1", "shop/payments", "node1")])], ids=["o15", "o16"])
def test_pods_that_calico_does_not_masquerade(tmp_path, state, code, words, questions):
    items = assemble(state, tmp_path)
    [finding] = [finding for finding in audit_files(items, tmp_path / "node1", ["kube_nat_chains"])
                 if finding["code"] == code]
    assert finding["severity"] == "broken" and words in finding["evidence"]
    states = {node: SavedState(tmp_path / node) for node in ("node1", "node2")}
    for source, destination, node in questions:
        answer = explain(items, states.get, source, destination)
        assert answer.word == "no" and code in codes_of(answer, node)
    answer = explain(items, states.get, "default/tool-2", INTERNET)
    assert answer.word == "yes" and "natOutgoing of IPPool default-ipv4-ippool" in " ".join(answer.notes)


def test_ipvs_mode_takes_the_address_of_another_node(tmp_path):
    saved = Saved(tmp_path, "s02-no-endpoints")
    saved.items = json.loads(json.dumps(saved.items).replace("198.51.100.7", "192.0.2.12"))
    for suffix in ("ip-addr", "ipvsadm-save", "ipset-save"):
        saved.edit(r"198\.51\.100\.7", "192.0.2.12", suffix)
    assert alarms(saved.audit()) == {"node-address-bound": [WEB]}
    answer = explain(saved.items, {"node1": SavedState(saved.path)}.get, "node1", "192.0.2.12:10250")
    assert answer.word == "no" and "node-address-bound" in codes_of(answer, "node1")
