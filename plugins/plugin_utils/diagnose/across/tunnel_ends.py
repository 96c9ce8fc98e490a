# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares what a node sends into a tunnel with what the other end takes. ``explain`` uses the same functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ....module_utils.diagnosis.cause import Cause, Status
from ....module_utils.diagnosis.checks.pod_routes import POD_ROUTE
from ....module_utils.diagnosis.networks.cni import TUNNEL_TITLES, VXLAN
from ....module_utils.diagnosis.pod_network.facts import (
    FAULTS,
    POD_NETWORK_RISK,
    TUNNEL_ENDS,
    TUNNEL_ENTRY,
    TUNNEL_MISMATCH,
    TUNNEL_MISSING,
    Entry,
    Fault,
    Tunnel,
    TunnelEnds,
)
from ....module_utils.finding import Finding
from ....module_utils.netfilter.model import FAMILIES
from ..all_codes import audit_codes
from .check import AcrossCheck, Summaries

_PUBLISH_MAC = ("Restart the CNI's pod on this node, so that it publishes the address. Then find what has changed it, "
                "such as systemd's MACAddressPolicy")


def read_ends(summaries: Summaries, family: str) -> dict[str, TunnelEnds]:
    """Return the ends of tunnels by node."""
    def from_json(row: Any) -> TunnelEnds:
        ends = TunnelEnds(*row)
        entries = (Entry(*entry) for entry in ends.entries)
        return ends._replace(tunnels=[Tunnel(*tunnel) for tunnel in ends.tunnels],
                             entries=[entry._replace(tunnel=Tunnel(*entry.tunnel)) for entry in entries])

    return summaries.facts(TUNNEL_ENDS, family, from_json)


def read_faults(summaries: Summaries, family: str, ends: Mapping[str, TunnelEnds]) -> dict[str, list[Fault]]:
    """Return by node the faults that it has reported, and those that concern networks in which its peers have pods."""
    faults: dict[str, list[Fault]] = {}
    for topic in FAULTS:
        for node, of_node in summaries.facts(topic, family, lambda rows: [Fault(*row) for row in rows]).items():
            faults.setdefault(node, []).extend(fault for fault in of_node if not fault.network or (
                fault.peer in ends and fault.network in ends[fault.peer].networks))
    return faults


def mismatch(sender: str, entry: Entry, receiver: TunnelEnds,
             is_sender_unusual: bool = False) -> tuple[str, Cause] | None:
    """Return why a peer does not take a node's packets, and the node that is to be corrected.

    ``is_sender_unusual``: fewer nodes have its VNI and port than those of the receiver.
    """
    peer, sent = entry.peer, entry.tunnel
    of_kind = [tunnel for tunnel in receiver.tunnels if tunnel.kind == sent.kind]
    if not of_kind:
        return peer, Cause(TUNNEL_MISSING, f"other nodes send the packets for the pods of {peer} through a tunnel, but "
                                           f"it has no device for {TUNNEL_TITLES[sent.kind]} that is up")
    if sent.key and all(tunnel.key not in ("", sent.key) for tunnel in of_kind):
        return sender, Cause(TUNNEL_ENTRY, f"the WireGuard link {sent.name} of {sender} has the public key {sent.key} "
                                           f"for {peer}, but {peer} has {of_kind[0].key}")
    return _vxlan_mismatch(sender, entry, of_kind, is_sender_unusual) or _address_mismatch(sender, entry, receiver)


def _vxlan_mismatch(sender: str, entry: Entry, tunnels: Sequence[Tunnel],
                    is_sender_unusual: bool) -> tuple[str, Cause] | None:
    sent = entry.tunnel
    if sent.kind != VXLAN or not sent.vni or any(tunnel.takes_any or not tunnel.vni for tunnel in tunnels):
        return None
    if matching := [tunnel for tunnel in tunnels if (tunnel.vni, tunnel.port) == (sent.vni, sent.port)]:
        return _mac_mismatch(sender, entry, matching)
    node, own, other = (sender, sent, tunnels[0]) if is_sender_unusual else (entry.peer, tunnels[0], sent)
    return node, Cause(TUNNEL_MISMATCH, f"the tunnel {own.name} of {node} has the VNI {own.vni} and the UDP port "
                                        f"{own.port}, but other nodes use {other.vni} and {other.port}")


def _mac_mismatch(sender: str, entry: Entry, tunnels: Sequence[Tunnel]) -> tuple[str, Cause] | None:
    peer, sent, own = entry.peer, entry.tunnel, tunnels[0]
    # If each agrees with its Node, the Node has changed between the reads.
    are_published = entry.is_published and own.is_published
    if not sent.mac or are_published or any(tunnel.mac == sent.mac for tunnel in tunnels):
        return None
    if own.is_published is False:
        return peer, Cause(TUNNEL_MISMATCH, f"the tunnel {own.name} of {peer} has the MAC address {own.mac}, but other "
                                            f"nodes send to {sent.mac}", fix=_PUBLISH_MAC)
    return sender, Cause(TUNNEL_ENTRY, f"{_sends(sender, entry)} the MAC address {sent.mac}, but {peer} has {own.mac}")


def _address_mismatch(sender: str, entry: Entry, receiver: TunnelEnds) -> tuple[str, Cause] | None:
    if entry.is_published or not receiver.addresses:
        return None
    if not entry.outer or entry.outer in (*receiver.addresses, receiver.chosen_address):
        return None
    text = f"{_sends(sender, entry)} {entry.outer}, which is not an address of {entry.peer}"
    # If no CNI tells the address, it can be that of a NAT gateway.
    return sender, Cause(TUNNEL_ENTRY, text) if receiver.chosen_address else _risk(text)


def _sends(sender: str, entry: Entry) -> str:
    return f"the tunnel {entry.tunnel.name} of {sender} sends the packets for the pods of {entry.peer} to"


def _risk(text: str) -> Cause:
    return Cause(POD_NETWORK_RISK, text, outcome=Status.UNKNOWN)


def about_pods(cause: Cause, ends: TunnelEnds) -> Finding:
    """Return a cause as a finding about the services that have pods on a node."""
    return cause.finding(ends.services)._replace(total=ends.service_count)


def mismatches(ends: Mapping[str, TunnelEnds]) -> Iterator[tuple[str, str, str, Cause]]:
    """Yield sender, receiver, the node that is to be corrected, and the cause, for all entries in the samples."""
    counts = Counter((tunnel.vni, tunnel.port) for node in ends.values() for tunnel in node.tunnels)
    for sender, own in ends.items():
        for entry in own.entries:
            receiver = ends.get(entry.peer)
            if receiver is None:
                if entry.is_published is False:
                    values = " at ".join(filter(None, [entry.tunnel.mac, entry.outer]))
                    yield sender, entry.peer, sender, _risk(f"the tunnel {entry.tunnel.name} sends the packets for the "
                                                            f"pods of {entry.peer} to {values}, unlike its Node says")
            elif receiver.has_pods:
                usual = max((counts[tunnel.vni, tunnel.port] for tunnel in receiver.tunnels), default=0)
                if result := mismatch(sender, entry, receiver, counts[entry.tunnel.vni, entry.tunnel.port] < usual):
                    yield sender, entry.peer, *result


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    for family in FAMILIES:
        ends = read_ends(summaries, family)
        faults = read_faults(summaries, family, ends)
        for node, of_node in faults.items():
            yield from ((node, about_pods(Cause(audit_codes()[fault.code], fault.text), ends[fault.peer]))
                        for fault in of_node if fault.network)
        stopped = {node for node, of_node in faults.items() if any(not fault.peer for fault in of_node)}
        for _sender, receiver, node, cause in mismatches(ends):
            # A node that reaches no other has already named the reason.
            if node not in stopped:
                yield node, about_pods(cause, ends[receiver if cause.code == TUNNEL_ENTRY else node])
        yield from _unpublished_macs(ends)
        yield from _without_peer_routes(ends, {node for node in faults if faults[node]}, family)


def _unpublished_macs(ends: Mapping[str, TunnelEnds]) -> Iterator[tuple[str, Finding]]:
    """Yield a warning for each tunnel that is unlike its Node, unless another node has shown where it sends to."""
    compared = {entry.peer for own in ends.values() for entry in own.entries}
    for node, own in ends.items():
        yield from ((node, about_pods(_risk(f"the tunnel {tunnel.name} has the MAC address {tunnel.mac}, unlike its "
                                            "Node says"), own))
                    for tunnel in own.tunnels if tunnel.is_published is False and node not in compared)


def _without_peer_routes(ends: Mapping[str, TunnelEnds], stopped: set[str],
                         family: str) -> Iterator[tuple[str, Finding]]:
    """Yield a warning for each node that leaves all pods to its gateway, if most nodes do not."""
    counts = Counter(own.has_peer_routes for own in ends.values())
    for node, own in ends.items() if counts[True] > counts[False] else ():
        if own.has_peer_routes is False and node not in stopped:
            yield node, POD_ROUTE.finding(f"the node has no {family} route to the pods of other nodes, unlike most")


CHECK = AcrossCheck("tunnels and routes to pods", _run)
