# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A red review.md begins with the edit that causes it. A duplicate address names its entries."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.commands.in_container import TracedEnd
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import Entry, EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.causes import find_causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checks import Check
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failed_checks import verify_failure
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.isolation import write_json
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.review import ChangeReview, ReviewRefused
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.review_files import ReviewFiles
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, Settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import read_host
from support.samples.user_repository import exported_items, write_files

SERVICES = [f"shop/web{number}" for number in range(24)]
EDIT = "The cause is this edit: kube_nat_allowed_external_ips: not set → [] (node-1)"
ENTRIES = [entry.data() for entry in (
    Entry(EntryKind.BROKEN, "expectation", ["node-1"], is_loss=True, subjects=SERVICES[:1]),
    Entry(EntryKind.OPTION, "kube_nat_masquerade_all", ["node-1"]),
    Entry(EntryKind.OPTION, "kube_nat_allowed_external_ips", ["node-1"], "not set → []", is_loss=True,
          subjects=SERVICES))]
ADDRESS, PODS = "203.0.113.70", ["10.244.1.11", "10.244.1.12"]


def plan_of(*pods):
    mappings = [{"external": ADDRESS, "internal": pod} for pod in pods]
    return make_plan(exported_items(), {"node-1": {"node_calico_nat": True,
                                                   "calico_nat_floating_ip_mappings": mappings}}, Settings())


def test_a_refusal_begins_with_its_edit_and_folds_the_traces(tmp_path):
    harms = [{"kind": "loss", "subject": name, "hosts": ["node-1"], "ruling": "refused", "text": "a trace"}
             for name in SERVICES]
    write_files(tmp_path, {"role.md": "# Plan", "role.html": "<header></header>"})
    write_json(tmp_path / "role.json", {"failed": {}, "groups": [], "entries": ENTRIES, "verdict": {
        "refused": True, "result": "loss", "harms": harms, "accept": [f"{name}@1a2b3c" for name in SERVICES]}})
    head = Checkout(tmp_path, tmp_path, tmp_path / "work", print)
    base = SimpleNamespace(accepted=list, has_other_collection=bool)
    with pytest.raises(ReviewRefused) as refusal:
        ChangeReview(head, base, plan_of())._judge([tmp_path / "role.json"], [], [])
    ReviewFiles(head).add_failure("converge", refusal.value.failure)
    first, _fold, rest = (tmp_path / "review.md").read_text().partition("<details>")
    assert EDIT in first.splitlines()[2] and "undo this edit" in first and "Accept-Loss: shop/web0," in first
    assert "a trace" not in first and "1a2b3c" not in first and rest.count("a trace") == len(SERVICES)
    assert ReviewFiles(head).read().entries == ENTRIES


@pytest.mark.parametrize(("subject", "is_named"), [(SERVICES[0], True), ("shop/other", False)])
def test_verify_names_an_edit_only_if_the_review_shows_its_loss(subject, is_named):
    check = Check("node-1", "external IP", subject, subject, "gateway", {"refused": True})
    failure = verify_failure([(check, "timed out")], {}, ENTRIES)
    assert (EDIT in failure.cause) == is_named and ("edit" in " ".join(failure.advice)) == is_named


@pytest.mark.parametrize("pods", [PODS, PODS[::-1]])
def test_a_duplicate_address_fails_in_either_order_and_names_its_entries(pods):
    cause = verify_failure(plan_of(*pods).checks.failed, {}, ()).cause
    assert "Keep one of them" in cause
    for pod in PODS:
        assert f"the entry of calico_nat_floating_ip_mappings on node-1 (to {pod})" in cause


def test_a_repeated_entry_is_no_duplicate():
    assert not plan_of(PODS[0], PODS[0]).checks.failed


def test_an_address_never_takes_its_own_connections():
    plan = plan_of(PODS[1])
    check = next(check for check in plan.checks.all if check.subject == ADDRESS)
    end = TracedEnd("", "198.19.255.254", PODS[0], 8080, "", f"the floating IP {ADDRESS}")
    containers = SimpleNamespace(ask=lambda _node, _command, hops: [[end]] * len(hops))
    [cause] = list(find_causes(plan, containers, [check]).values())
    assert f"to {PODS[0]} instead of {PODS[1]}" in cause.text and "playbook" in cause.text


def test_an_address_in_two_variables_is_not_blamed_on_the_network(tmp_path, monkeypatch):
    raw = {f"calico_nat_floating_ip_mappings__{suffix}": [{"external": ADDRESS, "internal": pod}]
           for suffix, pod in zip("ab", PODS)}
    write_json(tmp_path / "host_variables.json", {"node-1": read_host("node-1", raw, Templar(DataLoader()))})
    write_files(tmp_path, {"config/settings.yml": {"inventory": ".", "cluster": "."}})
    monkeypatch.setattr(Checkout, "run_playbook", lambda *_arguments: "")
    with pytest.raises(ScenarioError, match=r"^node-1: \w+__b\[0\] contradicts \w+__a\[0\]"):
        Checkout(tmp_path, tmp_path, tmp_path, print).read_hosts()
