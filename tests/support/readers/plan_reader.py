# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the text of a plan's effect as a reviewer does, to decide whether it names a connection."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple


class Connection(NamedTuple):
    """A TCP connection over IPv4."""

    source: str
    destination: str
    port: int


class Reader(NamedTuple):
    """What a reviewer knows about the cluster, before and after the change together."""

    local: Collection[str]
    pods: str
    pools: Collection[str]
    #: The ports of Services that have endpoints, by address, and the floating IPs with their pods.
    served: Mapping[str, Collection[int]]
    floating: Mapping[str, str]
    #: The ranges that are blocked before or after.
    blocked: Collection[str]

    def names(self, change: Mapping[str, Any], connection: Connection) -> bool | None:
        """Return whether a change names a connection; None if its text leaves that open, as "and 3 more" does."""
        answers = [change["protocol"] in ("", "tcp"), self._has(change["source"], connection.source),
                   self._has_destination(change, connection)]
        if "(depends on " in change["text"]:
            answers.append(None)
        return False if False in answers else None if None in answers else True

    def _has_destination(self, change: Mapping[str, Any], connection: Connection) -> bool | None:
        text, colon, port = change["destination"].rpartition(":")
        if colon:
            return connection.port == int(port) and self._has(text, connection.destination)
        address = connection.destination
        if self._has(change["destination"], address) is False:
            return False
        has_rules = connection.port in self.served.get(address, ()) or address in self.floating
        if has_rules and change["destination"] != address:
            # A range or "the outside" does not stand for what has a name of its own, but may include it.
            return False if change.get("unused") else None
        if address in self.served and not change["service"] and not (change.get("unused") and connection.port != 80):
            return None
        if "outside" in change["destination"] and any(_within(address, network) for network in self.blocked):
            return None
        return self._has(change["destination"], address)

    def _has(self, text: str, address: str) -> bool | None:
        """Return whether a list such as ``the outside except 10.0.0.0/8, this node`` has an address."""
        if address in self.local:
            return bool(re.search(r"this node|anywhere", text)) or address in re.split(r"[, ]+", text)
        if " more" in text:
            return None
        answers = []
        # The exceptions of a name reach up to the next name.
        for part in re.split(r", (?=[a-z]+\b(?!:))", text):
            included, _except, excluded = part.replace("all but", "anywhere except").partition(" except ")
            inside, excepted = self._in_list(included, address), self._in_list(excluded, address)
            answers.append(False if inside is False or excepted else None if None in (inside, excepted) else True)
        return _any(answers)

    def _in_list(self, text: str, address: str) -> bool | None:
        return _any([self._in_item(item, address) for item in re.split(", | and ", text)])

    def _in_item(self, item: str, address: str) -> bool | None:
        if item.startswith("the addresses of"):
            return None if address in self.served or any(_within(address, one) for one in self.blocked) else False
        if vague := re.fullmatch(r"(?:most|parts) of (.*)", item):
            return None if _within(address, vague[1]) else False
        if "-" in item:
            first, last = map(ip_address, item.split("-"))
            return first.version == ip_address(address).version and first <= ip_address(address) <= last
        is_pod, in_pool = _within(address, self.pods), any(_within(address, pool) for pool in self.pools)
        names = {"anywhere": True, "other hosts": True, "any address": True, "pods": is_pod, "outside": not is_pod,
                 "the outside": not in_pool, "this node": False, "localhost": False, "": False}
        return names[item] if item in names else _within(address, item.removeprefix("pods of the pool "))


def _any(answers: Collection[bool | None]) -> bool | None:
    return True if True in answers else None if None in answers else False


def _within(address: str, network: str) -> bool:
    return ip_address(address) in ip_network(network)
