# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether a plan takes over the address and port on which Ansible reaches the node."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from ipaddress import ip_address
from typing import Any, NamedTuple

from ..harms.connections import read_traffic
from ..harms.harm import ANSIBLE_PORT, Harm, HarmKind, Risk
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import list_flows
from ..netfilter.kernel.process_tree import read_process
from ..netfilter.rules.addresses import family_of, parse_address
from ..netfilter.sockets import Listener
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.state import NodeState
from ..reconcile.traffic import with_surroundings
from ..trace.compare.affected import AffectedDestinations, Destination
from ..trace.compare.traffic import RulesChange
from ..trace.model.limits import MOST_DESTINATIONS
from ..trace.model.ranges import single, union
from ..trace.model.values import network_ranges, protocol_number

#: So many ancestors of a module are searched for its SSH session.
_MOST_ANCESTORS = 30
_RulesChanges = Callable[[], Iterable[RulesChange]]


def find_lockouts(rules_changes: _RulesChanges, service_of: Callable[[str], str], node: NodeState,
                  connection: Mapping[str, Any], has_verdict: bool = False) -> list[Harm]:
    """Return a harm for each Service or floating IP that would lock Ansible out. ``connection``: its host and port.

    ``has_verdict``: one follows for all hosts, and decides whether a floating IP may have an added address.
    """
    listeners = _listeners_of_ansible(node, connection)
    if not listeners:
        return []
    from ..trace.compare.row_fields import traffic_of

    traffic = read_traffic(traffic_of((_to_listeners(with_surroundings(change, node), listeners, has_verdict)
                                       for change in rules_changes()), service_of))
    port = f"port {listeners[0].port}, on which Ansible reaches the node"
    subjects = dict.fromkeys(subject for change in traffic.changes if change.host_ports for subject in change.causes)
    harms = [Harm(HarmKind.LOCKOUT, subject, f"takes over {port}") for subject in subjects]
    if traffic.unfinished and _may_concern(rules_changes, listeners):
        harms.append(Harm(HarmKind.LOCKOUT, ANSIBLE_PORT, f"the change may take over {port}", risk=Risk.UNKNOWN,
                          evidence=traffic.unfinished))
    return harms


def lockout_text(harm: Harm) -> str:
    """Return the sentences about a lockout."""
    if not harm.is_certain:
        return f"{harm.reason}. Its effect is unknown: {harm.evidence}"
    return f"{harm.subject} {harm.reason}. Afterwards, only a console could undo that".lstrip()


def _may_concern(rules_changes: _RulesChanges, listeners: list[Listener]) -> bool:
    """Return whether packets to the listeners may meet a changed rule. That needs no trace through the firewall."""
    try:
        for change in rules_changes():
            server = _destination_of(listeners, change.before.family)
            affected = AffectedDestinations(change.before, change.after, MOST_DESTINATIONS, change.changed_sets)
            if server.addresses and (any(map(server.overlaps, affected.find())) or not affected.complete):
                return True
    except NetfilterError:
        return True
    return False


def _to_listeners(change: RulesChange, listeners: list[Listener], has_verdict: bool) -> RulesChange:
    # Somebody may have flushed the rules to end a lockout, so those of the last run must not cause it again.
    is_address_known = len(listeners) == 1
    family = change.before.family
    # A process that listens on all addresses can be an endpoint at another one.
    servers = [server for server in change.surroundings.listeners
               if any(_serves(server, listener) for listener in listeners)]
    around = change.surroundings
    # Unless Ansible is known to use it, an address that moves between the nodes is not its way to this one.
    expected = around.added if has_verdict else around.expected
    around = around._replace(listeners=servers or listeners, expected=() if is_address_known else expected)
    return change._replace(surroundings=around, destinations=[_destination_of(listeners, family)],
                           follows_redirects=not servers, last_rules=() if is_address_known else change.last_rules)


def _serves(server: Listener, end: Listener) -> bool:
    return (server.protocol, server.port) == (end.protocol, end.port) and server.accepts(end.address)


def _destination_of(listeners: list[Listener], family: str) -> Destination:
    addresses = union(network_ranges(listener.address) for listener in listeners
                      if family_of(listener.address) == family)
    return Destination(addresses, single(protocol_number("tcp")), single(listeners[0].port))


def _listeners_of_ansible(node: NodeState, connection: Mapping[str, Any]) -> list[Listener]:
    """Return the address and port to which Ansible connects. If its address is unknown, it can be any of the node."""
    addresses = [address for address in node.addresses() if not address.startswith("127.") and address != "::1"]
    port = int(connection["port"])
    # The session also knows what SSH's configuration, a name server or a router has made of the inventory's values.
    session = ssh_session()
    for host, its_port in (session.used if session else ("", 0), (connection["host"], port)):
        with suppress(ValueError):
            if (address := parse_address(host).text) in addresses:
                addresses, port = [address], int(its_port)
                break
    ends = [Listener("tcp", port, address) for address in addresses]
    if not node.has(NODE_LISTENERS):
        return ends
    served = [end for end in ends if any(_serves(server, end) for server in node.read(NODE_LISTENERS))]
    # Without a listener, a rule of the node may lead the port to the server.
    return served or (ends if len(ends) == 1 else [])


class SshSession(NamedTuple):
    """The connection in which this process runs."""

    client: str
    #: The address that the SSH server sees.
    server: str
    #: The address and port that the client has used.
    used: tuple[str, int]


def ssh_session() -> SshSession | None:
    """Return None if this process is in no SSH session. After sudo, only an ancestor has its variable."""
    process = read_process(os.getpid())
    for _level in range(_MOST_ANCESTORS):
        if process is None:
            break
        with suppress(OSError, ValueError), open(f"/proc/{process.pid}/environ", "rb") as file:
            for variable in file.read().split(b"\0"):
                if variable.startswith(b"SSH_CONNECTION="):
                    client, client_port, address, port = variable.decode().partition("=")[2].split()
                    client, address = (text.partition("%")[0] for text in (client, address))
                    return SshSession(client, address,
                                      _before_translation((client, int(client_port)), (address, int(port))))
        process = read_process(process.parent)
    return None


def _before_translation(client: tuple[str, int], server: tuple[str, int]) -> tuple[str, int]:
    """Return the address and port that a client has used, if a rule such as ``REDIRECT`` has changed them."""
    with suppress(NetfilterError, ValueError):
        flows = list_flows(str(family_of(server[0])), ip_address(client[0]).packed)
        server = next((flow.destination for flow in flows
                       if (flow.reply_source, flow.reply_destination) == (server, client)), server)
    return server
