# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds a node whose loopback addresses other hosts can reach (CVE-2020-8558)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from ...finding import NOTE, Code, Finding
from ...netfilter.errors import BackendError
from ...netfilter.model import IPV4, Tables
from ...node_state.parts.sysctls import ROUTE_LOCALNET
from ...reconcile.context import RunContext
from ...reconcile.iptables.route_localnet import NAME, LoopbackRules
from ..check import Check

OPEN_LOOPBACK = Code(
    "open-loopback", NOTE, "the sysctl `route_localnet` is on without the DROP in KUBE-FIREWALL that makes it safe",
    "Run metal.nodenet.prepare, which switches it off unless another program needs it. If one does, drop the packets "
    "of other hosts to 127.0.0.0/8", whole_node=True)


def _of_node(context: RunContext, _mode: str) -> Iterator[Finding]:
    node = context.node
    if node.sysctl(ROUTE_LOCALNET) != "1" or node.lacks_rules(IPV4):
        return
    backends: list[Tables] = []
    # A node without iptables has no such rule.
    with suppress(BackendError):
        backends = [dump.tables for dump in node.dumps(IPV4).values()]
    if not LoopbackRules.of_tables(backends).has_drop:
        yield OPEN_LOOPBACK.finding(f"{NAME} is 1, and KUBE-FIREWALL does not drop packets to 127.0.0.0/8. Unless a "
                                    "firewall does, other hosts of the network reach the listeners on 127.0.0.1")


CHECK = Check("the loopback addresses", of_node=_of_node)
