# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Order the rules of a large input so that ``iptables-legacy-restore`` reads them faster.

The tool looks up the target of each rule in a hash table of chain names (versions 1.8.9 and 1.8.11, not 1.8.7). The
lookup is several times faster if the previous rule used the same bucket, because that is still in the CPU cache. So
rules whose targets are in the same bucket are written together. Each chain still gets its rules in the right order.
"""

from __future__ import annotations

from collections.abc import Sequence
from operator import mul

from ..model import Chain
from ..rules.save_format import chain_lines

#: Only the rules of chains with this many rules are sorted. Shorter chains (of endpoints) all lead to the same few
#: targets, and there are few longer chains.
_SORTED_LENGTHS = range(3, 101)

#: Number of buckets (``notargets_hlist_lookup`` in libxtables/xtables.c).
_BUCKETS = 512
#: The factors of the last characters of a name in the tool's hash function. The characters before them are the same for
#: all chains of one kind.
_FACTORS = [pow(33, power, _BUCKETS) for power in reversed(range(16))]


def rule_lines(chains: Sequence[Chain]) -> str:
    """Return the lines that append the rules of all chains, with a line feed after each.

    First come the chains that are not sorted, by name. Then come the first rules of all other chains, sorted by the
    bucket of their targets, then the second rules, and so on.
    """
    # Read the chains in the given order, which is their order in memory. Another order takes twice as long.
    unsorted: dict[str, str] = {}
    rounds: list[list[str]] = []
    for name, rules, *_rest in chains:
        if len(rules) not in _SORTED_LENGTHS or "" in rules:
            unsorted[name] = chain_lines(name, rules)
            continue
        while len(rounds) < len(rules):
            rounds.append([])
        start = f"-A {name} "
        for lines, rule in zip(rounds, rules):
            lines.append(start + rule)
    parts = [unsorted[name] for name in sorted(unsorted)]
    for lines in rounds:
        parts += ["\n".join(sorted(lines, key=_target_bucket)), "\n"]
    return "".join(parts)


def _target_bucket(line: str) -> int:
    """Return a number that identifies the bucket of the target, if the target ends the line."""
    value: int = sum(map(mul, line[-len(_FACTORS):].encode(errors="surrogateescape"), _FACTORS))
    return value % _BUCKETS
