# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the report of a preview has besides that of a plan: the manifests, and the effects that fail it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ....module_utils.finding import OK
from ....module_utils.trace.compare.effects import Effect
from ....module_utils.trace.compare.traffic import unfinished_of
from ...common.report.groups import read_result, read_results
from ...common.report.host_ranges import compact_hosts
from ...common.report.junit import FAILURE, Case
from ...common.report.results import OUTLOOK, REFUSED_EFFECTS
from ...common.report.traffic import read_traffic
from ...common.report.values import first_of
from ..preview.stored import REMARKS, key_in, read_facts
from ..proposal.remarks import Remark, RemarkLevel, read_remark
from .fleet import Fleet
from .lines import SummaryLine
from .remark_lines import remark_text, with_remarks

_REFUSED = "refused"
_NOTHING_EVALUATED = "nothing was evaluated"
#: Reports list this many notes. plan.json has all.
_MAX_NOTES = 10


class Refusal(NamedTuple):
    """An effect that the variables refuse, or a reason why such an effect may be unknown."""

    text: str
    #: The manifests that can be the cause.
    files: tuple[str, ...]
    names_hosts: bool = False


class PreviewReport:
    """The manifests of a preview, and what they do that is refused."""

    def __init__(self, folder: str, results: Path, fleet: Fleet) -> None:
        """Add the remarks to the summary of ``fleet``.

        ``folder``: see ``preview/stored.py``. Raises ``ReportError``.
        """
        self._facts = read_facts(folder)
        of_hosts = {host: read_results(results / host) for host in fleet.hashes}
        self._remarks = {**dict.fromkeys(self._facts.remarks), **_remarks_of(of_hosts)}
        fleet.changes = with_remarks(fleet.changes, self._remarks, list(fleet.hashes))
        if self.caveat:
            fleet.changes.insert(0, SummaryLine(f"{self.caveat}: the manifests have only kinds whose effect on the "
                                                "rules is not computed", list(fleet.hashes)))
        self._hosts: dict[Refusal, list[str]] = {}
        for line in fleet.refused:
            if line.is_loss:
                services = line.services or ([] if line.files else [""])
                files = [*line.files, *(file for service in services for file in self._files(service))]
                self._hosts[Refusal(line.text, tuple(dict.fromkeys(files)), names_hosts=True)] = list(line.hosts)
        for host, of_host in of_hosts.items():
            for refusal in dict.fromkeys(self._refusals(of_host, read_result(results / host / f"{OUTLOOK}.json"))):
                self._hosts.setdefault(refusal, []).append(host)
        self._refuse_unknown([host for host, of_host in of_hosts.items()
                              if any(Effect.UNKNOWN in result[REFUSED_EFFECTS] for result in of_host.values())])

    @property
    def caveat(self) -> str:
        """What the report must say first; usually empty."""
        return _NOTHING_EVALUATED if self._facts.not_evaluated and not self._facts.manifests else ""

    @property
    def refused(self) -> list[str]:
        """One line for each refused effect."""
        return [self._line(refusal) for refusal in self._hosts]

    @property
    def failure(self) -> str:
        """Why the preview fails; empty if it does not."""
        files = dict.fromkeys(file for refusal in self._hosts for file in refusal.files)
        return f"Refused effects of {first_of(files)}" if self._hosts else ""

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

    def _refuse_unknown(self, refusing: list[str]) -> None:
        for remark, hosts in self._remarks.items():
            if remark.level == RemarkLevel.UNKNOWN and (its_hosts := [host for host in refusing
                                                                      if hosts is None or host in hosts]):
                text = f"{remark_text(remark)}, with an unknown effect"
                self._hosts[Refusal(text, (remark.file,), names_hosts=hosts is None)] = its_hosts

    def _refusals(self, results: Mapping[str, Any], outlook: Mapping[str, Any] | None) -> Iterator[Refusal]:
        fields = [(result.get("traffic"), result[REFUSED_EFFECTS]) for result in results.values()]
        if joint := (outlook or {}).get("traffic"):
            fields = [(joint, [effect for traffic, effects in fields if traffic for effect in effects])]
        for traffic, effects in fields:
            if traffic and effects:
                yield from self._of_traffic(traffic, list(dict.fromkeys(effects)))
        for name, result in results.items():
            if result.get("not_compared") and result[REFUSED_EFFECTS]:
                yield Refusal(f"the effects of {name} are unknown, because it was not compared", self._files(None))

    def _of_traffic(self, field: Mapping[str, Any], effects: Sequence[str]) -> Iterator[Refusal]:
        traffic = read_traffic(field)
        for effect in effects:
            changes = [change for change in traffic.changes if effect in change.effects]
            for change in changes:
                yield Refusal(f"{change.subject} has the effect {effect}", self._files(change.service))
            if traffic.effects.get(effect, 0) > len(changes):
                yield Refusal(f"more connections than a plan lists have the effect {effect}", self._files(None))
        if unfinished_of(field):
            yield Refusal(f"some effects are unknown ({unfinished_of(field)})", self._files(None))

    def _files(self, service_port: str | None) -> tuple[str, ...]:
        """Return the files that change a Service; else those that change other objects. None stands for any change."""
        changing = self._facts.changing
        if service_port is not None:
            service = service_port.partition(":")[0]
            changing = ([manifest for manifest in changing if service in manifest["services"]]
                        or [manifest for manifest in changing if manifest["kind"] not in ("Service", "EndpointSlice")]
                        or changing)
        return tuple(dict.fromkeys(manifest["file"] for manifest in changing or self._facts.manifests))


def _remarks_of(results: Mapping[str, Mapping[str, Any]]) -> dict[Remark, list[str]]:
    """Return the hosts by remark. ``results``: by host and module."""
    hosts: dict[Remark, list[str]] = {}
    for host, of_host in results.items():
        for fields in (fields for result in of_host.values() for fields in result.get(REMARKS, ())):
            hosts.setdefault(read_remark(fields), []).append(host)
    return hosts


def _action(manifest: Mapping[str, Any]) -> str:
    return f"{key_in(manifest).title}: {manifest['action']}"


def _counted(count: int, noun: str) -> list[str]:
    """Return a line for things that only plan.json lists; none if there are none."""
    return [f"{count} {noun}{'s' if count > 1 else ''}, which plan.json lists"] if count else []
