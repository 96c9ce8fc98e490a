# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A module changes only its part of the tables ``calico``, in one transaction, and repairs it."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from support.drivers.calico import remove_link_local_addresses
from support.drivers.shared_table import (
    ARGUMENTS,
    FOREIGN,
    MAPPINGS,
    attempt,
    content,
    generation,
    handle_of,
    listing,
    nft,
    rules,
    run,
)

SET = "ip calico cali40masq-ipam-pools"
TO_OUTGOING = "jump nat-cali-nat-outgoing"


@pytest.mark.slow
def test_foreign_content_keeps_its_handles_and_counters(nft_node):
    nft(nft_node, FOREIGN)
    before = listing(nft_node).splitlines()
    for state in ("present", "absent"):
        for module in (calico_masq, floating_ip, service_loop_block):
            count = generation(nft_node)
            assert run(nft_node, module, state=state)["changed"]
            assert generation(nft_node) == count + 1
            assert set(before) <= set(listing(nft_node).splitlines())
        if state == "present":
            assert rules(nft_node, "nat-cali-POSTROUTING") == [
                "jump nat-cali-fip-snat", TO_OUTGOING, 'oifname "vxlan.calico" masquerade']
            assert rules(nft_node, "nat-POSTROUTING")[-1] == "jump nat-cali-POSTROUTING"
            assert rules(nft_node, "filter-FORWARD")[0] == "jump filter-cali-FORWARD"
            assert rules(nft_node, "filter-cali-FORWARD")[-1] == "jump filter-cali-cidr-block"
    # The foreign rules in the shared chains still need the jumps.
    assert [line for line in listing(nft_node).splitlines() if " jump " not in line] == before


@pytest.mark.slow
def test_the_order_of_modules_does_not_matter_and_the_last_one_removes_the_tables(nft_node):
    remove_link_local_addresses(nft_node)
    states = []
    for modules in (list(ARGUMENTS), list(ARGUMENTS)[::-1]):
        for module in modules:
            nft_node.four_ways(lambda: listing(nft_node), module=module, dataplane="nftables", **ARGUMENTS[module])
        states.append(content(nft_node))
        for module in modules:
            assert run(nft_node, module, state="absent")["changed"]
        assert listing(nft_node) == ""
    assert states[0] == states[1]


@pytest.mark.parametrize("foreign", [
    "add counter ip calico seen", 'add ct helper ip calico ftp { type "ftp" protocol tcp; }',
    "add chain ip calico nat-POSTROUTING { type nat hook postrouting priority 110; policy drop; }"])
@pytest.mark.slow
def test_any_foreign_content_keeps_the_table(nft_node, foreign):
    nft(nft_node, f"add table ip calico\n{foreign}")
    before = listing(nft_node)
    run(nft_node, calico_masq)
    run(nft_node, calico_masq, state="absent")
    assert listing(nft_node) == before


def _new_base(declaration):
    return (f"delete chain ip calico nat-POSTROUTING\nadd chain ip calico nat-POSTROUTING {declaration}\n"
            "add rule ip calico nat-POSTROUTING counter jump nat-cali-POSTROUTING "
            'comment "cali:z057H0Z77Fcko47w;"')


def _new_set(declaration):
    return f"flush chain ip calico nat-cali-nat-outgoing\ndelete set {SET}\nadd set {SET} {{ {declaration} }}"


DAMAGES = {
    "element": (f"delete element {SET} {{ 10.244.0.0/16 }}", "cali40masq-ipam-pools"),
    "wider element": (f"flush set {SET}\nadd element {SET} {{ 10.0.0.0/8 }}", "cali40masq-ipam-pools"),
    "narrower elements": (f"flush set {SET}\nadd element {SET} {{ 10.244.0.0/24, 10.244.1.0-10.244.1.77 }}",
                          "cali40masq-ipam-pools"),
    "set flags": (_new_set("type ipv4_addr;"), "cali40masq-ipam-pools"),
    "set type": (_new_set("type ipv4_addr : verdict;").replace("add set", "add map"), "cali40masq-ipam-pools"),
    "extra rule": ("insert rule ip calico nat-cali-nat-outgoing accept", "nat-cali-nat-outgoing"),
    "flag": ("flush chain ip calico nat-cali-nat-outgoing\nadd rule ip calico nat-cali-nat-outgoing ip saddr "
             "@cali40masq-ipam-pools ip daddr != @cali40network-ip-pools counter masquerade random",
             "nat-cali-nat-outgoing"),
    "shared chain": ("flush chain ip calico nat-cali-POSTROUTING", "nat-cali-POSTROUTING"),
    "rule twice": (f"add rule ip calico nat-cali-POSTROUTING counter {TO_OUTGOING}", "nat-cali-POSTROUTING"),
    "jump": ("flush chain ip6 calico nat-POSTROUTING", "nat-POSTROUTING"),
    "jump twice": ("insert rule ip calico nat-POSTROUTING jump nat-cali-POSTROUTING", "nat-POSTROUTING"),
    "priority": (_new_base("{ type nat hook postrouting priority 100; }"), "nat-POSTROUTING"),
    "no hook": (_new_base(""), "nat-POSTROUTING"),
    "dormant": ("add table ip calico { flags dormant; }", "flags dormant"),
    "dormant without base chain": ("delete chain ip calico nat-POSTROUTING\0add table ip calico { flags dormant; }",
                                   "nat-POSTROUTING"),
    "flush": ("flush table ip calico", "nat-cali-nat-outgoing"),
}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.slow
def test_damage_is_found_and_repaired_and_a_failed_repair_is_undone(nft_node, shims, damage):
    scripts, name = DAMAGES[damage]
    run(nft_node, calico_masq)
    healthy = content(nft_node)
    for script in scripts.split("\0"):
        nft(nft_node, script)
    damaged = content(nft_node)
    differences = run(nft_node, calico_masq, check=True)["differences"]
    assert any(name in kind["names"] for kind in differences.values())
    _fail_after_first_write(shims)
    failed = attempt(nft_node, calico_masq, environment=shims.environment)
    assert failed["rolled_back"], failed["msg"]
    assert content(nft_node) == damaged
    assert run(nft_node, calico_masq)["changed"]
    assert content(nft_node) == healthy


def _fail_after_first_write(shims):
    """Let the read fail that verifies it."""
    shims.add("nft", 'if [ "$1" = -f ]; then touch $HERE/written\n'
                     'elif [ -e $HERE/written ] && mkdir $HERE/failed 2>/dev/null; then exit 1; fi\nexec $REAL "$@"')


@pytest.mark.parametrize(("state", "foreign"), [("present", ""), ("present", FOREIGN), ("absent", ""),
                                                ("absent", FOREIGN)], ids=["first", "beside", "last", "from"])
@pytest.mark.slow
def test_a_failed_run_leaves_everything_as_it_was(nft_node, shims, state, foreign):
    if foreign:
        nft(nft_node, foreign)
        run(nft_node, calico_masq)
    if state == "absent":
        run(nft_node, floating_ip)
    before, counted = content(nft_node), [line for line in listing(nft_node).splitlines() if "packets 7" in line]
    _fail_after_first_write(shims)
    result = attempt(nft_node, floating_ip, state=state, environment=shims.environment)
    assert (result["rolled_back"], result["applied_tables"]) == (True, ["ipv4 calico", "ipv6 calico"])
    assert content(nft_node) == before
    assert set(counted) <= set(listing(nft_node).splitlines())


@pytest.mark.slow
def test_a_write_without_effect_fails_the_run(nft_node, shims):
    shims.add("nft", '[ "$1" = -f ] || exec $REAL "$@"')
    assert "differ from the plan" in attempt(nft_node, calico_masq, environment=shims.environment)["msg"]


@pytest.mark.parametrize(("damage", "message"), [
    (_new_base("{ type nat hook postrouting priority 100; }") + "\nadd rule ip calico nat-POSTROUTING accept",
     "chain nat-POSTROUTING has type nat hook postrouting priority 100 instead of"),
    (_new_set("type ipv4_addr;") + "\nadd chain ip calico other\nadd rule ip calico other ip saddr "
     "@cali40masq-ipam-pools drop", "while a foreign rule in chain other uses it")], ids=["hook", "set"])
@pytest.mark.slow
def test_a_repair_that_would_cost_foreign_rules_is_refused(nft_node, damage, message):
    run(nft_node, calico_masq)
    nft(nft_node, damage)
    before = listing(nft_node)
    assert message in attempt(nft_node, calico_masq)["msg"]
    assert listing(nft_node) == before


def test_what_foreign_rules_refer_to_stays(nft_node):
    run(nft_node, calico_masq)
    nft(nft_node, """table ip calico {
        chain other { ip saddr @cali40network-ip-pools drop comment "not @cali40masq-ipam-pools"; }
        map others { type ifname : verdict; elements = { "eth7" : jump nat-cali-nat-outgoing } }
    }""")
    warnings = " ".join(run(nft_node, calico_masq, state="absent")["warnings"])
    assert "set cali40network-ip-pools is no longer needed, but it is kept" in warnings
    assert "chain nat-cali-nat-outgoing is no longer needed. It is emptied" in warnings
    assert rules(nft_node, "nat-cali-nat-outgoing") == []
    assert "set cali40masq-ipam-pools" not in listing(nft_node)
    assert not run(nft_node, calico_masq, state="absent")["changed"]


@pytest.mark.slow
def test_a_chain_that_felix_fills_keeps_its_rules(nft_node):
    remove_link_local_addresses(nft_node)
    run(nft_node, calico_host_ips)
    nft(nft_node, 'insert rule ip calico filter-cali-set-endpoint-mark iifname "cali1" accept')
    assert not run(nft_node, calico_host_ips)["changed"]


def _write_after_read(shims, *scripts):
    """Let another program run the next script each time the run has read the table of IPv4."""
    for number, script in enumerate(scripts):
        (shims.folder / f"script{number}").write_text(script)
    shims.add("nft", '$REAL "$@"; code=$?\n[ "$*" = "list table ip calico" ] || exit $code\n'
                     "for file in $HERE/script*; do [ -e $file ] && $REAL -f $file && rm $file; break; done\n"
                     "exit $code")


@pytest.mark.slow
@pytest.mark.parametrize("earlier", [[], ["add table ip other"]], ids=["first read", "second read"])
def test_a_new_table_with_the_same_handles_loses_no_rule(nft_node, shims, earlier):
    nft(nft_node, FOREIGN)
    run(nft_node, calico_masq)
    ours = int(handle_of(nft_node, "nat-cali-POSTROUTING", TO_OUTGOING))
    foreign = [f"ip daddr 203.0.113.{number} return" for number in range(ours + 5)]
    # It has everything that the run deletes, so the kernel would accept the transaction.
    _write_after_read(shims, *earlier, "\n".join([
        "delete table ip calico", "table ip calico {", "chain nat-cali-nat-outgoing { return; }",
        *(f"set cali40{name} {{ type ipv4_addr; }}" for name in ("masq-ipam-pools", "network-ip-pools")),
        "chain nat-cali-POSTROUTING {", *foreign, "}", "}"]))
    assert run(nft_node, calico_masq, state="absent", environment=shims.environment)["changed"]
    assert rules(nft_node, "nat-cali-POSTROUTING") == foreign


def test_a_rule_that_has_taken_the_place_of_ours_stays(nft_node, shims):
    nft(nft_node, FOREIGN)
    run(nft_node, calico_masq)
    ours = handle_of(nft_node, "nat-cali-POSTROUTING", TO_OUTGOING)
    _write_after_read(shims, f"replace rule ip calico nat-cali-POSTROUTING handle {ours} return")
    run(nft_node, calico_masq, state="absent", environment=shims.environment)
    assert rules(nft_node, "nat-cali-POSTROUTING") == ["return", 'oifname "vxlan.calico" masquerade']


@pytest.mark.parametrize("script", ["add rule ip calico nat-cali-POSTROUTING return",
                                    "add rule ip calico nat-POSTROUTING return",
                                    "add chain ip calico new\nadd rule ip calico new return"])
@pytest.mark.slow
def test_new_foreign_content_is_not_removed_with_its_chain_or_table(nft_node, shims, script):
    run(nft_node, calico_masq)
    _write_after_read(shims, script)
    run(nft_node, calico_masq, state="absent", environment=shims.environment)
    assert "return" in listing(nft_node)
    assert "nat-outgoing" not in listing(nft_node)


@pytest.mark.slow
def test_a_rejected_transaction_is_planned_again(nft_node, shims):
    nft(nft_node, FOREIGN)
    run(nft_node, calico_masq)
    ours = handle_of(nft_node, "nat-cali-POSTROUTING", TO_OUTGOING)
    shims.add("nft", 'if [ "$1" = -f ] && mkdir $HERE/done 2>/dev/null; then '
                     f'$REAL delete rule ip calico nat-cali-POSTROUTING handle {ours}; fi\nexec $REAL "$@"')
    run(nft_node, calico_masq, state="absent", environment=shims.environment)
    assert "nat-outgoing" not in listing(nft_node)


@pytest.mark.slow
def test_the_hash_of_a_plan_depends_on_neither_handles_nor_counters(nft_node, shims):
    run(nft_node, floating_ip)
    change = {"mappings": MAPPINGS[1:]}
    planned = run(nft_node, floating_ip, check=True, **change)["plan_sha256"]
    saved = nft_node.exec("nft", "list", "ruleset").replace("packets 0 bytes 0", "packets 9 bytes 90")
    nft(nft_node, f"flush ruleset\n{FOREIGN}{saved}".replace("policy drop", "policy accept"))
    run(nft_node, floating_ip)
    assert run(nft_node, floating_ip, check=True, **change)["plan_sha256"] == planned
    _write_after_read(shims, "add rule ip calico nat-cali-fip-dnat return")
    result = attempt(nft_node, floating_ip, expect_plan=planned, environment=shims.environment, **change)
    assert "expect_plan: another program" in result["msg"]
    assert rules(nft_node, "nat-cali-fip-dnat") == ["ip daddr 198.51.100.10 dnat to 10.244.1.5", "return"]


@pytest.mark.slow
def test_diff_and_gathered_have_only_the_rules_of_the_module(nft_node):
    nft(nft_node, FOREIGN)
    result = run(nft_node, calico_masq)
    assert f"chain nat-cali-POSTROUTING: counter {TO_OUTGOING}" in result["diff"][0]["after"]
    assert "vxlan" not in str(result["diff"])
    gathered, rendered = (run(nft_node, calico_masq, state=state)[state] for state in ("gathered", "rendered"))
    for family in ("ipv4", "ipv6"):
        assert sorted(gathered[family]["calico"].splitlines()) == sorted(rendered[family]["calico"].splitlines())
