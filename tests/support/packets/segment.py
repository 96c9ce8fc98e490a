# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A router and machines on one Ethernet segment, each in its own network namespace."""

from __future__ import annotations

import contextlib
import json
import socket
from collections.abc import Iterator

from support.harness.node import Node, node
from support.harness.waiting import wait_until

#: The beginning of the segment's addresses in each family.
PREFIXES = {"ipv4": "192.0.2.", "ipv6": "2001:db8::"}


class Segment:
    """The router has the bridge, and the addresses that end with 1. The machines have 11, 12 and so on, on eth0."""

    def __init__(self, router: Node, machines: list[Node]) -> None:
        self.router, self.machines = router, machines
        router.ip("link", "add", "br0", "address", "02:00:00:00:00:01", "up", "type", "bridge", "mcast_snooping", "0")
        router.exec("sysctl", "-qw", *(f"net.{family}.neigh.br0.retrans_time_ms=100" for family in PREFIXES))
        _add_addresses(router, "br0", 1)
        for number, machine in enumerate(machines, 11):
            machine.forward()
            router.ip("link", "add", f"v{number}", "up", "master", "br0", "type", "veth", "peer", "name", "eth0",
                      "address", self.mac(machine), "netns", machine.name)
            machine.ip("link", "set", "eth0", "up")
            _add_addresses(machine, "eth0", number)
        for machine in machines:
            wait_until(lambda machine=machine: "fe80" in machine.ip("-6", "addr", "show", "eth0", "-tentative"),
                       "eth0 has its link-local address")

    def mac(self, machine: Node) -> str:
        """Return the MAC of a machine."""
        return f"02:00:00:00:00:{11 + self.machines.index(machine)}"

    def known_mac(self, address: str) -> str:
        """Return the MAC that the router has for an address; empty if it has none."""
        return self._entry(address).get("lladdr", "")

    def resolve(self, address: str, probes: Node | None = None) -> str:
        """Let the router ask for an address, and return the MAC that answers. ``probes``: ask only this machine."""
        self.router.ip("neigh", "flush", "all")
        if probes:
            self.router.ip("neigh", "replace", address, "lladdr", self.mac(probes), "dev", "br0", "nud", "probe")
        else:
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            with self.router.new_socket(family, socket.SOCK_DGRAM) as udp:
                udp.sendto(b"", (address, 9))
        wait_until(lambda: self._entry(address).get("state") in (["REACHABLE"], ["FAILED"]), "the router has a result")
        return self.known_mac(address)

    def _entry(self, address: str) -> dict:
        return next(iter(json.loads(self.router.ip("-j", "neigh", "show", address))), {})


def _add_addresses(machine: Node, link: str, number: int) -> None:
    machine.ip("addr", "add", f"{PREFIXES['ipv4']}{number}/24", "dev", link)
    machine.ip("addr", "add", f"{PREFIXES['ipv6']}{number}/64", "dev", link, "nodad")


@contextlib.contextmanager
def segment(count: int = 2) -> Iterator[Segment]:
    """Create a segment with that many machines, and delete it at the end of the block."""
    with contextlib.ExitStack() as stack:
        yield Segment(stack.enter_context(node()), [stack.enter_context(node()) for _number in range(count)])
