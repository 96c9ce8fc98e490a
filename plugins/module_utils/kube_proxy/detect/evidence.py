# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what the rules on a node show about kube-proxy's options."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from ...netfilter.errors import NetfilterError
from ...reconcile.context import RunContext
from ..mode import WritableMode
from ..modes import mode_of_rules
from .decide import Evidence
from .node_ports import NODE_PORTS, NodePorts


def read_evidence(mode: WritableMode[Any], context: RunContext) -> Evidence:
    """Return the evidence for a run in this mode.

    Before a switch of the mode, the rules of the old one show the options. Their version may lack the new mode.
    """
    current = mode_of_rules(context.node)
    if current is not mode:
        # The node needs no tools for a mode that it does not use. The run reports rules that it cannot remove.
        with suppress(NetfilterError):
            evidence = evidence_in(current, context.with_options({"state": "absent", "backend": "auto"}))
            if evidence.options or evidence.node_ports:
                return evidence._replace(versions=())
    return evidence_in(mode, context)


def evidence_in(mode: WritableMode[Any], context: RunContext) -> Evidence:
    """Return what the rules of one mode show."""
    options, versions = mode.read_options(context)
    cidrs = mode.read_node_ports(context)
    # A table shows a limit by its set. In iptables, only the missing jump does.
    doubtful = [] if mode.table else [family for family in cidrs if not cidrs[family]]
    return Evidence({name: value for name, value in options.items() if name != NODE_PORTS}, tuple(versions),
                    NodePorts(cidrs, mode.default_nodeport_addresses, doubtful) if cidrs else None)
