# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through kube-proxy's tables of nftables mode, and compares the rules that they match with a trace."""

from __future__ import annotations

import re
from collections.abc import Iterator
from random import Random
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table, table_text
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES
from conformance.cases import all_cases, cluster_for, nft_options_for
from support.generators.random_rules import POD_NETWORK, traffic_for
from support.packets.kernel_trace import Tracer
from support.packets.predicted import FAMILY_NAMES, differences, rule_set

#: A cluster with most kinds of services.
_RICHEST = "s08-load-balancer-ranges"


def _cases() -> Iterator[Any]:
    for case in sorted(all_cases(), key=lambda case: case.name != _RICHEST):
        for proxy_version in ("1.33", "1.37"):
            for version in FAMILY_NAMES:
                yield pytest.param(case, proxy_version, version, id=f"{case.name}-{proxy_version}-ipv{version}")


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize(("case", "proxy_version", "version"), list(_cases()))
def test_rules_that_packets_match(tracer: Tracer, case: Any, proxy_version: str, version: int) -> None:
    one, family = tracer.node, FAMILY_NAMES[version]
    table, _warnings = desired_table(cluster_for(case, proxy_version), nft_options_for(case, proxy_version), family)
    one.ip(f"-{version}", "route", "add", POD_NETWORK[version], "dev", "cali1")
    tracer.load(family, "")
    one.exec("nft", "-f", "-", text=table_text(NFT_FAMILIES[family], TABLE, table))
    table = parse_table(one.exec("nft", "list", "table", NFT_FAMILIES[family], TABLE))
    text = table_text(NFT_FAMILIES[family], TABLE, table)
    # The traffic is made from addresses and ports in the syntax of iptables.
    text += "".join(f" --dport {port}" for port in re.findall(r"(?:tcp|udp|sctp) \. (\d+)", text))
    text = re.sub(r"\S*-[A-Z2-7]{8}-\S*|comment \"[^\"]*\"", "", text)
    # A node also receives the broadcasts that it sends, and drops packets from such addresses.
    sent = [packet for packet in traffic_for(Random(version), version, text).packets(Random(version), 300)
            if not f"{packet.source} {packet.destination} ".count(".255 ")]
    if "update " in text:
        # The trace is that of clients without earlier connections.
        sent = list({packet.source: packet for packet in sent}.values())
    rules = rule_set(one, version)
    rules = rules.with_tables({**rules.tables, TABLE: table})
    found = differences(rules, sent, tracer.send(sent), out_interfaces=("eth1", "cali1"))
    assert not found, "\n".join(found)
