# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the losses of entries that stay, as far as one node shows them. A role joins those of all nodes instead."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..felix.address_names import shown_entries, shown_keys
from ..felix.effects.judge import node_effects
from ..felix.names import TABLE as CALICO_TABLE
from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..node_state.state import NodeState
from ..own_table.key_changes import key_changes
from ..own_table.mapping_keys import MappingKeys
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.outlook_fields import FLOATING_IPS
from ..reconcile.whole_run import JointChange
from ..trace.compare.traffic import RulesChange


def entry_losses(plans: Sequence[DataplanePlan], node: NodeState) -> list[Harm]:
    """Return the entries that lose their effect, and the floating IPs that lose a key or a port."""
    try:
        joint = JointChange(node, (CALICO_TABLE,))
        for plan in plans:
            joint.follow(plan)
    except NetfilterError as error:
        return [Harm(HarmKind.LOST_EFFECT, "", f"the effects of the entries are unknown: {one_line(error)}", Cause.EDIT,
                     Risk.UNKNOWN)]
    return [*(harm for change in joint.changes for harm in _lost_keys(change)),
            *(Harm(HarmKind.LOST_EFFECT, effect.entry, f"it loses its effect: {effect.reason}", Cause.EDIT)
              for effect in node_effects(node, joint.changes).entries if effect.is_lost)]


def _lost_keys(change: RulesChange) -> Iterator[Harm]:
    before, after = shown_keys(change.before), shown_keys(change.after)
    staying = shown_entries(change.before)[FLOATING_IPS].keys() & shown_entries(change.after)[FLOATING_IPS].keys()
    for address in sorted(staying):
        old, new = (MappingKeys.from_text(keys[address]) if address in keys else MappingKeys()
                    for keys in (before, after))
        yield from (Harm(HarmKind.MAPPING_KEY, address, key.loss, Cause.EDIT)
                    for key in key_changes(old, new) if key.loss)
