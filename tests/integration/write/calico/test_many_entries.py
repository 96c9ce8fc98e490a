# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The work for the effects of entries does not grow with the square of their number. tests/bench measures its time."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects import floating_ips as effects
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import Rule
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.harness.node import node
from support.samples.many_entries import (
    add_bridge,
    add_ip_masq,
    blocked_ranges,
    floating_ips,
    floating_ips_with_own_ports,
    pools,
)

CASES = {"ranges": (service_loop_block, "cidrs", blocked_ranges),
         "floating IPs": (floating_ip, "mappings", floating_ips), "pools": (calico_masq, "pools", pools)}


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
@pytest.mark.parametrize("case", CASES)
def test_three_times_the_entries_need_about_three_times_the_comparisons(monkeypatch, tmp_path, case, dataplane):
    module, option, make_entries = CASES[case]
    run, counts = Rule.run, []
    for count in (40, 120):
        # The module runs in another process.
        with (tmp_path / str(count)).open("wb", buffering=0) as tally, node() as host:
            monkeypatch.setattr(Rule, "run", lambda rule, branch, file=tally: file.write(b".") and run(rule, branch))
            add_bridge(host)
            add_ip_masq(host, [mapping["internal"] for mapping in floating_ips(count)])
            result = host.module(module=module, dataplane=dataplane, families=["ipv4"], default_refusal={},
                                 **{option: make_entries(count)})
            counts.append(tally.tell())
        assert len(result["entry_effects"]) == count
        assert result["entry_effects"][0]["state"] in ("in_effect", "without_effect")
    assert 0 < counts[1] <= 3.6 * counts[0]


@pytest.mark.slow
def test_ports_that_no_rule_tells_apart_share_their_traces(monkeypatch, tmp_path):
    mappings = [{**mapping, "announce": False} for mapping in floating_ips_with_own_ports(40)]
    mappings[20]["ports"], mappings[21]["ports"] = ["5000-5009"], ["5010-5019"]
    graded_ways = effects.graded_ways
    with (tmp_path / "tally").open("wb", buffering=0) as tally, node() as host:
        monkeypatch.setattr(effects, "graded_ways",
                            lambda *arguments, **options: tally.write(b".") and graded_ways(*arguments, **options))
        add_bridge(host)
        host.exec("nft", "table ip site { set closed { type inet_service; elements = { 1010, 1020 }; }; chain a { "
                  "type filter hook forward priority 0; tcp dport @closed drop; tcp dport 5005-5100 drop; }; }")
        result = host.module(module=floating_ip, families=["ipv4"], mappings=mappings)
        assert 0 < tally.tell() < len(mappings)
    reasons = {effect["entry"]: effect["reason"] for effect in result["entry_effects"] if effect["reason"]}
    assert list(reasons) == [mappings[number]["external"] for number in (5, 10, 21)]
    first, second, _third = reasons.values()
    assert first.startswith("at port 1010/tcp") and second == first.replace("1010", "1020")


@pytest.mark.slow
def test_each_floating_ip_names_its_own_ports_that_another_rule_opens():
    mappings = [{**mapping, "announce": False, "internal": "10.244.0.2"} for mapping in floating_ips_with_own_ports(3)]
    with node() as host:
        add_bridge(host)
        host.exec("nft", "table ip site { chain a { type nat hook prerouting priority -150; "
                  "ip daddr 198.18.0.0/16 dnat to 10.244.0.2; }; }")
        result = host.module(module=floating_ip, families=["ipv4"], mappings=mappings)
    assert [effect["reason"].partition(" is open")[0] for effect in result["entry_effects"]] == [
        f"port 1-{port - 1},{port + 1}-65535/tcp" for port in (1000, 1002, 1004)]
