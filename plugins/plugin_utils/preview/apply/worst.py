# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares what the tools make of one object. A preview shows the worst result, and names what the others lose."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.messages import first_names
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..manifests.manifests import Manifest
from ..manifests.objects import ApiObject, RejectedField, spec_of
from .apply import content_of
from .merge import port_identity
from .services import with_defaults
from .tools import Tool, tool_names
from .traffic import ServiceFrontends

_DEPENDS = "the result depends on the tool"


class ToolRun(NamedTuple):
    """The cluster before and after one tool has applied all manifests."""

    before: ServiceFrontends
    after: ServiceFrontends
    #: These objects stay as they are.
    rejections: Mapping[ObjectKey, RejectedField]


class _Result(NamedTuple):
    """What one tool does to one object."""

    #: The frontends that have endpoints only before the change.
    lost: frozenset[str]
    without_endpoints: int
    #: The ports that are not as in the manifest.
    wrong_ports: tuple[str, ...]
    #: The new value of each changed field.
    changes: dict[str, Any]

    @property
    def harm(self) -> tuple[int, ...]:
        """Higher is worse."""
        return len(self.lost), self.without_endpoints, len(self.wrong_ports), len(self.changes)


class ToolComparison:
    """The results of the tools for one manifest. The API server must accept at least one of them."""

    def __init__(self, manifest: Manifest, runs: Mapping[Tool, ToolRun]) -> None:
        self._manifest = manifest
        self._rejections = {tool: run.rejections[manifest.key] for tool, run in runs.items()
                            if manifest.key in run.rejections}
        self._results = {tool: _result(manifest, run) for tool, run in runs.items()}
        self._accepted = {tool: result for tool, result in self._results.items() if tool not in self._rejections}
        #: The tool whose result the preview shows.
        self.worst = max(self._accepted, key=lambda tool: self._accepted[tool].harm)

    def remarks(self) -> Iterator[Remark]:
        """Yield what only some tools lose or get wrong."""
        title, shown = self._manifest.key.title, self._results[self.worst]
        common = frozenset.intersection(*(result.lost for result in self._results.values()))
        for lost, tools in _grouped({tool: result.lost - common for tool, result in self._results.items()}):
            yield self._remark(RemarkLevel.LOSS,
                               f"With {tools}, clients of {title} fail on {first_names(sorted(lost))}")
        for problem, tools in _grouped({tool: str(rejection) for tool, rejection in self._rejections.items()}):
            yield self._remark(RemarkLevel.WARNING, f"With {tools}, the API server rejects {title}: {problem}")
        for ports, tools in _grouped({tool: result.wrong_ports for tool, result in self._accepted.items()}):
            yield self._remark(RemarkLevel.WARNING, f"With {tools}, port {first_names(ports)} of {title} will not be "
                               "as in the manifest, because ports with the same number are confused. Use kubectl apply "
                               "--server-side, or helm upgrade --server-side=true with Helm 4")
        if shown.lost == common and any(result.without_endpoints < shown.without_endpoints
                                        for result in self._accepted.values()):
            yield self._remark(RemarkLevel.WARNING, f"With {self._like_worst}, ports of {title} have no endpoints")
        if self._manifest.key.kind != "Service":
            yield from self._hidden_changes()

    def notes(self) -> Iterator[str]:
        """Yield the fields in which the results differ."""
        shown = self._results[self.worst].changes
        fields = {field for result in self._accepted.values() for field in (*shown, *result.changes)
                  if shown.get(field, ...) != result.changes.get(field, ...)}
        if fields:
            yield (f"{self._manifest.key.title} is shown as after {self._like_worst}. Other tools differ in "
                   f"{first_names(sorted(fields))}")

    @property
    def _like_worst(self) -> str:
        return tool_names(tool for tool, result in self._accepted.items() if result == self._results[self.worst])

    def _hidden_changes(self) -> Iterator[Remark]:
        """Yield the differences of a kind whose losses are known only for the result that is shown."""
        title, shown = self._manifest.key.title, self._results[self.worst].changes
        if any(result.changes != shown for result in self._accepted.values()):
            yield self._remark(RemarkLevel.WARNING, next(self.notes(), ""))
        for fields, tools in _grouped({
                tool: tuple(field for field, value in result.changes.items() if shown.get(field, ...) != value)
                for tool, result in self._accepted.items()}):
            yield self._remark(RemarkLevel.UNKNOWN, f"With {tools}, {title} also changes in {first_names(fields)}. "
                                                    "That effect is not computed")

    def _remark(self, level: RemarkLevel, warning: str) -> Remark:
        return self._manifest.remark(level, _DEPENDS, warning)


def comparable(item: ApiObject | None) -> dict[str, Any]:
    """Return the fields of an object in which tools can differ, by their paths. The order of ports does not count."""
    content = content_of(item or {})
    labels, annotations = content.pop("metadata")
    spec = spec_of(item)
    if content.get("kind") == "Service":
        spec = with_defaults(spec)
        ports = {port_identity(port): port for port in spec.pop("ports", ())}
        spec.update({f"ports[{number}/{protocol}]": port for (number, protocol), port in ports.items()})
    content.pop("spec", None)
    return {**content, **{f"spec.{name}": value for name, value in spec.items()},
            **{f"metadata.labels[{name}]": value for name, value in labels.items()},
            **{f"metadata.annotations[{name}]": value for name, value in annotations.items()}}


def _result(manifest: Manifest, run: ToolRun) -> _Result:
    key, stored = manifest.key, run.after.store.get(manifest.key)
    old, new = comparable(run.before.store.get(key)), comparable(stored)
    return _Result(run.before.lost_in(run.after, key), list(run.after.frontends(key).values()).count(False),
                   tuple(_wrong_ports(manifest, stored)),
                   {field: new.get(field) for field in {**old, **new} if old.get(field) != new.get(field)})


def _wrong_ports(manifest: Manifest, stored: ApiObject | None) -> Iterator[str]:
    if manifest.key.kind != "Service":
        return
    ports = {port_identity(port): port for port in mappings_among(spec_of(stored).get("ports"))}
    for port in mappings_among(spec_of(manifest.body).get("ports")):
        number, protocol = port_identity(port)
        # The API server chooses the node ports that are empty, or that come from a dry run.
        written = {name: value for name, value in port.items() if value and name != "nodePort"}
        if not written.items() <= ports.get((number, protocol), {}).items():
            yield f"{number}/{protocol}"


def _grouped(values: Mapping[Tool, Any]) -> Iterator[tuple[Any, str]]:
    """Yield each value that is not empty, with the names of the tools that have it."""
    for value in dict.fromkeys(filter(None, values.values())):
        yield value, tool_names(tool for tool in values if values[tool] == value)
