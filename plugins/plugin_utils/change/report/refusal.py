# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts a verdict into words: what is refused, and how to accept it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ....module_utils.messages import short_repr
from ....module_utils.trace.compare.effects import LOSSES
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..verdict import Harm, Risk, Ruling, Verdict
from .lines import SummaryLine


def is_accepted(verdict: Verdict, subjects: Iterable[str], hosts: Sequence[str]) -> bool:
    """Return whether some subjects have accepted harms on these hosts, and no others that count."""
    rulings = {harm.ruling for harm in verdict.harms_of(subjects, hosts)
               if harm.risk == Risk.LOSS or harm.ruling != Ruling.REPORTED}
    return rulings == {Ruling.ACCEPTED}


def with_rulings(lines: Iterable[SummaryLine], verdict: Verdict) -> list[SummaryLine]:
    """Return the lines, of which those about accepted harms are marked."""
    return [line._replace(is_accepted=bool(line.is_loss or line.warning)
                          and is_accepted(verdict, line.subjects, line.hosts)) for line in lines]


def refused_lines(verdict: Verdict, lines: Iterable[SummaryLine], host: str = "") -> list[SummaryLine]:
    """Return the red lines that show a refused loss, on one host or on any."""
    return [line for line in lines if line.is_loss and (not host or host in line.hosts) and any(
        harm.risk == Risk.LOSS and harm.ruling == Ruling.REFUSED
        for harm in verdict.harms_of(line.subjects, [host] if host else line.hosts))]


def refusal_texts(verdict: Verdict, lines: Iterable[SummaryLine], host: str = "") -> list[str]:
    """Return what ``losses`` refuses. The texts about one host have their warnings."""
    red = refused_lines(verdict, lines, host)
    named = {subject for line in red for subject in line.subjects}
    others = [harm for harm in verdict.refused
              if LOSSES in harm.refused_by and harm.subject not in named and (not host or host in harm.hosts)]
    return [*(line.sentence if host else line.text for line in red),
            *(f"{text} on {compact_hosts(harm.hosts)}" for harm in others for text in harm_texts([harm]))]


def harm_texts(harms: Iterable[Harm]) -> Iterator[str]:
    """Yield what happens, without the hosts and without a summary."""
    for harm in harms:
        if harm.remark:
            unknown = ", with an unknown effect" if harm.risk == Risk.UNKNOWN else ""
            yield f"{harm.remark.key.title}: {harm.remark.text}{unknown}"
        elif not harm.reason:
            yield from (change.text for change in harm.connections)
        elif harm.subject and not harm.connections:
            yield f"{harm.subject}: {harm.reason}"
        else:
            yield harm.reason


def advice(verdict: Verdict) -> list[str]:
    """Return how to accept what is refused. The command is the end of the last sentence."""
    sentences = []
    if unshown := first_of(harm.subject for harm in verdict.refused if not harm.is_shown):
        sentences.append(f"The plan did not show these losses of {unshown}, so only a new plan can accept them")
    if option := verdict.accept_option:
        sentences.append(f"If this is intended, accept it with: {option}")
    return sentences


def with_advice(message: str, verdict: Verdict) -> str:
    """Return the message of a failure with the advice."""
    return ". ".join(filter(None, [message, *advice(verdict)]))


def unused_warnings(verdict: Verdict) -> dict[str, list[str]]:
    """Return the hosts by warning, for the accepted entries that cover nothing."""
    return {f"{short_repr(entry)} is accepted, but matches no loss and no unknown change. Correct it, or remove it "
            "from nodenet_accept or node_accept": hosts for entry, hosts in verdict.unused.items()}


def verdict_data(verdict: Verdict) -> dict[str, Any]:
    """Return the key ``verdict`` of plan.json."""
    return {"result": verdict.risk.value, "refused": bool(verdict.refused),
            "harms": [{"kind": harm.risk.value, "subject": harm.subject, "hosts": list(harm.hosts),
                       "ruling": harm.ruling.value, "text": first_of(harm_texts([harm]), "; ")}
                      for harm in verdict.harms]}
