# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How the links of a node are stacked, and which of them do something that a trace cannot evaluate."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...netfilter.kernel.routes import Link
from .ranges import Ranges, interface_names, intersect, only_interface, union

#: Links that pass their frames to a link below, and those that have ports.
_UPPER = ("vlan", "macvlan", "macvtap", "ipvlan", "ipvtap", "macsec", "dsa", "ipoib")
_WITH_PORTS = ("bridge", "bond", "team")
#: Links that hand each packet to the receiver. A ``dummy`` does that only if an IPsec policy takes it before.
_PLAIN = ("", "veth", "tun", "vxlan", "geneve", "ipip", "sit", "ip6tnl", "gre", "gretap", "ip6gre", "ip6gretap",
          "wireguard", "xfrm", "vti", "vti6", "ppp", *_UPPER, *_WITH_PORTS)
_VRF = "vrf"


class Links:
    """The links of a node."""

    def __init__(self, links: Mapping[str, Link]) -> None:
        self._links = links
        self._ports: dict[str, list[str]] = {}
        for name, link in links.items():
            if link.master in links and links[link.master].kind in _WITH_PORTS:
                self._ports.setdefault(link.master, []).append(name)
        #: The VRF of each link that is in one, or is one.
        self.vrfs = {name: name if link.kind == _VRF else link.master for name, link in links.items()
                     if _VRF in (link.kind, links.get(link.master, link).kind)}
        self.in_vrfs = union(map(interface_names, self.vrfs))
        self._below: dict[str, list[str]] = {}
        self._doubts = {name: doubt for name, link in links.items() if (doubt := self._doubt(name, link))}

    def below(self, name: str) -> list[str]:
        """Return all links that the frames of a link can pass on this node: ports, the parent of a VLAN, and so on."""
        if name not in self._below:
            names, seen = [name], {name}
            for upper in names:
                link = self._links.get(upper)
                parents = [link.lower] if link and link.kind in _UPPER and link.lower else []
                names += [lower for lower in (*parents, *self._ports.get(upper, ())) if lower not in seen]
                seen.update(parents, self._ports.get(upper, ()))
            self._below[name] = names[1:]
        return self._below[name]

    def named(self, interfaces: Ranges) -> list[str]:
        """Return the link of a trace, or all that it can be."""
        name = only_interface(interfaces)
        return [name] if name else [name for name in self._links if intersect(interface_names(name), interfaces)]

    def doubts(self, interfaces: Ranges) -> Iterator[str]:
        """Yield what can keep packets on these links from their receiver, besides the rules."""
        for name in self.named(interfaces) if self._doubts else ():
            yield from (self._doubts[link] for link in (name, *self.below(name)) if link in self._doubts)

    def _doubt(self, name: str, link: Link) -> str:
        if link.others:
            return f"{link.others[0]} of {name}"
        # As a port, a dummy only keeps its bridge up.
        if link.kind not in _PLAIN and not (link.kind == "dummy" and link.master):
            return f"the {link.kind} link {name}"
        if link.external:
            return f"the tunnel {name}, whose outer addresses are set by routes or programs,"
        master = self._links.get(link.master)
        return f"the {master.kind} link {link.master}" if master and master.kind not in _WITH_PORTS else ""
