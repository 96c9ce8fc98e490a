# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The error of a module whose plan the gate has refused on the node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from ..detectors.lockout import lockout_text
from ..harms.gate import Gate
from ..harms.harm import Harm, HarmKind
from ..messages import first_names
from ..reconcile.states import RunOptions
from ..trace.compare.effects import LOSSES

#: How many changes an error message names.
_MAX_TEXTS = 3
_OF_TASK = "Nothing was written. If this is intended, give the task refuse: []"
#: What the subject is, for the kinds whose reason does not name it.
_SUBJECTS = {HarmKind.OPENED: "ingress entry", HarmKind.KEPT_OUT: "ingress entry", HarmKind.LOST_EFFECT: "entry",
             HarmKind.MAPPING_KEY: "floating IP", HarmKind.EXTERNAL_IP: "Service",
             HarmKind.IDLE_ENTRY: "ingress entry", HarmKind.HIDDEN_ENTRY: "ingress entry", HarmKind.INSIDE: "network"}


def refusal_text(refused: Sequence[Harm], gate: Gate, options: RunOptions) -> str:
    """Return the message about the first harm, and about the others of its kind."""
    harm = refused[0]
    alike = [other for other in refused if other.kind == harm.kind]
    if harm.kind == HarmKind.LOCKOUT:
        return _of_lockouts(alike, options)
    if harm.kind == HarmKind.CONNECTIONS:
        return _of_connections(alike, gate)
    if harm.kind == HarmKind.GAP:
        return (f"refuse: {harm.reason}, so the plan may have effects that this option refuses. Nothing was written. "
                "Review the diff, and apply it without refuse.")
    if harm.kind == HarmKind.TAKEN_FROM_ROLE:
        single = ", or set exclusive: false" if "exclusive" in options.table() else ""
        return (f"this task would remove {first_names([other.subject for other in alike])}, which a role has written. "
                f"To keep them, move the entries of the task to the role's variables{single}. {_OF_TASK}")
    subject = f"{_SUBJECTS[harm.kind]} {harm.subject}: " if harm.subject and harm.kind in _SUBJECTS else ""
    return f"{subject}{harm.text}. {_OF_TASK}"


def _of_lockouts(harms: Sequence[Harm], options: RunOptions) -> str:
    text = lockout_text(harms[0])
    if not harms[0].subject:
        return (f"{text}, so nothing was written. Add that address to the key allow of this entry, or take the port "
                "out of it")
    if options.keep_reachable:
        return (f"{text}, so this module has written nothing. If this is intended, add "
                f"{' and '.join(harm.subject for harm in harms)} to nodenet_accept")
    return f"{text}. {_OF_TASK}"


def _of_connections(harms: Sequence[Harm], gate: Gate) -> str:
    changes = list(dict.fromkeys(change for harm in harms for change in harm.connections))
    numbers = Counter(effect for change in changes for effect in change.effects)
    numbers[LOSSES] = sum(change.is_loss for change in changes)
    counts = ", ".join(f"{effect} {numbers[effect]}" for effect in gate.refused if numbers[effect])
    return (f"refuse: the plan has effects on connections that this option refuses ({counts}), so nothing was "
            f"written. {'; '.join(change.text for change in changes[:_MAX_TEXTS])}")
