# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Verdict, summary, files and statistics follow from the records of a command, without a play."""

from __future__ import annotations

import subprocess
import sys
import time
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import Expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    EXPECTED,
    EntryPaths,
    EntryProblem,
    NodePaths,
    as_json,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import DiffEntry, Section
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord, StepResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import WindowSettings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import ReviewedUse
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_entries, format_markdown
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.uses import RecordedUse, review_uses
from support.samples.reports import diff_fields

LOSS = {"service": "shop/web:http", "subject": "shop/web:http", "effects": ["rejected"], "loss": True,
        "text": "shop/web is rejected"}
OPEN, REFUSING, ACCEPTING = Gate(), Gate(["losses"]), Gate(["losses"], ["shop/web"])
FLEET = [f"node{number}" for number in range(1, 31)]


def record(gate=OPEN, changes=(), outlook=None, **fields):
    result = {"changed": True, "plan_sha256": "a", "traffic": {"count": len(changes), "changes": changes},
              "findings": [], **fields}
    settings = SimpleNamespace(gate=gate, window=Window(WindowSettings({}, {})), modules=[])
    modules = SimpleNamespace(host="", record=HostRecord(""), settings=settings, sysctl_harms=list)
    return NodePlan({"kube_nat_chains": result}, outlook).changes(modules)


def use(**records):
    return RecordedUse(ReviewedUse("use", "node", list(records)), records)


@pytest.mark.parametrize("first", [OPEN, REFUSING, ACCEPTING])
@pytest.mark.parametrize("second", [OPEN, REFUSING, ACCEPTING])
def test_two_uses_are_refused_if_one_is_and_count_a_loss_once(first, second):
    [review] = review_uses([use(node1=record(gate, [LOSS])) for gate in (first, second)])
    assert review.is_refused == (REFUSING in (first, second))
    assert {name: counts.total() for name, counts in review.counted().items()} == {
        "changes": 1, "losses": 1, "changed_hosts": 1, "failed_hosts": 0}


@pytest.mark.parametrize("later", [{"changed": False}, {EXPECTED: as_json(NodePaths([]))}])
def test_a_later_use_drops_no_broken_expectation(later):
    broken = EntryPaths(Expectation("pods", "shop/web"), problems=[EntryProblem("no trace", False, is_broken=True)])
    [review] = review_uses([use(node1=record(outlook={EXPECTED: as_json(NodePaths([broken]))})),
                            use(node1=record(outlook=later))])
    assert review.is_refused and [entry.state for entry in review.fleet.expectations] == ["broken"]


@pytest.mark.parametrize(("changes", "risk"), [([], "unknown"), ([LOSS], "loss")])
def test_a_host_that_was_not_reached_is_named_and_not_pinned_but_keeps_its_losses(changes, risk):
    [review] = review_uses([use(node1=record(), node2=record(changes=changes))], unreached=["node2", "node3"])
    assert (review.fleet.verdict.risk, list(review.fleet.hashes)) == (risk, ["node1"])
    assert "- node[2-3]: FAILED" in format_markdown(review.fleet, {}, name="review").partition("<details>")[0]


def test_uses_that_contradict_each_other_keep_their_own_verdicts():
    reviews = review_uses([use(node1=record(REFUSING, [LOSS])), use(node1=record(plan_sha256="b"))])
    assert [(review.is_refused, bool(review.conflict)) for review in reviews] == [(True, False), (False, True)]


def test_the_own_values_of_hosts_do_not_lengthen_the_summary():
    [review] = review_uses([use(**{host: record(
        warnings=[f"{host} lacks 192.0.2.{number}", f"pid {number} has fd00::{number:x}", "other"],
        option_changes=[{"name": "zone", "before": f"rack {number}", "after": "north"}])
        for number, host in enumerate(FLEET, 1)})])
    text = "\n".join(line for line, _is_red in format_entries(review.fleet))
    assert (text.count("north"), text.count("warning")) == (1, 3)
    assert "warning (node[1-30]): kube_nat_chains: node1 lacks 192.0.2.1 (values of node1;" in text


def test_the_markdown_of_a_review_fits_into_a_comment():
    diff = diff_fields(DiffEntry("ipv4 nat", [Section("", [], ["-A A -j B"] * 900)]))
    [review] = review_uses([use(**{host: record(REFUSING, [LOSS], plan_sha256=host, **diff) for host in FLEET})])
    text = format_markdown(review.fleet, {}, name="review", pin="-e nodenet_plan=review.json")
    first, _fold, details = text.partition("<details>")
    assert len(text) <= 60_000 and "```\n\n</details>" in details
    for part in ("has losses", "**Loss:**", "-e nodenet_accept=shop/web -e nodenet_plan=review.json", "**Cut:**"):
        assert part in first


def test_the_markdown_of_a_refusal_names_the_edit_before_the_codes():
    [review] = review_uses([use(node1=record(REFUSING, [LOSS]))])
    review.fleet.entries[0] = review.fleet.entries[0]._replace(kind=EntryKind.OPTION, title="an option")
    text = format_markdown(review.fleet, {}, name="review")
    assert text.index("The cause is this edit: an option") < text.index("nodenet_accept=shop/web@")


def test_the_result_of_a_look_holds_however_long_other_hosts_take(monkeypatch):
    saved = HostRecord("slow fleet", results={"kube_nat_chains": StepResult({}, {"changed": True})})
    saved.save()
    monkeypatch.setattr(time, "time", lambda now=time.time(): now + 86400)  # noqa: B008
    assert HostRecord.read(saved.host).results == saved.results


@pytest.mark.parametrize("error", ["OSError", "KeyboardInterrupt"])
def test_an_exception_at_the_exit_fails_the_command(error):
    script = ("from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role import summary\n"
              f"def fail(**_options): raise {error}('the summary fails')\n"
              "summary.finish_earlier_uses = fail")
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert (done.returncode, "the summary fails" in done.stderr) == (2, True)
