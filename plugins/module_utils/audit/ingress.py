# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says which ports are open on a node whose rules of ``ingress_filter`` differ."""

from __future__ import annotations

from typing import cast

from ..finding import BROKEN, Code
from ..ingress.filter_change import FilterChange
from ..reconcile.context import RunContext
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.result import RunResult

PORT_OPEN = Code(
    "port-open", BROKEN, "clients get to a port that an ingress entry must keep them from",
    "Write the node again. Unless somebody has run open-filter, find the program that removes the rules of the table "
    "nodenet")


def with_open_ports(result: RunResult, context: RunContext) -> RunResult:
    """Return the result of the comparison, and add a finding to the context if clients get in against the entries."""
    if result.changed and result.plans:
        edit = FilterChange(context.node, cast(OwnTablePlan, result.plans[0]).tables, {})
        if entries := edit.closing_entries():
            context.warnings.append(PORT_OPEN.finding(
                "the ports of these ingress entries are open to other clients", entries, module="ingress_filter"))
    # The comparison of traffic leaves out what these entries drop.
    return result._replace(traffic=None)
