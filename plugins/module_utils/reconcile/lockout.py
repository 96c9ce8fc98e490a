# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether a plan takes over the address and port on which Ansible reaches the node."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process_tree import read_process
from ..netfilter.rules.addresses import family_of, parse_address
from ..netfilter.sockets import Listener
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.state import NodeState
from ..trace.compare.affected import AffectedDestinations, Destination
from ..trace.compare.traffic import RulesChange
from ..trace.model.limits import MOST_DESTINATIONS
from ..trace.model.ranges import single, union
from ..trace.model.values import network_ranges, protocol_number
from .context import RunContext
from .dataplane import RunPlan
from .result import UNKNOWN_LOCKOUT
from .traffic import with_surroundings

#: So many ancestors of a module are searched for its SSH session.
_MOST_ANCESTORS = 30


def check_lockout(plan: RunPlan, context: RunContext, connection: Mapping[str, Any]) -> dict[str, str]:
    """Return a reason for each Service or floating IP that would lock Ansible out. ``connection``: the option.

    If that is unknown, the subject is ``UNKNOWN_LOCKOUT``. Outside of check mode, raises ``NetfilterError`` instead.
    """
    listeners = _listeners_of_ansible(context.node, connection)
    if not listeners:
        return {}
    from ..trace.compare.rows import traffic_of

    traffic = traffic_of((_to_listeners(with_surroundings(change, context.node), listeners)
                          for change in plan.rules_changes()), plan.service_of)
    port = f"port {listeners[0].port}, on which Ansible reaches the node"
    reasons = {subject: f"takes over {port}" for change in traffic["changes"] if change.get("host_ports")
               for subject in change.get("entries") or [change["service"].partition(":")[0]
                                                        or change.get("floating_ip") or change["subject"]]}
    texts = [f"{subject} {reason}. Afterwards, only a console could undo that" for subject, reason in reasons.items()]
    if not traffic["complete"] and _may_concern(plan, listeners):
        reasons[UNKNOWN_LOCKOUT] = f"the change may take over {port}"
        texts.append(f"{reasons[UNKNOWN_LOCKOUT]}. Its effect is unknown ({traffic['unfinished']})")
    if reasons and not context.options.check_mode:
        raise NetfilterError(f"{texts[0]}, so this module has written nothing. If this is intended, add "
                             f"{' and '.join(reasons)} to nodenet_accept")
    context.warnings += texts
    return reasons


def _may_concern(plan: RunPlan, listeners: list[Listener]) -> bool:
    """Return whether packets to the listeners may meet a changed rule. That needs no trace through the firewall."""
    try:
        for change in plan.rules_changes():
            server = _destination_of(listeners, change.before.family)
            affected = AffectedDestinations(change.before, change.after, MOST_DESTINATIONS, change.changed_sets)
            if server.addresses and (any(map(server.overlaps, affected.find())) or not affected.complete):
                return True
    except NetfilterError:
        return True
    return False


def _to_listeners(change: RulesChange, listeners: list[Listener]) -> RulesChange:
    if not change.surroundings.listeners:
        change = change._replace(surroundings=change.surroundings._replace(listeners=listeners))
    return change._replace(destinations=[_destination_of(listeners, change.before.family)])


def _destination_of(listeners: list[Listener], family: str) -> Destination:
    addresses = union(network_ranges(listener.address) for listener in listeners
                      if family_of(listener.address) == family)
    return Destination(addresses, single(protocol_number("tcp")), single(listeners[0].port))


def _listeners_of_ansible(node: NodeState, connection: Mapping[str, Any]) -> list[Listener]:
    """Return the server's end of Ansible's connection. If its address is unknown, it can be any of the node."""
    addresses = [address for address in node.addresses() if not address.startswith("127.") and address != "::1"]
    port = int(connection["port"])
    # The session also knows what SSH's configuration, a name server or a router has made of the inventory's values.
    for host, its_port in (_ssh_server(), (connection["host"], port)):
        with suppress(ValueError):
            if (address := parse_address(host).text) in addresses:
                addresses, port = [address], int(its_port)
                break
    if node.has(NODE_LISTENERS):
        servers = [server for server in node.read(NODE_LISTENERS) if (server.protocol, server.port) == ("tcp", port)]
        addresses = [address for address in addresses if any(server.accepts(address) for server in servers)]
    return [Listener("tcp", port, address) for address in addresses]


def _ssh_server() -> tuple[str, str]:
    """Return address and port from ``SSH_CONNECTION``, or empty texts. After sudo, only an ancestor has it."""
    process = read_process(os.getpid())
    for _level in range(_MOST_ANCESTORS):
        if process is None:
            break
        with suppress(OSError, ValueError), open(f"/proc/{process.pid}/environ", "rb") as file:
            for variable in file.read().split(b"\0"):
                if variable.startswith(b"SSH_CONNECTION="):
                    _client, _client_port, address, port = variable.decode().split()
                    return address, port
        process = read_process(process.parent)
    return "", ""
