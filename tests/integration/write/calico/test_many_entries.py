# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The work for the effects of entries does not grow with the square of their number. tests/bench measures its time."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import Rule
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.harness.node import node
from support.samples.many_entries import add_bridge, add_ip_masq, blocked_ranges, floating_ips, pools

CASES = {"ranges": (service_loop_block, "cidrs", blocked_ranges),
         "floating IPs": (floating_ip, "mappings", floating_ips), "pools": (calico_masq, "pools", pools)}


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
