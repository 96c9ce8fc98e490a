# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Native rules that other programs put into the tables of iptables-nft. None of them disturbs a service."""

from __future__ import annotations


def _in_both_families(script: str) -> str:
    return "".join(script.replace("FAMILY", family) for family in ("ip", "ip6"))


VPN = _in_both_families("""
add chain FAMILY filter vpn-forward
add rule FAMILY filter vpn-forward oifname "vpn0" ct state != established,related counter drop
add rule FAMILY filter FORWARD counter jump vpn-forward
add chain FAMILY nat vpn-postrouting
add rule FAMILY nat vpn-postrouting meta mark & 0x00ff0000 == 0x00040000 counter masquerade
add rule FAMILY nat POSTROUTING counter jump vpn-postrouting
""")
#: The effects of Tailscale's nftables mode. iptables-save 1.8.9 fails for the rules that set a mark.
TAILSCALE = _in_both_families("""
add chain FAMILY filter ts-input
add chain FAMILY filter ts-forward
add chain FAMILY nat ts-postrouting
insert rule FAMILY filter INPUT counter jump ts-input
insert rule FAMILY filter FORWARD counter jump ts-forward
insert rule FAMILY nat POSTROUTING counter jump ts-postrouting
add rule FAMILY filter ts-input iifname "tailscale0*" counter accept
add rule FAMILY filter ts-input udp dport 41641 counter accept
add rule FAMILY filter ts-forward iifname "tailscale0*" counter meta mark set mark and 0xff00ffff xor 0x40000
add rule FAMILY filter ts-forward meta mark & 0xff0000 == 0x40000 counter accept
add rule FAMILY filter ts-forward oifname "tailscale0*" ct state & 0xffffffb9 != 0 counter drop
add rule FAMILY filter ts-forward oifname "tailscale0*" counter accept
add rule FAMILY nat ts-postrouting meta mark & 0xff0000 == 0x40000 counter masquerade
add table FAMILY mangle
add chain FAMILY mangle PREROUTING { type filter hook prerouting priority mangle; }
add chain FAMILY mangle OUTPUT { type filter hook output priority mangle; }
add rule FAMILY mangle PREROUTING ct state established,related meta mark set ct mark & 0xff0000
add rule FAMILY mangle OUTPUT ct state new meta mark & 0xff0000 != 0 ct mark set mark & 0xff0000
""") + 'insert rule ip filter ts-input iifname != "tailscale0*" ip saddr 100.64.0.0/10 counter drop\n'
#: An nftables.conf with base chains of its own, sets and maps.
FIREWALL = """
table ip filter {
  set blocked { type ipv4_addr; elements = { 203.0.113.7 }; }
  chain forward { type filter hook forward priority 10; ip saddr @blocked drop;
                  ct state vmap { established : accept, invalid : drop }; }
}
table ip nat {
  map ports { type inet_service : ipv4_addr; elements = { 2222 : 10.244.1.6 }; }
  chain prerouting { type nat hook prerouting priority -90; dnat to tcp dport map @ports; }
}
table ip raw { chain early { type filter hook prerouting priority raw; udp dport 123 notrack; }; }
"""
#: iptables-save 1.8.9 prints each of these rules without its condition, and without a warning.
MISPRINTED = """
add set ip filter blocked { type ipv4_addr; elements = { 203.0.113.7 }; }
insert rule ip filter FORWARD ip saddr @blocked counter drop
insert rule ip filter FORWARD tcp dport { 23, 25 } counter drop
insert rule ip6 filter FORWARD ip6 saddr { 2001:db8:7::1, 2001:db8:7::9 } counter drop
"""
#: Between the jumps of kube-proxy, so that iptables cannot show these either.
IN_BUILT_IN_CHAINS = _in_both_families("""
insert rule FAMILY filter FORWARD ct state established,related accept
add rule FAMILY filter INPUT tcp dport 23 reject
insert rule FAMILY nat POSTROUTING oifname "vpn0" masquerade
add rule FAMILY nat PREROUTING tcp dport 2222 redirect to 22
""")
HEALTHY = {"vpn": VPN, "tailscale": TAILSCALE, "firewall": FIREWALL, "misprinted": MISPRINTED,
           "in built-in chains": IN_BUILT_IN_CHAINS}
