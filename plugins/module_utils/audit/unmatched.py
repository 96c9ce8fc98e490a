# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The services whose rules on a node match none of their known states.

A node reads its rules a second or more after the controller has sent the changes. So on a busy cluster, a healthy node
has a few such services. It returns only their rules, and the controller checks them against the later changes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import fields
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

from ..kube_proxy.gates import version_with_gates
from ..kube_proxy.module import options_for
from ..kube_proxy.objects.cluster import Cluster, read_cluster
from ..kube_proxy.options import IPVS, ProxyOptions
from .changes import LogEntry, service_of, services_in
from .service_rules import desired_texts, deviations
from .services import ServiceComparison
from .window import States, Window

#: With more services or extra texts, a node returns none. It is not just a few seconds ahead of the controller then.
_MAX_SERVICES, _MAX_TEXTS = 500, 10000


class Unmatched(NamedTuple):
    """All that the controller needs to judge these services. JSON can hold it."""

    mode: str
    scheduler: str
    version: str
    #: The other fields of ``ProxyOptions``.
    options: Mapping[str, Any]
    services: Sequence[str]
    #: Their objects at the start of the window.
    objects: Sequence[Any]
    #: For each family that differs: what the node has, without the texts of the services that match.
    texts: Mapping[str, Sequence[str]]
    feature_gates: Mapping[str, bool]

    def match(self, changes: Sequence[LogEntry], known: int, start: float) -> bool:
        """Return whether the texts are those of states since ``start``. The node had the first ``known`` changes."""
        window = Window(self.objects, [change for change in changes if change.time >= start], start)
        if not window.changing.keys() >= set(self.services):
            return False
        # Virtual servers do not name their service, so the node cannot name a new one.
        new = {service_of(change.value) for change in changes[known:] if change.kind == "Service" and change.value}
        version = version_with_gates(self.version, self.feature_gates)
        options = ProxyOptions(version, **self.options)
        services = [states for name, states in window.changing.items() if name in new or name in self.services]

        def render(family: str, state: Sequence[Any]) -> set[str]:
            return desired_texts(self.mode, self.scheduler, options, family, read_cluster(state, version))

        is_right = _is_mix if self.mode == IPVS else _is_choice
        return all(is_right(set(texts), [map(partial(render, family), states) for states in services])
                   for family, texts in self.texts.items())


def _is_choice(current: set[str], services: Sequence[Iterable[set[str]]]) -> bool:
    """Return whether the texts are those of one state of each service. Most need only their newest state rendered."""
    complete = [filter(current.issuperset, states) for states in services]
    newest = [texts for states in complete for texts in islice(states, 1)]
    if len(newest) < len(services):
        return False
    # A service may have lost ports after the read. Then the node also has all texts of an older state.
    return current == set().union(*newest) or current == set().union(
        *(max([texts, *older], key=len) for texts, older in zip(newest, complete)))


def _is_mix(current: set[str], services: Sequence[Iterable[set[str]]]) -> bool:
    """Return whether the texts are any mix of the states, which kube-proxy passes through in IPVS mode."""
    required: set[str] = set()
    allowed: set[str] = set()
    for states in map(list, services):
        required |= set.intersection(*states)
        allowed.update(*states)
    return required <= current <= allowed


def find_unmatched(comparison: ServiceComparison, window: Window) -> Unmatched | None:
    """Return the services that differ. None if other states of a few services cannot explain the differences."""
    params, by_family = comparison.detection.params, list(deviations(comparison))
    expressed = {family: deviation for family, deviation in by_family if deviation}
    services = services_in(owner for deviation in expressed.values() for owner in deviation.owners)
    # The second plan removes the rules of another mode.
    if not 0 < len(expressed) == len(by_family) or any(comparison.plans[1:]) or len(services) > _MAX_SERVICES:
        return None
    cluster = comparison.clusters[by_family[0][0]]
    given = options_for(params, cluster, comparison.context)
    values = {field.name: getattr(given, field.name) for field in fields(given)
              if field.name not in ("version", "is_programmed")}
    options, texts = ProxyOptions(cluster.version, **values), {}
    for family, (lacking, extra, _owners) in expressed.items():
        required = partial(_required, partial(desired_texts, params.mode, params.scheduler, options, family),
                           comparison.clusters[family], comparison.changing if params.mode == IPVS else {})
        desired = required(lambda name: name in services)
        # Services can share an element of a set, and no change excuses its absence while another one needs it.
        if len(extra) > _MAX_TEXTS or not lacking <= desired or (
                lacking and not lacking.isdisjoint(required(lambda name: name not in services))):
            return None
        texts[family] = sorted((desired - lacking) | extra)
    return Unmatched(params.mode, params.scheduler, cluster.version.name, values, sorted(services),
                     window.first_objects(services), texts, params.feature_gates or {})


def _required(render: Callable[[Cluster], set[str]], cluster: Cluster, mixed: Mapping[str, States],
              is_selected: Callable[[str], bool]) -> set[str]:
    """Return the texts that some of the services need. Those in ``mixed`` need what all their states have."""
    texts = render(cluster._replace(ports={
        family: tuple(port for port in ports if is_selected(f"{port.key.namespace}/{port.key.service}"))
        for family, ports in cluster.ports.items()}))
    for name in filter(is_selected, mixed):
        texts |= set.intersection(*(render(read_cluster(state, cluster.version)) for state in mixed[name]))
    return texts
