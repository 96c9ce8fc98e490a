# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ends the connections that have got in while the filter was missing or changed.

The filter judges only the first packet, so such a connection would stay for ever. A connection that was open before an
edit closed its port must stay, and the kernel does not say when one has begun. So each edit records the open
connections that the new entries would drop. A repair ends all such connections but the recorded ones.

To delete the tracked flow is not enough for a program of the node. Its next packet would create a flow in the other
direction, to which the client may answer. So its socket is aborted, too.
"""

from __future__ import annotations

import hashlib
import socket
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from ..messages import first_names
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import Endpoint, Flow, delete_flows, find_flow, select_flows
from ..netfilter.kernel.netlink import NETLINK_NETFILTER, Netlink
from ..netfilter.kernel.tcp_sockets import AcceptedSocket, abort_sockets, accepted_sockets
from ..netfilter.nftables.ingress_rules import rules_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, part_of
from ..netfilter.nftables.plan import TablePlan
from ..netfilter.rules.addresses import family_of
from ..node_state.state import NodeState
from ..runtime_files import read_runtime_file, write_runtime_file
from ..trace.compare.admission import port_key
from ..trace.model.values import address_number
from .filter_change import admission_of

_RECORD = "ingress-connections-{}"


class _Connection(NamedTuple):
    """A connection as the filter sees its first packet."""

    protocol: int
    client: Endpoint
    server: Endpoint

    @property
    def text(self) -> str:
        """Its form in the record."""
        return " ".join(map(str, (self.protocol, *self.client, *self.server)))


def end_intruders(node: NodeState, plans: Mapping[str, TablePlan], is_agent: bool) -> Iterator[str]:
    """End the connections of a gap, or record those that stay, after a real run. Yield warnings.

    ``is_agent``: the run repeats a stored configuration, so it is no edit unless the cluster has changed.
    """
    for family, plan in plans.items():
        name, part = _RECORD.format(family), part_of(plan.after, INGRESS_MODULE)
        if part is None:
            write_runtime_file(name, {})
            continue
        record, digest = read_runtime_file(name), hashlib.sha256(repr((part.sets, part.chains)).encode()).hexdigest()
        has_same_rules = record.get("rules") == digest
        if has_same_rules and not plan:
            continue
        has_lost_filter = not record or part_of(plan.before, INGRESS_MODULE) is None
        is_repair = bool(plan) and (has_same_rules or (is_agent and has_lost_filter))
        try:
            staying, ended = _Intruders(node, family, part).end(record.get("staying", ()) if is_repair else None)
        except (NetfilterError, OSError) as error:
            if is_repair:
                yield f"{family}: connections that got in while the filter was damaged may stay open: {error}"
            continue
        write_runtime_file(name, {"rules": digest, "staying": staying}, misleads_if_old=True)
        if ended:
            yield (f"{family}: the filter was damaged, so the connections of these clients had got in, and were ended: "
                   f"{first_names(ended)}")


class _Intruders:
    """The open connections of one family that the filter would drop. Raises ``NetfilterError`` and ``OSError``."""

    def __init__(self, node: NodeState, family: str, part: NftTable) -> None:
        self._family, self._admission = family, admission_of(node, family, rules_in(part), part)

    def end(self, earlier: Collection[str] | None) -> tuple[list[str], list[str]]:
        """End all that are not ``earlier``; none if that is None. Return those that stay, and the other clients."""
        flows = {_first_packet(flow): flow for flow in select_flows(
            self._family, lambda flow: self._is_kept_out(_first_packet(flow)))}
        staying = None if earlier is None else set(earlier)

        def must_end(connection: _Connection) -> bool:
            return staying is not None and connection.text not in staying

        # A handshake cannot finish without its flow, so the sockets are complete afterwards.
        delete_flows([flow for connection, flow in flows.items() if must_end(connection)])
        sockets = dict(self._sockets(flows))
        abort_sockets(accepted for connection, accepted in sockets.items() if must_end(connection))
        connections = {*flows, *sockets}
        return (sorted(connection.text for connection in connections if not must_end(connection)),
                sorted({connection.client[0] for connection in connections if must_end(connection)}))

    def _is_kept_out(self, connection: _Connection) -> bool:
        (client, _port), (address, port) = connection.client, connection.server
        return bool(self._admission.keeps_out(address_number(client), address_number(address),
                                              port_key(connection.protocol, port)))

    def _sockets(self, flows: Mapping[_Connection, Flow]) -> Iterator[tuple[_Connection, AcceptedSocket]]:
        """Yield the sockets of these flows, and those that the kernel has not tracked because no rule asked for it."""
        by_reply = {(flow.reply_source, flow.reply_destination): connection for connection, flow in flows.items()
                    if flow.protocol == socket.IPPROTO_TCP}
        with Netlink(NETLINK_NETFILTER) as link:
            for accepted in accepted_sockets():
                own = _Connection(socket.IPPROTO_TCP, accepted.remote, accepted.local)
                if tracked := by_reply.get((accepted.local, accepted.remote)):
                    yield tracked, accepted
                elif family_of(accepted.local[0]) == self._family and self._is_kept_out(own):
                    # A client of an open port can be translated to a closed one, as with a node port.
                    flow = find_flow(link, self._family, socket.IPPROTO_TCP, accepted.local, accepted.remote)
                    if flow is None or flow.source == accepted.local:
                        yield own, accepted


def _first_packet(flow: Flow) -> _Connection:
    return _Connection(flow.protocol, flow.source, flow.destination)
