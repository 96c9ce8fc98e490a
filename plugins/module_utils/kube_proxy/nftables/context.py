# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Values that all rules of one family are rendered from."""

from __future__ import annotations

from typing import NamedTuple

from ...netfilter.model import IPV4
from ...netfilter.nftables.model import NFT_FAMILIES
from ...netfilter.rules.addresses import Address
from ..options import ProxyOptions
from . import names


class RenderContext(NamedTuple):
    """Values that are the same for all rules of one family."""

    options: ProxyOptions
    #: ``ip`` or ``ip6``.
    ip: str
    #: The type of an address in sets.
    address_type: str
    #: Matches traffic from pods, and other traffic. None if the options do not say how to recognise it.
    if_local: str | None
    if_not_local: str | None
    #: The packet mark of traffic to masquerade.
    mark: str
    #: Marks traffic to masquerade.
    masquerade: str
    #: Compared with the source ranges of load balancers.
    node_ip: Address


def render_context(options: ProxyOptions, family: str) -> RenderContext:
    """Return the context for one family."""
    ip = NFT_FAMILIES[family]
    cidr = options.pod_cidr(family)
    interface = {"bridge_interface": options.interface,
                 "interface_prefix": f"{options.interface}*"}.get(options.detect_local)
    selector, value = (f"{ip} saddr", cidr) if cidr is not None else ("iifname", f'"{interface}"')
    detects = cidr is not None or interface is not None
    mark = f"{1 << options.masquerade_bit:#010x}"
    return RenderContext(
        options=options,
        ip=ip,
        address_type="ipv4_addr" if family == IPV4 else "ipv6_addr",
        if_local=f"{selector} {value}" if detects else None,
        if_not_local=f"{selector} != {value}" if detects else None,
        mark=mark,
        masquerade=(f"meta mark set meta mark | {mark}" if options.version.nftables_hairpin_set
                    else f"jump {names.MARK_FOR_MASQUERADE}"),
        node_ip=Address(family, options.node_ip(family)),
    )
