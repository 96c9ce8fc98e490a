# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for the harms that no edit shows."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from ....module_utils.harms.harm import Harm, HarmKind, Risk
from ...common.report.values import first_of
from ..judge.verdict import Verdict
from .entries import EffectLine, Entry, EntryKind
from .ingress_entries import OF_INGRESS
from .refusal import harm_texts

#: The kinds of harms that always get an entry here, each with the first word of its title.
WITH_OWN_ENTRY = {HarmKind.ANSWERED: "address", HarmKind.BRIDGE: "bridge", HarmKind.DROPPED: "floating IP",
                  HarmKind.EXTERNAL_IP: "", HarmKind.OLDER: "", HarmKind.BLOCKED_CLIENTS: "",
                  HarmKind.LOCALHOST_PORTS: "", HarmKind.POOLED: "floating IP", HarmKind.INSIDE: "network"}
_SHOWN_ELSEWHERE = (HarmKind.REMARK, HarmKind.EXPECTATION, HarmKind.LOST_EFFECT, *OF_INGRESS)


def harm_entries(entries: Iterable[Entry], verdict: Verdict) -> Iterator[Entry]:
    """Yield an entry for each loss of the verdict that none of the other ``entries`` has."""
    shown: dict[str, set[str]] = defaultdict(set)
    for entry in entries:
        for subject in (*entry.subjects, *entry.services) if entry.is_loss else ():
            shown[subject].update(entry.hosts)
    for harm in verdict.harms:
        is_loss = harm.risk == Risk.LOSS
        if harm.kind in WITH_OWN_ENTRY:
            yield Entry(EntryKind.OPTION if is_loss else EntryKind.UNKNOWN, _title(harm), harm.hosts,
                        is_loss=is_loss, subjects=[harm.subject], effects=[EffectLine(harm.reason, is_loss)])
        elif is_loss and harm.kind not in _SHOWN_ELSEWHERE and not shown[harm.subject].issuperset(harm.hosts):
            yield Entry(EntryKind.UNKNOWN, harm.subject, harm.hosts, is_loss=True, subjects=[harm.subject],
                        effects=[EffectLine(first_of(harm_texts([harm]), "; "), True)])


def _title(harm: Harm) -> str:
    is_egress = harm.kind == HarmKind.DROPPED and "/" in harm.subject
    return f"{'egress' if is_egress else WITH_OWN_ENTRY[harm.kind]} {harm.subject}".lstrip()
