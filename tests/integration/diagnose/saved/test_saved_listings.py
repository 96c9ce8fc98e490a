# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each option with which the real tools print rules gives the same rules."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.packet_trace import trace_packet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import parse_save
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.ipsets import read_ipsets
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.iptables import read_iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.nftables import read_nftables
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from conformance.cases import all_cases
from support.drivers.traces import trace_state

TESTS = Path(__file__).parents[3]
CASES = [one for one in all_cases() if one.name.startswith("s") and "1.37" in one.versions]
TABLES = sorted([*TESTS.glob("conformance/cases/s*/*.nft.v?"), *TESTS.glob("integration/data/patch_releases/*.nft")])


@pytest.mark.slow
@pytest.mark.parametrize("family", ["ipv4", "ipv6"])
def test_listings_of_iptables(kube_node, family):
    assert CASES
    for case in CASES:
        kube_node.load(family, re.sub(r" -m nfacct --nfacct-name +\S+", "", case.dump("1.37", family).read_text()),
                       flush=True)
        expected = Dump(kube_node.save(family)).tables
        for options in (["-S"], ["-S", "-v"], ["-nvL"], ["-vnxL", "--line-numbers"]):
            text = "".join(kube_node.iptables("-t", table, *options, family=family) for table in expected)
            found = read_iptables(text, [])[0].tables
            for name, table in expected.items():
                assert found[name].policies == table.policies
                assert {chain: found[name].chains[chain] for chain in table.chains} == table.chains, options


def test_a_listed_match_that_is_unknown_decides_nothing(nft_node, tmp_path):
    nft_node.iptables("-A", "FORWARD", "-m", "length", "--length", "9", "-j", "DROP")
    (tmp_path / "n.iptables-save").write_text(nft_node.iptables("-nvL"))
    result = trace_packet({"saves": str(tmp_path / "n"), "destination": "10.0.0.1", "source": "10.0.0.2"})
    assert re.search("depends on .*length 9", " ".join(result["summary"])), result["summary"]
    assert "without the table nat" in " ".join(result["notes"])


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("options", [["-S", "-a"], ["-n", "-a"], ["-j"], ["-s"], ["-j", "-n"], ["-j", "-S"]])
def test_listings_of_the_tables_of_kube_proxy(nft_node, options):
    assert TABLES
    for path in TABLES:
        nft_node.exec("nft", "-f", "-", text=f"flush ruleset\n{path.read_text()}")
        found = read_nftables(nft_node.exec("nft", *options, "list", "ruleset"), [])
        assert found
        for name, text in found.items():
            plan = plan_table(parse_table(text), parse_table(nft_node.exec("nft", f"list table {name}")), bool)
            assert [*plan.chains, *plan.sets][:1] == [], path


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("path", sorted(TESTS.glob("integration/data/firewalls/*.nft")), ids=lambda path: path.stem)
def test_listings_of_firewalls_give_the_same_traces(nft_node, tmp_path, path):
    def verdicts(*options):
        (tmp_path / "n.nft").write_text(nft_node.exec("nft", *options, "list", "ruleset"))
        state = SavedState(str(tmp_path / "n"))
        return [sorted({end["result"] for end in trace_state(state, {
            "source": source, "destination": destination, "destination_port": port, "in_interface": "eth0",
            "out_interface": "cni0", "node_addresses": ["192.0.2.11"]})["ends"]})
            for source in ("192.0.2.50", "10.244.1.5") for destination in ("192.0.2.11", "10.244.2.5")
            for port in (22, 80, 30080)]

    nft_node.exec("nft", "-f", str(path))
    expected = verdicts()
    for options in (["-j"], ["-n", "-a"], ["-j", "-n"], ["-S"], ["-j", "-S"]):
        assert verdicts(*options) == expected, options


def test_an_allow_list_without_its_elements_decides_nothing(nft_node, tmp_path):
    nft_node.exec("nft", "-f", "-", text="table inet fw { set open { type inet_service; elements = { 80 }; }; chain c "
                  "{ type filter hook forward priority 0; policy drop; tcp dport @open accept; }; }")
    (tmp_path / "n.nft").write_text(nft_node.exec("nft", "-t", "list", "ruleset"))
    result = trace_packet({"saves": str(tmp_path / "n"), "destination": "10.0.0.1", "source": "10.0.0.2",
                           "destination_port": 80})
    assert re.search("depends on .*@open", " ".join(result["summary"])), result["summary"]


def test_listings_of_ipset(nft_node):
    nft_node.exec("ipset", "restore", text='create a hash:net comment\nadd a 10.0.0.0/8 comment "Name: b"\n'
                  "add a 10.1.0.0/16 nomatch\ncreate b hash:ip netmask 24\ncreate c list:set\nadd c a\n")
    assert read_ipsets(nft_node.exec("ipset", "list"), []) == parse_save(nft_node.exec("ipset", "save"))


def test_rules_of_iptables_as_nft_lists_them(nft_node, tmp_path):
    nft_node.iptables("-A", "FORWARD", "-p", "tcp", "-m", "comment", "--comment", "web", "--dport", "80", "-j", "DROP")
    (tmp_path / "n.nft").write_text(nft_node.exec("nft", "-a", "list", "ruleset"))
    assert trace_packet({"saves": str(tmp_path / "n"), "destination": "10.0.0.1", "source": "10.0.0.2",
                         "destination_port": 80})["summary"] == ["100 %: dropped"]
