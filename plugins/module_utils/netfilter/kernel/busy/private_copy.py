# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a tool on a copy of the node's tables, in a network namespace that no other program changes.

The rules are copied as the kernel stores them, so the tool prints exactly what it would print for the node. What a tool
writes in the copy is sent to the node as one transaction, if the chains that it has used are still the same there.
"""

from __future__ import annotations

import errno
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple, TypeVar

from ...errors import NetfilterError, ToolError
from .. import nf_tables as nf
from ..namespaces import run_in_new_network
from ..netlink import NETLINK_NETFILTER, Message, Netlink, encode_transaction
from ..nft_messages import Fields, expressions_of, has_expression, number_of, verdict_in
from ..process import ToolResult, run_tool
from .changes import ChangeMonitor
from .raw_table import RawChain, RawTable, TableReader
from .scope import CopyError, Scope
from .stand_ins import StandIns
from .transaction import Transaction

#: How often a write starts again because another program has changed its chains.
_MAX_WRITES = 10
#: How often a finished transaction is sent, while other programs commit in the moment before it.
_MAX_COMMITS = 1000
#: Messages in one transaction that fills a copy. For each anonymous set, the kernel searches the whole transaction.
_LOAD_MESSAGES = 2000
#: The exit code of iptables for a change that the kernel refuses.
_REFUSED = 4
#: A command of nft that names a rule by its handle.
_RULE_COMMAND = re.compile(r"(?m)^(\w+ rule (\S+) (\S+) \S+ (?:handle|position) )(\d+)")
#: The keys of ``meta`` that load the index of an interface.
_INTERFACE_INDEXES = (4, 5)

_Result = TypeVar("_Result")


class _Original(NamedTuple):
    """A table of the node."""

    scope: Scope
    table: RawTable
    reader: TableReader
    monitor: ChangeMonitor


def read_copy(argv: Sequence[str], text: str | None, scopes: Sequence[Scope]) -> ToolResult:
    """Run a command that changes nothing. Raises ``ToolError`` and ``CopyError``."""
    with _read_node(scopes) as originals:
        if any(_names_interface_by_index(rule) for original in originals for rule in original.table.rules()):
            raise CopyError("a rule uses iif or oif, which name an interface by its index")
        return _in_copy(originals, text or "", lambda _link: run_tool(argv, text))


def write_through_copy(argv: Sequence[str], text: str, scopes: Sequence[Scope]) -> int:
    """Run a command that writes, and return the number of transactions. Raises ``ToolError`` and ``CopyError``."""
    for _attempt in range(_MAX_WRITES):
        with _read_node(scopes) as originals:
            messages = _in_copy(originals, text, lambda link: _record(link, originals, argv, text))
            if not messages:
                return 0
            if _commit(messages, originals, argv):
                return 1
    raise CopyError(f"another program has changed the same chains during each of {_MAX_WRITES} attempts")


@contextmanager
def _as_copy_error(step: str) -> Iterator[None]:
    try:
        yield
    except (ToolError, CopyError):
        raise
    except (OSError, NetfilterError) as error:
        raise CopyError(f"{step}: {error}") from None


@contextmanager
def _read_node(scopes: Sequence[Scope]) -> Iterator[list[_Original]]:
    """Read the tables, and watch them until the block ends."""
    with ExitStack() as sockets:
        originals = []
        with _as_copy_error("the rules cannot be read over netlink"):
            link = sockets.enter_context(Netlink(NETLINK_NETFILTER))
            for scope in scopes:
                monitor, reader = ChangeMonitor(scope.family, scope.table), TableReader(link, scope)
                sockets.enter_context(monitor)
                originals.append(_Original(scope, reader.read_consistently(monitor), reader, monitor))
        yield originals


def _in_copy(originals: Sequence[_Original], text: str, action: Callable[[Netlink], _Result]) -> _Result:
    """Return what an action returns in a new namespace with these tables. ``text``: the input of the tool."""
    def load_and_run() -> _Result:
        with _as_copy_error("the kernel refuses the copy"), Netlink(NETLINK_NETFILTER) as link:
            stand_ins.create(link)
            for original in originals:
                _load(link, original)
            return action(link)

    with _as_copy_error("no network namespace can be prepared"):
        with Netlink(NETLINK_NETFILTER) as node:
            stand_ins = StandIns.read(node, [rule for original in originals for rule in original.table.rules()], text)
        return run_in_new_network(load_and_run)


def _load(link: Netlink, original: _Original) -> None:
    table = original.table
    if original.scope.chains is not None:
        # A chain that is only the target of a jump stays empty.
        targets = {name: RawChain({nf.CHAIN_NAME: name.encode("utf-8", "surrogateescape") + b"\0"})
                   for name in _targets(table) if name}
        table = RawTable(table.fields, {**targets, **table.chains}, table.sets, table.objects)
    batch: list[Message] = []
    for step in Transaction(original.scope.family, original.scope.table).steps(RawTable(), table):
        batch += step
        if len(batch) >= _LOAD_MESSAGES:
            link.transaction(batch)
            batch = []
    link.transaction(batch)


def _targets(table: RawTable) -> Iterator[str]:
    for rule in table.rules():
        yield from (verdict_in(data[2])[1] for name, data in expressions_of(rule) if name == "immediate")
    for chain_sets in (table.sets, *(chain.sets for chain in table.chains.values())):
        for raw_set in chain_sets.values():
            yield from (verdict_in(element.get(nf.ELEMENT_DATA, b""))[1] for element in raw_set.elements.values())


def _names_interface_by_index(rule: Fields) -> bool:
    """Return whether nft would need the node's interfaces to print a rule."""
    return has_expression(rule, "meta") and not has_expression(rule, "match", "target") and any(
        name == "meta" and number_of(data, 2) in _INTERFACE_INDEXES for name, data in expressions_of(rule))


def _record(link: Netlink, originals: Sequence[_Original], argv: Sequence[str], text: str) -> list[Message]:
    """Run a tool in the copy, and return the messages that make the same change on the node."""
    readers = {(scope.family, scope.table): TableReader(link, Scope(scope.family, scope.table))
               for scope, *_rest in originals}
    before = {place: reader.read() for place, reader in readers.items()}
    #: For each table, the handles of the node's rules by those of their copies.
    handles = {place: {copied[nf.RULE_HANDLE]: rule[nf.RULE_HANDLE] for name, chain in original.table.chains.items()
                       for copied, rule in zip(before[place].chains[name].rules, chain.rules)}
               for place, original in zip(readers, originals)}
    in_copy = {(*place, int.from_bytes(on_node, "big")): int.from_bytes(copied, "big")
               for place, pairs in handles.items() for copied, on_node in pairs.items()}
    # A rule that no longer exists gets a handle that the copy does not have either.
    run_tool(argv, _RULE_COMMAND.sub(
        lambda command: command[1] + str(in_copy.get((command[2], command[3], int(command[4])), 2**62)), text))
    return [message for place, reader in readers.items()
            for step in Transaction(*place, handles[place]).steps(before[place], reader.read()) for message in step]


def _commit(messages: Sequence[Message], originals: Sequence[_Original], argv: Sequence[str]) -> bool:
    """Send a transaction to the node. Return False, and write nothing, if the chains have changed there."""
    transaction = encode_transaction(messages)
    with _as_copy_error("the rules cannot be written over netlink"), Netlink(NETLINK_NETFILTER) as link:
        for _attempt in range(_MAX_COMMITS):
            if any(original.reader.affects_rules(original.monitor.take()) for original in originals):
                return False
            try:
                # The kernel refuses it if anything has changed since the first monitor has looked.
                link.commit(transaction, originals[0].monitor.generation)
                return True
            except OSError as error:
                if error.errno != errno.ERESTART:
                    raise ToolError(f"the kernel has refused the changes of {' '.join(argv)}: {error.strerror}", argv,
                                    _REFUSED, str(error.strerror)) from None
    return False
