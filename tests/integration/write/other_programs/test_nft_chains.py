# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Single chains that are read over netlink have the texts that ``nft`` lists."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import Nft
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft_chains import read_chains
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.spelling import without_counts
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.drivers.shared_table import FOREIGN, nft, run

DNAT, SNAT = "{ip} daddr {a} counter dnat to {b}", "{ip} daddr {a} {ip} saddr {b} counter snat to {a} fully-random"
#: Rules that are recognised, and some that differ from them in one detail.
RULES = [
    DNAT, SNAT, f'{DNAT} comment "cali:a_-; x"', f'{DNAT} comment "\u00e4"', f"{DNAT} persistent", f"{DNAT} random",
    DNAT.replace("daddr", "saddr"), DNAT.replace("daddr", "daddr !="), DNAT.replace("{a}", "{a}/24"),
    DNAT.replace("counter", "counter packets 238 bytes 61166"), DNAT.replace("counter ", ""),
    DNAT.replace("dnat", "snat"), DNAT.replace("to {b}", "to {b}-{a}"), f"meta l4proto tcp {DNAT}",
    SNAT.replace(" fully-random", ""), SNAT.replace("fully-", ""), "counter jump other-1", "counter goto other-1",
    "jump other-1", "{ip} daddr {a} counter jump other-1", "counter counter jump other-1", "counter", "counter return"]


@pytest.mark.parametrize("values", [{"ip": "ip", "a": "238.10.0.1", "b": "10.0.0.238"},
                                    {"ip": "ip6", "a": "fd00:0:0:ee::a", "b": "2001:db8::"}], ids=["ipv4", "ipv6"])
def test_texts_are_those_of_nft(nft_node, values):
    family = values["ip"]
    chains = "".join(f"chain c{number} {{\n{rule.format(**values)}\n}}\n" for number, rule in enumerate(RULES))
    nft(nft_node, f"table {family} t {{\nchain other-1 {{\n}}\n{chains}"
                  "chain local-out { type nat hook output priority -101; policy drop; }\n"
                  "chain last-out { type nat hook postrouting priority 110; }\n}")

    def texts(table):
        return {name: (list(chain.declaration), without_counts(chain.rules)) for name, chain in table.chains.items()}

    def compare():
        listed = parse_table(Nft().list_table(family, "t"))
        assert texts(read_chains(family, "t", [*listed.chains, "missing"], Nft().list_table)) == texts(listed)

    nft_node.run_inside(compare)


@pytest.mark.slow
def test_a_run_without_changes_does_not_list_the_policies(nft_node, shims):
    nft(nft_node, FOREIGN)
    nft(nft_node, "add chain ip calico filter-cali-INPUT")
    run(nft_node, floating_ip)
    shims.add("nft", 'echo "$*" >>$HERE/calls; exec $REAL "$@"')
    assert not run(nft_node, floating_ip, environment=shims.environment)["changed"]
    assert [call for call in shims.log("calls") if not call.startswith("list chain ")] == []
    assert not any("fip" in call for call in shims.log("calls"))
