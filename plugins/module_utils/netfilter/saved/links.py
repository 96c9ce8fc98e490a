# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts saved links, addresses, bridge ports, neighbours and FDB entries to what ``rtnetlink.py`` returns."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ...files.content import IncompleteOutput
from ..kernel.routes import PAIRS, PORT_STATES, FdbEntry, Link, Neighbour
from ..model import IPV4, IPV6
from .ip_json import Entry, SavedListing

#: With these selectors, ``ip addr`` leaves out some addresses of the links that it prints.
_ADDRESS_SELECTORS = {"scope", "to", "label", "dynamic", "permanent", "primary", "secondary", "temporary", "tentative",
                      "deprecated", "dadfailed", "proto"}


class SavedLink(NamedTuple):
    """An entry of ``ip link`` or ``ip addr``."""

    name: str
    #: Without sysctls. Without details, its kind is only the most likely one.
    link: Link
    #: The other end of a veth, if it is in the same namespace.
    peer: str
    has_details: bool
    has_addresses: bool
    #: False for ``ip -o addr`` and ``ip -4 addr``, which leave out the links without an address.
    is_of_whole_list: bool
    #: Its command has selected links, as ``ip addr show up`` does.
    is_selected: bool = False


def has_whole_links(listing: SavedListing) -> bool:
    """Return whether the output of ``ip link`` or ``ip addr`` has all about the links that it names."""
    return listing.entries is not None and not (listing.command and _ADDRESS_SELECTORS & set(listing.command.selector))


def links_in(listings: Iterable[SavedListing]) -> list[SavedLink]:
    """Return the entries in several outputs of ``ip link`` or ``ip addr``."""
    return [entry._replace(is_selected=bool(listing.command and listing.command.selector))
            for listing in filter(has_whole_links, listings) for entry in listing.entries or ()]


def has_all_links(entries: Iterable[SavedLink]) -> bool:
    """Return False if links can be missing, as with ``-o``, ``-4`` or ``show NAME``."""
    return {"lo"} < {entry.name for entry in entries if entry.is_of_whole_list and not entry.is_selected}


def saved_link(entry: Entry) -> SavedLink:
    """Convert an entry of ``ip -j link`` or ``ip -j addr``."""
    if "ifindex" not in entry and "operstate" in entry:
        return _brief_link(entry)
    return _full_link(entry)


def _brief_link(entry: Entry) -> SavedLink:
    if "addr_info" not in entry:
        raise IncompleteOutput("does not tell which links are ports of a bridge")
    return SavedLink(entry.text("ifname", None), Link("", _addresses(entry), {}), "", has_details=False,
                     has_addresses=True, is_of_whole_list=False)


def _full_link(entry: Entry) -> SavedLink:
    name, info, flags = entry.text("ifname", None), entry.part("linkinfo"), entry.words("flags")
    has_details, data = "promiscuity" in entry, info.part("info_data")
    kind = info.text("info_kind") if has_details else _likely_kind(entry)
    parent = _parent(entry)
    link = Link(
        kind, _addresses(entry), {}, master=entry.text("master"), ifindex=entry.number("ifindex", None),
        calls_netfilter=tuple(family for family, key in ((IPV4, "nf_call_iptables"), (IPV6, "nf_call_ip6tables"))
                              if data.flag(key)),
        up="UP" in flags if "flags" in entry else None, carrier="LOWER_UP" in flags if "flags" in entry else None,
        mtu=entry.number("mtu"), mac=entry.mac("address"), lower="" if kind in PAIRS else parent,
        peer_index=entry.number("link_index") if kind in PAIRS else 0,
        promiscuous=bool(entry.number("promiscuity")) if has_details else None,
        others=("the XDP program",) if "xdp" in entry else ())
    if info.text("info_slave_kind") == "bridge":
        _name, hairpin, state = saved_port(info.part("info_slave_data"), name)
        link = link._replace(hairpin=hairpin, port_state=state)
    if kind in ("vxlan", "ipip"):
        link = link._replace(local=data.address("local", "local6"), external=data.flag("external"),
                             remote=data.address("remote", "remote6", "group", "group6"))
    if kind == "vxlan":
        link = link._replace(port=data.number("port"), vni=data.number("id"), learning=data.flag("learning"),
                             lower="" if "link_netnsid" in entry else data.text("link"))
    return SavedLink(name, link, parent if kind in PAIRS else "", has_details, "addr_info" in entry,
                     "link_type" in entry)


def _addresses(entry: Entry) -> list[str]:
    return [address.network("local", "prefixlen") for address in entry.parts("addr_info")
            if address.text("family", "inet") in ("inet", "inet6")]


def _parent(entry: Entry) -> str:
    return "" if entry.fields.get("link") is None else entry.text("link")


def _likely_kind(entry: Entry) -> str:
    if "link_index" in entry:
        return "veth"
    if "MASTER" in entry.words("flags"):
        return "vrf" if "NOARP" in entry.words("flags") else "bond"
    if entry.text("link_type") == "none":
        return "wireguard" if "wg" in entry.text("ifname") or "wireguard" in entry.text("ifname") else "tun"
    if entry.text("link_type") == "ipip":
        return "ipip"
    return "vlan" if entry.fields.get("link") else ""


def saved_port(entry: Entry, name: str | None = None) -> tuple[str, bool | None, str]:
    """Return name, hairpin mode and state in an entry of ``bridge -j link``."""
    return (entry.text("ifname", name), entry.flag("hairpin") if "hairpin" in entry else None,
            entry.text("state") if entry.fields.get("state") in PORT_STATES else "")


def saved_neighbour(entry: Entry) -> Neighbour | None:
    """Convert an entry of ``ip -j neigh``. With ``show dev NAME``, its interface is empty."""
    entry.text("dst", None)
    state = "".join(entry.words("state")[:1]).lower()
    if "proxy" in entry:
        raise IncompleteOutput("has only the addresses for which the node answers as a proxy")
    is_brief = "state" not in entry and "lladdr" in entry
    if state in ("", "none", "noarp") and "extern_learn" not in entry and not is_brief:
        return None
    return Neighbour(entry.address("dst"), entry.mac("lladdr"), entry.text("dev"), state)


def saved_fdb_entry(entry: Entry) -> FdbEntry | None:
    """Convert an entry of ``bridge -j fdb``, if it is one of a tunnel."""
    mac, interface = entry.text("mac", None), entry.text("dev" if "dev" in entry else "ifname")
    if "dst" not in entry and "nhid" not in entry:
        return None
    return FdbEntry(mac, interface, entry.address("dst"), entry.text("state") in ("permanent", "static"),
                    entry.number("port"), entry.number("vni"), entry.text("viaIf"))
