# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What changed rules mean for connections: reads the field ``traffic`` of module results, and describes it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from ...module_utils.trace.compare.traffic import subject_of, unfinished_of

#: Number of services that a line of a table names.
_MAX_NAMES = 6


class Outcome(NamedTuple):
    """What happens to a share of the new connections."""

    #: ``delivered``, ``untranslated``, ``dropped``, ``rejected`` or ``unknown``.
    result: str
    #: Address and port that receives delivered connections.
    endpoint: str
    percent: float
    #: Whether the source address is replaced.
    masqueraded: bool
    #: The chains that a packet passes.
    chains: tuple[str, ...]
    #: Why the result is unknown.
    reason: str
    #: The name of the pod that is the endpoint, if it is known.
    pod: str = ""
    #: What connections that keep their destination are called, such as ``forwarded``; empty for the usual term.
    label: str = ""
    #: The clients whose source address is replaced, if that of others is not.
    masqueraded_from: str = ""


class Change(NamedTuple):
    """Connections from one source to one destination that are treated differently."""

    #: The service port, such as ``default/web:http``; empty if the rules name none.
    service: str
    protocol: str
    destination: str
    source: str
    #: Keys of :attr:`View.effects`.
    effects: tuple[str, ...]
    before: tuple[Outcome, ...]
    after: tuple[Outcome, ...]
    #: The change in one line.
    text: str
    #: What the change is listed under: the service port, a text such as ``floating IP 192.0.2.7``, or the destination.
    subject: str


@dataclass(frozen=True)
class Traffic:
    """All changes for connections on a host. ``changes`` may have only the first ones."""

    count: int
    #: Number of changes by effect.
    effects: Mapping[str, int]
    changes: Sequence[Change]
    #: Says that there may be more changes, and why; empty if all connections were compared.
    unfinished: str = ""


class View(NamedTuple):
    """How a report describes effects, the most harmful first."""

    effects: Mapping[str, str]
    #: Effects that the table in the terminal shows.
    harmful: Sequence[str]
    #: What the state before and after the change is called.
    before: str
    after: str
    #: What is said about rules and paths that are only in the state after or before the change.
    added: str
    removed: str
    #: What is said if no connection is concerned.
    unchanged: str

    @property
    def harmful_labels(self) -> list[str]:
        """The descriptions of the harmful effects."""
        return [self.effects[effect] for effect in self.harmful]

    def harm(self, change: Change) -> int:
        """Return a sort key: the smaller, the more harmful is the change."""
        order = list(self.effects)
        return min((order.index(effect) for effect in change.effects if effect in order), default=len(order))


#: A plan will have these effects.
PLAN = View(
    effects={"dropped": "dropped", "rejected": "rejected", "untranslated": "no longer translated",
             "unmasqueraded": "no longer masqueraded", "unblocked": "no longer blocked",
             "unknown": "cannot be predicted", "endpoints": "other endpoints", "masqueraded": "masqueraded",
             "delivered": "delivered", "refused": "refused in another way"},
    harmful=("dropped", "rejected", "untranslated", "unmasqueraded", "unblocked"),
    before="before", after="after", added="added", removed="removed", unchanged="No change for traffic")
#: An audit compares with the desired state. Connections that would be delivered after a repair do not work now.
AUDIT = View(
    effects={"delivered": "not delivered", "masqueraded": "not masqueraded", "endpoints": "wrong endpoints",
             "unknown": "cannot be predicted", "dropped": "not dropped", "rejected": "not rejected",
             "untranslated": "translated by mistake", "unmasqueraded": "masqueraded by mistake",
             "unblocked": "blocked by mistake", "refused": "refused in another way"},
    harmful=("delivered", "masqueraded"), before="current", after="desired", added="missing", removed="wrong",
    unchanged="No effect on traffic")


def read_traffic(field: Mapping[str, Any]) -> Traffic:
    """Convert the field ``traffic`` of a module's result."""
    changes = [Change(service=str(change.get("service") or ""), protocol=str(change.get("protocol") or ""),
                      destination=str(change.get("destination") or "any"), source=str(change.get("source") or "any"),
                      effects=tuple(change.get("effects") or ()), before=_outcomes(change.get("before")),
                      after=_outcomes(change.get("after")), text=str(change.get("text") or ""),
                      subject=subject_of(change))
               for change in field.get("changes") or ()]
    return Traffic(int(field.get("count") or 0), dict(field.get("effects") or {}), changes, unfinished_of(field))


def _outcomes(entries: Iterable[Mapping[str, Any]] | None) -> tuple[Outcome, ...]:
    return tuple(Outcome(str(entry.get("result") or "unknown"), str(entry.get("endpoint") or ""),
                         float(entry.get("percent") or 0), bool(entry.get("masqueraded")),
                         tuple(map(str, entry.get("chains") or ())), str(entry.get("reason") or ""),
                         str(entry.get("pod") or ""), str(entry.get("label") or ""),
                         str(entry.get("masqueraded_from") or ""))
                 for entry in entries or ())


def add_traffic(parts: Sequence[Traffic], view: View) -> Traffic:
    """Return the changes of several modules as one, the most harmful first."""
    effects: Counter[str] = Counter()
    for part in parts:
        effects.update(part.effects)
    changes = sorted((change for part in parts for change in part.changes), key=view.harm)
    return Traffic(sum(part.count for part in parts), effects, changes,
                   "; ".join(dict.fromkeys(part.unfinished for part in parts if part.unfinished)))


def describe_effects(traffic: Traffic, view: View) -> str:
    """Return the number of changes by effect, such as ``1 dropped, 2 other endpoints``."""
    counts = [f"{traffic.effects[effect]} {label}" for effect, label in view.effects.items()
              if traffic.effects.get(effect)]
    return ", ".join([*counts, *filter(None, [traffic.unfinished])]) or view.unchanged


def harmful_lines(traffic: Traffic, view: View) -> Iterator[str]:
    """Yield each harmful effect with the services that it concerns, such as ``dropped: default/web:http``.

    An unfinished comparison gets a line, too, because it may have missed such effects.
    """
    for effect in view.harmful:
        count = traffic.effects.get(effect, 0)
        found = [change.subject for change in traffic.changes if effect in change.effects]
        names = list(dict.fromkeys(found))
        if count:
            more = ["…"] if count > len(found) or len(names) > _MAX_NAMES else []
            yield f"{view.effects[effect]}: {', '.join(names[:_MAX_NAMES] + more)}"
    if traffic.unfinished:
        yield traffic.unfinished
