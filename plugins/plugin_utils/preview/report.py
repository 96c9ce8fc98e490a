# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the report of a preview has besides that of a plan: the manifests, and the effects that fail it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ...module_utils.finding import OK
from ...module_utils.harms.harm import Harm, Risk
from ..change.judge.remarks import Remark, Remarks, read_remark
from ..change.report.entries import Entry, EntryKind
from ..change.report.fleet import Fleet, read_fleet
from ..change.report.refusal import harm_texts, refused_entries
from ..change.report.remark_entries import remark_text
from ..change.report.write import report_fleet
from ..common.report.groups import read_results
from ..common.report.host_ranges import compact_hosts
from ..common.report.junit import FAILURE, Case
from ..common.report.results import results_folder
from ..common.report.values import first_of
from .networks import networks_in
from .stored import REMARKS, key_in, read_facts

_REFUSED = "refused"
_NOTHING_EVALUATED = "nothing was evaluated"
_NO_KINDS = "the manifests have only kinds whose effect on the rules is not computed"
#: Reports list this many notes. plan.json has all.
_MAX_NOTES = 10
#: The kinds of the objects that can cause an entry.
_CAUSES = {EntryKind.POOL: ("IPPool",), EntryKind.RANGE: ("BGPConfiguration", "FelixConfiguration"),
           EntryKind.FLOATING_IP: ("Pod", "WorkloadEndpoint", "FelixConfiguration"), EntryKind.NODE: ("Node",),
           EntryKind.OPTION: ("ConfigMap", "FelixConfiguration", "Node")}


class Refusal(NamedTuple):
    """An effect that the variables refuse, or a reason why such an effect may be unknown."""

    text: str
    #: The manifests that can be the cause.
    files: tuple[str, ...]
    names_hosts: bool = False


class PreviewReport:
    """The manifests of a preview, and what they do that is refused."""

    def __init__(self, folder: str, remarks: Remarks, fleet: Fleet) -> None:
        """``folder``: see ``preview/stored.py``. ``remarks``: those with which ``fleet`` was read."""
        self._has_loss = fleet.verdict.risk == Risk.LOSS
        self._facts, self._remarks, self._is_refused = read_facts(folder), remarks, bool(fleet.verdict.refused)
        if self.caveat:
            note = Entry(EntryKind.NOTE, self.caveat, list(fleet.hashes), _NO_KINDS, shows_hosts=False)
            fleet.entries.insert(0, note)
        self._hosts: dict[Refusal, list[str]] = {}
        for entry in refused_entries(fleet.verdict, fleet.entries):
            files = self._files(entry.services or entry.names or entry.subjects, entry.files, entry.kind)
            self._hosts[Refusal(entry.text, files, names_hosts=True)] = list(entry.hosts)
        for harm in fleet.verdict.refused:
            if harm.risk != Risk.LOSS:
                self._hosts[self._refusal(harm)] = list(harm.hosts)

    @property
    def caveat(self) -> str:
        """What the report must say first; usually empty."""
        is_evaluated = self._facts.manifests or self._has_loss
        return _NOTHING_EVALUATED if self._facts.not_evaluated and not is_evaluated else ""

    @property
    def refused(self) -> list[str]:
        """One line for each refused effect."""
        return [self._line(refusal) for refusal in self._hosts]

    @property
    def failure(self) -> str:
        """Why the preview fails; empty if it does not."""
        files = dict.fromkeys(file for refusal in self._hosts for file in refusal.files)
        return f"Refused effects of {first_of(files)}" if self._is_refused else ""

    def sections(self) -> dict[str, list[str]]:
        """Return the lines about the manifests by title. Titles without lines are left out."""
        facts = self._facts
        with_line = {f"{remark.key.title} ({remark.file})" for remark in facts.remarks}
        harmless = sum(title not in with_line for title in facts.not_evaluated)
        sections = {
            "Manifests": [*(f"{_action(manifest)} ({manifest['file']})" for manifest in facts.changing),
                          *_counted(len(facts.manifests) - len(facts.changing), "unchanged object")],
            "Placeholders": [f"{value} stands for {meaning}" for value, meaning in facts.placeholders.items()],
            "Not evaluated": _counted(harmless, "harmless object"),
            "Notes": [*facts.notes[:_MAX_NOTES], *_counted(len(facts.notes[_MAX_NOTES:]), "more note")]}
        return {title: lines for title, lines in sections.items() if lines}

    def data(self) -> dict[str, Any]:
        """Return the key ``preview`` of plan.json."""
        facts = self._facts
        return {"manifests": facts.manifests, "placeholders": facts.placeholders, "not_evaluated": facts.not_evaluated,
                "notes": facts.notes, "refused": [{"text": refusal.text, "files": list(refusal.files), "hosts": hosts}
                                                  for refusal, hosts in self._hosts.items()]}

    def cases(self, of_hosts: Iterable[Case]) -> Iterator[Case]:
        """Yield the cases of the hosts, and one for each file. A refused effect fails the files that can cause it."""
        yield from of_hosts
        by_file: dict[str, list[str]] = {}
        for manifest in self._facts.manifests:
            by_file.setdefault(manifest["file"], []).append(_action(manifest))
        for remark, hosts in self._remarks.items():
            by_file.setdefault(remark.file, []).append(f"{remark_text(remark, hosts)}. Warning: {remark.warning}")
        refused: dict[str, list[str]] = {}
        for refusal in self._hosts:
            for file in refusal.files:
                refused.setdefault(file, []).append(self._line(refusal))
        for file, objects in by_file.items():
            lines = refused.get(file)
            yield Case(file, FAILURE, _REFUSED, [*lines, *objects]) if lines else Case(file, "", OK, objects)
        notes = [f"{title}: {line}" for title, lines in self.sections().items() if title != "Manifests"
                 for line in lines]
        if notes:
            yield Case("notes", "", OK, notes)

    def _line(self, refusal: Refusal) -> str:
        where = "" if refusal.names_hosts else f" on {compact_hosts(self._hosts[refusal])}"
        return f"{first_of(refusal.files)}: {refusal.text}{where}"

    def _refusal(self, harm: Harm) -> Refusal:
        text = next(harm_texts([harm]))
        if remark := harm.finding_of(Remark):
            return Refusal(text, (remark.file,), names_hosts=self._remarks[remark] is None)
        services = [change.service.partition(":")[0] for change in harm.connections]
        return Refusal(text, self._files([harm.subject, *services]))

    def _files(self, subjects: Sequence[str], known: Sequence[str] = (),
               kind: EntryKind = EntryKind.UNKNOWN) -> tuple[str, ...]:
        """Return the ``known`` files, and those that change some Services, pools, ranges or floating IPs.

        If there are none, return the files that can cause an entry of this kind.
        """
        changing = self._facts.changing
        of_kind = [manifest for manifest in changing if manifest["kind"] in _CAUSES.get(kind, ())]
        names, networks = set(subjects), set(networks_in(" ".join(subjects)))
        causes = [manifest for manifest in of_kind or changing if names.intersection(manifest["services"])
                  or networks.intersection(self._facts.networks.get(key_in(manifest).title, ()))]
        if not causes and not known:
            without_services = [manifest for manifest in changing if not manifest["services"]]
            causes = of_kind or without_services or changing or self._facts.manifests
        return tuple(dict.fromkeys([*known, *(manifest["file"] for manifest in causes)]))


def report_preview(arguments: Mapping[str, Any], dest: Path | None) -> dict[str, Any]:
    """Write and print the report of a preview. Return the result of ``plan_report``, whose options it gets."""
    results, folder = results_folder(arguments["results_dir"] or ""), arguments["snapshot"]["preview"]
    remarks = read_remarks(folder, results, arguments["hosts"])
    fleet = read_fleet(results, arguments["hosts"], arguments["errors"], remarks=remarks, has_all_hosts=True)
    return report_fleet(fleet, arguments, dest, PreviewReport(folder, remarks, fleet))


def read_remarks(folder: str, results: Path, hosts: Iterable[str]) -> Remarks:
    """Return the remarks about the cluster, and those about some hosts. Raises ``ReportError``."""
    of_hosts: dict[Remark, list[str]] = {}
    for host in hosts:
        for result in read_results(results / host).values():
            for fields in result.get(REMARKS, ()):
                of_hosts.setdefault(read_remark(fields), []).append(host)
    return {**dict.fromkeys(read_facts(folder).remarks), **of_hosts}


def _action(manifest: Mapping[str, Any]) -> str:
    return f"{key_in(manifest).title}: {manifest['action']}"


def _counted(count: int, noun: str) -> list[str]:
    """Return a line for things that only plan.json lists; none if there are none."""
    return [f"{count} {noun}{'s' if count > 1 else ''}, which plan.json lists"] if count else []
