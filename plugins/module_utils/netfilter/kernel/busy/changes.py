# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Learn from the kernel's notifications which parts of a table other programs change."""

from __future__ import annotations

import errno
from dataclasses import dataclass, field

from .. import nf_tables as nf
from ..netlink import NETLINK_NETFILTER, Netlink, generation_on, table_request, text_of
from ..nft_messages import fields_of

#: The multicast group NFNLGRP_NFTABLES, as a mask.
_GROUP = 1 << 6
#: Room for the notifications of a large transaction. The kernel allocates only what is used.
_BUFFER_BYTES = 1 << 27


@dataclass
class Changes:
    """What has changed in one table."""

    #: The table itself has changed, or notifications were lost.
    everything: bool = False
    #: Chains that were created or deleted, or whose rules have changed.
    chains: set[str] = field(default_factory=set)
    #: Sets that were created or deleted.
    sets: set[str] = field(default_factory=set)
    #: Sets whose elements have changed.
    elements: set[str] = field(default_factory=set)
    #: A named counter, a flowtable or a similar object was created or deleted.
    objects: bool = False

    def __bool__(self) -> bool:
        return self.everything or self.objects or bool(self.chains or self.sets or self.elements)


class ChangeMonitor(Netlink):
    """Receives the changes of one table from now on. All methods raise ``OSError``."""

    def __init__(self, family: str, table: str, buffer_bytes: int = _BUFFER_BYTES) -> None:
        super().__init__(NETLINK_NETFILTER, _GROUP, buffer_bytes)
        self._family, self._table = table_request(family, table)[0], table
        # To close a socket can wait for the kernel's cleanup, and by then the generation is outdated.
        self._requests = Netlink(NETLINK_NETFILTER)
        #: The last generation whose changes are known.
        self.generation = generation_on(self._requests)

    def __exit__(self, *exception: object) -> None:
        with self._requests:
            super().__exit__(*exception)

    def take(self) -> Changes:
        """Return what has changed since the last call.

        A transaction is visible before the kernel sends its notifications, so this waits for those of the newest one.
        """
        changes, newest = Changes(), generation_on(self._requests)
        try:
            # Generations are 32-bit numbers that wrap around.
            while 0 < (newest - self.generation) % 2**32 < 2**31:
                for kind, body in self.notifications():
                    self._note(kind, body, changes)
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise
            self.discard_notifications()
            changes.everything, self.generation = True, generation_on(self._requests)
        return changes

    def _note(self, kind: int, body: bytes, changes: Changes) -> None:
        fields = fields_of(body)
        if kind == nf.NEW_GENERATION:
            self.generation = int.from_bytes(fields[nf.GENERATION_ID], "big")
        elif body[0] != self._family or text_of(fields.get(nf.TABLE_NAME, b"")) != self._table:
            return
        elif kind in nf.CHAIN_EVENTS:
            changes.chains.add(text_of(fields[nf.CHAIN_NAME]))
        elif kind in nf.RULE_EVENTS:
            changes.chains.add(text_of(fields[nf.RULE_CHAIN]))
        elif kind in nf.SET_EVENTS:
            changes.sets.add(text_of(fields[nf.SET_NAME]))
        elif kind in nf.ELEMENT_EVENTS:
            changes.elements.add(text_of(fields[nf.SET_NAME]))
        elif kind in nf.OBJECT_EVENTS:
            changes.objects = True
        else:
            changes.everything = True
