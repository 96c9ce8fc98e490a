# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the report of a preview has besides that of a plan: the manifests, and the effects that fail it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import filterfalse
from pathlib import Path
from typing import Any, NamedTuple

from ....module_utils.finding import OK
from ....module_utils.trace.compare.traffic import unfinished_of
from ...common.report.groups import read_result, read_results
from ...common.report.host_ranges import compact_hosts
from ...common.report.junit import FAILURE, Case
from ...common.report.results import OUTLOOK, REFUSED_EFFECTS
from ...common.report.traffic import Change, read_traffic
from ...common.report.values import first_of
from ..preview.stored import PreviewFacts, read_facts
from .fleet import Fleet

_REFUSED, _UNCHANGED = "refused", "unchanged"
_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Pod")


class Refusal(NamedTuple):
    """An effect that the variables refuse, or a reason why such an effect may be unknown."""

    text: str
    #: The manifests that can be the cause.
    files: tuple[str, ...]
    names_hosts: bool = False


class PreviewReport:
    """The manifests of a preview, and what they do that is refused."""

    def __init__(self, folder: str, results: Path, fleet: Fleet) -> None:
        """``folder``: see ``preview/stored.py``. Raises ``ReportError``."""
        self._facts: PreviewFacts = read_facts(folder)
        self._hosts: dict[Refusal, list[str]] = {}
        for line in fleet.refused:
            if line.is_loss:
                files = (file for service in line.services or [""] for file in self._files(service))
                self._hosts[Refusal(line.text, tuple(dict.fromkeys(files)), names_hosts=True)] = list(line.hosts)
        for host in fleet.hashes:
            for refusal in dict.fromkeys(self._refusals(results / host)):
                self._hosts.setdefault(refusal, []).append(host)

    @property
    def refused(self) -> list[str]:
        """One line for each refused effect."""
        return [self._line(refusal) for refusal in self._hosts]

    @property
    def failure(self) -> str:
        """Why the preview fails; empty if it does not."""
        files = dict.fromkeys(file for refusal in self._hosts for file in refusal.files)
        return f"Refused effects of {first_of(files)}" if self._hosts else ""

    def sections(self, with_unchanged: bool = True) -> dict[str, list[str]]:
        """Return the lines about the manifests by title. Titles without lines are left out."""
        facts = self._facts
        manifests = sorted(facts.manifests, key=lambda manifest: manifest["action"] == _UNCHANGED)
        sections = {
            "Manifests": [f"{_title(manifest)}: {manifest['action']} ({manifest['file']})" for manifest in manifests
                          if with_unchanged or manifest["action"] != _UNCHANGED],
            "Placeholders": [f"{value} stands for {meaning}" for value, meaning in facts.placeholders.items()],
            "Not evaluated": facts.not_evaluated, "Notes": facts.notes}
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
            by_file.setdefault(manifest["file"], []).append(f"{_title(manifest)}: {manifest['action']}")
        for file, objects in by_file.items():
            lines = [self._line(refusal) for refusal in self._hosts if file in refusal.files]
            yield Case(file, FAILURE, _REFUSED, [*lines, *objects]) if lines else Case(file, "", OK, objects)
        remarks = [f"{title}: {line}" for title, lines in self.sections().items() if title != "Manifests"
                   for line in lines]
        if remarks:
            yield Case("notes", "", OK, remarks)

    def _line(self, refusal: Refusal) -> str:
        where = "" if refusal.names_hosts else f" on {compact_hosts(self._hosts[refusal])}"
        return f"{first_of(refusal.files)}: {refusal.text}{where}"

    def _refusals(self, folder: Path) -> Iterator[Refusal]:
        results = read_results(folder)
        fields = [(result.get("traffic"), result[REFUSED_EFFECTS]) for result in results.values()]
        if joint := (read_result(folder / f"{OUTLOOK}.json") or {}).get("traffic"):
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
            for change in filterfalse(self._waits_for_pods, changes):
                yield Refusal(f"{change.subject} has the effect {effect}", self._files(change.service))
            if traffic.effects.get(effect, 0) > len(changes):
                yield Refusal(f"more connections than a plan lists have the effect {effect}", self._files(None))
        if unfinished_of(field):
            yield Refusal(f"some effects are unknown ({unfinished_of(field)})", self._files(None))

    def _waits_for_pods(self, change: Change) -> bool:
        """Return whether a new service port only lacks endpoints, and the manifests can start its pods."""
        namespace = change.service.partition("/")[0]
        workloads = tuple(f"{kind} {namespace}/" for kind in _WORKLOADS)
        return (not change.is_loss and {"dropped", "rejected"}.issuperset(change.effects)
                and any(title.startswith(workloads) for title in self._facts.not_evaluated))

    def _files(self, service_port: str | None) -> tuple[str, ...]:
        """Return the files that change a Service; else those that change other objects. None stands for any change."""
        changing = [manifest for manifest in self._facts.manifests if manifest["action"] != _UNCHANGED]
        if service_port is not None:
            service = service_port.partition(":")[0]
            changing = ([manifest for manifest in changing if service in manifest["services"]]
                        or [manifest for manifest in changing if manifest["kind"] not in ("Service", "EndpointSlice")]
                        or changing)
        return tuple(dict.fromkeys(manifest["file"] for manifest in changing or self._facts.manifests))


def _title(manifest: Mapping[str, Any]) -> str:
    return f"{manifest['kind']} {'/'.join(filter(None, (manifest['namespace'], manifest['name'])))}"
