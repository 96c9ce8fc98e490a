# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises virtual servers and sets that kube-proxy wrote for another state of the cluster.

Such a state is complete. It differs from the desired one only by whole endpoints and whole service ports.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping

from ..kube_proxy.ipvs.names import IPVS_INTERFACE, OUT_FILTER
from ..netfilter.ipvs import ACTIVE, split_key
from ..trace.parse.from_iptables import ipsets_in

ADDRESS = f"address of {IPVS_INTERFACE}:"
#: ``add KUBE-CLUSTER-IP 10.96.0.10,tcp:80`` and ``add KUBE-NODE-PORT-TCP 30080``
_frontend = re.compile(r"add KUBE-(?:6-)?(?:CLUSTER-IP|EXTERNAL-IP|LOAD-BAL|NODE-PORT)\S* ([^,]+),(\w+):(\d+)").match
_node_port = re.compile(r"add KUBE-(?:6-)?NODE-PORT-(?:LOCAL-)?(TCP|UDP) (\d+)").fullmatch
#: Protocol, address and port. The address is empty for a node port.
_Frontend = tuple[str, str, int]


def is_older_state(extra: Collection[str], lacking: Collection[str], required: Mapping[str, str],
                   filled_sets: Collection[str]) -> bool:
    """Return whether the lines that differ are those of other endpoints and service ports.

    ``required``: the service port of each desired line. ``filled_sets``: those that have members on the node.
    """
    other_lines = [line for line in (*extra, *lacking) if not _is_hairpin(line)]
    servers = _servers(line for line in (*extra, *required) if line not in lacking)
    new_servers = _servers(extra)
    new_members = set(filter(None, map(_member, extra)))
    needed_members = {member for server in new_servers for member in _members_for(server)}
    present_ports = {owner for line, owner in required.items()
                     if line not in lacking and (line.startswith("-A -") or _member(line))}
    addresses = {address for _protocol, address, _port in servers}

    def is_explained(line: str, is_extra: bool) -> bool:
        if line.startswith("-a -"):
            return line.endswith(ACTIVE)
        if line.startswith(ADDRESS) or (line.startswith("add ") and "IPVS-IPS " in line):
            return (line.rpartition(" ")[2] in addresses) == is_extra
        if sets := set(ipsets_in(line)):
            # kube-proxy has the rules of a set only while it has members, except in this chain.
            return " KUBE-IPVS-FILTER " not in line and sets.issubset(filled_sets) == is_extra
        if not is_extra:
            return line in required and required[line] not in present_ports
        if line.startswith("-A -"):
            return not new_members.isdisjoint(_members_for(_server(line)))
        # These lines do not name a frontend in the form of a set.
        if line.startswith(f"-A {OUT_FILTER} ") or "HEALTH-CHECK-NODE-PORT " in line:
            return bool(new_servers)
        return _member(line) in needed_members

    return bool(other_lines) and all(is_explained(line, line in extra) for line in other_lines)


def _is_hairpin(line: str) -> bool:
    return line.startswith("add ") and "-LOOP-BACK " in line


def _servers(lines: Iterable[str]) -> set[_Frontend]:
    return {_server(line) for line in lines if line.startswith("-A -")}


def _server(line: str) -> _Frontend:
    return split_key(line.removeprefix("-A "))


def _member(line: str) -> _Frontend | None:
    if parts := _frontend(line):
        return parts[2], parts[1], int(parts[3])
    parts = _node_port(line)
    return (parts[1].lower(), "", int(parts[2])) if parts else None


def _members_for(server: _Frontend) -> tuple[_Frontend, _Frontend]:
    """Return the members of which a virtual server needs one: its address and port, or its node port."""
    protocol, _address, port = server
    return server, (protocol, "", port)
