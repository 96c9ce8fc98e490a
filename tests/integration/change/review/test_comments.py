# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Comments of rules, and names of chains, objects and hosts, stay text."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import (
    chain_titles,
    port_hash,
    port_name_in,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.stale_flows import stale_flows
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import service_in
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import DiffEntry, Section
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.foreign_rules import takes_packets
from ansible_collections.metal.nodenet.plugins.module_utils.runs.module_exit import exit_with
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.module_changes import with_options
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from support.harness.node import node
from support.readers.markdown import MARKUP, markup_in, text_of
from support.samples.builders import endpoint_slice, service
from support.samples.reports import diff_fields, record

CLUSTER = {"layout": "1.37", "node_name": "node1", "families": ["ipv4"],
           "services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
EXTERNAL = f"KUBE-EXT-{port_hash('default/web:http', 'tcp')}"


@pytest.mark.parametrize("comment", ["ops/ticket-12", "see https://wiki.example/x", "allow 10.0.0.0/8", "tcp/8443",
                                     "like service-ULMVA6XW-default/web/tcp/http", "ops/x has no endpoints yet"])
def test_a_comment_with_a_slash_names_no_service(comment):
    for target in ("DROP", "DNAT --to-destination 10.0.0.1:80", "KUBE-MARK-MASQ", EXTERNAL):
        rule = f'-p tcp -m comment --comment "{comment}" -m tcp --dport 8443 -j {target}'
        assert (port_name_in(rule), service_in(rule)) == ("", "")
        assert comment not in str(chain_titles({"KUBE-SEP-A": [rule], "KUBE-SVC-A": [rule]}))
    assert service_in(f'ip daddr 10.0.0.1 drop comment "{comment}"') == ""
    assert service_in(f'comment "{comment}" : goto service-ULMVA6XW-shop/cart/tcp/') == "shop/cart"


def test_options_in_a_comment_are_not_those_of_the_rule():
    comment = '-m comment --comment "was -d 10.96.0.10/32 -p udp --dport 53 --to-destination 10.0.0.9:53 "'
    rule = f"{comment} -j KUBE-SEP-A"
    endpoint = "-p udp -m udp -j DNAT --to-destination 10.0.0.1:53"
    assert stale_flows({"nat": {"KUBE-SERVICES": [rule], "KUBE-SEP-A": [endpoint]}}, {}, "ipv4", [], {}) == []
    assert chain_titles({"KUBE-SEP-A": [f"{comment} -j RETURN", endpoint]}) == {"KUBE-SEP-A": "10.0.0.1:53"}
    assert takes_packets('-m comment --comment "unlike --ctstate ESTABLISHED rules" -j DROP')


def test_foreign_and_hand_edited_rules_in_a_plan(tmp_path):
    with node() as host:
        host.module(**CLUSTER)
        host.iptables("-t", "nat", "-I", "PREROUTING", "-m", "comment", "--comment", "ops/count")
        for port, comment in (("81", "ops/ticket-12"), ("82", "a\x1b[2J\n```\n# <b>/x")):
            host.iptables("-A", "KUBE-SERVICES", "-d", "10.96.0.99", "-p", "tcp", "-m", "comment", "--comment", comment,
                          "-m", "tcp", "--dport", port, "-j", "DROP")
        host.iptables("-t", "nat", "-A", "KUBE-MARK-MASQ", "-m", "comment", "--comment", "b\x1b[2J\n# <b>")
        arguments = {**CLUSTER, "endpoint_slices": [endpoint_slice("10.244.1.6")], "review": True}
        result = host.module(check=True, **arguments)
    assert {change["service"] for change in result["traffic"]["changes"]} == {"", "default/web:http"}
    assert {name for finding in result["findings"] if finding["code"] in ("changed", "left-over")
            for name in finding["subject"]} == {"default/web:http", "KUBE-SERVICES", "KUBE-MARK-MASQ"}
    record(tmp_path, "node1", **with_options("kube_nat_chains", arguments, result))
    fleet = read_fleet(tmp_path, ["node1"], {})
    markdown = format_markdown(fleet, {})
    for report in (markdown, render_page(plan_page(fleet, {})), "\n".join(format_table(fleet))):
        assert "\x1b" not in report
        assert "# <b>" not in report.replace(r"\n# <b>", "")
    assert r'--comment "a\x1b[2J\n```\n# <b>/x"' in markdown


@pytest.mark.parametrize("text", MARKUP)
def test_no_text_becomes_markup_in_the_plan(tmp_path, text):
    def markdown(name):
        host = name.replace("/", "")
        fields = dict.fromkeys(("text", "service", "protocol", "destination", "source"), name)
        traffic = {"count": 1, "effects": {"dropped": 1},
                   "changes": [{"effects": ["dropped"], "subject": name, "loss": True, **fields}]}
        record(tmp_path, host, changed=True, warnings=[name], traffic=traffic,
               option_changes=[{"name": "interface_filter", "before": name, "after": name}],
               **diff_fields(DiffEntry(name, [Section("", [], name.splitlines())])))
        fleet = read_fleet(tmp_path, [host, "lost"], {"lost": name})
        fleet.moved[name] = [host]
        return format_markdown(fleet, {"source": name})

    report = markdown(text)
    assert markup_in(report) == markup_in(markdown("plain"))
    assert all(line.isprintable() for line in report.split("\n"))
    if text.isprintable():
        assert f"interface_filter {text} → {text}" in text_of(report)


def test_the_error_of_a_module_has_no_escape_code():
    class Module:
        params = {}

        def fail_json(self, msg, **_result):
            raise SystemExit(msg)

    def fail():
        raise NetfilterError("chain KUBE-\x1b[2J\nis in use")

    with pytest.raises(SystemExit) as stop:
        exit_with(Module(), fail)
    assert stop.value.code == "chain KUBE-\\x1b[2J\nis in use"
