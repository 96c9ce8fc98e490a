# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks, before a write, whether another machine answers for an address that the node would begin to announce."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ..announcements.link_answer import LinkAnswer
from ..announcements.link_answers import announced_now, ask_links
from ..cluster.input import cluster_objects
from ..felix.floating_ips.objects import named_mappings
from ..felix.floating_ips.old_nodes import with_old_nodes
from ..felix.options import FloatingIPOptions
from ..harms.harm import Harm, HarmKind, Risk
from ..netfilter.nftables.own_table import EGRESS_MODULE, announced_in, part_of
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.states import RunOptions

#: Each takes a second. In that time, the same task can withdraw the address on its old node.
_ATTEMPTS = 5


def answers_for_verdict(planned: NodeState, floating_ips: Iterable[str],
                        options: FloatingIPOptions | None) -> list[LinkAnswer]:
    """Return the answers for an outlook. ``planned``: the node with the rules that the run leaves.

    ``options``: None if the run leaves the floating IPs as they are.
    """
    tables = list(map(planned.own_table, planned.families()))
    desired = {address for table in tables for address in announced_in(table)}
    if options is None:
        of_egress = {address for table in tables for address in announced_in(part_of(table, EGRESS_MODULE))}
        return ask_links(planned, floating_ips, of_egress | (desired & announced_now(planned)))
    return _with_moved_pods(planned, ask_links(planned, floating_ips, desired), options)


def answered_addresses(plans: Sequence[object], context: RunContext) -> Iterator[Harm]:
    """Yield the addresses that a user's task would begin to announce beside another machine.

    A task does not know what it does on other nodes. If the pod of a mapping has come here from the Node that answers,
    that Node serves nobody, so this is only a warning.
    """
    addresses = [place.address for plan in plans if isinstance(plan, OwnTablePlan)
                 for place in plan.announcements.beginning]
    if not (addresses and context.node.is_live):
        return
    taken = _still_taken(context.node, addresses, 1 if context.options.check_mode else _ATTEMPTS)
    for answer in _with_moved_pods(context.node, taken, context.options):
        if machines := [mac for mac in answer.others or () if mac not in answer.old_nodes]:
            yield Harm(HarmKind.ANSWERED, answer.address, f"{answer.address} cannot be announced, because "
                       f"{', '.join(machines)} already answers for it on {answer.link}. Free the address first")
        elif answer.error:
            yield Harm(HarmKind.ANSWERED, answer.address, answer.error, risk=Risk.UNKNOWN)
        else:
            context.warnings.append(f"the Node {', '.join(sorted(answer.old_nodes.values()))} still answers for "
                                    f"{answer.address}, although its pod is here. Run the task there, too")


def _still_taken(node: NodeState, addresses: Sequence[str], attempts: int) -> list[LinkAnswer]:
    taken: list[LinkAnswer] = []
    for _attempt in range(attempts):
        taken = [answer for answer in ask_links(node, (), addresses)
                 if answer.will_announce and (answer.others or answer.error)]
        if not taken:
            break
    return taken


def _with_moved_pods(node: NodeState, answers: Sequence[LinkAnswer], options: RunOptions | None) -> list[LinkAnswer]:
    if not (isinstance(options, FloatingIPOptions) and any(answer.begins and answer.others for answer in answers)):
        return list(answers)
    named = {mapping.external.text for mapping in named_mappings(options.mappings or (), [])}
    objects = (cluster_objects(options, None, []) or ()) if named else ()
    return [with_old_nodes(node, answer, objects) if answer.begins and answer.others and answer.address in named
            else answer for answer in answers]
