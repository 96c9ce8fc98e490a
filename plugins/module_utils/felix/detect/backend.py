# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells which iptables backend Felix uses, on a node that has chains of Calico in both."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.rules.save_format import Dump
from ...node_state.state import NodeState
from .sources import configuration_of

_programmed_interfaces = re.compile(r"\n:cali-tw-(\S+)").findall


def felix_backend(node: NodeState, dumps: Mapping[str, Dump], objects: Sequence[Any], node_name: str) -> str:
    """Return the backend among ``dumps`` that Felix writes to; empty if nothing tells. Raises ``ValueError``.

    Without the process, its environment is unknown and may override the FelixConfiguration. So the backend whose
    chains fit the node's present pods then counts more.
    """
    configured: str = configuration_of(node, objects, node_name).read("iptablesbackend").value
    if configured in dumps and node.programs(FELIX_PROGRAMS):
        return configured
    interfaces = {*node.interfaces(), *node.link_addresses()}
    fit = {backend: sum(1 if name in interfaces else -1 for name in set(_programmed_interfaces(dump.text)))
           for backend, dump in dumps.items()}
    if interfaces and len(set(fit.values())) > 1:
        return max(fit, key=fit.__getitem__)
    return configured if configured in dumps else ""
