# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Input of the host IP manager: the addresses of the node, each with its interface."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ...messages import one_line, short_repr
from ...netfilter.rules.addresses import parse_address


def read_addresses(addresses: Iterable[tuple[str, str]], family: str) -> Iterator[tuple[str, str]]:
    """Yield the addresses of one family, each with its interface.

    ``addresses``: destination and interface of each route, as ``ip route show table local type local`` prints them.
    A prefix length is dropped: ``127.0.0.0/8`` on ``lo`` is the address ``127.0.0.0``. Raises ``ValueError``.
    """
    for text, interface in addresses:
        try:
            address = parse_address(text.partition("/")[0])
        except (ValueError, AttributeError):
            raise ValueError(f"addresses: {short_repr(text)} on {one_line(interface)} is not an IP address") from None
        if address.family == family:
            yield address.text, interface
