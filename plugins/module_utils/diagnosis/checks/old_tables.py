# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds service rules of another mode or iptables backend. The judge reports those that lead to other endpoints."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code
from ..cause import Cause, Status
from ..check import Check
from ..judge import OLD_RULES
from ..view import NodeView

OLD_MODE = Code("old-mode", WARNING, "service rules of another mode are still active",
                "Delete the rules of the other mode, or reboot the node")
OLD_BACKEND = Code(
    "old-backend", WARNING, "service rules or Calico's chains are also in the iptables backend that was not compared",
    "Delete these chains with the tools of that backend, or reboot the node", whole_node=True)


def _causes(view: NodeView) -> Iterator[Cause]:
    for table in view.old_tables.values():
        yield Cause(OLD_BACKEND if table.in_other_backend else OLD_MODE, table.text, outcome=Status.WORKS)


CHECK = Check("old service rules", of_family=lambda view: (cause.finding() for cause in _causes(view)),
              of_hop=lambda hop: _causes(hop.view), needs_pod_routes=False, replaced_by=[OLD_RULES])
