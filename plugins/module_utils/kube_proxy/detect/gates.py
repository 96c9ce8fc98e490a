# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the value of the option ``feature_gates``, once the version is known.

A running kube-proxy tells all gates. Without one, a gate has the value of the ConfigMap, else that of the last-applied
configuration, and without either, that of the last run or of the other nodes. The rules tell no gate: a lost rule
would look the same.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from ...cluster.input import cluster_objects
from ...messages import short_repr
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from ..arguments import FEATURE_GATES, ProxyParams
from ..gates import GATE_NAMES, GATES, LOCALHOST_GATE, gate_value, is_on_by_default
from ..versions import PROXY_VERSIONS, ProxyVersion
from .cluster import configured_gates
from .other_nodes import Choice, OtherNodes
from .running import ask_proxy

_SWITCHES = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}


def with_gates(detection: Detection[ProxyParams], context: RunContext, earlier: EarlierRuns,
               others: OtherNodes | None = None) -> Detection[ProxyParams]:
    """Return the detection with the gates that differ from their defaults. Raises ``ValueError``."""
    params, objects, warnings = detection.params, detection.objects, list[str]()
    version = PROXY_VERSIONS[params.layout]
    if FEATURE_GATES not in params.unset:
        given = _checked(params.feature_gates)
        return replace(detection, params=replace(params, feature_gates=given),
                       warnings=[*detection.warnings, *_locked(given, version)])
    running = ask_proxy(context.node)
    sources: dict[Origin, Mapping[str, bool]] = {}
    if running:
        sources[Origin.RUNNING] = running.gates
    else:
        inherited = None if params.saves else earlier.params.get(FEATURE_GATES)
        # A repeated run must not need to read the cluster.
        if inherited is None or not has_applied_cluster(params, earlier):
            objects = cluster_objects(params, objects, warnings)
        configured = configured_gates(objects or ())
        if configured is not None:
            sources[Origin.PROXY_CONFIG] = configured
        elif inherited is None and FEATURE_GATES in earlier.origins:
            sources[Origin.EARLIER_RUN] = _checked(earlier.origins[FEATURE_GATES])
        if inherited is not None:
            sources[Origin.LAST_APPLIED] = _checked(inherited)
    detection = replace(detection, objects=objects, warnings=[*detection.warnings, *warnings])
    return _with_gates_of(sources, detection, others)


def _with_gates_of(sources: Mapping[Origin, Mapping[str, bool]], detection: Detection[ProxyParams],
                   others: OtherNodes | None) -> Detection[ProxyParams]:
    """The other nodes count only if this one has no source."""
    params = detection.params
    choice = Choice() if sources or others is None else others.choose(FEATURE_GATES)
    if choice.known:
        sources = {Origin.OTHER_NODES: _checked(choice.known.value)}
    changed = list(_changed_gates(sources, PROXY_VERSIONS[params.layout]))
    gates = {name: value for name, value, _origin in changed}
    detected = detection.detected
    if changed:
        origins = " and ".join(dict.fromkeys(origin for _name, _value, origin in changed))
        detected = {**(detected or {}), FEATURE_GATES: {"value": gates, "source": origins}}
    return replace(detection, params=params.with_detected({FEATURE_GATES: gates}), detected=detected,
                   unknown=detection.unknown or choice.unknown)


def _changed_gates(sources: Mapping[Origin, Mapping[str, bool]],
                   version: ProxyVersion) -> Iterator[tuple[str, bool, Origin]]:
    """Yield name, value and source of each gate that differs from its default. The first source that sets it wins."""
    for name in sorted(GATES.keys() - {LOCALHOST_GATE}):
        for origin, gates in sources.items():
            value = gate_value(name, gates, version)
            if value is None:
                continue
            if value != is_on_by_default(name, version):
                yield name, value, origin
            break


def _checked(gates: Any) -> dict[str, bool]:
    """Return the gates with boolean values. A template can have turned them into text."""
    if not isinstance(gates, Mapping):
        raise ValueError(f"{FEATURE_GATES}: {short_repr(gates)} is not a dictionary")
    for name, value in gates.items():
        if name not in GATE_NAMES:
            raise ValueError(f"{FEATURE_GATES}: {short_repr(name)} is not a gate that changes rules. These are: "
                             f"{', '.join(GATE_NAMES)}")
        if str(value).lower() not in _SWITCHES:
            raise ValueError(f"{FEATURE_GATES}.{name}: {short_repr(value)} is neither true nor false")
    return {name: _SWITCHES[str(value).lower()] for name, value in gates.items()}


def _locked(gates: Mapping[str, bool], version: ProxyVersion) -> list[str]:
    """Return a warning for each gate that cannot be switched off in this version."""
    return [f"{FEATURE_GATES}.{name}: false is ignored, because the feature is always on in kube-proxy {version.minor}"
            for name in GATES if gates.get(name) is False and gate_value(name, gates, version) is None]


def has_applied_cluster(params: ProxyParams, earlier: EarlierRuns) -> bool:
    """Return whether the last-applied configuration has the same cluster file. Its copy is named by its checksum."""
    applied = os.path.basename(str(earlier.params.get("cluster")))
    return bool(params.cluster_sha256) and applied.partition(".")[0] == params.cluster_sha256
