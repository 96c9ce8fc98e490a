# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The WireGuard links of the node, with their peers.

They are read with ``wg show``, which hides private and preshared keys. The kernel's own answer would contain them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from ...files.content import InputError
from ...files.terminal import is_terminal_line
from ...messages import one_line
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.process import find_tool, run_tool
from ...netfilter.saved.ip_text import plain_text
from ..part import Part, SavedFile
from ..state import NodeState
from .network import NETWORK

_setting = re.compile(r"\s*(interface|peer|public key|listening port|fwmark|endpoint|allowed ips): (.*)").fullmatch


class WireguardPeer(NamedTuple):
    """The other end of a WireGuard link."""

    key: str
    #: Its endpoint; empty if it is unknown until the peer sends.
    address: str
    port: int
    allowed_ips: Sequence[str]


class WireguardDevice:
    """A link, with its public key, the UDP port on which it listens, and the mark of its outer packets."""

    def __init__(self, key: str, port: int, mark: int, peers: Iterable[Sequence[Any]]) -> None:
        self.key, self.port, self.mark = key, port, mark
        self.peers = [WireguardPeer(*row) for row in peers]
        self._by_network = {ip_network(text): peer for peer in self.peers for text in peer.allowed_ips}
        self._lengths = sorted({network.prefixlen for network in self._by_network}, reverse=True)

    def peer_for(self, address: str) -> WireguardPeer | None:
        """Return the peer that gets the packets for an address. Only that peer may send from it."""
        bits = ip_address(address).max_prefixlen
        networks = (ip_network(f"{address}/{length}", strict=False) for length in self._lengths if length <= bits)
        return next((self._by_network[network] for network in networks if network in self._by_network), None)


def _parse(text: str, _skipped: list[int]) -> dict[str, list[Any]]:
    """Return the arguments of each device by its name. Errors quote no line, because it could have a secret."""
    sections: list[dict[str, str]] = []
    lines = [line for line in map(str.strip, plain_text(text).splitlines()) if line and not is_terminal_line(line)]
    for match in filter(None, map(_setting, lines)):
        if match[1] in ("interface", "peer") or not sections:
            sections.append({})
        sections[-1][match[1]] = match[2].strip()
    if lines and not (sections and "interface" in sections[0]):
        raise InputError("does not begin with a line such as interface: wg0")
    devices: dict[str, list[Any]] = {}
    peers: list[WireguardPeer] = []
    for section in sections:
        try:
            if "peer" in section:
                peers.append(_peer(section))
                continue
            peers = []
            devices[section["interface"]] = [section.get("public key", ""), int(section.get("listening port", 0)),
                                             int(section.get("fwmark", "0"), 16), peers]
        except ValueError as error:
            raise InputError(f"has an invalid port, mark or address: {one_line(error)}") from None
    return devices


def _peer(section: Mapping[str, str]) -> WireguardPeer:
    address, _colon, port = section.get("endpoint", ":0").rpartition(":")
    if address:
        address = str(ip_address(address.strip("[]").partition("%")[0]))
    allowed = section.get("allowed ips", "").replace("(none)", "").replace(",", " ").split()
    return WireguardPeer(section["peer"], address, int(port), [str(ip_network(text, strict=False)) for text in allowed])


def _read(node: NodeState) -> dict[str, list[Any]] | None:
    if not any(link.kind in ("wireguard", "tun") for link in node.read(NETWORK).links.values()):
        return {}
    tool = find_tool("wg")
    if tool is None:
        return None
    try:
        devices = _parse(run_tool(["env", "WG_HIDE_KEYS=always", "WG_COLOR_MODE=never", tool, "show"]).stdout, [])
    except (NetfilterError, InputError):
        return None
    if not devices and any(link.kind == "wireguard" for link in node.read(NETWORK).links.values()):
        return None
    # It also lists the links in user space of other namespaces.
    return {name: device for name, device in devices.items() if name in node.read(NETWORK).links}


WIREGUARD_DEVICES: Part[Mapping[str, WireguardDevice]] = Part(
    "wireguard", "WireGuard peers", read=_read, unknown={}, files=[SavedFile("wg-show", "wg show", _parse)],
    from_json=lambda devices: {name: WireguardDevice(*row) for name, row in devices.items()})
