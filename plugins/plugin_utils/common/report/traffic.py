# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What changed rules mean for connections: how reports describe the field ``traffic`` of module results."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.harms.connections import Change, Traffic

#: Number of services that a line of a table names.
_MAX_NAMES = 6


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
    #: Whether only losses are red. Otherwise, all harmful effects and failing connections are.
    marks_only_losses: bool = False

    def may_be_red(self, change: Change) -> bool:
        """Return whether a page marks the failures in a change."""
        return change.is_loss or not self.marks_only_losses

    def harm(self, change: Change) -> int:
        """Return a sort key: the smaller, the more harmful is the change."""
        order = list(self.effects)
        rank = min((order.index(effect) for effect in change.effects if effect in order), default=len(order))
        return rank if self.may_be_red(change) else rank + len(order) + 1


#: A plan will have these effects.
PLAN = View(
    effects={"dropped": "dropped", "rejected": "rejected", "untranslated": "no longer translated",
             "unmasqueraded": "no longer masqueraded", "unblocked": "no longer blocked",
             "unknown": "cannot be predicted", "endpoints": "other endpoints", "masqueraded": "masqueraded",
             "affinity": "other affinity", "delivered": "delivered", "refused": "refused in another way"},
    harmful=("dropped", "rejected", "untranslated", "unmasqueraded", "unblocked"),
    before="before", after="after", added="added", removed="removed", unchanged="No change for traffic",
    marks_only_losses=True)
#: An audit compares with the desired state. Connections that would be delivered after a repair do not work now.
AUDIT = View(
    effects={"delivered": "not delivered", "masqueraded": "not masqueraded", "endpoints": "wrong endpoints",
             "unknown": "cannot be predicted", "dropped": "not dropped", "rejected": "not rejected",
             "untranslated": "translated by mistake", "unmasqueraded": "masqueraded by mistake",
             "unblocked": "blocked by mistake", "affinity": "wrong affinity", "refused": "refused in another way"},
    harmful=("delivered", "masqueraded"), before="current", after="desired", added="missing", removed="wrong",
    unchanged="No effect on traffic")


def add_traffic(parts: Sequence[Traffic], view: View) -> Traffic:
    """Return the changes of several modules as one, the most harmful first."""
    effects: Counter[str] = Counter()
    for part in parts:
        effects.update(part.effects)
    changes = sorted((change for part in parts for change in part.changes), key=view.harm)
    return Traffic(sum(part.count for part in parts), effects, changes,
                   "; ".join(dict.fromkeys(part.unfinished for part in parts if part.unfinished)),
                   sum(part.unlisted_losses for part in parts),
                   [change for part in parts for change in part.unlisted])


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
