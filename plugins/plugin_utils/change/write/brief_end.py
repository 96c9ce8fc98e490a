# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the few lines that follow the table of a write that has succeeded. Its file has all."""

from __future__ import annotations

from collections.abc import Sequence

from ..journal.result import CommandResult
from .trials.batch import SenderTrials
from .trials.built_in import about_untried
from .trials.results import trials_in_brief
from .undo_advice import own_rollbacks, partial_undo_advice, undo_advice, what_undo_leaves

#: The most lines besides the table, the undo, and the line that names the file.
MOST_LINES = 2


def brief_end(result: CommandResult, senders: Sequence[SenderTrials], unfinished: Sequence[str],
              room: int) -> list[str]:
    """Return the undo, after at most ``room`` other lines. ``unfinished``: the sentences about earlier writes."""
    tried, has_warning = trials_in_brief(senders)
    leaves, partial = list(what_undo_leaves(result)), list(partial_undo_advice(result))
    # Two commands cannot share a line.
    topics = [unfinished, tried if has_warning else [], leaves, partial if len(partial) == 1 else [],
              [] if has_warning else tried, list(own_rollbacks(result)), about_untried(result)]
    return [*fitted(topics, room), *undo_advice(result, has_undone_batch=False)]


def fitted(topics: Sequence[Sequence[str]], room: int) -> list[str]:
    """Return the first topics in at most ``room`` lines. The lines of a topic are joined if that is needed."""
    shown = [topic for topic in topics if topic][:room]
    spare = room - len(shown)
    lines: list[str] = []
    for topic in shown:
        if len(topic) - 1 <= spare:
            spare -= len(topic) - 1
            lines += topic
        else:
            lines.append(" ".join([*(f"{line.strip().removesuffix('.')}." for line in topic[:-1]), topic[-1].strip()]))
    return lines
