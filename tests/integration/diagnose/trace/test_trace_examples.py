# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""data/trace_examples.md shows what the command prints in these cases."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from support.harness.agent import Agent
from support.harness.node import Node
from support.samples.builders import endpoint, endpoint_slice, service

PAGE = (Path(__file__).parents[2] / "data/trace_examples.md").read_text(encoding="utf-8")
EXAMPLES = [example.splitlines() for example in re.findall(r"```\n\$ nodenet\.pyz (trace .*?)\n```", PAGE, re.DOTALL)]
pytestmark = pytest.mark.usefixtures("routing")


def apply(one: Node, item: dict[str, Any], *pods: Any, cidr: str = "10.244.0.0/16", **options: Any) -> None:
    result = one.module(backend="nft", services=[item], endpoint_slices=[endpoint_slice(*pods or ["10.244.1.5"])],
                        detect_local={"cidrs": [cidr]}, **{"node_name": "node-1", "layout": "1.36", **options})
    assert not result.get("failed"), result["msg"]


def source_range(one: Node) -> None:
    apply(one, service(lb=["203.0.113.10"], loadBalancerSourceRanges=["198.51.100.0/24"]))


def no_local_endpoint(one: Node) -> None:
    ports = [{"name": "http", "port": 80, "nodePort": 30080}]
    apply(one, service(type="NodePort", externalTrafficPolicy="Local", ports=ports),
          endpoint("10.244.2.5", node="node-2"))


def hairpin(one: Node) -> None:
    apply(one, service())
    one.iptables("-t", "nat", "-D", "KUBE-POSTROUTING", "3")


def wide_cidr(one: Node) -> None:
    apply(one, service(), cidr="10.0.0.0/8")


def other_program(one: Node) -> None:
    apply(one, service())
    one.iptables("-N", "DOCKER-USER")
    one.iptables("-A", "DOCKER-USER", "-d", "10.244.0.0/16", "!", "-i", "docker0", "-j", "DROP")
    one.iptables("-I", "FORWARD", "-j", "DOCKER-USER")


def nftables_mode(one: Node) -> None:
    apply(one, service(), mode="nftables", layout="1.37")


CASES = [source_range, no_local_endpoint, hairpin, wide_cidr, other_program, nftables_mode]


@pytest.mark.slow
@pytest.mark.parametrize(("prepare", "example"), list(zip(CASES, EXAMPLES, strict=True)),
                         ids=lambda one: getattr(one, "__name__", ""))
def test_the_page_shows_what_the_command_prints(nft_agent: Agent, prepare: Callable[[Node], None],
                                                example: list[str]) -> None:
    prepare(nft_agent.node)
    command, *expected = example
    printed = iter(nft_agent.run(*command.split()).stdout.splitlines())
    for line in expected:
        # Each line of the page is below the one before it.
        assert line == "…" or line in printed, line


def test_the_manual_shows_tested_examples():
    manual = (Path(__file__).parents[4] / "docs/audit.md").read_text(encoding="utf-8")
    assert [block in PAGE for block in manual.split("```") if "$ nodenet.pyz" in block] == [True]
