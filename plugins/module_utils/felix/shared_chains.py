# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's chains in which several managers have rules, and the ranks of these rules.

The rank of a rule says where it stands in its chain. Every module knows the ranks of all modules, so they can run in
any order.

The ids in the comments of these rules are computed as Felix computes them, but are not compared.
"""

from __future__ import annotations

from . import names
from .rule import DESTINATION, Address, Dnat, Protocol, Rule, Snat, jump

LOOPBACK_COMMENT = "BPF loopback SNAT"
METADATA_SERVER = "169.254.169.254/32"
TO_METADATA_SERVER = (Protocol("tcp", ((80, 80),)), Address(DESTINATION, METADATA_SERVER, METADATA_SERVER))

# Ranks. Rules that only Felix writes (for tunnels and policies) have rank 0.
PREROUTING_FIP, PREROUTING_METADATA = -2, -1
OUTPUT_FIP = -1
POSTROUTING_LOOPBACK, POSTROUTING_FIP, POSTROUTING_OUTGOING = -3, -2, -1
FORWARD_BLOCK = 1

#: What identifies the rule with each rank: the chain that it calls, or else the kind of its action together with its
#: comment or its destination.
SIGNATURES: dict[str, dict[int, Rule]] = {
    names.PREROUTING: {PREROUTING_FIP: jump(names.FIP_DNAT), PREROUTING_METADATA: Rule(TO_METADATA_SERVER, Dnat(""))},
    names.OUTPUT: {OUTPUT_FIP: jump(names.FIP_DNAT)},
    names.POSTROUTING: {POSTROUTING_LOOPBACK: Rule((), Snat("", None, False), LOOPBACK_COMMENT),
                        POSTROUTING_FIP: jump(names.FIP_SNAT), POSTROUTING_OUTGOING: jump(names.NAT_OUTGOING)},
    names.FORWARD: {FORWARD_BLOCK: jump(names.CIDR_BLOCK)},
}
