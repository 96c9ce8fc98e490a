# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks forwarding on a node whose routes are unknown. With routes, each trace evaluates the sysctls."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import PLAIN_WARNING, Finding
from ...node_state.parts.network import NETWORK
from ...reconcile.context import RunContext
from ..check import Check


def _of_node(context: RunContext, _mode: str) -> Iterator[Finding]:
    if not context.node.has(NETWORK) and context.node.sysctl("net/ipv4/ip_forward") == "0":
        # Single interfaces can still forward packets.
        yield PLAIN_WARNING.finding("net.ipv4.ip_forward is 0, so the node probably forwards no packets of pods")


CHECK = Check("forwarding", of_node=_of_node)
