# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers that the tests of trials connect to."""

from __future__ import annotations

from contextlib import ExitStack

from support.harness.node import node
from support.packets.servers import CountingServers

ADDRESS = "2001:db8::1"


def test_a_server_starts_on_an_address_that_is_still_tentative():
    with node() as host, ExitStack() as stack:
        host.add_interface("eth0", [])
        # This extends the state to a second or more. Without it, only a busy machine shows it.
        host.exec("sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=1")
        servers = CountingServers(stack)
        host.ip("addr", "add", f"{ADDRESS}/64", "dev", "eth0")
        servers.start(host, ADDRESS, 8080)
        with host.connect(ADDRESS, 8080) as client:
            assert client.getpeername()[:2] == (ADDRESS, 8080)
