# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the chains that decide where packets go, for diagrams."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Branch, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import Ranges
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import DNAT


def chains_by_receiver(rules: RuleSet, packets: Packets, from_node: bool) -> dict[tuple[Ranges, Ranges], list[str]]:
    """Return the deciding chains for each new address and port; with two empty sets for other packets."""
    return {(branch.packets.destination, branch.packets.destination_port) if branch.original else ((), ()):
            deciding_chains(branch) for _verdict, branch in trace(rules, packets, from_node, record=True)}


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
