# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of the ways in, in the files of an audit."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.exposed_port import ExposedPort
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import ClusterAddresses
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.table import Exposure
from ansible_collections.metal.nodenet.plugins.module_utils.exposure.text import address_text, networks_of, port_text
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import subtract, union
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.write import write_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import audit_data, merge_audits
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_markdown import format_audit_markdown
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.exposure import way_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.page import audit_page
from support.samples.builders import service

EVERYBODY, OFFICE, ABOUT = ["0.0.0.0/0"], ["198.51.100.0/24"], {"created": "2026-01-01T00:00:00Z", "source": "file"}


def ports_of(number, program="sshd"):
    own = [("ipv4", f"192.0.2.{number}"), ("ipv4", f"10.0.0.{number}"), ("ipv6", f"2001:db8::{number}")]
    return [*(ExposedPort(family, address, True, "22/tcp", "listener", program,
                          ["::/0"] if ":" in address else EVERYBODY)
              for family, address in own),
            *(ExposedPort(*pair, True, "30080/tcp", "node-port", "Service shop/web", OFFICE) for pair in own[:2]),
            *([ExposedPort(*own[1], True, "2379/tcp", "listener", "etcd", [])] if number == 1 else []),
            ExposedPort("ipv4", "203.0.113.80", False, "443/tcp", "external", "Service shop/web", EVERYBODY),
            ExposedPort("ipv4", "203.0.113.9", False, "53/udp", "external", "", EVERYBODY if number < 3 else None,
                        doubt="" if number < 3 else "a reason"),
            ExposedPort("ipv4", "cluster IPs and pods", False, "any", "routed", "", ["192.0.2.0/24"])]


def audit_of(numbers, program="sshd"):
    """node4 has returned no table."""
    return Audit({f"node{number}": HostFindings("", ()) for number in numbers}, {},
                 {f"node{number}": ports_of(number, program) for number in numbers if number != 4})


def test_equal_rows_of_hosts_are_merged():
    assert way_lines(audit_of([1, 2, 3, 4])) == [
        ("node[1-3]", "22/tcp", "sshd", "everybody"),
        ("10.0.0.1 on node1", "2379/tcp", "etcd", "only the cluster"),
        ("node[1-3] (IPv4)", "30080/tcp", "Service shop/web", "198.51.100.0/24"),
        ("203.0.113.9 on node3", "53/udp", "a Service", "unknown: a reason"),
        ("203.0.113.9 on node[1-2]", "53/udp", "a Service", "everybody"),
        ("203.0.113.80", "443/tcp", "Service shop/web", "everybody"),
        ("node[1-3]", "any", "cluster IPs and pods, for a neighbour with its own route", "192.0.2.0/24"),
        ("node4", "any", "other ways in", "unknown: the audit has no table of this node")]


def test_a_merge_keeps_the_rows_and_takes_those_of_an_older_format_for_unknown(tmp_path):
    older = {**audit_data(audit_of([4]), ABOUT), "verify_format": 6}
    del older["exposure"]
    for name, data in zip("abc", (audit_data(audit_of([1, 2]), ABOUT), audit_data(audit_of([3]), ABOUT), older)):
        (tmp_path / name).write_text(json.dumps(data))
    merged = merge_audits([str(tmp_path / name) for name in "abc"], ["node1", "node2", "node3", "node4"])[0]
    rows = json.loads(json.dumps(audit_data(merged, ABOUT)["exposure"]))
    assert rows == json.loads(json.dumps(audit_data(audit_of([1, 2, 3, 4]), ABOUT)["exposure"]))
    assert [row["open_to"] for row in rows if row["host"] == "node4"] == [None]


def test_the_name_of_a_program_stays_text(tmp_path):
    audit = audit_of([1], "<b>a|b\n\x1b")
    write_page(audit_page(audit, [], {}), tmp_path, "verify.html")
    page, markdown = (tmp_path / "verify.html").read_text(), format_audit_markdown(audit, {}, [])
    assert "<td>&lt;b&gt;a|b" in page and "\x1b" not in page + markdown
    [line] = (line for line in markdown.splitlines() if "22/tcp" in line)
    assert line.startswith("| node1 | 22/tcp | `<b>a\\|b") and line.endswith("` | everybody |")


@pytest.mark.parametrize("allowed", [EVERYBODY, ["192.0.2.0/24"], ["192.0.2.10/32", "192.0.2.13/32"], ["10.0.0.0/8"]])
def test_networks_are_not_cut_by_the_nodes_and_pods_in_them(allowed):
    inside = union(map(network_ranges, ["192.0.2.11", "192.0.2.12", "10.244.0.0/16", "0.0.0.0/8", "224.0.0.0/3"]))
    open_to = subtract(union(map(network_ranges, allowed)), inside)
    assert networks_of("ipv4", open_to, subtract((0, 1 << 32), inside)) == allowed


def test_saved_rules_without_routes_give_only_unknown_rows(tmp_path):
    (tmp_path / "node.ipv4").write_text("*nat\n:PREROUTING ACCEPT [0:0]\nCOMMIT\n")
    rows = Exposure(SavedState(str(tmp_path / "node")), "ipv4", ClusterAddresses(), {},
                    [service(lb=["203.0.113.80"])]).rows()
    assert [(address_text(row), port_text(row), row.open_to) for row in rows] == [
        ("203.0.113.80", "80/tcp", None), ("any", "any", None)]
