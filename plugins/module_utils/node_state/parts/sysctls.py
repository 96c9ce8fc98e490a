# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Single sysctls of the node."""

from __future__ import annotations

import re

from ...files.content import InputError
from ..part import Part, SavedFile


def read_sysctl(path: str) -> str:
    """Return the value of a sysctl on this machine; empty if it does not exist."""
    try:
        with open(f"/proc/sys/{path}", encoding="ascii") as file:
            return file.read().strip()
    except OSError:
        return ""


def _parse_sysctls(text: str, _skipped: list[int]) -> dict[str, str]:
    values = dict(re.findall(r"(?m)^[ \t]*(net\.\S+) = (\d{1,20})[ \t]*$", text))
    if not values:
        raise InputError("has no line such as net.ipv4.ip_forward = 1")
    return values


SYSCTL_FILE = SavedFile("sysctl", "sysctl net", _parse_sysctls)


def sysctl_part(path: str) -> Part[str]:
    """Return the part for a sysctl such as ``net/ipv4/ip_forward``."""
    name = path.replace("/", ".")
    return Part(path, name, read=lambda _node: read_sysctl(path), from_json=str, unknown="", files=[SYSCTL_FILE],
                from_files=lambda values: values.get(name))


TCP_ESTABLISHED_TIMEOUT = "net/netfilter/nf_conntrack_tcp_timeout_established"
TCP_CLOSE_WAIT_TIMEOUT = "net/netfilter/nf_conntrack_tcp_timeout_close_wait"
UDP_TIMEOUT = "net/netfilter/nf_conntrack_udp_timeout"
UDP_STREAM_TIMEOUT = "net/netfilter/nf_conntrack_udp_timeout_stream"
ROUTE_LOCALNET = "net/ipv4/conf/all/route_localnet"
#: The sysctls that an audit reads, besides those of ``NETWORK``.
AUDITED_SYSCTLS = tuple(map(sysctl_part, (
    "net/netfilter/nf_conntrack_tcp_be_liberal", "net/ipv4/ip_forward", "net/ipv4/vs/conntrack",
    "net/ipv4/vs/expire_nodest_conn", "net/ipv4/vs/expire_quiescent_template", "net/ipv4/conf/all/arp_ignore",
    "net/ipv4/conf/all/arp_announce", TCP_ESTABLISHED_TIMEOUT, TCP_CLOSE_WAIT_TIMEOUT, UDP_TIMEOUT,
    UDP_STREAM_TIMEOUT, ROUTE_LOCALNET)))
