# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where Felix has IPv6 switched off, the Calico modules write nothing in IPv6, also after Felix has stopped."""

from __future__ import annotations

from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, floating_ip, service_loop_block
from support.drivers.calico import FLOATING, MODULES, changed
from support.fakes.programs import running
from support.harness.node import Node

IPV4_INPUT: dict[ModuleType, dict[str, Any]] = {**MODULES, service_loop_block: {"cidrs": ["10.96.0.0/12"]}}
IPV6_MAPPING = {"external": "2001:db8:3::2", "internal": "2001:db8:2::2"}
DATAPLANES = ["iptables", pytest.param("nftables", marks=pytest.mark.slow)]


def leave_chains_of_felix(node: Node, dataplane: str, family: str) -> None:
    if dataplane == "iptables":
        node.iptables("-N", "cali-INPUT", family=family)
    else:
        node.exec("nft", "-f", "-", text=f"table {'ip' if family == 'ipv4' else 'ip6'} calico {{\n"
                                         "chain filter-cali-INPUT {\n}\n}\n")


def in_ipv6(node: Node) -> str:
    text = node.save("ipv6") + node.exec("ipset", "list", "-name") + node.exec("nft", "list", "ruleset", "ip6")
    return "\n".join(line for line in text.splitlines() if "cali" in line and "cali40" not in line)


@pytest.mark.parametrize("dataplane", DATAPLANES)
def test_felix_has_left_chains_only_in_ipv4(nft_node: Node, dataplane: str) -> None:
    leave_chains_of_felix(nft_node, dataplane, "ipv4")
    for module, arguments in IPV4_INPUT.items():
        assert changed(nft_node, module=module, **arguments, dataplane=dataplane, takeover=True)
    assert in_ipv6(nft_node) == ""


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", DATAPLANES)
def test_felix_has_left_chains_in_both_families(nft_node: Node, dataplane: str) -> None:
    for family in ("ipv4", "ipv6"):
        leave_chains_of_felix(nft_node, dataplane, family)
    assert changed(nft_node, module=floating_ip, **FLOATING, dataplane=dataplane, takeover=True)
    assert "cali-fip-dnat" in in_ipv6(nft_node)


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", DATAPLANES)
def test_an_ipv6_entry_of_a_task_is_written_and_removed(nft_node: Node, dataplane: str) -> None:
    leave_chains_of_felix(nft_node, dataplane, "ipv4")
    options: dict[str, Any] = {"dataplane": dataplane, "takeover": True}
    nft_node.four_ways(module=floating_ip, mappings=[IPV6_MAPPING], **options)
    assert IPV6_MAPPING["external"] in nft_node.save("ipv6") + nft_node.exec("nft", "list", "ruleset")
    assert changed(nft_node, module=calico_host_ips, **options)
    assert "this-host" not in in_ipv6(nft_node)
    nft_node.four_ways(module=floating_ip, **FLOATING, **options)
    assert IPV6_MAPPING["external"] not in nft_node.save("ipv6") + nft_node.exec("nft", "list", "ruleset")


@pytest.mark.slow
@pytest.mark.parametrize("source", ["chains", "environment"])
def test_it_is_still_known_after_a_reboot(nft_node: Node, tmp_path: Path, source: str) -> None:
    options: dict[str, Any] = {"module": floating_ip, **FLOATING, "remember": True, "takeover": True,
                               "state_dir": str(tmp_path / "state")}
    if source == "chains":
        leave_chains_of_felix(nft_node, "iptables", "ipv4")
        assert changed(nft_node, **options)
    else:
        with running("calico-node", nft_node, tmp_path, {"FELIX_IPV6SUPPORT": "false"}):
            assert changed(nft_node, **options)
    nft_node.close()
    nft_node.open()
    assert nft_node.module(**options)["detected"]["families"] == {"value": ["ipv4"],
                                                                  "source": "last-applied configuration"}
    assert not changed(nft_node, **options)
    assert in_ipv6(nft_node) == ""
