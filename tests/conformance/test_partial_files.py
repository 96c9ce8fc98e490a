# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recorded clusters, with files as bug reports have them: some are missing, damaged, or saved with other options."""

from __future__ import annotations

import gzip
import json
import re
import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.saves import find_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.states import saved_state
from fuzz.budget import sample
from support.drivers.explain import explain
from support.drivers.network_audits import alarms_of, audit_states
from support.samples.calico_clusters import NODES, STATES, assemble, truth_of, warnings_of

HEALTHY = [state for state in STATES if truth_of(state)["cause"].startswith("No outage")]
OPTIONAL = ("sysctl", "ip-link.json", "ip-rule.json", "ip-neigh.json", "bridge-fdb.json", "ip-addr*", "ipset-save",
            "nft.gz", "ip6tables-save", "iptables-legacy-save")


def audited(items, folder, nodes=NODES):
    return audit_states(items, {name: saved_state(find_node(str(folder), name)) for name in nodes}, folder)


def texts(report):
    return " ".join(finding.evidence for finding in report.hosts["node1"].findings)


def answer(items, folder):
    return explain(items, lambda name: saved_state(find_node(str(folder), name)), "shop/cart-1", "10.96.0.81:80")


def as_bug_report(folder, node, also=()):
    """Keep only the rules, and what ``ip addr`` and ``ip route`` print without options."""
    links, routes = (json.loads((folder / f"{node}.ip-{name}.json").read_text()) for name in ("addresses", "route"))
    for pattern in ("ip-*", "ip6-*", "bridge-*", "sysctl", "wg-show"):
        for path in folder.glob(f"{node}.{pattern}"):
            if not path.name.endswith(also):
                path.unlink()
    (folder / f"{node}.ip-addr.json").write_text(json.dumps(
        [{key: value for key, value in link.items() if key not in ("promiscuity", "linkinfo")} for link in links]))
    (folder / f"{node}-routes.json").write_text(json.dumps(
        [route for route in routes if route.get("table", "main") == "main" and "pref" not in route], sort_keys=True))


def as_listing(folder, tables):
    """Replace the rules of node1 by the output of ``iptables -S``."""
    path, lines = folder / "node1.iptables-save", []
    for table in tables:
        text = re.search(rf"(?ms)^\*{table}\n(.*?)^COMMIT", path.read_text())[1]
        text = re.sub(r"(?m)^:(\S+) - .*", r"-N \1", text)
        lines += [f"$ sudo iptables -t {table} -S\n", re.sub(r"(?m)^:(\S+ \w+) .*", r"-P \1", text)]
    path.write_text("".join(lines))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("nodes", [NODES[1:2], NODES], ids=["one", "all"])
@pytest.mark.parametrize("state", [HEALTHY[0], *sample(HEALTHY[1:], 3)])
def test_few_files_give_no_false_alarm_and_no_yes(state, nodes, tmp_path):
    items = assemble(state, tmp_path)
    for node in nodes:
        as_bug_report(tmp_path, node)
    alarms = alarms_of(audited(items, tmp_path))
    assert {code for _host, code in alarms} - warnings_of(state) - {"rule-in-front"} == {"warning"}, alarms
    assert "checked only in part" in alarms["node2", "warning"].evidence
    assert answer(items, tmp_path).word == "unknown"


@pytest.mark.slow
@pytest.mark.parametrize(("state", "node", "code", "also"), [
    ("o08-no-route-to-block", "node1", "no-peer-route", ()), ("i07-no-bird-routes", "node2", "no-peer-route", ()),
    ("o09-no-fdb-entry", "node1", "tunnel-entry", ("neigh.json", "fdb.json")),
    ("w03-wrong-allowed-ips", "node2", "allowed-ips", ("wg-show",)), ("i01-protocol-4-dropped", "node2", "blocked", ()),
    ("i02-tunl0-down", "node2", "link-down", ())])
def test_few_files_show_their_outage(state, node, code, also, tmp_path):
    items = assemble(state, tmp_path)
    as_bug_report(tmp_path, node, also)
    assert (node, code) in alarms_of(audited(items, tmp_path))


@pytest.mark.seeded(cases=8)
@pytest.mark.slow
@pytest.mark.parametrize("suffix", [*OPTIONAL, "iptables-save"])
@pytest.mark.parametrize("state", ["o08-no-route-to-block", "healthy"])
def test_a_damaged_file_is_named_and_neither_hides_nor_invents_an_outage(state, suffix, tmp_path):
    items = assemble(state, tmp_path)
    paths = list(tmp_path.glob(f"node1.{suffix}"))
    for path in paths:
        path.write_text("Operation not permitted\n")
    report = audited(items, tmp_path, ["node1"])
    assert paths and all(re.search(rf"{path} .* on the node: .* > node1", texts(report)) for path in paths)
    broken = {finding.code for finding in report.hosts["node1"].findings if finding.severity == "broken"}
    assert broken == (set() if state == "healthy" else {"no-peer-route"}), texts(report)
    assert report.hosts["node1"].verdict in (["ok", "broken"] if suffix in OPTIONAL else ["failed"])


@pytest.mark.parametrize(("state", "codes"), [("healthy", set()), ("o08-no-route-to-block", {"no-peer-route"})])
def test_rules_that_were_not_read_are_not_missed(state, codes, tmp_path):
    items = assemble(state, tmp_path)
    for path in (*tmp_path.glob("node1.*-save"), tmp_path / "node1.nft.gz"):
        path.unlink()
    report = audited(items, tmp_path, ["node1"])
    assert {code for _host, code in alarms_of(report)} == {"error", *codes}, texts(report)


@pytest.mark.seeded(cases=4)
@pytest.mark.slow
@pytest.mark.parametrize("has_nft", [False, True])
@pytest.mark.parametrize(("tables", "deleted", "verdict"), [
    (["nat", "filter"], False, "ok"), (["filter", "nat"], True, "differs"), (["nat"], False, "not compared"),
    (["filter"], False, "not compared")], ids=str)
def test_a_listing_of_some_tables(tables, deleted, verdict, has_nft, tmp_path):
    items = assemble("healthy", tmp_path)
    as_listing(tmp_path, tables)
    path = tmp_path / "node1.iptables-save"
    if deleted:
        path.write_text(re.sub(r"(?m)^-A KUBE-SEP-.*-j KUBE-MARK-MASQ\n", "", path.read_text(), count=1))
    if not has_nft:
        (tmp_path / "node1.nft.gz").unlink()
    report = audited(items, tmp_path, ["node1"])
    assert report.hosts["node1"].verdict.replace("_", " ").replace("-", " ") == verdict, texts(report)
    assert re.search(r"node1.iptables-save has rules without the table .*mangle and raw", texts(report))
    assert answer(items, tmp_path).word == "unknown"


@pytest.mark.slow
@pytest.mark.parametrize("options", ["-j -n", "-S", "-j -S", "-t", "-j -t"])
def test_options_of_nft(options, tmp_path):
    items = assemble("healthy-nftables", tmp_path)
    path = tmp_path / "node1.nft.gz"
    text = gzip.decompress(path.read_bytes()).decode()
    text = re.sub(r"(?ms)^table ip6? (filter|nat|mangle|raw) \{.*?^\}\n", "", text)
    path.write_bytes(subprocess.check_output(["unshare", "-n", "sh", "-ec", f"nft -f -; nft {options} list ruleset"],
                                             input=text.encode()))
    report = audited(items, tmp_path, ["node1"])
    codes = {code for _host, code in alarms_of(report)}
    assert codes == ({"not-compared"} if "-t" in options else set()), texts(report)
    assert ("like the output of nft -t" in texts(report)) == ("-t" in options)
