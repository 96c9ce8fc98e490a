# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ingress entries of a life, and what they do to clients outside. It uses no code of the collection."""

from __future__ import annotations

from functools import cache
from itertools import product

from support.generators.ingress_lists import Connection, Filter, FilterEntry, edited
from support.generators.random_windows import BALANCER_RANGES, FLOATING_IPS
from support.networks.window_network import ALL_NODES, CLIENT, DISTANT, FAR, ON_ETH1, SECOND, STORAGE, version_of

_OUTSIDE_HOSTS = ("outside", "storage", "neighbour")
_CLIENT_NETWORKS = ("198.18.0.0/15", CLIENT[4], STORAGE[4], "0.0.0.0/0", "2001:db8:8::/48", "2001:db8:7::/48",
                    "fd00:20::/64", "::/0")
#: A node keeps a new one out until it is written again, and the model does not know which Nodes it has. So the entries
#: have only ports that no other node calls, or they allow the network of the nodes.
_OF_NODES = ("192.0.2.0/24", "2001:db8:1::/64")
_NODE_PORTS = (("30020",), ("30021-30022",), ("30020", "30030-30032"), ("30000-32767",), ("30000-32767/udp",))
_PORTS = (("80",), ("8000",), ("80", "8000"))
_SECOND_NETWORK = "172.20.0.0/24"
#: A client of each kind, and each kind of port. Unlike the attempts of a life, they show each edit.
_CLIENTS = (*CLIENT.values(), *DISTANT.values(), *STORAGE.values(), *FAR.values())
_ALL_PORTS = (*((port, "tcp") for port in (80, 8000, 30020, 30021, 30030, 31000)), (31000, "udp"))


def _draw_entry(chance):
    allow = tuple(chance.sample(_CLIENT_NETWORKS, chance.randint(0, 3)))
    address = chance.choice(["", "", "", _SECOND_NETWORK, *BALANCER_RANGES, chance.choice(FLOATING_IPS)])
    return FilterEntry(chance.choice(_NODE_PORTS if address in ("", _SECOND_NETWORK) else _PORTS), allow, address)


def _as_options(entries):
    return [entry._replace(allow=(*_OF_NODES, *entry.allow) if entry.address in FLOATING_IPS else entry.allow).options()
            for entry in entries]


def first_entries(chance):
    """Return a value of ``node_ingress``."""
    return _as_options(_draw_entry(chance) for _entry in range(chance.randint(0, 3)))


def edited_entries(chance, options):
    """Return a value of ``node_ingress`` after one edit."""
    entries = [entry._replace(allow=tuple(network for network in entry.allow if network not in _OF_NODES))
               for entry in map(FilterEntry.of, options)]
    while True:
        result = edited(chance, entries, _draw_entry, _CLIENT_NETWORKS)
        if all(entry.address or entry.ports in _NODE_PORTS for entry in result):
            return _as_options(result)


def _filter(host, entries):
    return Filter(entries, (*ALL_NODES[host].values(), *ON_ETH1[host].values(), SECOND[host]))


def keeping_out(host, entries, attempt):
    """Return the entry of a node that drops a connection; an empty text if none does."""
    if not entries or attempt.host not in _OUTSIDE_HOSTS:
        return ""
    return _keeping_out(host, entries, Connection(attempt.source, attempt.destination, attempt.port))


@cache
def _keeping_out(host, entries, connection):
    return _filter(host, entries).keeping_out(connection)


def refused(host, old, new):
    """Return the entries that an edit opens widely, or narrows. Other rules can close all but the node's addresses."""
    before, after = _filter(host, old), _filter(host, new)
    connections = [Connection(client, destination, *port)
                   for client, destination, port in product(_CLIENTS, before.own, _ALL_PORTS)
                   if version_of(client) == version_of(destination)]
    return before.widely_opened_by(after, connections) | before.narrowed_by(after, connections)
