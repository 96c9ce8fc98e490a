# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Another program that changes nftables all the time, as fail2ban or Felix do."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import nf_tables as nf
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import contention
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Message,
    Netlink,
    attribute,
    name_attribute,
    table_request,
)

from support.harness.node import Node, enter_namespace

_BANNED = table_request("inet", "banlist") + name_attribute(nf.SET_NAME, "banned") + attribute(
    nf.SET_ELEMENTS, attribute(1, attribute(nf.ELEMENT_KEY, attribute(1, bytes([198, 51, 100, 7])))))
#: Adds an address to a set of its own table, and removes it again.
BANS = ([(nf.NEW_ELEMENTS, nf.CREATE, _BANNED)], [(nf.DELETE_ELEMENTS, 0, _BANNED)])


@contextmanager
def through_copies() -> Iterator[None]:
    """Let each module that starts during the block behave as on a node where no tool finishes."""
    def starve(argv, _text, _patience, note=""):
        raise contention.BusyError(f"starved{note}", argv)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(contention, "_run_directly", starve)
        patch.setattr(contention._activity, "is_busy", lambda: True)
        yield


def own_chain(family: str, table: str) -> list[list[Message]]:
    """Return transactions that create and delete a chain in a table that has other chains, too."""
    chain = table_request(family, table) + name_attribute(nf.CHAIN_NAME, "OTHER-PROGRAM")
    return [[(nf.NEW_CHAIN, nf.CREATE, chain)], [(nf.DELETE_CHAIN, 0, chain)]]


@contextmanager
def busy(node: Node, per_second: float = 200, transactions: Sequence[list[Message]] = BANS) -> Iterator[None]:
    """Repeat the transactions during the block. Netlink keeps the rate, where the start of nft would need a core."""
    node.exec("nft", "add table inet banlist; add set inet banlist banned { type ipv4_addr; }")
    ends, ended = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.close(ended)
            os.set_blocking(ends, False)
            enter_namespace(node.name)
            # A loaded machine must not give the tools a pause.
            os.setpriority(os.PRIO_PROCESS, 0, -10)
            _repeat(transactions, 1 / per_second, ends)
            os._exit(0)
        finally:
            os._exit(1)
    os.close(ends)
    try:
        yield
    finally:
        # Other children of the test have the pipe, too. Its end only tells that the test was killed.
        os.write(ended, b"x")
        os.close(ended)
        status = os.waitpid(child, 0)[1]
    assert status == 0, "the other program has failed"


def _repeat(transactions: Sequence[list[Message]], pause: float, ends: int) -> None:
    due = time.monotonic()
    with Netlink(NETLINK_NETFILTER) as link:
        while not _has_ended(ends):
            for transaction in transactions:
                link.transaction(transaction)
                due = max(due + pause, time.monotonic())
                time.sleep(max(due - time.monotonic(), 0))


def _has_ended(pipe: int) -> bool:
    try:
        os.read(pipe, 1)
    except BlockingIOError:
        return False
    return True
