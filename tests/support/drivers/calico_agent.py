# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Calico modules in nftables under a node agent, alone or in the tables that a real Felix has written."""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType
from typing import Any

from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)

from support.drivers.calico import MODULES, everything
from support.harness.agent import Agent
from support.harness.debian_tools import nft_of_image
from support.harness.node import Node
from support.readers.calico_nftables import Blocks, blocks, foreign_part
from support.samples.guarded import OTHER_FLOATING, OTHER_MASQ, run

RECORDING = Path(__file__).resolve().parents[2] / "conformance/felix/nftables/c10-floating-ips"
#: Other arguments than those in ``MODULES``, for each module.
CHANGED: dict[ModuleType, dict[str, Any]] = {
    calico_masq: OTHER_MASQ, floating_ip: OTHER_FLOATING, service_loop_block: {"cidrs": ["10.112.0.0/12"]},
    calico_host_ips: {"addresses": [{"address": "192.0.2.77", "interface": "eth0"}]}}


def load_felix(one: Node) -> None:
    """Give a node the recorded tables."""
    one.exec(nft_of_image(), "-f", str(RECORDING / "3.32.1.nft"))


def recorded_objects(name: str = "cluster.json") -> list[dict[str, Any]]:
    """Return the objects from which Felix has computed these tables."""
    items: list[dict[str, Any]] = json.loads((RECORDING / name).read_text())["items"]
    return items


def foreign_blocks(one: Node) -> Blocks:
    """Return what no module owns, with handles. A rule that is written again gets another one."""
    return foreign_part(blocks(one, "--handle"))


def both_dataplanes(one: Node) -> dict[str, Any]:
    """Return the rules and sets of iptables, the content of the tables ``calico``, and which of them exist."""
    tables = sorted(line for line in one.exec("nft", "list", "tables").splitlines() if line.endswith(" calico"))
    return {**everything(one), "tables": tables, "nftables": blocks(one)}


def apply(agent: Agent, dataplane: str = "nftables", guard: str | None = None, changed: bool = False,
          modules: Iterable[ModuleType] = tuple(MODULES), **options: Any) -> None:
    """Run modules with the arguments in ``MODULES`` or ``CHANGED``."""
    for module in modules:
        run(agent, module, guard, dataplane=dataplane, **(CHANGED if changed else MODULES)[module], **options)
