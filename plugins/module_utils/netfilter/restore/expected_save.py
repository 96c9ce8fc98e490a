# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Verify a written plan without parsing the new output of ``iptables-save``.

Comparing the expected text with the new output is much faster than parsing the output and planning again.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import accumulate
from typing import NamedTuple

from ..model import Table, Tables
from ..plan.tables import EMPTY_TABLE, FamilyPlan, TablePlan, chains_after
from ..rules.save_format import chain_lines

#: The chain declarations of a table, which precede all rules: ``:NAME POLICY [PACKETS:BYTES]``.
_declarations = re.compile(r"(?::[^ \n]+ [^ \n]+ \[\d+:\d+\]\n)*")


class _ExpectedTable(NamedTuple):
    """The expected output for one table. Chain names start with a colon, as in their declarations."""

    table: str
    #: The policies of built-in chains.
    policies: Mapping[str, str]
    #: The lines with the rules of each chain.
    chains: dict[str, str]


class ExpectedSave:
    """The output of ``iptables-save`` that is expected after a plan was written."""

    def __init__(self, before: Tables, plan: FamilyPlan) -> None:
        self._tables = [_expected(table, before.get(table.table, EMPTY_TABLE)) for table in plan.tables if table]

    def matches(self, text: str) -> bool:
        """Return True if all changed tables are exactly as expected, including foreign rules.

        False does not prove an error: iptables may spell a rule differently than it was written, and another program
        may have changed its own rules.
        """
        return all(_matches(text, table) for table in self._tables)


def _matches(text: str, expected: _ExpectedTable) -> bool:
    header = f"*{expected.table}\n"
    start = 0 if text.startswith(header) else text.find("\n" + header) + 1
    if not text.startswith(header, start):
        return False
    match = _declarations.match(text, start + len(header))
    if match is None:
        return False
    words = match.group().split()
    policies = dict(zip(words[::3], words[1::3]))
    # The kernel creates a missing table with its built-in chains, which have a policy. Other chains must be the same.
    if any(policies.get(name, "-") == "-" for name in expected.chains.keys() ^ policies.keys()):
        return False
    if any(policies[name] != policy for name, policy in expected.policies.items()):
        return False
    # Each part must start where the last one ends. To join them would copy all rules.
    parts = [*(expected.chains.get(chain, "") for chain in policies), "COMMIT\n"]
    return all(map(text.startswith, parts, accumulate(map(len, parts), initial=match.end())))


def _expected(plan: TablePlan, before: Table) -> _ExpectedTable:
    return _ExpectedTable(plan.table, {f":{name}": policy for name, policy in before.policies.items()},
                          {f":{name}": chain_lines(name, rules) for name, rules in chains_after(before, plan).items()})
