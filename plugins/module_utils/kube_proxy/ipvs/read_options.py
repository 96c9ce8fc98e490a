# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads kube-proxy's options back from what ``chains.py`` and ``desired.py`` render."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from ...netfilter.ipvs import Servers, split_key
from ...netfilter.rules.addresses import host_cidr, parse_address
from ..iptables.read_options import options_from_rules
from ..options import detect_local_of

_masquerade = re.compile(r"\n-A KUBE-SERVICES (?:! -s (\S+) )?(?:! -i (\S+) )?.*-CLUSTER-IP (\S+) -j KUBE-MARK-MASQ")


def node_port_addresses(servers: Servers, objects: Sequence[Any]) -> list[str]:
    """Return the addresses of virtual servers for ports that are only node ports."""
    try:
        ports = [port for item in objects if item["kind"] == "Service" for port in item["spec"].get("ports") or ()]
        numbers = {str(port.get("nodePort")) for port in ports} - {str(port.get("port")) for port in ports}
    except (LookupError, TypeError, AttributeError):
        # The comparison names the invalid object.
        return []
    return sorted({split_key(key)[1] for key in servers if key.rpartition(":")[2] in numbers})


def options_from_servers(servers: Servers, accepting: Sequence[str]) -> dict[str, Any]:
    """Return the options that virtual servers show. ``accepting``: the result of :func:`node_port_addresses`."""
    options: dict[str, Any] = {"nodeport_addresses": [host_cidr(parse_address(address)) for address in accepting]}
    if servers:
        options["scheduler"] = Counter(server.scheduler for server in servers.values()).most_common(1)[0][0]
    return options


def options_from_ipvs_rules(saves: Mapping[str, str]) -> dict[str, Any]:
    """Return the options that the rules show. ``saves``: the output of ``iptables-save`` by family."""
    options = {name: value for name, value in options_from_rules(saves).items() if name == "masquerade_bit"}
    rules = [rule for text in saves.values() for rule in _masquerade.findall(text)]
    if ("", "", "dst,dst") in rules:
        options["masquerade_all"] = True
    elif rules:
        cidrs, interface = [cidr for cidr, _interface, _sides in rules if cidr], rules[0][1]
        options.update(masquerade_all=False, detect_local=detect_local_of(cidrs, interface))
    return options
