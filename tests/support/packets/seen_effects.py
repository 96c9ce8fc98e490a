# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that real connections show each effect that a line of a summary names."""

from __future__ import annotations

import ipaddress
import re
from contextlib import suppress
from functools import cache

from support.generators.random_windows import node_of
from support.networks.window_network import NODES, ON_ETH1, PODS, STORAGE

_OWNERS = {address: host for side in (NODES, ON_ETH1) for host, addresses in side.items()
           for address in addresses.values()}


def _breaks(_attempt, old, new):
    return old and not new


def _begins(_attempt, old, new):
    return new and not old


def _fails(_attempt, _old, new):
    return not new


def _has_other_source(_attempt, old, new):
    return new and (not old or old.source != new.source)


#: What a connection must do, given its arrivals before and after, by the words of a harmless line.
#: None: it has a condition, or no connection can show it: a Service has one endpoint, and some ports have no server.
_EFFECTS = {
    # The sources of a new node's options.
    "^(by default|from [^:]+): ": None,
    "depends on|does not contact|keep their endpoint|health checks|no longer count as the outside|contains": None,
    "without endpoints|: removed|instead of|no longer blocked|unused addresses and ports are|connections are "
    "(dropped|rejected)|no longer reach|node ports close": _fails,
    ": added|now get through|node ports open": _begins,
    "other endpoints get": lambda _attempt, old, new: new and (not old or old[1:] != new[1:]),
    "keep their source address|no longer masqueraded": lambda attempt, _old, new: new and new.source == attempt.source,
    "the source changes|masqueraded": _has_other_source}


class SeenEffects:
    """The connections of one window. ``before`` and ``after``: the arrivals of those that work."""

    def __init__(self, attempts, before, after, inventories):
        self._attempts, self._before, self._after = attempts, before, after
        self._old, self._new = inventories
        self._frontends = {None, *((attempt.destination, attempt.port) for attempt in attempts)}
        self._routes = {**self._old.routes(), **self._new.routes(), **_OWNERS}

    def unseen(self, entries):
        """Yield the lines for which there are connections, of which none has the effect."""
        for entry in entries:
            for line in entry.effects:
                if listed := re.fullmatch(r"floating IPs: (.*)", line.text):
                    own = {address for address, (host, _pod) in self._new.floating.items() if host in entry.hosts}
                    if {*listed[1].split(", ")} != own:
                        yield f"the new node has {sorted(own)}: {line.text}"
                    continue
                words = next((words for words in _EFFECTS if re.search(words, line.text)), None)
                yield from (f"no Service has {target}: {line.text}" for target in line.targets
                            if _frontend(target) not in self._frontends)
                if not line.is_loss and not words:
                    yield f"no check for: {line.text}"
                elif effect := _breaks if line.is_loss else _EFFECTS[words]:
                    yield from (f"not seen at {target}: {line.text}" for target in line.targets
                                if not self._is_seen(effect, self._candidates(entry, line.text, target)))

    def showing(self, entry, line, target):
        """Return the connections that the window changes as a line says."""
        effect = _breaks if line.is_loss else next(_EFFECTS[words] for words in _EFFECTS if re.search(words, line.text))
        if effect in (None, _fails):
            # These connections fail before and after the edit, or differ in nothing that arrives.
            return set()
        return {attempt for attempt in self._candidates(entry, line.text, target)
                if effect(attempt, self._before.get(attempt), self._after.get(attempt))}

    def _is_seen(self, effect, attempts):
        if any(effect(attempt, self._before.get(attempt), self._after.get(attempt)) for attempt in attempts):
            return True
        if effect is _fails:
            return not attempts
        # A node cannot know of a failure further on, which hides the effect of its own rules.
        inventory, working = (self._old, self._before) if effect is _breaks else (self._new, self._after)
        return not attempts or any(attempt not in working and inventory.may_fail_later(attempt) for attempt in attempts)

    def _candidates(self, entry, text, target):
        named = re.search(r" on node\[?([\d,-]+)", text)
        hosts = [f"node{number}" for number in re.findall(r"\d", named[1])] if named else entry.hosts
        return [attempt for attempt in self._attempts if self._first_node(attempt) in hosts
                and _has_target(attempt, text, target) and _has_client(attempt, text)]

    def _first_node(self, attempt):
        host = node_of(attempt.host)
        return host if host in NODES else self._routes.get(attempt.destination, "node1" * (host == "neighbour"))


@cache
def _frontend(target):
    match = re.search(r"(?:^| )\[?([0-9a-f:]+(?=\])|[0-9.]+)\]?:(\d+)$", target)
    return (match[1], int(match[2])) if match else None


def _has_target(attempt, text, target):
    if "localhost" in target:
        return False
    if ports := re.match(r"node ports \w+ on (.*?): ", text):
        return attempt.port == int(target.split()[1]) and attempt.destination in _OWNERS and (
            "this node" in ports[1] or attempt.destination in expanded(ports[1].split(", ")))
    if port := re.search(r"node port (\d+)$", target):
        return attempt.port == int(port[1]) and attempt.destination in _OWNERS
    if frontend := _frontend(target):
        return (attempt.destination, attempt.port) == frontend
    if "pods that leave by eth1" in text:
        return attempt.host in PODS and attempt.destination in STORAGE.values()
    clients, _to, hosts = target.rpartition(" to ")
    return not attempt.service and _is_in(attempt.source, clients) and _is_in(attempt.destination, hosts) and bool(
        _networks(target))


def _has_client(attempt, text):
    if not (named := re.search(r" from (?!the node's|the client's|[\d.]+ to)(.*?): ", text)):
        return True
    clients = re.sub(r"\(?except [^;]*?(\)|$)", "", named[1])
    if attempt.host in NODES:
        return "this node" in clients
    if _networks(clients) and _is_in(attempt.source, clients):
        return True
    return bool(re.search(r"other hosts|pods(?! of the)" if attempt.host in PODS else "outside|other hosts", clients))


def _is_in(address, text):
    """Return whether a text has a network with the address, or names no network."""
    networks = _networks(text.partition("except")[0])
    return not networks or any(ipaddress.ip_address(address) in network for network in networks)


def _networks(text):
    networks = []
    for word in re.findall(r"[0-9a-f]*[.:][0-9a-f.:]+(?:/\d+)?", text):
        with suppress(ValueError):
            networks.append(ipaddress.ip_network(word, strict=False))
    return networks


def expanded(addresses):
    """Yield the addresses in a list such as ``192.0.2.[11,21]``."""
    for address in addresses:
        prefix, _bracket, numbers = address.partition("[")
        yield from (prefix + number for number in re.findall(r"\d+", numbers) or [""])
