# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A place from which a connection can start."""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple, TypeVar

from ..netfilter.kernel.namespaces import run_in
from ..trace.model.values import address_number
from .attempts import Connection

_Result = TypeVar("_Result")


class Source(NamedTuple):
    """One address of a pod, or of the node itself."""

    address: str
    #: The file descriptor of the pod's network namespace; None for the node.
    namespace: int | None = None
    #: The pod has rules or links of its own, which no trace evaluates.
    has_own_rules: bool = False
    #: A process of the pod; empty if none is known.
    pid: str = ""
    #: See ``PodNamespace``.
    is_abandoned: bool = False

    def run(self, action: Callable[[], _Result]) -> _Result:
        """Return what an action returns in the namespace. Raises ``OSError``."""
        return action() if self.namespace is None else run_in(self.namespace, action)

    def is_used_for(self, connection: Connection) -> bool:
        """Return whether the pod still has the address, and its routes select it for a destination."""
        def selected() -> bool:
            with socket.socket(socket.AF_INET6 if ":" in self.address else socket.AF_INET, socket.SOCK_DGRAM) as client:
                # This sends nothing.
                client.connect((connection.address, 9))
                return address_number(client.getsockname()[0]) == address_number(self.address)

        with suppress(OSError):
            return self.run(selected)
        return False
