# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names of Felix's chains and IP sets."""

from __future__ import annotations

from ..netfilter.model import IPV4
from ..netfilter.nftables import own_table

#: The table in nftables, in both address families.
TABLE = "calico"
#: The table of kube-proxy in nftables mode.
PROXY_TABLE = "kube-proxy"

# chains in nat
PREROUTING = "cali-PREROUTING"
OUTPUT = "cali-OUTPUT"
POSTROUTING = "cali-POSTROUTING"
FIP_DNAT = "cali-fip-dnat"
FIP_SNAT = "cali-fip-snat"
#: The chains that have the same rules for the floating IPs with ``ports``.
IN_OWN_TABLE = {FIP_DNAT: own_table.FIP_DNAT, FIP_SNAT: own_table.FIP_SNAT}
NAT_OUTGOING = "cali-nat-outgoing"

# chains in filter
INPUT = "cali-INPUT"
FORWARD = "cali-FORWARD"
CIDR_BLOCK = "cali-cidr-block"
FORWARD_CHECK = "cali-forward-check"
SET_ENDPOINT_MARK = "cali-set-endpoint-mark"
#: How the names of some chains begin that Felix has in each family that it manages, and that no module creates.
FELIX_CHAINS = (INPUT, "cali-from-", "cali-to-")

# ids of IP sets
MASQ_POOLS = "masq-ipam-pools"
NETWORK_POOLS = "network-ip-pools"
#: The id of NETWORK_POOLS in older versions.
ALL_POOLS = "all-ipam-pools"
ALL_HOSTS = "all-hosts-net"
THIS_HOST = "this-host"

#: The kernel's limit in bytes.
_SET_NAME_BYTES = 31


def set_name(family: str, set_id: str) -> str:
    """Return the name of the IP set with this id: ``cali40masq-ipam-pools``."""
    return f"cali{4 if family == IPV4 else 6}0{set_id}"[:_SET_NAME_BYTES]


def parent_of(shared_chain: str) -> str:
    """Return the built-in chain that leads to a shared chain: ``FORWARD`` for ``cali-FORWARD``."""
    return shared_chain[len("cali-"):]


def nft_chain(table: str, chain: str) -> str:
    """Return the name that a chain of an iptables table has in nftables: ``nat-cali-fip-dnat``."""
    return f"{table}-{chain}"
