# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Arranges changes for connections by service, so that the page shows what is equal on many hosts only once."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from .....module_utils.harms.connections import Change, Outcome
from .....module_utils.trace.compare.kinds import Failure
from ..groups import Group
from ..traffic import View

#: With more frontends, the lines of a picture cross too often.
_MAX_DRAWN = 3


class Frontend(NamedTuple):
    """An address and port, and the sources whose connections to it change in the same way."""

    destination: str
    protocol: str
    sources: tuple[str, ...]
    before: tuple[Outcome, ...]
    after: tuple[Outcome, ...]
    #: See ``View.may_be_red``.
    may_be_red: bool = True
    #: Whether a floating IP gets a receiver that is no pod of its node.
    lacks_pod: bool = False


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
    #: Those of them that are red.
    red_effects: Sequence[str] = ()

    @property
    def fans_out(self) -> bool:
        """Whether a picture is clearer than the table: few frontends lead to several receivers."""
        return len(self.frontends) <= _MAX_DRAWN and any(
            len(outcomes) > 1 for frontend in self.frontends for outcomes in (frontend.before, frontend.after))


def service_changes(groups: Iterable[Group], view: View) -> list[ServiceChange]:
    """Return the changes of all services, the most harmful first, then those on most hosts."""
    groups = list(groups)
    found: dict[tuple[str, tuple[Change, ...]], list[int]] = {}
    for position, group in enumerate(groups):
        traffic = group.traffic(view)
        by_service: dict[str, list[Change]] = {}
        for change in traffic.changes if traffic else ():
            by_service.setdefault(change.subject, []).append(_without_details(change))
        for service, changes in by_service.items():
            found.setdefault((service, tuple(changes)), []).append(position)
    services = []
    for (name, same), positions in found.items():
        hosts = [host for position in positions for host in groups[position].hosts]
        # The changes of a service are sorted, so the first one is the most harmful.
        services.append((view.harm(same[0]), -len(hosts), name, positions, hosts, same))
    return [_service_change(name, positions, hosts, same, view)
            for _harm, _count, name, positions, hosts, same in sorted(services)]


def _without_details(change: Change) -> Change:
    """Drop what differs between nodes, but does not matter for connections that are blocked or no longer blocked."""
    if not change.entries or any(outcome.endpoint for outcome in (*change.before, *change.after)) or (
            {"masqueraded", "unmasqueraded"} & set(change.effects)):
        return change
    before, after = (tuple(outcome._replace(masqueraded=False, masqueraded_from="", source="", chains=())
                           for outcome in side) for side in (change.before, change.after))
    return change._replace(before=before, after=after)


def _service_change(name: str, groups: Sequence[int], hosts: Sequence[str], changes: Sequence[Change],
                    view: View) -> ServiceChange:
    effects = {effect for change in changes for effect in change.effects}
    red = {effect for change in changes for effect in change.effects
           if change.foreign_sources or _lacks_pod(change, view)
           or (effect in view.harmful and view.may_be_red(change))}
    return ServiceChange(name, hosts, groups, [label for effect, label in view.effects.items() if effect in effects],
                         _frontends(changes, view), [label for effect, label in view.effects.items() if effect in red])


def _lacks_pod(change: Change, view: View) -> bool:
    return view.marks_only_losses and change.failure in (Failure.NO_POD, Failure.REMOTE_POD)


def _frontends(changes: Iterable[Change], view: View) -> list[Frontend]:
    sources: dict[Frontend, list[str]] = {}
    for change in changes:
        key = Frontend(change.destination, change.protocol, (), *_sides(change), view.may_be_red(change),
                       _lacks_pod(change, view))
        sources.setdefault(key, []).append(change.source)
    return [key._replace(sources=tuple(dict.fromkeys(found))) for key, found in sources.items()]


def _sides(change: Change) -> tuple[tuple[Outcome, ...], tuple[Outcome, ...]]:
    """Return the outcomes before and after. A connection that is masqueraded must not be called not translated."""
    if not any(outcome.result == "untranslated" and outcome.masqueraded for outcome in (*change.before, *change.after)):
        return change.before, change.after
    before, after = (tuple(outcome._replace(label=outcome.label or "forwarded") if outcome.result == "untranslated"
                           else outcome for outcome in side) for side in (change.before, change.after))
    return before, after


def is_failure(outcome: Outcome, frontend: Frontend) -> bool:
    """Return whether connections do not arrive: they are refused, or no longer or not yet sent to an endpoint."""
    if frontend.lacks_pod and outcome in frontend.after:
        return True
    if not frontend.may_be_red:
        return False
    if outcome.result == "untranslated":
        return any(other.endpoint for other in (*frontend.before, *frontend.after))
    return outcome.result in ("dropped", "rejected")


def outcome_name(outcome: Outcome, destination: str) -> str:
    """Return where connections end: an endpoint, or what happens to them instead."""
    if outcome.result == "untranslated" or outcome.endpoint == destination:
        return outcome.label or "not translated"
    return f"{outcome.pod} {outcome.endpoint}".lstrip() if outcome.result == "delivered" else outcome.result
