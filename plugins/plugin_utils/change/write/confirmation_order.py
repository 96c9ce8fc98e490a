# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides in which order the hosts of a batch are confirmed. Nothing here reads a file.

If the controller is lost, the hosts that are not confirmed roll back. A floating IP stays on some host as long as its
new host is confirmed before its old one. If one address moves from node1 to node2, and another one from node2 to node3,
the order is node3, node2, node1.

Hosts that swap addresses have no such order. They are confirmed at the same time, and the result names the addresses.
"""

from __future__ import annotations

from collections.abc import Collection

from ..records.store import VerdictNotes


class ConfirmationOrder:
    """The order for the moves between the hosts of one batch."""

    def __init__(self, hosts: Collection[str], notes: VerdictNotes) -> None:
        moves = [(address, old, new) for address, old_hosts in notes.old_hosts.items() for old in old_hosts
                 for new in notes.moves[address] if new not in old_hosts and old in hosts and new in hosts]
        receivers = _receivers([(old, new) for _address, old, new in moves])
        self._waits_for = {old: sum(old not in receivers.get(new, ()) for new in new_hosts)
                           for old, new_hosts in receivers.items()}
        self._hosts = hosts
        #: The addresses that can end on no host if only some hosts are confirmed.
        self.swapped = sorted({address for address, old, new in moves if old in receivers.get(new, ())})

    @property
    def rounds(self) -> list[list[str]]:
        """The hosts that are confirmed at the same time, in their order."""
        return [[host for host in self._hosts if self._waits_for.get(host, 0) == count]
                for count in sorted({0, *self._waits_for.values()})]


def _receivers(moves: Collection[tuple[str, str]]) -> dict[str, set[str]]:
    """Return for each host that gives addresses up: the hosts that get them, those that get theirs, and so on."""
    receivers: dict[str, set[str]] = {old: set() for old, _new in moves}
    for old, new in moves:
        receivers[old].add(new)
    for middle, of_middle in receivers.items():
        for of_host in receivers.values():
            if middle in of_host:
                of_host.update(of_middle)
    return receivers
