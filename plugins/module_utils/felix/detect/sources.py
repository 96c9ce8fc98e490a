# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the configuration of Felix from its process on this node and from the objects of the cluster."""

from __future__ import annotations

import configparser
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.calico_fields import check_calico_api
from ...cluster.calico_selector import selects
from ...cluster.fields import FieldReader, KubernetesObject
from ...messages import short_repr
from ...netfilter.kernel.programs import FELIX_PROGRAMS, OtherProgram
from ...node_state.part import Part
from ...node_state.state import NodeState
from ...reconcile.origin import Origin
from ..options import PARAMETERS

_VARIABLE = "felix_"
_CONFIG_FILE = "etc/calico/felix.cfg"
#: Annotations with this prefix and the name of a parameter override the fields of a FelixConfiguration.
_ANNOTATION = "config.projectcalico.org/"
#: The parameter of each field.
_NAMES = {parameter.field: name for name, parameter in PARAMETERS.items() if parameter.field}


class RawValue(NamedTuple):
    """The text of a parameter, and its place in the source, such as ``spec.chainInsertMode``."""

    place: str
    text: str


class Source(NamedTuple):
    """Something that sets parameters of Felix."""

    #: Shown in the module's result.
    name: str
    #: By the names of the parameters in lower case.
    values: dict[str, RawValue]


class Setting(NamedTuple):
    """The value of a parameter, and what sets it: an ``Origin``, or the name of a file or an object."""

    value: Any
    source: str


class Configuration:
    """The configuration of Felix on one node."""

    def __init__(self, sources: Sequence[Source], warnings: list[str]) -> None:
        """``sources``: the most important one first."""
        self._sources = sources
        self._warnings = warnings

    def read(self, name: str) -> Setting:
        """Return the setting of a parameter.

        Felix uses the default instead of some invalid values. They give a warning. Raises ``ObjectError`` for values
        with which Felix does not start.
        """
        parameter = PARAMETERS[name]
        for source in self._sources:
            place, text = source.values.get(name, ("", ""))
            if not text:
                continue
            if text.lower() == "none" and parameter.none is not None:
                return Setting(parameter.none, source.name)
            try:
                return Setting(parameter.parse(text), source.name)
            except ValueError:
                reader = FieldReader(source.name, {}, self._warnings)
                if parameter.required or text.lower() == "none":
                    raise reader.error(place, text, "is not valid, and Felix does not start with it") from None
                reader.warn(place, text, f"is not valid. Felix ignores it and uses {short_repr(parameter.default)}")
                break
        return Setting(parameter.default, Origin.DEFAULT)


def _known_parameters(node: NodeState) -> list[Source]:
    """Return the sources of the Felix on a node. Only known parameters are kept, because others can be secrets."""
    return [Source(name, {key: value for key, value in values.items() if key in PARAMETERS})
            for name, values in _of_process(node.programs(FELIX_PROGRAMS))]


LOCAL_SOURCES = Part("felix", "configuration of Felix", read=_known_parameters,
                     from_json=lambda sources: [Source(*source) for source in sources], unknown=[])


def _of_process(programs: Sequence[OtherProgram]) -> Iterator[Source]:
    """Yield the environment and the configuration file of the Felix among these processes, as far as they exist."""
    if not programs:
        return
    # Several processes in the container are called calico-node. Only one of them is Felix.
    process = max((f"/proc/{program.pid}" for program in programs), key=_runs_felix)
    variables = [entry.partition("=") for entry in _read(f"{process}/environ").split("\0")]
    yield Source("environment of Felix", {name[len(_VARIABLE):].lower(): RawValue(name, text)
                                          for name, _equals, text in variables if name.lower().startswith(_VARIABLE)})
    # In a container, the path is relative to the container's root directory.
    file = configparser.ConfigParser(interpolation=None, strict=False)
    with suppress(configparser.Error):
        file.read_string(_read(f"{process}/root/{_CONFIG_FILE}"))
    yield Source(f"/{_CONFIG_FILE}", {name: RawValue(name, text) for section in file.sections()
                                      for name, text in file.items(section)})


def of_cluster(objects: Sequence[Any], node_name: str, warnings: list[str]) -> Iterator[Source]:
    """Yield the objects that configure Felix on a node. Raises ``ObjectError`` for an invalid one."""
    wanted = (("FelixConfiguration", f"node.{node_name}"),
              ("FelixConfiguration", _selected_configuration(objects, node_name, warnings)),
              ("FelixConfiguration", "default"), ("ClusterInformation", "default"))
    found: dict[tuple[str, str], Source] = {}
    for raw in objects:
        key = _kind_and_name(raw)
        if key in wanted:
            item = KubernetesObject(key[0], raw, [], namespaced=False)
            check_calico_api(item)
            source = Source(" ".join(key), _values(item))
            if found.setdefault(key, source) != source:
                raise item.error("metadata.name", item.name, "occurs twice with different content")
    yield from (found[key] for key in wanted if key in found)


def configuration_of(node: NodeState, objects: Sequence[Any], node_name: str) -> Configuration:
    """Return the configuration of a node's Felix, for callers that report no warnings. Raises ``ObjectError``."""
    return Configuration([*node.read(LOCAL_SOURCES), *of_cluster(objects, node_name, [])], [])


def enables_floating_ips(objects: Iterable[Any]) -> bool:
    """Return whether a FelixConfiguration enables floating IPs, for any node. Raises ``ObjectError``."""
    sources = [Source("", _values(KubernetesObject("FelixConfiguration", raw, [], namespaced=False)))
               for raw in objects if _kind_and_name(raw)[0] == "FelixConfiguration"]
    return any(Configuration([source], []).read("floatingips").value for source in sources)


def _selected_configuration(objects: Iterable[Any], node_name: str, warnings: list[str]) -> str:
    """Return the name of the FelixConfiguration whose ``nodeSelector`` matches the node; empty if there is none.

    If there are several, Felix uses the oldest one.
    """
    labels: dict[str, Any] | None = None
    others = []
    for raw in objects:
        kind, name = _kind_and_name(raw)
        if (kind, name) == ("Node", node_name):
            labels = KubernetesObject("Node", raw, [], namespaced=False).labels
        elif kind == "FelixConfiguration" and name != "default" and not str(name).startswith("node."):
            others.append(KubernetesObject("FelixConfiguration", raw, warnings, namespaced=False))
    matching = [(item.text(item.raw["metadata"], "creationTimestamp", "metadata.creationTimestamp"), item.name)
                for item in others if _selects(item, labels, node_name)]
    return min(matching, default=("", ""))[1]


def _kind_and_name(raw: Any) -> tuple[Any, Any]:
    meta = raw.get("metadata") if isinstance(raw, dict) else None
    return (raw.get("kind"), meta.get("name")) if isinstance(meta, dict) else (None, None)


def _selects(item: KubernetesObject, labels: Mapping[str, Any] | None, node_name: str) -> bool:
    """Return whether the ``nodeSelector`` of a FelixConfiguration matches the labels of a node."""
    selector = item.text(item.mapping(item.raw, "spec", "spec"), "nodeSelector", "spec.nodeSelector")
    if not selector:
        return False
    if labels is None:
        item.warn("spec.nodeSelector", selector, f"is ignored, because the cluster file has no Node {node_name}")
        return False
    try:
        return selects(selector, labels)
    except ValueError as error:
        item.warn("spec.nodeSelector", selector, f"{error}. Felix ignores this object")
        return False


def _values(item: KubernetesObject) -> dict[str, RawValue]:
    """Return the parameters that an object sets."""
    values = {}
    for field, value in item.mapping(item.raw, "spec", "spec").items():
        name = _NAMES.get(field, field.lower())
        if name in PARAMETERS:
            values[name] = RawValue(f"spec.{field}", _as_text(field, value))
    for key in item.annotations:
        name = key[len(_ANNOTATION):].lower()
        if key.startswith(_ANNOTATION) and name in PARAMETERS:
            place = f"metadata.annotations[{key}]"
            values[name] = RawValue(place, item.text(item.annotations, key, place))
    return values


def _as_text(field: str, value: Any) -> str:
    """Return the text to which Felix converts the value of a field."""
    if value is None:
        return ""
    if not isinstance(value, list):
        return value if isinstance(value, str) else short_repr(value)
    if field == "kubeNodePortRanges":
        # Felix cannot parse its own text for this list, so the field has no effect.
        return short_repr(value)
    return ",".join(part if isinstance(part, str) else short_repr(part) for part in value)


def _runs_felix(process: str) -> bool:
    command = _read(f"{process}/cmdline").split("\0")
    return "-felix" in command or "felix" in command or "calico-felix" in command[0]


def _read(path: str) -> str:
    """Return the content of a file; empty if it cannot be read."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""
