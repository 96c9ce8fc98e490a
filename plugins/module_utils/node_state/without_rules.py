# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state that a preview assumes for a node whose rules it cannot use."""

from __future__ import annotations

from collections.abc import Sequence

from ..netfilter.backend_names import NFT
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of, parse_address
from .from_capture import CapturedState
from .parts.addresses import ADDRESSES, LOCAL_ROUTES
from .parts.host import HOSTNAME
from .state import NodeState

#: It supports all that kube-proxy and Felix use.
_IPTABLES_VERSION = (1, 8, 9)


def state_without_rules(hostname: str, addresses: Sequence[str]) -> NodeState:
    """Return a node with these addresses, with the tools of both address families, and without any rule."""
    valid = [parse_address(text).text for text in addresses if family_of(text)]
    own = list(dict.fromkeys([*valid, "127.0.0.1", "::1"]))
    tools = {"default": NFT, "backends": {NFT: [_IPTABLES_VERSION, ""]}}
    facts = {HOSTNAME.key: hostname, ADDRESSES.key: own,
             LOCAL_ROUTES.key: [(family_of(address), address, "") for address in own]}
    return CapturedState({"parts": {"sets": {}, **dict.fromkeys(FAMILIES, tools)}, "errors": {}, "facts": facts,
                          "notes": []})
