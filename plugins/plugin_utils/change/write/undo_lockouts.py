# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the gate about the lockouts that the nodes have found while they read their runs.

One refused lockout stops the rollback on all nodes, because a floating IP can move between them. Nothing else asks:
the timer of a guard, the trials of a node and the undo of a failed batch bring back rules with which Ansible has
reached the node a moment before.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils.harms.gate import GatedHost, decide
from ....module_utils.harms.harm import ANSIBLE_PORT, EXAMINED_RUN, Harm, HarmKind, Risk, Ruling, harms_in
from ....module_utils.harms.rollbacks import KEEP_ACCESS, rollback_gate, undo_text
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from .commands import accepting_command, rollback_command
from .run_selection import LAST_PER_NODE, Choice, SelectionError

_OTHER_RUN = Harm(HarmKind.LOCKOUT, ANSIBLE_PORT, "the undo may lock out Ansible", risk=Risk.UNKNOWN,
                  evidence="the node has examined the undo of another run")


class LockoutError(SelectionError):
    """The gate refuses the rollback. ``reasons``: the lockout of each host that has one."""

    def __init__(self, message: str, advice: Sequence[str], reasons: Mapping[str, str]) -> None:
        super().__init__(message, advice)
        self.reasons = reasons


def check_lockouts(choices: Mapping[str, Choice], gathered: Mapping[str, Mapping[str, Any]], given: str,
                   accepted: Sequence[str]) -> list[str]:
    """Return a line about each lockout that is accepted or unknown. Raises ``LockoutError``.

    ``gathered``: the result of ``commit_guard`` by host. ``given``: the value of ``nodenet_rollback_run``.
    """
    undone = {host: choice.run_id for host, choice in choices.items() if choice.undo}
    harms = [harm._replace(hosts=(host,)) for host, run_id in undone.items()
             for harm in _harms_of(gathered[host], run_id)]
    decision = decide(harms, dict.fromkeys(undone, GatedHost(rollback_gate(accepted))))
    refused = [harm for harm in decision.harms if harm.ruling == Ruling.REFUSED]
    if refused:
        selected = LAST_PER_NODE if given == LAST_PER_NODE else next(iter(undone.values()))
        raise _refusal(refused, selected, list(undone), decision.exact_names)
    return [f"{'Accepted' if harm.ruling == Ruling.ACCEPTED else 'Warning'}: {_with_hosts(harm)}."
            for harm in decision.harms]


def _refusal(refused: Sequence[Harm], selected: str, hosts: Sequence[str], names: Sequence[str]) -> LockoutError:
    reasons = {host: undo_text(harm) for harm in refused for host in harm.hosts}
    advice = [KEEP_ACCESS]
    if others := [host for host in hosts if host not in reasons]:
        advice += [f"To undo it only on {compact_hosts(others)}:", f"  {rollback_command(selected, others)}"]
    advice += ["To undo it anyway, if you have a console or another way to the nodes:",
               f"  {accepting_command(selected, names)}"]
    return LockoutError(f"The rollback is refused: {first_of(map(_with_hosts, refused), '; ')}.", advice, reasons)


def _harms_of(result: Mapping[str, Any], run_id: str) -> list[Harm]:
    """A node on which Ansible itself runs has examined nothing."""
    return harms_in(result) if result.get(EXAMINED_RUN, run_id) == run_id else [_OTHER_RUN]


def _with_hosts(harm: Harm) -> str:
    return f"on {compact_hosts(list(harm.hosts))}, {undo_text(harm)}"
