# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Delete our jumps from a chain that ``iptables`` cannot show.

``iptables-restore`` finds a rule by parsing all rules above it, and fails at one that it does not know. A deletion by
position would hit a foreign rule if the chain has just changed. So these jumps are deleted by their handles.
"""

from __future__ import annotations

import errno
from collections.abc import Collection, Sequence
from typing import NamedTuple

from ..errors import NetfilterError
from . import nf_tables as nf
from .native_rules import RuleHandle
from .native_text import rules_by_handle
from .netlink import NETLINK_NETFILTER, Netlink, attribute, name_attribute, table_request


class SplitInput(NamedTuple):
    """Input for ``iptables-restore``, and the rules to delete around it."""

    #: Jumps that go away. They must not keep the input from deleting their targets.
    delete_before: list[RuleHandle]
    text: str
    #: Jumps that the input inserts at another position. Packets must always meet one of the two.
    delete_after: list[RuleHandle]


def split_input(family: str, text: str, chains: Collection[tuple[str, str]]) -> SplitInput:
    """Take the deletions in some chains, given by table and name, out of an input. Raises ``NetfilterError``."""
    before: list[RuleHandle] = []
    after: list[RuleHandle] = []
    blocks = text.split("\nCOMMIT\n") if chains else [text]
    for number, block in enumerate(blocks):
        for table, chain in chains:
            if block.startswith(f"*{table}\n") and f"\n-D {chain} " in block:
                lines = blocks[number].split("\n")
                blocks[number] = "\n".join(_split_chain(lines, chain, rules_by_handle(family, table, chain),
                                                        before, after))
    return SplitInput(before, "\nCOMMIT\n".join(blocks), after)


def delete_rules(family: str, handles: Sequence[RuleHandle]) -> None:
    """Delete rules. Raises ``NetfilterError``."""
    for table, chain, number in handles:
        try:
            with Netlink(NETLINK_NETFILTER) as link:
                rule = name_attribute(nf.RULE_CHAIN, chain) + attribute(nf.RULE_HANDLE, number.to_bytes(8, "big"))
                link.transaction([(nf.DELETE_RULE, 0, table_request(family, table) + rule)])
        except OSError as error:
            if error.errno != errno.ENOENT:
                raise NetfilterError(f"{family} table {table}: a jump in chain {chain} cannot be deleted: "
                                     f"{error}") from None


def _split_chain(lines: list[str], chain: str, rules: dict[RuleHandle, str], before: list[RuleHandle],
                 after: list[RuleHandle]) -> list[str]:
    """Return the lines without the deletions in a chain. ``before`` and ``after`` receive these."""
    insertion = f"-I {chain} "
    inserted = {*(line.split(" ", 3)[3] for line in lines if line.startswith(insertion)),
                *(line.split(" ", 2)[2] for line in lines if line.startswith(f"-A {chain} "))}
    #: The chain while the input runs. None stands for an inserted rule.
    handles: list[RuleHandle | None] = list(rules)
    result = []
    for line in lines:
        handle = next((handle for handle, rule in rules.items() if line == f"-D {chain} {rule}"), None)
        if handle is not None:
            if rules.pop(handle) in inserted:
                after.append(handle)
            else:
                before.append(handle)
                handles.remove(handle)
        elif line.startswith(insertion):
            position, rule = line[len(insertion):].split(" ", 1)
            # The position does not count the rules that are deleted afterwards.
            staying = [index for index, other in enumerate(handles) if other not in after]
            index = staying[int(position) - 1] if int(position) <= len(staying) else len(handles)
            handles.insert(index, None)
            result.append(f"{insertion}{index + 1} {rule}")
        else:
            result.append(line)
    return result
