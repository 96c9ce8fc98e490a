# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The name of the node, its address families and its processes."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

from ...netfilter.kernel.backend import node_families
from ...netfilter.kernel.programs import FELIX_PROGRAMS, PROXY_PROGRAMS, OtherProgram, running_programs
from ...netfilter.model import FAMILIES, IPV4, IPV6
from ..part import Part

HOSTNAME = Part("hostname", "host name", read=lambda _node: os.uname().nodename.strip().lower(), from_json=str,
                unknown="")
ENABLED_FAMILIES: Part[Sequence[str]] = Part(
    "families", "address families", read=lambda _node: node_families(False), from_json=tuple, unknown=FAMILIES)
ALL_FAMILIES: Part[Sequence[str]] = Part(
    "all families", "address families", read=lambda _node: node_families(True), from_json=tuple, unknown=FAMILIES)
PROGRAMS = Part("programs", "processes", read=lambda _node: running_programs((*PROXY_PROGRAMS, *FELIX_PROGRAMS)),
                from_json=lambda programs: [OtherProgram(*program) for program in programs], unknown=[])


def earlier_runs_fact(module: str) -> str:
    """Return the name of the fact of a node state that has the ``EarlierRuns`` of a module."""
    return f"earlier runs of {module}"


def _legacy_tables(name: str) -> list[str]:
    try:
        with open(f"/proc/thread-self/net/{name}_tables_names", encoding="ascii") as file:
            return sorted(file.read().split())
    except OSError:
        return []


#: By family. The kernel names them also on a node without the commands of iptables.
LEGACY_TABLES: Part[Mapping[str, Sequence[str]]] = Part(
    "legacy tables", "tables of the legacy backend", from_json=dict, unknown={},
    read=lambda _node: {IPV4: _legacy_tables("ip"), IPV6: _legacy_tables("ip6")})
