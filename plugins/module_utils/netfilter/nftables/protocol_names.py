# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Restore the names of protocols in a listing. In an image without /etc/protocols, nft prints their numbers."""

from __future__ import annotations

import re

PROTOCOLS = {1: "icmp", 6: "tcp", 17: "udp", 58: "ipv6-icmp", 132: "sctp"}
_NAMES = {str(number): name for number, name in PROTOCOLS.items()}
_PROTOCOL_KEYS = ("inet_proto", "meta l4proto", "ip protocol", "ip6 nexthdr")
#: Matches comments, so that the other half of a pattern does not match inside of them.
_QUOTED = r'"[^"\n]*"|'
_MATCH = re.compile(_QUOTED + rf"((?:{'|'.join(_PROTOCOL_KEYS)}) (?:!= )?)(\d+\b(?!-)|\{{ [\d, ]+ \}})")
_SET = re.compile(r"^(\t(?:set|map) \S+ \{\n\t\ttype(?:of)? ([^:\n]+))(.*?\n\t\}$)", re.MULTILINE | re.DOTALL)


def with_protocol_names(listing: str) -> str:
    """Return a listing as an nft that knows the usual protocols prints it."""
    return _MATCH.sub(_with_names, _SET.sub(_named_elements, listing))


def _named_elements(match: re.Match[str]) -> str:
    head, key, body = match.groups()
    for position, part in enumerate(key.strip().split(" . ")):
        if part in _PROTOCOL_KEYS:
            body = re.sub(_QUOTED + rf"([{{,]\s+(?:\S+ \. ){{{position}}})(\d+\b(?!-))", _with_names, body)
    return head + body


def _with_names(match: re.Match[str]) -> str:
    if match[2] is None:
        return match[0]
    return match[1] + re.sub(r"\d+", lambda number: _NAMES.get(number[0], number[0]), match[2])
