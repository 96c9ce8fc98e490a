# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The service repairs each change of the filter, and a repair ends the connections that have got in meanwhile."""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest
from support.harness.waiting import wait_until
from support.networks.filtered_node import (
    NEIGHBOUR,
    NEIGHBOUR6,
    NODE_PORT,
    OFFICE,
    SERVER_PORT,
    filtered_node,
)

FOR_OFFICE = {"ports": [NODE_PORT, SERVER_PORT], "allow": [OFFICE]}


@pytest.fixture
def site(tmp_path):
    with filtered_node(tmp_path) as created:
        created.server.settimeout(10)
        yield created


def test_the_service_repairs_changes_that_keep_all_handles(site):
    site.agent.install()
    site.write([FOR_OFFICE])
    written = site.tables()
    objects = json.loads(site.node.exec("nft", "--json", "list table ip nodenet"))["nftables"]
    [clients] = [item["set"]["name"] for item in objects if "set" in item]
    last_rule = [item["rule"]["handle"] for item in objects if "rule" in item][-1]
    for damage in (f"add element ip nodenet {clients} {{ {NEIGHBOUR} }}",
                   f"flush set ip nodenet {clients}; add element ip nodenet {clients} {{ {NEIGHBOUR} }}",
                   f"replace rule ip nodenet ingress handle {last_rule} counter",
                   "add chain ip6 nodenet ingress { policy drop; }",
                   "add chain ip nodenet ingress-more { type filter hook input priority 0; policy drop; }"):
        site.node.exec("nft", damage)
        wait_until(lambda: site.tables() == written, f"the rules are back after: {damage}", 30)
    site.assert_clients(SERVER_PORT, [OFFICE], [NEIGHBOUR])


def session(site, stack, client, port=SERVER_PORT):
    """Return both ends of a new connection to the server of the node."""
    ends = stack.enter_context(site.connection(client, port)), stack.enter_context(site.server.accept()[0])
    ends[1].settimeout(10)
    return ends


def works(client, server):
    """The server sends first, which would let the kernel track the connection again, in the other direction."""
    try:
        server.sendall(b"ping")
        client.sendall(client.recv(9))
        return server.recv(9) == b"ping"
    except ConnectionError:
        return False


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["flush chain ip nodenet ingress; flush chain ip6 nodenet ingress", "flush ruleset"],
                         ids=["tracked", "untracked"])
def test_a_repair_ends_only_the_connections_that_the_entries_would_have_dropped(site, damage):
    with ExitStack() as stack:
        earlier = session(site, stack, NEIGHBOUR)
        site.write([FOR_OFFICE], remember=True)
        for _gap in range(2):
            site.node.exec("nft", damage)
            allowed, *intruders = (session(site, stack, client) for client in (OFFICE, NEIGHBOUR, NEIGHBOUR6))
            assert f"were ended: {NEIGHBOUR}" in site.agent.ok("heal")
            assert [works(*ends) for ends in (earlier, allowed, *intruders)] == [True, True, False, False]


@pytest.mark.slow
def test_a_repair_judges_a_translated_connection_by_the_port_that_its_client_has_used(site):
    site.node.iptables("-t", "nat", "-A", "PREROUTING", "-p", "tcp", "--dport", "443", "-j", "REDIRECT", "--to-ports",
                       str(SERVER_PORT))
    site.write([FOR_OFFICE])
    with ExitStack() as stack:
        to_open_port = session(site, stack, NEIGHBOUR, 443)
        site.node.exec("nft", "delete table ip nodenet")
        to_pod = stack.enter_context(site.connection(NEIGHBOUR, NODE_PORT))
        assert f"dport={NODE_PORT}" in site.node.exec("conntrack", "-L")
        # The run of a user is a repair, too.
        assert f"were ended: {NEIGHBOUR}" in str(site.run([FOR_OFFICE])["warnings"])
        to_pod.sendall(b"this packet would need the flow")
        assert f"dport={NODE_PORT}" not in site.node.exec("conntrack", "-L")
        assert works(*to_open_port)


@pytest.mark.slow
def test_a_repair_leaves_the_connections_of_the_node_itself(site):
    site.write([{"ports": ["1-65535"], "allow": [OFFICE]}])
    with site.clients.listen(NEIGHBOUR, 443) as listener, site.node.connect(NEIGHBOUR, 443) as own:
        site.node.exec("nft", "delete table ip nodenet")
        site.write([{"ports": ["1-65535"], "allow": [OFFICE]}])
        with listener.accept()[0] as remote:
            assert works(own, remote)
