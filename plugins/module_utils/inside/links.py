# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the addresses from which a machine can send to other machines. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from ipaddress import ip_interface
from typing import NamedTuple

from ..cluster.node_addresses import fixed_addresses
from ..netfilter.kernel.routes import Link

#: Calico takes their addresses from a pool that may have no pods.
_TUNNELS = ("tunl0", "vxlan.calico", "vxlan-v6.calico", "wireguard.cali", "wg-v6.cali")
#: The links on which a CNI gives the node an address among its pods.
POD_LINKS = ("cni", "cbr0", "kube-bridge", "cilium_", "flannel", "weave", "antrea-gw", "ovn", *_TUNNELS, "cali", "veth")
#: Their addresses are the same on each node, or are those of Services.
_is_local = re.compile(r"docker|br-[0-9a-f]{12}$|virbr|lx[cd]br|incusbr|podman|nerdctl|nodelocaldns|kube-ipvs0|"
                       r"kube-dummy-if").match


class HostShown(NamedTuple):
    """What a host tells the other hosts of its play. It is sent as JSON."""

    #: The networks of pods.
    pods: Sequence[str] = ()
    #: The addresses at which other machines reach it.
    nodes: Sequence[str] = ()
    #: The other addresses from which it can send. Only filters need them.
    further: Sequence[str] = ()

    @property
    def senders(self) -> list[str]:
        """The addresses that a filter must let in."""
        return sorted({*self.nodes, *self.further})


def outer_links(links: Mapping[str, Link], uplinks: Collection[str]) -> dict[str, Link]:
    """Return the links that lead to other machines. ``uplinks``: those with a default route."""
    return {name: link for name, link in links.items()
            if name in uplinks or not (name.startswith(POD_LINKS) or _is_local(name))}


def shown_by_links(links: Mapping[str, Link], uplinks: Collection[str]) -> HostShown:
    """Return the addresses of a machine."""
    outer = outer_links(links, uplinks)
    addresses = [ip_interface(text).ip for name, link in links.items() if name in outer or name.startswith(_TUNNELS)
                 for text in link.addresses]
    usable = {str(address) for address in addresses if not (address.is_loopback or address.is_link_local)}
    fixed = fixed_addresses(outer)
    return HostShown((), fixed, sorted(usable.difference(fixed)))
