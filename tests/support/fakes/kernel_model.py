# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A small model of the kernel's iptables state that applies the input of ``iptables-restore --noflush``.

It is fast enough for thousands of random examples. ``tests/unit/support/test_kernel_model.py`` compares it with the
real tools of both backends. It does not use the parser that it helps to test.
"""

from __future__ import annotations

import functools
import shlex
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table, Tables

BUILT_IN = {
    "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"),
    "filter": ("INPUT", "FORWARD", "OUTPUT"),
}
#: Targets that are not chains.
EXTENSIONS = frozenset({"ACCEPT", "DROP", "RETURN", "MARK", "MASQUERADE", "DNAT", "SNAT", "REJECT", "LOG", "CONNMARK"})


class ModelError(Exception):
    """The real tool or the kernel would reject the block of a table."""


class Unreliable(ModelError):
    """An input that iptables-nft-restore 1.8.9 handles wrongly, so the collection must not write it.

    For a chain that the same block emptied, the tool counts the positions of ``-I`` as if the old rules still existed.
    It also sometimes fails to delete a rule that the same block added.
    """


class _Rule(NamedTuple):
    text: str
    #: Added by the current block.
    fresh: bool = False


class _Table:
    def __init__(self, chains: dict[str, list[_Rule]], policies: dict[str, str]) -> None:
        self.chains = chains
        self.policies = policies
        #: Chains whose rules the current block deleted.
        self.emptied: set[str] = set()

    def copy(self) -> _Table:
        return _Table({name: list(rules) for name, rules in self.chains.items()}, dict(self.policies))


class Kernel:
    """The iptables state of one address family.

    ``saved`` converts a rule to the spelling of ``iptables-save``. By default, rules are kept as they were written.
    """

    def __init__(self, tables: Tables | None = None, saved: Callable[[str], str] = str) -> None:
        self._saved = saved
        self._tables = {name: _Table({chain: [] for chain in chains}, dict.fromkeys(chains, "ACCEPT"))
                        for name, chains in BUILT_IN.items()}
        for name, table in (tables or {}).items():
            self._tables[name] = _Table({chain: [_Rule(text) for text in rules]
                                         for chain, rules in table.chains.items()}, dict(table.policies))
            _check(self._tables[name])

    @property
    def tables(self) -> Tables:
        """A copy of the current state."""
        return {name: Table({chain: [rule.text for rule in rules] for chain, rules in table.chains.items()},
                            dict(table.policies)) for name, table in self._tables.items()}

    def restore(self, text: str) -> None:
        """Apply an input table by table. Raises ``ModelError`` for a rejected table; earlier tables stay changed."""
        for block in blocks(text):
            self.restore_block(block)

    def restore_block(self, text: str) -> None:
        """Apply the input for one table atomically."""
        lines = text.splitlines()
        if not lines or lines[0][:1] != "*" or lines[-1] != "COMMIT":
            raise ModelError(f"not a block of one table: {text!r}")
        name = lines[0][1:]
        if name not in self._tables:
            raise ModelError(f"no table {name}")
        table = self._tables[name].copy()
        for line in lines[1:-1]:
            self._apply(table, line)
        _check(table)
        self._tables[name] = _Table({chain: [_Rule(rule.text) for rule in rules]
                                     for chain, rules in table.chains.items()}, table.policies)

    def _apply(self, table: _Table, line: str) -> None:
        if line.startswith(":"):
            chain, policy, counters = line[1:].split(" ")
            assert counters == "[0:0]", line
            _declare(table, chain, policy)
            return
        verb, _space, rest = line.partition(" ")
        chain, _space, rule = rest.partition(" ")
        if chain not in table.chains:
            raise ModelError(f"no chain {chain}: {line}")
        rules = table.chains[chain]
        if verb == "-X":
            _delete_chain(table, chain)
        elif verb == "-A":
            rules.append(_new(table, self._saved(rule)))
        elif verb in ("-I", "-D") and chain in table.emptied:
            raise Unreliable(f"{chain} was emptied by the same block: {line}")
        elif verb == "-I":
            number, _space, rule = rule.partition(" ")
            if not 1 <= int(number) <= len(rules) + 1:
                raise ModelError(f"no such position: {line}")
            rules.insert(int(number) - 1, _new(table, self._saved(rule)))
        elif verb == "-D":
            index = (int(rule) - 1 if rule.isdigit()
                     else next((index for index, old in enumerate(rules) if old.text == self._saved(rule)), None))
            if index is None or index >= len(rules):
                raise ModelError(f"no such rule: {line}")
            if rules[index].fresh:
                raise Unreliable(f"added by the same block: {line}")
            del rules[index]
        else:
            raise ModelError(f"unknown command: {line}")


def blocks(text: str) -> Iterator[str]:
    """Split an input into its tables, each from ``*table`` to ``COMMIT``."""
    block: list[str] = []
    for line in text.splitlines():
        block.append(line)
        if line == "COMMIT":
            yield "\n".join(block) + "\n"
            block = []
    if block:
        raise ModelError(f"no COMMIT at the end: {block!r}")


def save_text(tables: Tables) -> str:
    """Return what ``iptables-save`` prints for these tables, with all counters at zero."""
    lines: list[str] = []
    for name, table in tables.items():
        lines += ["*" + name, *(f":{chain} {table.policies.get(chain, '-')} [0:0]" for chain in table.chains)]
        lines += [f"-A {chain} {rule}" if rule else f"-A {chain}"
                  for chain, rules in table.chains.items() for rule in rules]
        lines.append("COMMIT")
    return "".join(line + "\n" for line in lines)


@functools.lru_cache(maxsize=4096)
def target(rule: str) -> str:
    """Return the target of a rule, or ``""`` if it has none."""
    words = shlex.split(rule)
    for index, word in enumerate(words[:-1]):
        if word in ("-j", "-g") and words[index - 1:index] != ["--comment"]:
            return words[index + 1]
    return ""


def reachable(table: Table) -> dict[str, list[str]]:
    """Return all chains that packets can reach from the built-in chains, with their rules."""
    reached: dict[str, list[str]] = {}
    queue = list(table.policies)
    while queue:
        chain = queue.pop()
        if chain not in reached:
            reached[chain] = list(table.chains[chain])
            queue += [name for name in map(target, reached[chain]) if name in table.chains]
    return reached


def _declare(table: _Table, chain: str, policy: str) -> None:
    if (chain in table.policies) != (policy != "-"):
        raise ModelError(f"{chain} with policy {policy}")
    if policy == "-":
        if table.chains.get(chain):
            table.emptied.add(chain)
        table.chains[chain] = []
    else:
        table.policies[chain] = policy


def _delete_chain(table: _Table, chain: str) -> None:
    if chain in table.policies:
        raise ModelError(f"{chain} is a built-in chain")
    if table.chains[chain]:
        raise ModelError(f"{chain} is not empty")
    users = [name for name, rules in table.chains.items() if any(target(rule.text) == chain for rule in rules)]
    if users:
        raise ModelError(f"{chain} is used by {users}")
    del table.chains[chain]


def _new(table: _Table, rule: str) -> _Rule:
    name = target(rule)
    if name in table.policies or (name and name not in EXTENSIONS and name not in table.chains):
        raise ModelError(f"no chain {name}: {rule}")
    return _Rule(rule, fresh=True)


def _check(table: _Table) -> None:
    """Reject a loop that packets can reach, like the kernel does."""
    targets = {chain: {name for name in (target(rule.text) for rule in rules) if name in table.chains}
               for chain, rules in table.chains.items()}
    checked: set[str] = set()

    def visit(chain: str, callers: frozenset[str]) -> None:
        if chain in callers:
            raise ModelError(f"a loop through {chain}")
        if chain not in checked:
            for name in targets[chain]:
                visit(name, callers | {chain})
            checked.add(chain)

    for chain in table.policies:
        visit(chain, frozenset())
