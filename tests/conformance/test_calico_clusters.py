# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` and ``verify`` agree with what real connections did in the recorded states of a Calico cluster."""

from __future__ import annotations

import json
import re
from functools import cache

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.saves import find_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.states import saved_state
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import format_answer
from fuzz.budget import sample
from support.drivers.explain import explain
from support.drivers.role import drive
from support.samples.calico_clusters import STATES, assemble, truth_of, warnings_of

HEALTHY = [state for state in STATES if truth_of(state)["cause"].startswith("No outage")]
#: What the words of ``verify``, or those of ``explain`` about a failed probe, must all contain.
CAUSES = {
    "b01-one-session-blocked": ["BGP", "port 179", "node1"],
    "b02-port-179-closed-everywhere": ["BGP", "port 179"],
    "b04-wrong-node-address": [r"172\.17\.0\.1", "node2"],
    "b06-export-disabled": ["no route", "disableBGPExport"],
    "i01-protocol-4-dropped": ["IP in IP", "host_firewall"],
    "i02-tunl0-down": ["tunl0 is down"],
    "i06-pods-mtu-1500-no-icmp": ["MTU 1500", "ICMP"],
    "i07-no-bird-routes": ["no route", "BGP"],
    "i10-bond-without-slave": ["bond0", "no carrier"],
    "i13-bond-smaller-mtu": ["MTU 1400", "node2"],
    "n01-egress-without-dns": ["shop/default-deny-egress", "egress", "DNS"],
    "o01-egress-without-dns": ["shop/default-deny-egress", "egress", "DNS"],
    "o03-pod-cidr-but-masqueraded": ["shop/api-from-pods", "ingress", "shop/api-2", r"192\.0\.2\.50", "masquerad"],
    "o05-global-default-deny": ["GlobalNetworkPolicy default-deny", "DNS"],
    "o06-felix-frozen-new-pod": ["Felix", "shop/api-1"],
    "o08-no-route-to-block": [r"route.*10\.244\.2\.0/26"],
    "o09-no-fdb-entry": ["FDB", "vxlan.calico", "node2"],
    "o11-wrong-node-address": [r"172\.17\.0\.1", "node2"],
    "o12-vxlan-port-blocked": ["4789", "host_firewall"],
    "o13-mtu-mismatch": ["MTU", "1400", "node2"],
    "o15-pod-outside-pools": [r"10\.250\.0\.5", "pool", "masquerad"],
    "o16-masq-member-deleted": ["cali40masq-ipam-pools", r"10\.244\.0\.0/16"],
    "o18-other-backend-old-chains": ["backend", "legacy", "shop/api-1"],
    "o21-floating-ip-rule-deleted": [r"203\.0\.113\.7", "floating"],
    "o22-service-loop": ["serviceLoopPrevention"],
    "o23-four-faults": [r"203\.0\.113\.64/26", "node1, not to node3", "shop/cart-1 leads to default/tool-1"],
    "p01-host-policy-cuts-dns": ["node-firewall", "host endpoint"],
    "p02-do-not-track-hits-pods": ["fast-sql", "doNotTrack"],
    "t01-session-to-router-blocked": ["router", "port 179"],
    "w01-port-dropped": ["WireGuard", "51820"],
    "w02-device-down": ["flannel-wg is down"],
    "w03-wrong-allowed-ips": ["allowed IPs", r"10\.244\.1\.0/24"],
    "w04-without-address": ["flannel-wg has no address"],
}
#: The nodes do not tell what becomes of the packets for these addresses.
OPEN = {"o23-four-faults": ("198.51.100.10", "10.244.1.50")}
#: In these states, a NetworkPolicy stops the probes that fail. No other state may blame one.
WITH_POLICY = ("healthy", "n01", "o01", "o03", "o05", "o17", "p01", "p04")


def _explain_probes(state, folder):
    """Return each probe with its answer, and the lines of that."""
    items = assemble(state, folder)
    state_of = cache(lambda node: saved_state(find_node(str(folder), node)))
    results = []
    for probe in truth_of(state)["probes"]:
        source = probe["source"] if probe["from"] in ("client", "internet") else probe["from"]
        # The router of that state sends the whole range of the cluster IPs to node1.
        via = "node1" if state == "o22-service-loop" else ""
        answer = explain(items, state_of, source, f"{probe['address']}:{probe['port']}/{probe['protocol']}", via=via)
        results.append((probe, answer, "\n".join(format_answer(answer, 10_000))))
    return results


def _contradiction(state, probe, answer):
    """Return what is wrong with an answer; an empty text if nothing is."""
    codes = {finding.code for finding in answer.findings}
    is_hit = state.startswith("o13") and "node2" in {visit.node for path in answer.paths for visit in path.visits}
    if is_hit or (state.startswith(("i06", "i13")) and answer.word == "partly"):
        # The question has no size, so the probes with small and with large replies get the same answer.
        is_named = "large packets are lost" in answer.summary and "MTU" in answer.details[0][1]
        return "" if answer.word == "partly" and is_named else "large packets are lost because of the MTU"
    if answer.word == "unknown" and probe["address"] in OPEN.get(state, ()):
        return ""
    if state == "o23-four-faults" and probe["from"] == "default/tool-1":
        return "" if (answer.word, "address-conflict" in codes) == ("unknown", True) else "two pods have its address"
    if answer.word != ("yes" if probe["answered"] else "no"):
        return f"{probe['answered']} of {probe['sent']} connections were answered"
    if "network-policy" in codes and not state.startswith(WITH_POLICY):
        return "no policy denies this"
    seen = {next((visit.new_source for visit in reversed(path.visits) if visit.new_source), probe.get("source"))
            for path in answer.paths}
    # The answer does not name the address that a node selects for itself.
    saw = None not in seen and probe.get("server_saw")
    return f"the server saw {saw}" if saw and probe["answered"] and seen != set(saw) else ""


def _names_cause(state, text):
    return all(re.search(pattern, text) for pattern in CAUSES[state])


def _verify(folder):
    """Return the run of ``verify`` on the files in ``saves``, and all findings."""
    (folder / "inventory.yml").write_text("all: {}\n")
    (folder / "saved.nodenet.yml").write_text("plugin: metal.nodenet.cluster\ncluster: saves/cluster.json\n")
    run = drive(folder, "metal.nodenet.verify", "-i", "saved.nodenet.yml", nodenet_saves="saves")
    return run, json.loads((folder / ".nodenet/verify.json").read_text())["findings"]


def _check_probes(state, folder):
    """Return the result of ``_explain_probes``. No answer may contradict what its probe did."""
    results = _explain_probes(state, folder / "saves")
    wrong = [f"{problem}:\n{text}" for probe, answer, text in results
             if (problem := _contradiction(state, probe, answer))]
    assert not wrong, "\n\n".join(wrong)
    return results


@pytest.mark.seeded
@pytest.mark.parametrize("state", [
    HEALTHY[0], *(pytest.param(state, marks=pytest.mark.slow) for state in sample(HEALTHY[1:], 8))])
def test_without_an_outage_explain_agrees_with_each_probe_and_raises_no_alarm(state, tmp_path):
    for probe, answer, text in _check_probes(state, tmp_path):
        assert not probe["answered"] or {finding.code for finding in answer.findings
                                         if finding.severity != "note"} <= warnings_of(state), text


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("state", [HEALTHY[0], *sample(HEALTHY[1:], 3)])
def test_without_an_outage_verify_raises_no_alarm(state, tmp_path):
    assemble(state, tmp_path / "saves")
    run, findings = _verify(tmp_path)
    assert "3 nodes: 3 ok" in run.ok().text and "[WARNING]" not in run.text
    assert {finding["code"] for finding in findings if finding["severity"] != "note"} == warnings_of(state)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("state", [state for state in STATES if state not in HEALTHY])
def test_explain_agrees_with_each_probe_and_the_cause_is_named(state, tmp_path):
    # Without packets, a fault whose effect is open is only a risk.
    labels = ("Cause", "Warning", "Fix", "Check") if state in OPEN else ("Cause", "Warning", "Fix")
    lines = [f"{label} {text}" for probe, answer, _text in _check_probes(state, tmp_path)
             if not probe["answered"] for label, text in answer.details if label in labels]
    if not _names_cause(state, "\n".join(lines)):
        run, _findings = _verify(tmp_path)
        summary = " ".join(run.stdout.rpartition("PLAY RECAP")[2].split())
        assert _names_cause(state, summary), "\n".join([*lines, "", summary])


@pytest.mark.slow
def test_a_shared_address_and_a_pool_that_covers_a_host_are_named(tmp_path):
    _probe, _answer, text = _explain_probes("o23-four-faults", tmp_path / "saves")[0]
    assert "(198.51.100.0/24), so pods are not masqueraded" in text
    _run, findings = _verify(tmp_path)
    assert [finding["subject"] for finding in findings if finding["code"] == "address-conflict"] == [["shop/cart-1"]]
