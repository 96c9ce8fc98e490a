# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Three dual-stack nodes with a pod each, a drawn firewall, and a router that is also the internet.

The router passes everything and has routes to the pods, and all ports have listeners: a trace cannot know otherwise.
"""

from __future__ import annotations

from itertools import product

from support.harness.node import node
from support.packets.path_packets import Probe, listening, send

KINDS, NUMBERS, VERSIONS = ("routed", "vxlan", "bridge"), (1, 2, 3), (4, 6)
#: Addresses by version. The field is the number of a node, or 0 for the router.
INTERNAL, PUBLIC = {4: "192.0.2.1{}", 6: "2001:db8:1::1{}"}, {4: "203.0.113.1{}", 6: "2001:db8:2::1{}"}
POD, BLOCK = {4: "10.244.{}.11", 6: "fd00:244:{}::11"}, {4: "10.244.{}.0/24", 6: "fd00:244:{}::/64"}
_GATEWAY, _TUNNEL = {4: "10.244.{}.1", 6: "fd00:244:{}::1"}, {4: "10.244.{}.2", 6: "fd00:244:{}::2"}
CLIENT, FAR = {4: "198.51.100.50", 6: "2001:db8:c::50"}, {4: "198.18.0.9", 6: "2001:db8:d::9"}
POOL, _LENGTH = {4: "10.244.0.0/16", 6: "fd00:244::/32"}, {4: 24, 6: 64}
HOST_PORTS, NODE_PORTS, POD_PORT, FAR_PORT = (22, 9100, 31999), range(30080, 30085), 8080, 443
#: The cluster IP that a DNS cache can have.
CACHED = "10.96.0.24"
_SYSCTLS = ("cd /proc/sys/net; echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding bridge/bridge-nf-call-ip*;"
            "echo 0 | tee ipv4/conf/*/rp_filter ipv4/conf/*/send_redirects")


def _ufw(host, opened):
    for version in VERSIONS:
        rules = {"tunnel": "-A ufw-user-input -p udp --dport 4789", "pods": f"-A ufw-user-forward -s {POOL[version]}",
                 "to pods": f"-A ufw-user-forward -d {POOL[version]}", "ssh": "-A ufw-user-input -p tcp --dport 22",
                 "eth1": "-A ufw-user-input -i eth1"}
        accepted = ["-A INPUT -i lo", "-A INPUT -p 58", "-A FORWARD -p 58", *map(rules.get, opened),
                    *(f"-A {chain} -m conntrack --ctstate RELATED,ESTABLISHED" for chain in ("INPUT", "FORWARD"))]
        host.load(f"ipv{version}", "\n".join([
            "*filter", ":INPUT DROP", ":FORWARD DROP", ":ufw-user-input -", ":ufw-user-forward -",
            *(f"{rule} -j ACCEPT" for rule in accepted),
            "-A INPUT -j ufw-user-input", "-A FORWARD -j ufw-user-forward", "COMMIT\n"]))


def _firewalld(host, opened):
    rules = {"tunnel": ["udp dport 4789"], "ssh": ["tcp dport 22"], "eth1": ["iifname eth1"],
             "pods": [f"ip saddr {POOL[4]}", f"ip6 saddr {POOL[6]}"],
             "to pods": [f"ip daddr {POOL[4]}", f"ip6 daddr {POOL[6]}"]}
    host.exec("nft", "-f", "-", text="\n".join([
        "table inet firewalld {", "chain public {", *(f"{rule} accept" for key in opened for rule in rules[key]), "}",
        *(f"chain filter_{hook} {{ type filter hook {hook} priority 10; ct state established,related accept;"
          "ct status dnat accept; iifname lo accept; meta l4proto 58 accept; jump public;"
          "reject with icmpx admin-prohibited; }" for hook in ("input", "forward")), "}\n"]))


def _docker(host, opened):
    host.load("ipv4", "\n".join([
        "*filter", ":FORWARD DROP", ":DOCKER-USER -", "-A FORWARD -j DOCKER-USER", "-A FORWARD -i docker0 -j ACCEPT",
        *(f"-A DOCKER-USER {side} {POOL[4]} -j ACCEPT" for key, side in (("pods", "-s"), ("to pods", "-d"))
          if key in opened), "COMMIT\n"]))


def _stateless(host, opened):
    """Drop replies of a host process, and the tunnel's packets on their way out."""
    host.exec("nft", "table inet site { chain out { type filter hook output priority 5; tcp sport 9100 drop;"
              f"{'' if 'tunnel' in opened else 'udp dport 4789 drop;'} }}; }}")


def _dns_cache(host):
    host.exec("ip", "-batch", "-", text=f"link add nodelocaldns type bridge\naddr add {CACHED} dev nodelocaldns")
    rules = product((("PREROUTING", "d"), ("OUTPUT", "d"), ("OUTPUT", "s")), ("tcp", "udp"))
    host.load("ipv4", "\n".join(["*raw", *(f"-A {chain} -{end} {CACHED} -p {protocol} --{end}port 80 -j NOTRACK"
                                           for (chain, end), protocol in rules), "COMMIT\n"]))


_FIREWALLS = {"ufw": _ufw, "firewalld": _firewalld, "docker": _docker, "stateless": _stateless}


class PathNetwork:
    def __init__(self, stack, kind, chance=None):
        """Without ``chance``, the nodes have one uplink and no firewall."""
        self.kind, self.with_uplink, self.rp_filter, self.firewalls, self.with_cache = kind, [], 0, {}, []
        if chance:
            self._draw(chance)
        self._ports = {"router": [FAR_PORT], **{f"node{number}": [*HOST_PORTS, *NODE_PORTS] for number in NUMBERS},
                       **{f"pod{number}": [POD_PORT] for number in NUMBERS}}
        for name in self.with_cache:
            self._ports[name].append(80)
        self.hosts = {name: stack.enter_context(node()) for name in self._ports}
        self.nodes = {name: host for name, host in self.hosts.items() if name.startswith("node")}
        self._build()
        self._wait_until_all_works()
        for name, (firewall, opened) in self.firewalls.items():
            _FIREWALLS[firewall](self.hosts[name], opened)
        for name in self.with_cache:
            _dns_cache(self.hosts[name])
        for number in self.with_uplink:
            self.hosts[f"node{number}"].exec("sh", "-c",
                                             f"echo {self.rp_filter} >/proc/sys/net/ipv4/conf/eth1/rp_filter")

    def _draw(self, chance):
        self.with_uplink, self.rp_filter = chance.sample(NUMBERS, chance.randint(1, 2)), chance.choice([0, 1, 2])
        self.firewalls = {
            f"node{number}": (chance.choice(list(_FIREWALLS)),
                              [key for key in ("tunnel", "pods", "to pods", "ssh", "eth1") if chance.random() < 0.55])
            for number in chance.sample(NUMBERS, chance.randint(1, 3))}
        self.with_cache = [f"node{number}" for number in chance.sample(NUMBERS, chance.randint(0, 3))]

    def __str__(self):
        return (f"{self.kind}; eth1 with rp_filter={self.rp_filter} on the nodes {self.with_uplink}; "
                f"DNS cache on {self.with_cache}; firewalls and what they allow: {self.firewalls}")

    def addresses(self, number, version):
        return [form[version].format(number) for form in (INTERNAL, PUBLIC)[:1 + (number in self.with_uplink)]]

    def listening(self):
        return listening(self.nodes, self._ports)

    def send(self, tries):
        fates = send(self.hosts, self._ports, tries)
        for host in self.nodes.values():
            host.exec("conntrack", "--flush")
        return fates

    def _wait_until_all_works(self):
        targets = [target for number, version in product(NUMBERS, VERSIONS) for target in (
            (POD[version].format(number), POD_PORT), (FAR[version], FAR_PORT),
            *product(self.addresses(number, version), HOST_PORTS[:1]))]
        failed = [Probe(name, "", protocol, *target)
                  for name, protocol, target in product(self.hosts, ("tcp", "udp"), targets)]
        for _try in range(20):
            failed = [probe for probe, fate in self.send(dict.fromkeys(failed, 1)).items()
                      if not (fate.answered and fate.receivers)]
            if not failed:
                return
        raise AssertionError(f"{self}: these fail without any rule: {failed}")

    def _build(self):
        for host in self.hosts.values():
            host.exec("sh", "-ec", _SYSCTLS)
        self._ip("router", 4, [f"link add lan{index} up type bridge mcast_snooping 0" for index in (0, 1)])
        for number in NUMBERS:
            self._wire(number)
        for version in VERSIONS:
            self._ip("router", version, _router_commands(version))
            for number in NUMBERS:
                self._ip(f"node{number}", version,
                         [*self._uplinks(number, version), *self._pod_routes(number, version)])
                length = f"/{_LENGTH[version]}" if self.kind == "bridge" else ""
                self._ip(f"pod{number}", version, [
                    "link set eth0 up", f"addr add {POD[version].format(number)}{length} dev eth0",
                    f"route add default via {self._gateway(number, version)} dev eth0 onlink"])

    def _ip(self, name, version, commands):
        self.hosts[name].exec("ip", f"-{version}", "-batch", "-", text="\n".join(commands))

    def _gateway(self, number, version):
        return _GATEWAY[version].format(number) if self.kind == "bridge" else {4: "169.254.1.1", 6: "fe80::1"}[version]

    def _wire(self, number):
        name, peer = f"node{number}", f"type veth peer name eth0 netns {self.hosts[f'pod{number}'].name}"
        self._ip("router", 4, [
            f"link add n{number}e{index} up master lan{index} type veth peer name eth{index} netns "
            f"{self.hosts[name].name}" for index in range(len(self.addresses(number, 4)))])
        bridged = ["link add cni0 up type bridge mcast_snooping 0", f"link add veth1 up master cni0 {peer}",
                   "link set veth1 type bridge_slave hairpin on"]
        self._ip(name, 4, bridged if self.kind == "bridge" else [f"link add cali1 up {peer}"])

    def _uplinks(self, number, version):
        for index, address in enumerate(self.addresses(number, version)):
            yield from (f"link set eth{index} up", f"addr add {address}/{_LENGTH[version]} dev eth{index}")
        yield f"route add default via {INTERNAL[version].format(0)}"
        if number in self.with_uplink:
            yield f"rule add from {PUBLIC[version].format(number)} table 100"
            yield f"route add default via {PUBLIC[version].format(0)} table 100"
            yield f"route add throw {POOL[version]} table 100"

    def _pod_routes(self, number, version):
        others = [other for other in NUMBERS if other != number]
        if self.kind == "bridge":
            yield f"addr add {self._gateway(number, version)}/{_LENGTH[version]} dev cni0"
        else:
            yield f"addr add {self._gateway(number, version)} dev cali1 scope link"
            yield f"route add {POD[version].format(number)} dev cali1" + (
                f" src {INTERNAL[4].format(number)}" if version == 4 else "")
        if self.kind == "vxlan":
            yield from self._tunnel(number, version, others)
        else:
            yield from (f"route add {BLOCK[version].format(other)} via {INTERNAL[version].format(other)}"
                        for other in others)

    def _tunnel(self, number, version, others):
        """Create the device, and yield the commands for its routes."""
        host, device = self.hosts[f"node{number}"], "vxlan.calico" if version == 4 else "vxlan-v6.calico"
        mac = f"66:00:00:00:0{version}:0{{}}".format
        host.ip("link", "add", device, "address", mac(number), "type", "vxlan", "id", f"409{version}", "dev", "eth0",
                "local", INTERNAL[version].format(number), "dstport", "4789", "nolearning")
        yield from (f"link set {device} up", f"addr add {_TUNNEL[version].format(number)} dev {device}")
        for other in others:
            host.exec("bridge", "fdb", "add", mac(other), "dev", device, "dst", INTERNAL[version].format(other))
            yield f"neigh add {_TUNNEL[version].format(other)} lladdr {mac(other)} dev {device}"
            yield f"route add {BLOCK[version].format(other)} via {_TUNNEL[version].format(other)} dev {device} onlink"


def _router_commands(version):
    """A socket's mark selects the node that gets the packets for a load balancer or a floating IP."""
    yield from (f"addr add {addresses[version]} dev lo" for addresses in (CLIENT, FAR))
    for index, form in enumerate((INTERNAL, PUBLIC)):
        yield f"addr add {form[version].format(0)}/{_LENGTH[version]} dev lan{index}"
    for number in NUMBERS:
        yield f"route add {BLOCK[version].format(number)} via {INTERNAL[version].format(number)}"
        yield f"route add default via {INTERNAL[version].format(number)} table {number}"
        yield f"rule add fwmark {number} table {number}"
