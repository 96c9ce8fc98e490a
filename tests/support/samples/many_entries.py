# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Any number of blocked ranges, floating IPs and pools, and a node for them. No two entries are adjacent."""

from __future__ import annotations


def blocked_ranges(count):
    return [f"10.{100 + number // 128}.{number % 128 * 2}.0/24" for number in range(count)]


def floating_ips(count):
    return [{"external": f"198.18.{number // 120}.{number % 120 * 2 + 2}",
             "internal": f"10.244.{number // 120}.{number % 120 * 2 + 2}"} for number in range(count)]


def announced_floating_ips(count):
    """They have three lists of ports in turn."""
    ports = [[80, 443], [25], [53, "53/udp"]]
    return [{**mapping, "announce": True, "ports": ports[number % 3]}
            for number, mapping in enumerate(floating_ips(count))]


def floating_ips_with_own_ports(count):
    """No two of them share a port."""
    return [{**mapping, "ports": [1000 + 2 * number, f"{3000 + 2 * number}/udp"]}
            for number, mapping in enumerate(announced_floating_ips(count))]


def floating_ips_of_one_pod(count):
    return [{**mapping, "internal": "10.244.0.2"} for mapping in announced_floating_ips(count)]


def pools(count):
    """The first one has the node's pods. Every second one is masqueraded."""
    return [{"cidr": cidr, "masquerade": number % 2 == 0}
            for number, cidr in enumerate(["10.244.0.0/16", *blocked_ranges(count - 1)])]


def add_bridge(host):
    """Give a node an uplink, and a bridge for the pods of ``floating_ips``."""
    host.add_interface("eth0", ["192.0.2.11/24"])
    host.exec("sh", "-ec", "ip route add default via 192.0.2.1; ip link add cni0 up type bridge\n"
              "ip addr add 10.244.0.1/17 dev cni0; ip link add veth1 up master cni0 type veth peer name pod1\n"
              "ip link set pod1 up; bridge link set dev veth1 hairpin on\n"
              "sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1")
    # The place of a jump is traced only beside other rules.
    host.load("ipv4", "*filter\n-A FORWARD -m conntrack --ctstate INVALID -j DROP\nCOMMIT\n"
                      "*nat\n-A POSTROUTING -s 172.17.0.0/16 -j MASQUERADE\nCOMMIT\n")


def add_neighbours(host):
    """Give a node a link with the subnet of ``floating_ips``, on which nobody answers."""
    host.exec("sh", "-ec", "ip link add lan0 up type veth peer name lan1; ip link set lan1 up\n"
              "ip addr add 198.18.0.1/16 dev lan0")


def add_ip_masq(host, pods):
    """Add the rules that the bridge plugin writes for each pod with ``ipMasq``."""
    lines = []
    for number, pod in enumerate(pods):
        chain, comment = f"CNI-{number:024x}", f'-m comment --comment "name: \\"bridge\\" id: \\"{number:064x}\\""'
        lines += [f":{chain} - [0:0]", f"-A {chain} -d 10.244.0.0/17 {comment} -j ACCEPT",
                  f"-A {chain} ! -d 224.0.0.0/4 {comment} -j MASQUERADE",
                  f"-A POSTROUTING -s {pod}/32 {comment} -j {chain}"]
    host.load("ipv4", "\n".join(["*nat", *lines, "COMMIT", ""]))
