# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts a verdict into words: what is refused, and how to accept it."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible import context
from ansible.inventory.manager import split_host_pattern

from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import Harm, HarmKind, Risk, Ruling
from ....module_utils.messages import join_first, short_repr
from ....module_utils.trace.compare.effects import LOSSES
from ...common.expected.missing_names import MissingName
from ...common.expected.outcomes import ExpectationResult
from ...common.plan_value import STATISTIC
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ...common.runtime.awx import is_awx_job
from ..journal.written import written_so_far
from ..judge.remarks import Remark
from ..judge.verdict import Verdict
from ..pin.plan_file import PLAN_AGAIN
from .containers import container_review
from .entries import Entry


def is_accepted(verdict: Verdict, subjects: Iterable[str], hosts: Sequence[str]) -> bool:
    """Return whether some subjects have accepted harms on these hosts, and no others that count."""
    rulings = {harm.ruling for harm in verdict.harms_of(subjects, hosts)
               if harm.risk == Risk.LOSS or harm.ruling != Ruling.REPORTED}
    return rulings == {Ruling.ACCEPTED}


def with_rulings(entries: Iterable[Entry], verdict: Verdict) -> list[Entry]:
    """Return the entries, of which those about accepted harms are marked."""
    return [entry._replace(is_accepted=bool(entry.is_loss or entry.warning)
                           and is_accepted(verdict, entry.subjects, entry.hosts)) for entry in entries]


def refused_entries(verdict: Verdict, entries: Iterable[Entry], host: str = "") -> list[Entry]:
    """Return the red entries that show a refused loss, on one host or on any."""
    return [entry for entry in entries if entry.is_loss and (not host or host in entry.hosts) and any(
        harm.risk == Risk.LOSS and harm.ruling == Ruling.REFUSED
        for harm in verdict.harms_of(entry.subjects, [host] if host else entry.hosts))]


def refusal_texts(verdict: Verdict, entries: Iterable[Entry], host: str = "") -> list[str]:
    """Return what is refused on one host, which has no summary. For all hosts, refer to the items of their summary."""
    red = refused_entries(verdict, entries, host)
    named = {subject for entry in red for subject in entry.subjects}
    others = [harm for harm in verdict.refused if harm.subject not in named and (not host or host in harm.hosts)]
    return [*_red_texts(red, is_summarised=not host),
            *(f"{text} on {compact_hosts(harm.hosts)}" for harm in others for text in harm_texts([harm]))]


def _red_texts(red: Sequence[Entry], is_summarised: bool) -> list[str]:
    if red and is_summarised:
        return [f"{join_first([entry.title for entry in red], 3)} (red in the summary)"]
    return [f"{entry.text}. Warning: {entry.warning}" if entry.warnings else entry.text for entry in red]


def refusal(verdict: Verdict, texts: str) -> str:
    """Return the sentence that begins the message of a refusal. ``texts``: what is refused."""
    if all(harm.kind == HarmKind.EXPECTATION for harm in verdict.refused):
        return f"broken expectations are refused: {texts}"
    if all(harm.kind == HarmKind.MISSING_NAME for harm in verdict.refused):
        return f"expectations that protect nothing are refused: {texts}"
    if any(harm.risk == Risk.LOSS for harm in verdict.refused):
        return f"losses are refused: {texts}"
    if any(LOSSES in harm.refused_by for harm in verdict.refused):
        return f"unknown effects are refused, because they can hide a loss: {texts}"
    return f"effects are refused: {texts}"


def hosts_have_failed(problems: Mapping[str, str], unreachable: Collection[str], is_pinned: bool) -> str:
    """Return the message of a run that needs all hosts, some of which have failed or differ from the plan."""
    hosts_by_problem: dict[str, list[str]] = {}
    for host, problem in problems.items():
        hosts_by_problem.setdefault(problem, []).append(host)
    causes = first_of((f"{compact_hosts(hosts)}: {problem}" for problem, hosts in hosts_by_problem.items()), ". ")
    start = f"{compact_hosts(problems)}: {'not as planned' if is_pinned else 'failed'}. {written_so_far()}"
    if all(host in unreachable for host in problems):
        patterns = split_host_pattern(context.CLIARGS.get("subset") or "all")
        limit = ",".join([*patterns, *(f"!{host}" for host in problems)])
        return (f"{start}. {causes}. To write the {'plan on the ' if is_pinned else ''}other hosts, repeat the command "
                f"with: --limit {shlex.quote(limit)}")
    return f"{start}, so {PLAN_AGAIN}. {causes}" if is_pinned else f"{start}. {causes}"


def harm_texts(harms: Iterable[Harm]) -> Iterator[str]:
    """Yield what happens, without the hosts and without a summary."""
    for harm in harms:
        if remark := harm.finding_of(Remark):
            unknown = ", with an unknown effect" if harm.risk == Risk.UNKNOWN else ""
            yield f"{remark.key.title}: {remark.text}{unknown}"
        elif broken := harm.finding_of(ExpectationResult):
            yield ": ".join(filter(None, [f"expectation {broken.text}", broken.label, broken.reason]))
        elif missing := harm.finding_of(MissingName):
            yield f"expectation {missing.text}: {missing.reason}"
        elif not harm.reason:
            yield from (change.text for change in harm.connections)
        elif harm.subject and not harm.connections:
            yield f"{harm.subject}: {harm.reason}"
        else:
            yield harm.reason


def advice(verdict: Verdict, pin: str = "") -> list[str]:
    """Return how to accept what is refused. The arguments end the last sentence. ``pin``: see ``pin_option``."""
    sentences = []
    if missing := first_of(dict.fromkeys(harm.subject for harm in verdict.refused
                                         if harm.cause == Cause.MISSING_SERVICE and harm.connections)):
        sentences.append(f"The input lacks {missing}, and no node shows that the endpoints are gone. So check that the "
                         "export is complete")
    if unshown := first_of(harm.subject for harm in verdict.refused if not harm.is_shown):
        sentences.append(f"The plan did not show these losses of {unshown}, so only a new plan can accept them")
    # Exact names would be those of the containers, and the job plan reads the same commits for the real nodes.
    if container_review() and (names := verdict.accepting_names(is_bare=True)):
        sentences.append(f"If this is intended, end a commit message with this line: Accept-Loss: {', '.join(names)}")
    elif is_awx_job() and (names := verdict.accepting_names(is_bare=bool(pin))):
        of_write = f". The job that writes also needs {pin}" if pin else ""
        sentences.append(f"If this is intended, give the jobs this variable, for example in a survey: nodenet_accept: "
                         f"{json.dumps(', '.join(names))}{of_write}")
    elif option := verdict.accept_option(bool(pin)):
        sentences.append(f"If this is intended, accept it with: {option} {pin}".rstrip())
    return sentences


def write_command(verdict: Verdict, pin: str) -> list[str]:
    """Return the sentences with the arguments that write a plan."""
    if pin and not verdict.refused:
        subject = "give the template of the next job the variable" if is_awx_job() else "run the play or apply with:"
        return [f"To write exactly this, {subject} {pin}"]
    return advice(verdict, pin)


def pin_option(plan_path: str) -> str:
    """Return the arguments of ``ansible-playbook`` that pin a run to a plan, for a shell; in AWX, the variable."""
    if is_awx_job():
        return f'nodenet_plan: "{{{{ {STATISTIC} }}}}"'
    path = os.path.relpath(plan_path)
    # Ansible splits KEY=VALUE at spaces.
    argument = f"nodenet_plan={path}" if shlex.quote(path) == path else json.dumps({"nodenet_plan": path})
    return f"-e {shlex.quote(argument)}"


def with_advice(message: str, verdict: Verdict, pin: str = "") -> str:
    """Return the message of a failure with the advice."""
    return ". ".join(filter(None, [message, *advice(verdict, pin)]))


def unused_warnings(verdict: Verdict) -> dict[str, list[str]]:
    """Return the hosts by warning, for the accepted entries that cover nothing."""
    return {f"{short_repr(entry)} is accepted, but matches no loss and no unknown change. Correct it, or remove it "
            "from nodenet_accept or node_accept": hosts for entry, hosts in verdict.unused.items()}


def verdict_data(verdict: Verdict) -> dict[str, Any]:
    """Return the key ``verdict`` of plan.json."""
    return {"result": verdict.risk.value, "refused": bool(verdict.refused), "accept": list(verdict.exact_names),
            "harms": [{"kind": harm.risk.value, "subject": harm.subject, "hosts": list(harm.hosts),
                       "ruling": harm.ruling.value, "text": first_of(harm_texts([harm]), "; ")}
                      for harm in verdict.harms]}
