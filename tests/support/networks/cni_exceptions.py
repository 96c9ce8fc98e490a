# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exceptions that an administrator makes in the masquerading of a CNI."""

from __future__ import annotations

from typing import NamedTuple

from support.networks.cni_node import ADDRESSES, SECOND_LINK, CniNode, Request
from support.networks.cni_site import LINK_SOURCE, MAIL_NUMBER, MAIL_POD, MAIL_SOURCE

_V4 = ADDRESSES["ipv4"]
_MAIL_PACKETS = f"-s {_V4.ranges.address(MAIL_NUMBER)} ! -d {_V4.pool}"
_CHAINS_OF_CNIS = {"flannel": "FLANNEL-POSTRTG", "cilium": "CILIUM_POST_nat"}


class ChainException(NamedTuple):
    """A rule at the top of the chain in which the CNI masquerades. It gives a request a source of its own."""

    match: str
    request: Request
    source: str

    def write(self, site: CniNode) -> None:
        """Write it after a start of the CNI. If that has no such chain in iptables, the administrator has one."""
        chain, lines = _CHAINS_OF_CNIS.get(site.cni.name, "SITE-NAT"), []
        if chain == "SITE-NAT":
            lines = [f":{chain} - [0:0]", f"-A {chain} -s {_V4.pool} ! -d {_V4.pool} -j MASQUERADE"]
            if f"-A POSTROUTING -j {chain}" not in site.node.save("ipv4"):
                lines.append(f"-A POSTROUTING -j {chain}")
        site.node.load("ipv4", "\n".join([
            "*mangle", "-F PREROUTING", f"-A PREROUTING {_MAIL_PACKETS} -j MARK --set-xmark 0x1/0xff", "COMMIT",
            "*nat", *lines, f"-I {chain} {self.match} -j SNAT --to-source {self.source}", "COMMIT", ""]))


EXCEPTIONS = {
    "pod": ChainException(_MAIL_PACKETS, Request(MAIL_POD, _V4.outside), MAIL_SOURCE),
    "mark": ChainException("-m mark --mark 0x1/0xff", Request(MAIL_POD, _V4.outside), MAIL_SOURCE),
    "link": ChainException(f"-s {_V4.pool} -o eth1", Request(MAIL_POD, SECOND_LINK.server), LINK_SOURCE)}
