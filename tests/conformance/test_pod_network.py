# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The recorded outages of Calico's pod network are named by the audit and by ``explain``."""

from __future__ import annotations

import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from fuzz.budget import sample
from support.drivers.explain import explain
from support.drivers.network_audits import alarms_of, audit_states
from support.networks.tunnel_cluster import calico_object
from support.samples.calico_clusters import NODES, STATES, assemble, truth_of, warnings_of

#: By state: the node, the code, and what the evidence says.
OUTAGES = {
    "o08-no-route-to-block": ("node1", "no-peer-route", r"no route to the pods of node2 \(10.244.2.0/26\)"),
    "o09-no-fdb-entry": ("node1", "tunnel-entry", "vxlan.calico has no FDB entry for 66:2d:bf:44:a6:8b.*node2"),
    "o11-wrong-node-address": ("node2", "wrong-node-address", "172.17.0.1 for node2.*docker0.*192.0.2.12"),
    "o12-vxlan-port-blocked": ("node2", "blocked", "UDP port 4789.*host_firewall"),
    "o13-mtu-mismatch": ("node2", "large-packets-lost", "eth0 of node2 has the MTU 1400"),
    "b01-one-session-blocked": ("node1", "bgp-down", "BGP with node2.*--ports 179"),
    "b04-wrong-node-address": ("node2", "wrong-node-address", "172.17.0.1 for node2"),
    "t01-session-to-router-blocked": ("node2", "bgp-down", "BGP with the router.*--ports 179"),
    "i01-protocol-4-dropped": ("node2", "blocked", "IP in IP.*host_firewall"),
    "i07-no-bird-routes": ("node2", "no-peer-route", "no route to the pods of.*BGP"),
    "w03-wrong-allowed-ips": ("node2", "allowed-ips", r"node1 \(10.244.1.0/24\)"),
    "w01-port-dropped": ("node2", "blocked", "WireGuard, UDP port 51820"),
}


def load(state, folder):
    return assemble(state, folder), saved_states(folder)


def saved_states(folder):
    return {name: SavedState(str(folder / name)) for name in NODES}


def check(items, states, folder, node, code, pattern):
    alarms = alarms_of(audit_states(items, states, folder))
    # The files lack parts that a complete diagnosis needs, so the comparison also names foreign rules.
    assert alarms.keys() - {(node, "rule-in-front")} == {(node, code)}, alarms
    assert re.search(pattern, alarms[node, code].evidence), alarms
    assert alarms[node, code].subject
    answer = explain(items, states.get, "shop/cart-1", "10.96.0.81:80")
    assert answer.word == ("partly" if code == "large-packets-lost" else "no"), answer.summary
    assert any(re.search(pattern, finding.evidence) for finding in answer.findings), answer.findings


@pytest.mark.slow
@pytest.mark.parametrize("state", OUTAGES)
def test_the_cause_is_named(state, tmp_path):
    check(*load(state, tmp_path), tmp_path, *OUTAGES[state])


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("state", sample(
    (state for state in STATES if truth_of(state)["cause"].startswith("No outage")), 8))
def test_no_outage_is_no_alarm(state, tmp_path):
    report = audit_states(*load(state, tmp_path), tmp_path)
    assert {code for _host, code in alarms_of(report)} == warnings_of(state)
    assert all(summary["tunnel ends"]["ipv4"] and "open ways" not in summary for summary in report.summaries.values())


@pytest.mark.slow
def test_the_block_is_known_without_its_affinity(tmp_path):
    items, states = load("o08-no-route-to-block", tmp_path)
    check([item for item in items if item["kind"] != "BlockAffinity"], states, tmp_path,
          *OUTAGES["o08-no-route-to-block"])


@pytest.mark.slow
def test_without_the_fdb_the_tunnel_is_unknown(tmp_path):
    items = assemble("o09-no-fdb-entry", tmp_path)
    (tmp_path / "node1.bridge-fdb.json").unlink()
    states = saved_states(tmp_path)
    report = audit_states(items, states, tmp_path)
    assert alarms_of(report) == {}
    assert any("without the node's FDB entries" in finding.evidence for finding in report.hosts["node1"].findings)
    assert explain(items, states.get, "shop/cart-1", "10.96.0.81:80").word == "unknown"


@pytest.mark.parametrize(("state", "suffix", "command"), [
    ("healthy", "sysctl", "sysctl net"), ("o12-vxlan-port-blocked", "nft.gz", "nft list ruleset"),
    ("o08-no-route-to-block", "ip-route.json", "route show"), ("w03-wrong-allowed-ips", "wg-show", "wg show")])
def test_a_file_that_was_not_given_decides_nothing(state, suffix, command, tmp_path):
    items = assemble(state, tmp_path)
    for path in tmp_path.glob(f"*.{suffix}"):
        path.unlink()
    answer = explain(items, saved_states(tmp_path).get, "shop/cart-1", "10.96.0.81:80")
    assert (answer.word, [label for label, _text in answer.details]) == ("unknown", ["Missing"]), answer.details
    assert command in answer.details[0][1]


@pytest.mark.slow
@pytest.mark.parametrize(("more", "code"), [
    ([], "no-peer-route"), ([calico_object("BGPPeer", "router", peerIP="192.0.2.254")], "pod-network-risk"),
    ([calico_object("IPPool", "exported", cidr="10.245.0.0/16")], "pod-network-risk")])
def test_a_mesh_that_exports_nothing_is_broken(more, code, tmp_path):
    items, states = load("b06-export-disabled", tmp_path)
    alarms = alarms_of(audit_states([*items, *more], states, tmp_path))
    assert all("disableBGPExport" in alarms[node, code].evidence for node in NODES)


def as_ipip(folder, items, without=""):
    """Replace VXLAN by IP in IP in the saved files. A kernel need not have that module for this test."""
    next(item for item in items if item["kind"] == "IPPool")["spec"].update(vxlanMode="Never", ipipMode="Always")
    for path in folder.glob("node?.ip-*.json"):
        entries = json.loads(path.read_text().replace("vxlan.calico", "tunl0"))
        for entry in entries:
            if entry.get("ifname") == "tunl0":
                entry.update(mtu=1480, address="0.0.0.0", link_type="ipip", linkinfo={
                    "info_kind": "ipip", "info_data": {"proto": "any", "remote": "any", "local": "any"}})
            if entry.get("dev") == "tunl0" and "gateway" in entry:
                entry["gateway"] = f"192.0.2.1{entry['gateway'].split('.')[2]}"
        path.write_text(json.dumps([entry for entry in entries if not (
            path.stem.startswith(f"{without}.") and "tunl0" in (entry.get("dev"), entry.get("ifname")))]))


@pytest.mark.slow
@pytest.mark.parametrize(("state", "without", "outage"), [
    ("healthy", "", None), ("healthy", "node2", ("node2", "tunnel-missing", "tunl0 does not exist")),
    ("o12-vxlan-port-blocked", "", ("node2", "blocked", "IP in IP.*host_firewall")),
    ("o13-mtu-mismatch", "", ("node2", "large-packets-lost", "MTU 1400.*1470 bytes"))])
def test_ip_in_ip(state, without, outage, tmp_path):
    items, states = load(state, tmp_path)
    as_ipip(tmp_path, items, without)
    if outage:
        check(items, states, tmp_path, *outage)
    else:
        assert alarms_of(audit_states(items, states, tmp_path)) == {}
