# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Arranges changes for connections by service, so that the page shows what is equal on many hosts only once."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..fleet import Group
from ..traffic import Change, Outcome, View


class Frontend(NamedTuple):
    """An address and port, and the sources whose connections to it change in the same way."""

    destination: str
    protocol: str
    sources: tuple[str, ...]
    before: tuple[Outcome, ...]
    after: tuple[Outcome, ...]
    #: Whether the connections lose a block. Being dropped is then what should happen to them.
    is_unblocked: bool = False


class ServiceChange(NamedTuple):
    """What changes for the connections to one service on some hosts."""

    #: The subject of the changes, usually a service port.
    name: str
    hosts: Sequence[str]
    #: The positions of their groups.
    groups: Sequence[int]
    #: Descriptions of the effects, the most harmful first.
    effects: Sequence[str]
    frontends: Sequence[Frontend]


def service_changes(groups: Iterable[Group], view: View) -> list[ServiceChange]:
    """Return the changes of all services, the most harmful first, then those on most hosts."""
    groups = list(groups)
    found: dict[tuple[str, tuple[Change, ...]], list[int]] = {}
    for position, group in enumerate(groups):
        traffic = group.traffic(view)
        by_service: dict[str, list[Change]] = {}
        for change in traffic.changes if traffic else ():
            by_service.setdefault(change.subject, []).append(change)
        for service, changes in by_service.items():
            found.setdefault((service, tuple(changes)), []).append(position)
    services = []
    for (name, same), positions in found.items():
        hosts = [host for position in positions for host in groups[position].hosts]
        # The changes of a service are sorted, so the first one is the most harmful.
        services.append((view.harm(same[0]), -len(hosts), name, positions, hosts, same))
    return [_service_change(name, positions, hosts, same, view)
            for _harm, _count, name, positions, hosts, same in sorted(services)]


def _service_change(name: str, groups: Sequence[int], hosts: Sequence[str], changes: Sequence[Change],
                    view: View) -> ServiceChange:
    effects = {effect for change in changes for effect in change.effects}
    return ServiceChange(name, hosts, groups, [label for effect, label in view.effects.items() if effect in effects],
                         _frontends(changes, view))


def _frontends(changes: Iterable[Change], view: View) -> list[Frontend]:
    sources: dict[Frontend, list[str]] = {}
    for change in changes:
        is_unblocked = "unblocked" in change.effects and "unblocked" in view.harmful
        key = Frontend(change.destination, change.protocol, (), change.before, change.after, is_unblocked)
        sources.setdefault(key, []).append(change.source)
    return [key._replace(sources=tuple(dict.fromkeys(found))) for key, found in sources.items()]


def is_failure(outcome: Outcome, frontend: Frontend) -> bool:
    """Return whether connections do not arrive: they are refused, or no longer or not yet sent to an endpoint."""
    if frontend.is_unblocked:
        return outcome.result == "untranslated"
    if outcome.result == "untranslated":
        return any(other.endpoint for other in (*frontend.before, *frontend.after))
    return outcome.result in ("dropped", "rejected")


def outcome_name(outcome: Outcome, destination: str) -> str:
    """Return where connections end: an endpoint, or what happens to them instead."""
    if outcome.result == "untranslated" or outcome.endpoint == destination:
        return outcome.label or "not translated"
    return f"{outcome.pod} {outcome.endpoint}".lstrip() if outcome.result == "delivered" else outcome.result
