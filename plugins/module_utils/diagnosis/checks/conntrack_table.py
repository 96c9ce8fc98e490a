# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether the connection tracking table has room for new connections."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...finding import WARNING, Code, Finding
from ...node_state.parts.network import NETWORK
from ...reconcile.context import RunContext
from ..check import Check

_NEARLY_FULL = 90
_SYSCTLS = ("net.netfilter.nf_conntrack_count", "net.netfilter.nf_conntrack_max")

CONNTRACK_FULL = Code("conntrack-full", WARNING, f"the conntrack table is at least {_NEARLY_FULL} % full",
                      "Find what opens so many connections, or raise the limit: `conntrack.maxPerCore` of kube-proxy, "
                      "`max_per_core` in `follow_conntrack`, or on a node without both "
                      "[the sysctl](follow.md#connection-tracking)")


def capacity_findings(sysctls: Mapping[str, str]) -> Iterator[Finding]:
    """Yield a finding if the table is nearly full."""
    count, most = (int(sysctls.get(name) or 0) for name in _SYSCTLS)
    if most and 100 * count >= _NEARLY_FULL * most:
        yield CONNTRACK_FULL.finding(f"the conntrack table is at least {_NEARLY_FULL} % full "
                                     f"(net.netfilter.nf_conntrack_max is {most}). A full table drops new connections")


def _of_node(context: RunContext, _mode: str) -> Iterator[Finding]:
    node = context.node
    # Saved files can have the sysctls without the routes.
    return capacity_findings(node.read(NETWORK).sysctls or {name: node.sysctl(name) for name in _SYSCTLS})


CHECK = Check("the size of the conntrack table", of_node=_of_node)
