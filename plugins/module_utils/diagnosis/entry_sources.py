# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the egress entry or the floating IP that decides with which source a pod's request leaves the cluster."""

from __future__ import annotations

from ..finding import NOTE, Code
from ..messages import printable
from ..netfilter.nftables.egress_rules import KEEP, rule_in
from ..netfilter.nftables.own_table import EGRESS, FIP_OUTGOING, is_own_table
from ..trace.model.packets import Branch
from ..trace.model.ranges import intersect
from ..trace.model.rules import ACCEPT, SNAT
from .cause import Cause, Status
from .view import NodeView
from .way_back import unreturned_replies

SOURCE_OF_ENTRY = Code(
    "source-of-entry", NOTE, "only from `explain`: an egress entry, or `outgoing` of a floating IP, decides the source",
    "If replies do not come back, let the network lead that source to the node")


def entry_source_cause(view: NodeView, branch: Branch, if_kept: Status) -> Cause | None:
    """Return a cause if an entry gives a request its source. ``if_kept``: the outcome with the pod's own address."""
    step = next((step for step in branch.all_steps() if step.effect in (SNAT, ACCEPT) and step.position
                 and step.chain in (EGRESS, FIP_OUTGOING) and is_own_table(step.table)), None)
    if step is None:
        return None
    source = view.rules.address_text(branch.packets.source[0])
    if step.chain == FIP_OUTGOING:
        # The network must lead the address to the node in any case, and the node never has it.
        return Cause(SOURCE_OF_ENTRY, f"requests leave with the source {source}, as outgoing of that floating IP asks",
                     step, outcome=Status.WORKS)
    rule = rule_in(step.rule)
    if rule is None:
        return None
    entry = f"the egress entry for {printable(rule.source_name)}"
    if rule.address == KEEP:
        return Cause(SOURCE_OF_ENTRY, f"requests keep the pod's address {source}, as {entry} asks. The destination "
                     "needs a route back to the pods", step, outcome=if_kept)
    text = f"requests leave with the source {source}, as {entry} asks"
    lost = unreturned_replies(view, branch)
    if lost is None:
        return Cause(SOURCE_OF_ENTRY, text, step, outcome=Status.WORKS)
    is_local = intersect(branch.packets.source, view.rules.local)
    return lost._replace(text=f"{text}, but {lost.text}", fix=(
        SOURCE_OF_ENTRY.fix if is_local else
        "Give the node that address again if no other node has it, or correct the entry in node_egress"))
