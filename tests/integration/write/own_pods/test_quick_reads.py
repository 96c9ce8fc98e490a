# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What keeps the updates of the service for pods short must hide no change of the table ``nodenet``."""

from __future__ import annotations

import socket
import threading

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.closing import close_sockets_in_background
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.quick_nft import QuickNft
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import nft_generation
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.table_outline import read_outline
from support.harness.node import node
from support.harness.waiting import wait_until

TABLE = """table ip nodenet {
    set egress-nodes { type ipv4_addr; elements = { 192.0.2.11 }; }
    chain egress { ip saddr { 10.244.0.2, 10.244.0.4 } return; }
}
"""


@pytest.fixture
def host():
    with node() as created:
        created.exec("nft", "-f", "-", text=TABLE)
        yield created


def test_a_chain_without_rules_is_seen_beside_a_list_in_a_rule(host):
    def read():
        assert set(read_outline("ip", "nodenet").chains) == {"egress", "egress-empty"}

    host.exec("nft", "add chain ip nodenet egress-empty")
    host.run_inside(read)


@pytest.mark.parametrize("script", [
    "delete table ip nodenet\n" + TABLE.replace("10.244.0.4", "10.244.0.6"),
    "add element ip nodenet egress-nodes { 192.0.2.12 }",
    "add counter ip nodenet egress-packets"], ids=["a new table with the same handles", "an element", "a counter"])
def test_a_listing_is_used_again_only_until_the_table_changes(host, script):
    def list_around_change():
        first = QuickNft().list_table("ip", "nodenet")
        assert QuickNft("/nonexistent/nft").list_table("ip", "nodenet") == first
        QuickNft().run(script)
        assert first != QuickNft().list_table("ip", "nodenet") == host.exec("nft", "list table ip nodenet")

    host.run_inside(list_around_change)


def test_a_question_does_not_wait_until_its_socket_is_closed(host):
    def ask():
        may_close, closed, close = threading.Event(), [], socket.socket.close
        # This stands for a transaction of another program. The change ends with this process.
        socket.socket.close = lambda link: closed.append(may_close.wait(5) and close(link) is None)
        close_sockets_in_background()
        nft_generation()
        may_close.set()
        assert wait_until(lambda: closed, "the socket is closed") == [True]

    host.run_inside(ask)
