# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the chains that decide where packets go, for diagrams."""

from __future__ import annotations

from collections.abc import Iterable

from ..evaluate.path import End
from ..model.packets import Branch
from ..model.ranges import ANY, Ranges
from ..model.rules import DNAT


def chains_by_receiver(ends: Iterable[End]) -> dict[tuple[str, Ranges, Ranges], list[str]]:
    """Return the deciding chains for each verdict, address and port of an ``Outcome``. The ends need their steps."""
    chains: dict[tuple[str, Ranges, Ranges], list[str]] = {}
    for verdict, branch in ends:
        address, port = (branch.packets.destination, branch.packets.destination_port) if branch.original else ((), ())
        chains[verdict, address, port] = chains[verdict, address, ANY] = deciding_chains(branch)
    return chains


def deciding_chains(branch: Branch) -> list[str]:
    """Return the chains that lead to the rule that decides where packets go, from the built-in chain on.

    This is the rule that translates the destination. If there is none, it is the last one.
    """
    matched = [step for step in branch.all_steps() if not step.mismatch]
    translations = [index for index, step in enumerate(matched) if step.effect == DNAT]
    last = translations[-1] if translations else len(matched) - 1
    chains = [matched[last].chain] if matched else []
    for step in reversed(matched[:max(last, 0)]):
        if chains[-1] == step.hook:
            break
        if step.target == chains[-1]:
            chains.append(step.chain)
    return chains[::-1]
