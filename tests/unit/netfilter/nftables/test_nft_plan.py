# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan for a table of nftables has only what differs, and its script has a valid order."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table, table_text
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftChain, NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import TablePlan, plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.script import BATCH, script, scripts
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.spelling import address_set, duration
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.summary import (
    count_table_changes,
    table_diff,
)
from support.harness.node import node

_TEXT = '''table ip test {
    comment "rules of a test"
    set clients {
        type ipv4_addr
        size 65535
        flags dynamic,timeout
        timeout 3h
        elements = { 192.0.2.1 timeout 3h expires 2h59m }
    }

    map services {
        type ipv4_addr . inet_proto . inet_service : verdict
        elements = { 10.96.0.1 . tcp . 80 comment "default/a, and more" : goto a/1,~10.96.0.2 . tcp . 80 : goto a/2 }
    }

    chain input {
        type filter hook input priority filter + 5; policy accept;
        ip saddr @clients accept
        ip saddr != { 10.0.0.0/8, 192.0.2.0/24 } drop
    }

    chain a/1 {
        accept
    }

    chain a/2 {
    }

}
'''.replace("    ", "\t").replace("~", "\n\t\t\t     ")


def _plan(current: str | None, desired: str | None) -> TablePlan:
    def parsed(text: str | None) -> NftTable | None:
        return None if text is None else parse_table(text)

    return plan_table(parsed(current), parsed(desired), lambda name: "/" in name)


def _script(current: str | None, desired: str | None) -> str:
    return script(_plan(current, desired), "ip", "test", lambda name: "/" in name)


def test_a_table_survives_parsing() -> None:
    table = parse_table(_TEXT)
    assert table.sets["services"].elements == {
        "10.96.0.1 . tcp . 80": 'comment "default/a, and more" : goto a/1', "10.96.0.2 . tcp . 80": ": goto a/2"}
    assert table_text("ip", "test", table) == _TEXT.replace("filter + 5", "5")


def test_incomplete_output_is_an_error() -> None:
    with pytest.raises(NetfilterError, match="incomplete"):
        parse_table(_TEXT[:-3])


@pytest.mark.parametrize(("old", "new"), [
    ("filter + 5", "5"),
    ("10.0.0.0/8, 192.0.2.0/24", "10.0.0.0/9, 10.128.0.0/9, 192.0.2.0/24"),
    ("192.0.2.1 timeout 3h expires 2h59m", "192.0.2.7 timeout 3h expires 1s"),
    ("default/a, and more", "default/b"),
    ('\tcomment "rules of a test"\n', ""),
    ("\tchain a/2 {\n\t}\n", ""),
])
def test_no_difference(old: str, new: str) -> None:
    assert old in _TEXT
    assert not _plan(_TEXT, _TEXT.replace(old, new))


def test_only_changed_elements_are_written() -> None:
    changed = _script(_TEXT, _TEXT.replace("10.96.0.2 . tcp . 80 : goto a/2", "10.96.0.2 . tcp . 80 : goto a/1"))
    assert changed.startswith("delete element ip test services { 10.96.0.2 . tcp . 80 }\n")
    assert "elements = { 10.96.0.2 . tcp . 80 : goto a/1 }" in changed
    assert "10.96.0.1 " not in changed
    assert "chain" not in changed


def test_a_chain_is_replaced_as_a_whole() -> None:
    changed = _script(_TEXT, _TEXT.replace("\t\taccept\n", "\t\tdrop\n"))
    assert changed == "flush chain ip test a/1\ntable ip test {\n\tchain a/1 {\n\t\tdrop\n\t}\n\n}\n"


def test_rules_are_removed_before_a_set_changes_its_type() -> None:
    lines = _script(_TEXT, _TEXT.replace("timeout 3h\n", "timeout 1h\n")).splitlines()
    assert lines[:2] == ["flush chain ip test input", "delete set ip test clients"]
    assert "\t\tip saddr @clients accept" in lines


def test_a_deleted_chain_of_a_map_loses_only_its_rules() -> None:
    changed = _script(_TEXT, _TEXT.replace("\tchain a/1 {\n\t\taccept\n\t}\n", ""))
    assert changed.startswith("flush chain ip test a/1\ntable ip test {")
    assert "delete chain" not in changed


def test_a_table_is_created_and_deleted() -> None:
    assert _script(None, _TEXT) == _TEXT.replace("filter + 5", "5")
    assert _script(_TEXT, None) == "delete table ip test\n"
    assert not _plan(None, None)


@pytest.mark.parametrize(("condition", "transactions"), [
    ("ip saddr { 192.0.2.1, 192.0.2.2 }", 5),
    # Only anonymous sets and maps slow the kernel down.
    ("ip saddr @clients", 1),
])
def test_many_new_chains_are_created_before_packets_reach_them(condition: str, transactions: int) -> None:
    names = [f"new-{number}/x" for number in range(2 * BATCH + 1)]
    chains = "".join(f"\tchain {name} {{\n\t\t{condition} accept\n\t}}\n" for name in names)
    elements = ", ".join(f"10.0.{number // 256}.{number % 256} : goto {name}" for number, name in enumerate(names))
    text = (f"table ip test {{\n\tset clients {{\n\t\ttype ipv4_addr\n\t\telements = {{ 192.0.2.1 }}\n\t}}\n"
            f"\tmap services {{\n\t\ttype ipv4_addr : verdict\n\t\telements = {{ {elements} }}\n\t}}\n{chains}"
            "\tchain other {\n\t\tdrop\n\t}\n"
            "\tchain input {\n\t\ttype filter hook input priority 0; policy accept;\n\t\tip daddr vmap @services\n"
            "\t}\n}\n")
    written = list(scripts(_plan(None, text), "ip", "test", lambda _name: False))
    assert len(written) == transactions
    assert not any("hook" in one or "elements" in one or "drop" in one for one in written[:-1])
    assert ("chain new-" in written[-1]) == (transactions == 1)
    with node() as one:
        for one_script in written:
            one.exec("nft", "-f", "-", text=one_script)
        assert not _plan(one.exec("nft", "list", "table", "ip", "test"), text)


def test_values_are_spelled_like_nft() -> None:
    assert duration(10800) == "3h"
    assert duration(86399) == "23h59m59s"
    assert address_set(["10.0.0.0/8"]) == "10.0.0.0/8"
    assert address_set(["203.0.113.6", "203.0.113.5", "192.0.2.0/25", "192.0.2.0/24"]) == (
        "{ 192.0.2.0/24, 203.0.113.5-203.0.113.6 }")
    assert address_set(["fd00::/64", "fd00::1"]) == "{ fd00::/64 }"


@pytest.mark.parametrize(("listed", "written"), [
    ("ip daddr 10.244.0.0/16 return", "ip daddr { 10.244.0.0/16 } return"),
    ("ip saddr != { 10.0.0.1, 10.0.0.2 } drop", "ip saddr != { 10.0.0.1-10.0.0.2 } drop"),
    ("tcp dport 80 drop", "tcp dport { 80 } drop"),
    ("meta l4proto 6 dnat to 10.0.0.1:80", "meta l4proto tcp dnat to 10.0.0.1:80"),
    ("dnat ip to numgen random mod 1 map { 0 : 10.0.0.1 . 80 }",
     "dnat ip addr . port to numgen random mod 1 map { 0 : 10.0.0.1 . 80 }"),
    ("reject", "reject with icmp port-unreachable"),
    ('iif "lo" return', 'iifname "lo" return'),
    ("counter packets 7 bytes 420 drop", "counter drop"),
    ('tcp dport 80 drop comment "cali:AAAAAAAAAAAAAAAA;"', 'tcp dport { 80 } drop comment "cali:BBBBBBBBBBBBBBBB;"')])
def test_a_diff_has_no_line_that_differs_only_in_spelling(listed: str, written: str) -> None:
    # Old kernels keep no comment of a chain.
    before = NftTable({}, {"a": NftChain((), [listed, 'accept comment "old"'])})
    after = NftTable({}, {"a": NftChain(['comment "a chain"'], ["notrack", written, 'accept comment "new"'])})
    plan = plan_table(before, after, lambda _name: False)
    old, new = map(set, table_diff(plan, "ipv4 test", lambda _text: "")[0].lines())
    assert old ^ new == {"chain a: notrack", 'chain a: accept comment "old"', 'chain a: accept comment "new"'}
    assert count_table_changes([plan])["rules"] == {"added": 1, "changed": 1, "removed": 0}
