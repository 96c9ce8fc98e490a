# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a tool on a copy of the node's tables, in a network namespace that no other program changes.

The rules are copied as the kernel stores them, so the tool prints exactly what it would print for the node. For a
write, the copy has only what the tool's input names. What the tool changes there is sent to the node as one
transaction, unless the input does not ask for it.

No rule is decoded, so this works for unknown matches. The copy for a write has no elements that expire, and its rules
are blank unless the tool must search them. If the transaction could delete what another program has added meanwhile,
the run plans again.
"""

from __future__ import annotations

import errno
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple, TypeVar

from ...errors import BusyError, NetfilterError, ToolError
from .. import nf_tables as nf
from ..namespaces import run_in_new_network
from ..netlink import NETLINK_NETFILTER, Message, Netlink, encode_transaction, name_attribute, table_request
from ..nft_messages import Fields, targets_of, verdict_in
from ..process import ToolResult, run_tool
from ..repetition import attempts, gave_up
from .changes import ChangeMonitor, Changes
from .raw_table import RawChain, RawTable, TableReader
from .scope import CopyError, Scope
from .stand_ins import StandIns, read_ipsets
from .tool_input import TableInput
from .transaction import Transaction

#: Messages in one transaction that fills a copy. For each anonymous set, the kernel searches the whole transaction.
_LOAD_MESSAGES = 2000
#: The exit code of iptables for a change that the kernel refuses.
_REFUSED = 4
#: A command of nft that names a rule by its handle.
_RULE_COMMAND = re.compile(r"(?m)^(\w+ rule (\S+) (\S+) \S+ (?:handle|position) )(\d+)")
#: The kernel counts handles from 1, so no rule of a copy has this one.
_UNUSED_HANDLE = 2**62

_Result = TypeVar("_Result")


class OriginalTable(NamedTuple):
    """A table of the node."""

    scope: Scope
    reader: TableReader
    monitor: ChangeMonitor


def read_copy(argv: Sequence[str], text: str | None, scopes: Sequence[Scope]) -> ToolResult:
    """Run a command that changes nothing. Raises ``ToolError`` and ``CopyError``."""
    with read_node(scopes, text or "") as (originals, stand_ins):
        return _in_copy(originals, stand_ins, lambda _link: run_tool(argv, text))


def write_through_copy(argv: Sequence[str], text: str, inputs: Sequence[TableInput]) -> int:
    """Run a command that writes, and return the number of transactions. Raises ``ToolError`` and ``CopyError``.

    A ``BusyError`` means that nothing was written, because the node has changed in a way that outdates the input.
    """
    with read_node([asked.scope() for asked in inputs], text) as (originals, stand_ins):
        by_table = _in_copy(originals, stand_ins, lambda link: _record(link, originals, argv, text))
        messages: list[Message] = []
        for asked, original, changes in zip(inputs, originals, by_table):
            subject = next(iter(asked.unasked(changes)), None)
            if subject is not None:
                raise ToolError(f"the changes of {' '.join(argv)} were not written: they concern {subject} in table "
                                f"{asked.family} {asked.table}, which its input does not ask for", argv, _REFUSED)
            messages += [*_flushes(asked, original.reader.table), *changes]
        if messages:
            commit(messages, inputs, originals, argv)
        return 1 if messages else 0


@contextmanager
def _as_copy_error(step: str) -> Iterator[None]:
    try:
        yield
    except (ToolError, CopyError):
        raise
    except (OSError, NetfilterError) as error:
        raise CopyError(f"{step}: {error}") from None


@contextmanager
def read_node(scopes: Sequence[Scope], text: str) -> Iterator[tuple[list[OriginalTable], StandIns]]:
    """Read the tables, and watch them until the block ends. ``text``: the input of the tool."""
    with ExitStack() as sockets:
        with _as_copy_error("the rules cannot be read over netlink"):
            link = sockets.enter_context(Netlink(NETLINK_NETFILTER))
            originals = [OriginalTable(scope, TableReader(link, scope),
                                       sockets.enter_context(ChangeMonitor(scope.family, scope.table)))
                         for scope in scopes]
            ipsets = _read_consistently(link, originals)
            if not ipsets and "-m set " in text:
                ipsets = read_ipsets(link)
            stand_ins = StandIns.read(link, [original.reader.table for original in originals], text, ipsets)
        yield originals, stand_ins


def _read_consistently(link: Netlink, originals: Sequence[OriginalTable]) -> Mapping[int, Fields]:
    """Read the tables as they are at one moment, and return the ipsets that their rules use.

    The kernel keeps an ipset while a rule uses it. So the list of ipsets fits each rule that was read before it and
    that still exists after it.
    """
    readers = [original.reader for original in originals]
    outdated = [Changes(everything=True) for _reader in readers]
    ipsets: Mapping[int, Fields] = {}
    for _attempt in attempts():
        for reader, changes in zip(readers, outdated):
            reader.has_met_ipset = False
            reader.read_again(changes)
        if any(reader.has_met_ipset for reader in readers):
            ipsets = read_ipsets(link)
        outdated = [original.reader.outdated(original.monitor.take()) for original in originals]
        if not any(outdated):
            return ipsets
    scope = next(original.scope for original, changes in zip(originals, outdated) if changes)
    raise CopyError(gave_up(f"table {scope.family} {scope.table}"))


def _in_copy(originals: Sequence[OriginalTable], stand_ins: StandIns, action: Callable[[Netlink], _Result]) -> _Result:
    """Return what an action returns in a new namespace with these tables."""
    def load_and_run() -> _Result:
        with _as_copy_error("the kernel refuses the copy"), Netlink(NETLINK_NETFILTER) as link:
            stand_ins.create(link)
            for original in originals:
                _load(link, original.scope, original.reader.table)
            return action(link)

    with _as_copy_error("no network namespace can be prepared"):
        return run_in_new_network(load_and_run)


def _load(link: Netlink, scope: Scope, table: RawTable) -> None:
    if scope.chains is not None:
        # A chain that is only the target of a jump stays empty.
        targets = {name: RawChain({nf.CHAIN_NAME: name.encode("utf-8", "surrogateescape") + b"\0"})
                   for name in _targets(table) if name}
        table = RawTable(table.fields, {**targets, **table.chains}, table.sets, table.objects, table.flowtables)
    batch: list[Message] = []
    for step in Transaction(scope.family, scope.table).steps(RawTable(), table):
        batch += step
        if len(batch) >= _LOAD_MESSAGES:
            link.transaction(batch)
            batch = []
    link.transaction(batch)


def _targets(table: RawTable) -> Iterator[str]:
    for rule in table.rules():
        yield from targets_of(rule)
    for raw_set in table.all_sets():
        yield from (verdict_in(element.get(nf.ELEMENT_DATA, b""))[1] for element in raw_set.elements.values())


class _RuleHandles:
    """The handles of one table's rules. The kernel gives a copied rule another handle than it has on the node."""

    def __init__(self, original: RawTable, copy: RawTable) -> None:
        #: The handle on the node, by the handle in the copy. Both are as netlink has them.
        self.on_node: dict[bytes, bytes] = {}
        self._in_copy: dict[int, int] = {}
        for name, chain in original.chains.items():
            for rule, copied_rule in zip(chain.rules, copy.chains[name].rules):
                handle, copied_handle = rule[nf.RULE_HANDLE], copied_rule[nf.RULE_HANDLE]
                self.on_node[copied_handle] = handle
                self._in_copy[int.from_bytes(handle, "big")] = int.from_bytes(copied_handle, "big")

    def in_copy(self, handle: int) -> int:
        """Return the handle of a rule's copy. For a rule that no longer exists, one that the copy lacks, too."""
        return self._in_copy.get(handle, _UNUSED_HANDLE)


def _with_handles_of_copy(text: str, handles: Mapping[tuple[str, str], _RuleHandles]) -> str:
    """Return the input of nft, so that it names the copies of the rules. ``handles``: by family and table."""
    def translate(command: re.Match[str]) -> str:
        start, family, table, handle = command.groups()
        if (family, table) not in handles:
            return f"{start}{_UNUSED_HANDLE}"
        return f"{start}{handles[family, table].in_copy(int(handle))}"

    return _RULE_COMMAND.sub(translate, text)


def _record(link: Netlink, originals: Sequence[OriginalTable], argv: Sequence[str], text: str) -> list[list[Message]]:
    """Run a tool in the copy, and return for each table the messages that make the same change on the node."""
    on_node = {(original.scope.family, original.scope.table): original.reader.table for original in originals}
    readers = {place: TableReader(link, Scope(*place)) for place in on_node}
    before = {place: reader.read() for place, reader in readers.items()}
    handles = {place: _RuleHandles(table, before[place]) for place, table in on_node.items()}
    run_tool(argv, _with_handles_of_copy(text, handles))
    by_table = []
    for place, reader in readers.items():
        steps = Transaction(*place, handles[place].on_node).steps(before[place], reader.read())
        by_table.append([message for step in steps for message in step])
    return by_table


def _flushes(asked: TableInput, table: RawTable) -> list[Message]:
    """Return the messages that empty the chains which an input flushes."""
    request = table_request(asked.family, asked.table)
    return [(nf.DELETE_RULE, 0, request + name_attribute(nf.RULE_CHAIN, name))
            for name in sorted(asked.flushed_chains) if name in table.chains]


def commit(messages: Sequence[Message], inputs: Sequence[TableInput], originals: Sequence[OriginalTable],
           argv: Sequence[str]) -> None:
    """Send a transaction to the node. Raises ``ToolError`` if nothing was written.

    Rules are named by their handles, so other programs may add and delete their own rules in the same chains.
    """
    transaction, has_changed = encode_transaction(messages), False
    with _as_copy_error("the rules cannot be written over netlink"), Netlink(NETLINK_NETFILTER) as link:
        for _attempt in attempts():
            changes = [original.monitor.take() for original in originals]
            has_changed = has_changed or any(original.reader.outdated(new) for original, new in zip(originals, changes))
            if any(map(_would_lose, inputs, changes)):
                break
            try:
                # The kernel refuses it if anything has changed since the first monitor has looked.
                link.commit(transaction, originals[0].monitor.generation)
                return
            except OSError as error:
                if error.errno == errno.ERESTART:
                    continue
                kind = BusyError if has_changed else ToolError
                raise kind(f"the kernel has refused the changes of {' '.join(argv)}: {error.strerror}", argv, _REFUSED,
                           str(error.strerror)) from None
    raise BusyError(f"the changes of {' '.join(argv)} were not written, because another program has changed the same "
                    "chains or sets meanwhile. The command nft monitor names that program", argv)


def _would_lose(asked: TableInput, changes: Changes) -> bool:
    """Return whether the transaction could delete what another program has written since the copy was made.

    That includes a new table, which has the same handles for other rules.
    """
    if asked.deletes_table:
        return bool(changes)
    return changes.everything or bool(changes.chains & asked.deleted_chains
                                      or (changes.sets | changes.elements) & asked.objects)
