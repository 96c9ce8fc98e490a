# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Calico modules on a node whose tables ``calico`` also have the rules of Felix and of other programs."""

from __future__ import annotations

import json
import re

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.fingerprint import nft_generation
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)

from support.harness.debian_tools import nft_of_image

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:10:244::/56", "masquerade": True}]
MAPPINGS = [{"external": "198.51.100.10", "internal": "10.244.1.5"},
            {"external": "2001:db8:f::10", "internal": "fd00:10:244::5"}]
#: Each module with arguments that give it chains or sets in both families.
ARGUMENTS = {calico_masq: {"pools": POOLS}, floating_ip: {"mappings": MAPPINGS},
             service_loop_block: {"cidrs": ["10.96.0.0/12", "fd5f::/119"]}, calico_host_ips: {"forward_check": True}}

#: Foreign content of each kind. The counters tell it from the rules of the modules, which no packet has met.
FOREIGN = """table ip calico {
    counter seen { packets 7 bytes 70 }
    set blocked { type ipv4_addr; elements = { 203.0.113.9 } }
    chain policy-web { ip saddr @blocked counter packets 7 bytes 70 drop; }
    map dispatch { type ifname : verdict; elements = { "cali1" : goto policy-web } }
    chain filter-cali-FORWARD { iifname vmap @dispatch; counter packets 7 bytes 70 comment "cali:foreign;"; }
    chain nat-cali-POSTROUTING { oifname "vxlan.calico" counter packets 7 bytes 70 masquerade; }
    chain filter-FORWARD {
        type filter hook forward priority 0; policy drop;
        counter packets 7 bytes 70 accept
    }
    chain nat-POSTROUTING {
        type nat hook postrouting priority 110; policy accept;
        ip daddr 203.0.113.1 counter packets 7 bytes 70 return
    }
}
"""


def nft(node, script):
    node.exec(nft_of_image(), "-f", "-", text=script)


def listing(node):
    """Return the tables calico with handles and counters."""
    tables = node.exec("nft", "list", "tables")
    return "".join(node.exec("nft", "-a", "list", "table", family, "calico") for family in ("ip", "ip6")
                   if f"table {family} calico\n" in tables)


def content(node):
    """Return the same in a form that does not depend on the order in which it was written."""
    tables = re.sub(r" # handle \d+", "", listing(node)).split("table ")[1:]
    return {table.partition("\n")[0]: sorted(re.findall(r"(?ms)^\t(?:flags [^\n]*|\w.*?^\t\})", table))
            for table in tables}


def rules(node, chain, family="ip"):
    """Return the rules of a chain without counters and comments."""
    lines = node.exec("nft", "-s", "list", "chain", family, "calico", chain).splitlines()[2:-2]
    return [re.sub(r'counter | comment ".*"', "", line.strip()) for line in lines if " hook " not in line]


def handle_of(node, chain, text):
    return re.search(rf"{text}.* # handle (\d+)", node.exec("nft", "-a", "list", "chain", "ip", "calico", chain))[1]


def generation(node):
    """Return the kernel's count of transactions."""
    return json.loads(node._fork(lambda: print(nft_generation(), flush=True), None, 0)[1])


def attempt(node, module, **arguments):
    """Run a module on the nftables dataplane, by default with its ``ARGUMENTS``."""
    return node.module(module=module, **{"dataplane": "nftables", **ARGUMENTS[module], **arguments})


def run(node, module, **arguments):
    """The same for a run that must succeed."""
    result = attempt(node, module, **arguments)
    assert not result.get("failed"), result["msg"]
    return result
