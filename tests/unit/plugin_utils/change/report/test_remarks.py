# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The remarks of a preview in its summary, its files and its exit code."""

from __future__ import annotations

import json
from xml.etree import ElementTree

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import Traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import HostEvidence
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.remarks import Remark, RemarkLevel
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import Entry, EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import Fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.remark_entries import with_remarks
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.object_key import ObjectKey
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.markdown import code_block, document
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.report import PreviewReport
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.stored import FACTS_FILE, PreviewFacts
from support.drivers.previews import previewed, sentences
from support.drivers.proposals import BASE, manifest
from support.samples.builders import endpoint_slice, service

CLUSTER = [*BASE, service(), endpoint_slice("10.244.1.10")]
POLICY = manifest("NetworkPolicy", "deny", "networking.k8s.io/v1", spec={"podSelector": {}})
PROXY = ("kube_nat_chains",)


def test_a_remark_joins_the_line_of_its_service():
    lines = [Entry(EntryKind.SERVICE, "a, b", ["n"], "gone", is_loss=True, names=["a", "b"]),
             Entry(EntryKind.SERVICE, "c", ["n"], "moved", names=["c"])]
    remarks = [Remark(level, "changed", warning, ObjectKey("Service", "", name), "file", (name,))
               for level, name, warning in ((RemarkLevel.LOSS, "a", "with Helm"), (RemarkLevel.LOSS, "c", "it fails"),
                                            (RemarkLevel.WARNING, "c", "slowly"), (RemarkLevel.WARNING, "d", "odd"))]
    assert [f"{'LOSS: ' if entry.is_loss else ''}{entry.head}. Warning: {entry.warning}"
            for entry in with_remarks(lines, dict.fromkeys(remarks), ["n", "m"])] == [
        "LOSS: Service c: changed. Warning: it fails", "LOSS: a, b: gone. Warning: a: with Helm",
        "Service d: changed. Warning: odd", "c: moved. Warning: slowly"]


@pytest.mark.parametrize("refused", ["losses", "unknown"])
def test_only_refusing_the_unknown_fails_on_a_policy(refused, tmp_path):
    report = previewed(tmp_path, CLUSTER, [POLICY], refuse=[refused], modules=PROXY)
    first, second = sentences(report)
    assert first.startswith("nothing was evaluated") and sentences(report, "warning") == [second]
    assert (tmp_path / "plan.md").read_text().splitlines()[2].startswith("Nothing was evaluated")
    assert all("a policy can drop" in (tmp_path / f"plan.{suffix}").read_text() for suffix in ("md", "html", "xml"))
    failing = [case.get("name") for case in ElementTree.parse(tmp_path / "plan.xml").iter("testcase")
               if case.find("failure") is not None]
    assert failing == ([str(tmp_path / "head.yml")] if refused == "unknown" else [])
    assert bool(report["failure"]) == (refused == "unknown")


def test_a_shared_line_with_a_remark_fails_the_files_of_all_its_services(tmp_path):
    changes = [{"kind": "Service", "namespace": "n", "name": name, "file": f"{name}.yml", "action": "changed",
                "services": [f"n/{name}"]} for name in "abc"]
    remark = Remark(RemarkLevel.LOSS, "changed", "with Helm", ObjectKey("Service", "n", "a"), "a.yml", ("n/a",))
    facts = PreviewFacts(changes, {}, [], [], [], False, {}, [remark], [], {})
    (tmp_path / FACTS_FILE).write_text(json.dumps(facts))
    names, remarks = ["n/a", "n/b"], {remark: None}
    lines = [Entry(EntryKind.SERVICE, "2 Services", ["node1"], is_loss=True, names=names, services=names,
                   subjects=names)]
    fleet = Fleet(verdict=judge({"node1": HostEvidence(Gate(["losses"]), Traffic(0, {}, []))}, remarks=remarks),
                  entries=with_remarks(lines, remarks, ["node1"]))
    assert PreviewReport(str(tmp_path), remarks, fleet).failure == "Refused effects of a.yml, b.yml"


def pool(name, cidr, masquerades=True):
    return manifest("IPPool", name, "projectcalico.org/v3", spec={"cidr": cidr, "natOutgoing": masquerades})


def ingress(port):
    backend = {"service": {"name": "web", "port": {"number": port}}}
    return manifest("Ingress", "web", "networking.k8s.io/v1", spec={"defaultBackend": backend})


@pytest.mark.parametrize(("old", "new"), [
    (ingress(80), ingress(81)), (pool("pods", "10.244.0.0/16"), pool("pods", "10.244.0.0/16", masquerades=False))],
    ids=["Ingress", "pool"])
def test_a_refusal_names_only_the_files_of_its_subject(tmp_path, old, new):
    # The deletions are in another file.
    spare, pod = pool("spare", "10.250.0.0/16"), manifest("Pod", "next-1")
    previewed(tmp_path, [*CLUSTER, pool("pods", "10.244.0.0/16"), spare], [new], [old], deleted=[spare, pod],
              modules=(*PROXY, "calico_masq"))
    refused = json.loads((tmp_path / "plan.json").read_text())["preview"]["refused"]
    assert {file for refusal in refused for file in refusal["files"]} == {str(tmp_path / "head.yml")}


def test_harmless_objects_are_counted(tmp_path):
    secrets = [manifest("Secret", f"login-{number}") for number in range(157)]
    report = previewed(tmp_path, CLUSTER, secrets, refuse=["unknown"], modules=PROXY)
    markdown = (tmp_path / "plan.md").read_text()
    assert not report["failure"] and not sentences(report, "warning")
    assert "157 harmless objects" in markdown and "login" not in markdown
    assert len(json.loads((tmp_path / "plan.json").read_text())["preview"]["not_evaluated"]) == 157


def test_an_object_whose_module_is_switched_off_is_unknown(tmp_path):
    pool = manifest("IPPool", "pods", "projectcalico.org/v3", spec={"cidr": "10.244.0.0/16", "natOutgoing": True})
    report = previewed(tmp_path, [*CLUSTER, pool], [{**pool, "spec": {**pool["spec"], "natOutgoing": False}}],
                       refuse=["unknown"], modules=PROXY)
    assert report["failure"] and "calico_masq is switched off" in sentences(report, "warning")[0]


@pytest.mark.parametrize("knows_pods", [True, False])
def test_deleting_a_pool_is_no_loss_if_it_is_known_to_be_empty(knows_pods, tmp_path):
    used, old = (manifest("IPPool", name, "projectcalico.org/v3", spec={"cidr": cidr, "natOutgoing": True})
                 for name, cidr in (("used", "10.244.0.0/16"), ("old", "10.250.0.0/16")))
    items = [*CLUSTER, used, old]
    if not knows_pods:
        items = [item for item in items if item["kind"] != "Pod"]
    report = previewed(tmp_path, items, deleted=[old], modules=("calico_masq",))
    assert any("pool 10.250.0.0/16 is removed" in line for line in sentences(report))
    assert bool(report["failure"]) != knows_pods


@pytest.mark.slow
def test_a_large_preview_fits_into_a_summary_of_github_and_keeps_its_loss(tmp_path):
    policies = [{**POLICY, "metadata": {"name": f"{'long' * 60}-{number}"}} for number in range(3500)]
    # Equal warnings would share a line.
    edited = [{**policy, "spec": {f"field{number}": 1}} for number, policy in enumerate(policies)]
    previewed(tmp_path, CLUSTER, [*edited, endpoint_slice()], policies, refuse=["losses", "unknown"], modules=PROXY)
    markdown = (tmp_path / "plan.md").read_bytes()
    assert 900_000 < len(markdown) < 2 ** 20
    assert b"**Cut:**" in markdown[:1000] and b"- **Loss:** `~` Service default/web" in markdown[:10_000]


def test_a_cut_closes_its_code_block_and_names_what_is_missing():
    lines = ["# Plan", "", *code_block("diff", ["+ä```"] * 9000), "", "## node2"]
    text = document(lines, 20_000, "Advice.")
    assert len(text.encode()) <= 20_000 and text.count("````") == 2
    assert text.endswith("lines, with the sections node2. Advice.\n")
    assert document(lines, 10 ** 6, "Advice.") == "\n".join(lines) + "\n"


def test_a_loss_of_an_ingress_counts_as_evaluated(tmp_path):
    ingress = manifest("Ingress", "front", "networking.k8s.io/v1",
                       spec={"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}})
    report = previewed(tmp_path, CLUSTER, deleted=[ingress], base=[ingress], modules=PROXY)
    assert report["verdict"]["result"] == "loss" and "othing was evaluated" not in (tmp_path / "plan.md").read_text()
