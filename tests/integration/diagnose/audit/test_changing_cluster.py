# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller and a node while the cluster changes: the verdict, and how often the node is asked."""

from __future__ import annotations

import json
import math
import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import LIST, WATCH, LogEntry
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit import busy
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.change_log import CONFIRMED
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.recent import read_recent
from support.drivers.audits import alarms, audit_request, changes_between
from support.harness.fleet import cluster
from support.samples.builders import service

TOLERANCE = 1000


def objects(address, services=3):
    """Return a cluster in which the endpoint of web0 has this address."""
    return [*cluster([address], services=1)["items"][:4], *cluster(["10.244.1.5"], services=services)["items"][4:]]


class Log:
    """A log of changes that began long ago, and is always confirmed."""

    def __init__(self, folder, items):
        self.path, self.items = folder / "changes", items
        self.path.write_text(json.dumps(["0", -math.inf, []]) + "\n")
        self.add([LogEntry(math.inf, "", CONFIRMED)])

    def add(self, entries):
        with self.path.open("a") as file:
            file.writelines(json.dumps(entry) + "\n" for entry in entries)

    def change(self, items, age=0, how=WATCH):
        self.add(entry._replace(time=time.monotonic() - age) for entry in changes_between(self.items, items, how=how))
        self.items = items

    def read(self, since):
        return read_recent(str(self.path), f"{self.path}.recent", since)


class Site:
    """A node, the log, and what happens while a request is on its way."""

    def __init__(self, node, folder):
        self.node, self.folder, self.snapshot = node, folder, objects("10.244.1.5")
        self.log, self.responses = Log(folder, self.snapshot), []
        self.program(self.snapshot)

    def program(self, items):
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        assert not self.node.module(cluster=str(self.folder / "cluster.json"), remote_src=True, node_name="node1",
                                    **self.node.options).get("failed")

    def change(self, items):
        self.log.change(items)
        self.program(items)

    def audit(self, meanwhile, **fields):
        def ask(request):
            meanwhile(len(self.responses))
            self.responses.append(unpack(self.node.run_module(node_audit, {"request": pack(request)})["response"]))
            return self.responses[-1]

        self.outcome = busy.audit_with_changes(audit_request(self.snapshot)._replace(**fields), ask,
                                               self.log.read(time.monotonic() - TOLERANCE), TOLERANCE)
        result = self.outcome.modules["kube_nat_chains"]
        return {code: subject for code, subject in alarms(result).items() if code != "not-diagnosed"}


@pytest.fixture
def site(proxy_node, tmp_path, monkeypatch):
    monkeypatch.setattr(busy, "_AHEAD", 0)
    return Site(proxy_node, tmp_path)


def test_a_healthy_node_is_asked_once_and_returns_only_the_late_services(site):
    site.change(objects("10.244.1.6"))
    dual = service("dual", clusterIP="10.96.9.9", clusterIPs=["10.96.9.9", "fd00::9"], ipFamilies=["IPv4", "IPv6"])
    assert site.audit(lambda _run: site.change([*objects("10.244.1.7", services=2), dual])) == {}
    [response] = site.responses
    assert response["differs"] and not response["state"] and "web1" not in str(response["unmatched"])
    assert "traffic" not in response["modules"]["kube_nat_chains"]
    result = site.outcome.modules["kube_nat_chains"]
    assert not result["changed"] and not result["diff"] and "differences" not in result


@pytest.mark.slow
def test_a_frozen_node_is_stale_although_its_service_keeps_changing(site):
    site.log.change(objects("10.244.1.6"), age=2 * TOLERANCE)
    assert site.audit(lambda run: site.log.change(objects(f"10.244.1.{run + 10}"))) == {"stale": ["default/web0:http"]}


@pytest.mark.slow
def test_without_all_changes_a_node_is_neither_stale_nor_ok(site):
    site.log.add([LogEntry(0, "", CONFIRMED, (), "no answer")])
    site.program(objects("10.244.1.6"))
    findings = site.audit(lambda _run: None)
    assert findings.keys() == {"error", "changes-unknown"}
    assert "default/web0:http" in findings["error"] and "no answer" in findings["changes-unknown"]
    # No change of the cluster explains a flush.
    if site.node.options.get("mode") == "nftables":
        site.node.exec("nft", "delete table ip kube-proxy")
    else:
        for option in ("-F", "-X"):
            site.node.iptables("-t", "nat", option)
    assert site.audit(lambda _run: None).keys() == {"flushed", "changes-unknown"}


@pytest.mark.slow
def test_only_the_damaged_service_is_named_among_late_changes(site):
    def meanwhile(run):
        site.log.change(objects(f"10.244.1.{run + 10}"))
        site.program(objects(f"10.244.1.{run + 10}", services=2))

    assert site.audit(meanwhile) == {"stale": ["default/web2:http"], "not-delivered": ["default/web2:http"]}


@pytest.mark.slow
def test_a_read_between_two_updates_does_not_count(site):
    def meanwhile(run):
        site.log.change(objects(f"10.244.1.{run + 10}"))
        site.program(objects(f"10.244.1.{run + 10}", services=2 if run < 2 else 3))

    assert site.audit(meanwhile) == {}


def test_an_alarm_counts_unless_its_service_has_changed_meanwhile():
    def is_settled(after):
        return busy._is_settled({"alarms": ["default/web1"], "differs": False}, changes_between(before, after), 0, 0)

    before = objects("10.244.1.5")
    assert is_settled(objects("10.244.1.6"))
    assert not is_settled(cluster(["10.244.1.6"], services=3)["items"])
    assert not is_settled([item for item in before if item["metadata"]["name"] != "web1-a"])
    assert not is_settled(before[1:])


@pytest.mark.slow
def test_collect_gets_the_changes_that_have_decided_the_audit(site):
    assert site.audit(lambda run: site.change(objects(f"10.244.1.{run + 10}")), keep_state=True) == {}
    request = site.outcome.request
    assert [entry.value["endpoints"][0]["addresses"] for entry in request.entries()] == [["10.244.1.10"]]
    assert list(request.states) == [site.responses[0]["state"]]


@pytest.mark.slow
def test_a_host_parses_only_recent_changes_however_long_the_log_is(tmp_path):
    log, written = Log(tmp_path, []), []
    for at in range(0, 6000, 60):
        entries = [LogEntry(number, "Service", LIST, ("Service", "a", str(number % 70)), {"number": number})
                   for number in range(at, at + 60)]
        log.add(entries)
        written += entries
        recent = log.read(at + 50)
        assert len(recent.log.changes) == 10 and len(recent.older) <= 30
    for since in (5990, 3000):
        sent = AuditRequest({}, {}, changes=log.read(since).parts()).entries()
        assert [entry for entry in sent if entry.time >= since] == written[since:]
        assert {entry.key: entry for entry in sent if entry.time < since} == {
            entry.key: entry for entry in written[:since]}
