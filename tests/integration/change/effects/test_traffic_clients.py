# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The clients of the demo and of the scenarios are not misled by their own earlier requests."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest
from support.harness.waiting import wait_until

TOP = Path(__file__).parents[4]
SERVICE = "10.96.0.80"
PACKETS = [sys.executable, str(TOP / "playbooks/molecule/containers/files/packets.py")]
DEMO = TOP / "playbooks/files"


def ask_as_scenario(node, works):
    expected = {"replies_from": ["web"]} if works else {"no_reply": True, "timeout": 0.1}
    check = {"name": "web", "from": "node", "to": f"tcp {SERVICE} 80", **expected}
    return node.status(*PACKETS, "check", text=json.dumps([check]))


def ask_as_demo(node, works):
    expected = ["--pods", "web", "--sources", "192.0.2.10"] if works else ["--unreachable", "--timeout", "0.1"]
    return node.status(sys.executable, str(DEMO / "service_client.py"), f"http://{SERVICE}:80", "--times=1", *expected)


@pytest.mark.slow
@pytest.mark.parametrize(("server", "ask"), [
    ([*PACKETS, "serve", "web"], ask_as_scenario),
    ([sys.executable, str(DEMO / "pod_server.py"), "web", "8080", "5353"], ask_as_demo)], ids=["scenario", "demo"])
def test_a_request_is_translated_after_an_earlier_one_got_no_reply(nft_node, server, ask):
    """Connection tracking remembers for two minutes that the earlier request was not translated."""
    nft_node.add_interface("uplink", ["192.0.2.10/24"])
    nft_node.ip("route", "add", SERVICE, "dev", "uplink")
    nft_node.iptables("-t", "nat", "-A", "POSTROUTING", "-d", "198.51.100.1", "-j", "MASQUERADE")
    # The kernel has only one source port to select.
    nft_node.exec("sh", "-c", "echo 40000 40000 >/proc/sys/net/ipv4/ip_local_port_range")
    with subprocess.Popen(["ip", "netns", "exec", nft_node.name, *server]) as process:
        try:
            wait_until(lambda: nft_node.exec("ss", "-Hltn", "sport = :8080"), "the server listens")
            assert ask(nft_node, works=False) == 0
            nft_node.iptables("-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-d", SERVICE, "-j", "DNAT",
                              "--to-destination", "192.0.2.10:8080")
            assert ask(nft_node, works=True) == 0
        finally:
            process.kill()
