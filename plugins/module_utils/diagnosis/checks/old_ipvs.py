# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what IPVS mode has left on a node that now has another mode."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...kube_proxy.ipvs.names import IPVS_INTERFACE
from ...kube_proxy.ipvs.old_state import find_old_ipvs
from ...kube_proxy.options import MODES
from ...reconcile.context import RunContext
from ..check import Check

OLD_IPVS = Code("old-ipvs", WARNING, "virtual servers, the interface, chains or sets of IPVS mode are left over",
                "Run metal.nodenet.ipvs_cleanup")


def _may_have_ipvs(context: RunContext) -> bool:
    """Return whether a search is worth reading all sets."""
    node = context.node
    return bool(context.options.saves) or node.virtual_servers() is not None or IPVS_INTERFACE in node.interfaces()


def _of_node(context: RunContext, mode: str) -> Iterator[Finding]:
    if mode not in MODES or not _may_have_ipvs(context):
        return
    if old := find_old_ipvs(context, mode):
        yield OLD_IPVS.finding(f"IPVS mode has left {old.describe()}")


CHECK = Check("what IPVS mode has left", of_node=_of_node)
