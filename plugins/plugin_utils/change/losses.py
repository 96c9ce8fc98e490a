# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dropped and rejected connections that a plan has shown, and the comparison with a later result."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ...module_utils.trace.compare.effects import Effect
from ...module_utils.trace.compare.traffic import unfinished_of

LOSSES = (Effect.DROPPED.value, Effect.REJECTED.value)


def shown_losses(traffic: Mapping[str, Any] | None) -> dict[str, list[str]]:
    """Return the connections that a plan lists, by effect. ``traffic``: that field of a module's result."""
    changes = traffic["changes"] if traffic else ()
    shown = {effect: sorted(_connections(change) for change in changes if effect in change["effects"])
             for effect in LOSSES}
    return {effect: connections for effect, connections in shown.items() if connections}


def unshown_losses(shown: Mapping[str, Sequence[str]], traffic: Mapping[str, Any] | None,
                   is_as_planned: bool, in_old_words: bool = False) -> Iterator[str]:
    """Yield the losses in ``traffic`` that the plan did not show.

    ``is_as_planned``: the rules change exactly as in the plan. Then the plan has also said what its list leaves out.
    ``in_old_words``: an earlier release has made the plan. It had other names for the connections to a range.
    """
    if not traffic:
        return
    for effect in LOSSES:
        listed = [change for change in traffic["changes"] if effect in change["effects"]]
        may_have_other_name = in_old_words and is_as_planned and effect in shown
        yield from (change["text"] for change in listed if _connections(change) not in shown.get(effect, ())
                    and (change["service"] or not may_have_other_name))
        # A module refuses an effect by itself, with all destinations compared, if the plan had none of it.
        if effect not in shown or is_as_planned:
            continue
        if traffic["effects"].get(effect, 0) > len(listed):
            yield f"more {effect} connections than a plan can list"
        elif not traffic["complete"]:
            yield unfinished_of(traffic)


def _connections(change: Mapping[str, Any]) -> str:
    return " ".join(filter(None, (change["service"], change["protocol"], change["destination"], "from",
                                  change["source"])))
