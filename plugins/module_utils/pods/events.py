# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Waits for the events of the kernel that come with a pod: a link of the node, or a file with the pod's name."""

from __future__ import annotations

import ctypes
import os
import select
import socket
from contextlib import suppress

from ..netfilter.kernel.netlink import NETLINK_ROUTE
from .names import CACHE_FOLDERS, LOG_FOLDER

# Constants of linux/rtnetlink.h and linux/inotify.h.
_LINKS_AND_ADDRESSES = 0x1 | 0x10 | 0x100
_IN_CLOSE_WRITE, _IN_MOVED_TO, _IN_CREATE, _IN_DELETE = 0x8, 0x80, 0x100, 0x200
_RECEIVE_BYTES = 1 << 16


class PodEvents:
    """The kernel keeps all events from the creation of this object on. Raises ``OSError``."""

    def __init__(self) -> None:
        self._links = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_ROUTE)
        self._links.bind((0, _LINKS_AND_ADDRESSES))
        self._libc = ctypes.CDLL(None, use_errno=True)
        #: Negative if the node has used up its inotify instances. The links still show each pod.
        self._files: int = self._libc.inotify_init1(os.O_CLOEXEC)
        #: Whether a file in the cache of the CNI causes an event.
        self.watches_cache = self._watch_folders()

    def wait(self) -> None:
        """Wait for the next events."""
        ready = select.select([number for number in (self._links.fileno(), self._files) if number >= 0], [], [])[0]
        if self._files in ready:
            os.read(self._files, _RECEIVE_BYTES)
        # The first pod of a node creates the folders.
        self.watches_cache = self._watch_folders()
        # This also ends if the kernel has dropped messages.
        with suppress(OSError):
            while True:
                self._links.recv(_RECEIVE_BYTES, socket.MSG_DONTWAIT)

    def _watch_folders(self) -> bool:
        def watch(folder: str, mask: int) -> bool:
            return bool(self._libc.inotify_add_watch(self._files, os.fsencode(folder), mask) >= 0)

        watch(LOG_FOLDER, _IN_CREATE)
        # Only the end of its file shows that of a pod without a link on the node, such as one with a macvlan.
        return sum(watch(folder, _IN_CLOSE_WRITE | _IN_MOVED_TO | _IN_DELETE) for folder in CACHE_FOLDERS) > 0
