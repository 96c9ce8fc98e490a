# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Several nodes with pods, joined as flannel or Calico joins them. Each node and pod is a network namespace.

``nodeN`` has 192.0.2.1N on ``eth0``, the pods ``serverN`` (10.244.N.10) and ``clientN`` (10.244.N.20), and the rules of
kube-proxy. The Service ``default/webN`` (10.96.0.N, port 80) leads to port 8080 of ``serverN``. ``outside`` is the
switch, and with 192.0.2.254 the default gateway, which forwards nothing. With ``ipv6``, the same addresses exist in
2001:db8:ff::/64 and 2001:db8:N::/64, but no Service has that family.
"""

from __future__ import annotations

import hashlib
import json
import select
import socket
import subprocess
import time
from contextlib import ExitStack, contextmanager, suppress

from support.harness.node import node
from support.networks.wired_node import run_ip
from support.packets.connections import LONG, Servers
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

#: Pods on the bridge cni0 with VXLAN, the same with direct routes, and routed pods in blocks with VXLAN.
FLANNEL, HOST_GW, CALICO = "flannel", "host-gw", "calico"
#: Gives a node the links of a Cilium that has a pod.
CILIUM_LINKS = ("ip link add cilium_host up type bridge; ip link add lxc0 up type veth peer name lxc1;"
                "ip link set lxc1 up")
#: Name, VNI and port.
_TUNNELS = {FLANNEL: ("flannel.1", 1, 8472), CALICO: ("vxlan.calico", 4096, 4789)}
_SYSCTLS = ("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
            "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1",
            "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0")
_WRITTEN_RULES = {}


class TunnelCluster:
    """``hosts`` has all namespaces by name, ``nodes`` those of the nodes, and ``items`` the objects of the cluster.

    ``vpn``: the tunnel uses a second network, 198.51.100.1N on ``vpn0``. ``ipv6``: pods also get IPv6, with direct
    routes. It needs a CNI with a bridge.
    """

    def __init__(self, stack, folder, cni=FLANNEL, count=3, vpn=False, ipv6=False):
        self.cni, self.folder, self.numbers, self._ipv6 = cni, folder, range(1, count + 1), ipv6
        self._carrier, self._underlay = ("vpn0", "198.51.100.") if vpn else ("eth0", "192.0.2.")
        self.tunnel = _TUNNELS[cni][0] if cni in _TUNNELS else ""
        self.hosts = {name: stack.enter_context(node()) for name in (
            "outside", *(f"{role}{n}" for role in ("node", "server", "client") for n in self.numbers))}
        self.nodes = {f"node{n}": self.hosts[f"node{n}"] for n in self.numbers}
        self.stack, self.servers = stack, Servers(stack)
        self.items = [*self._cni_objects(), *(item for n in self.numbers for item in self._objects(n))]
        run_ip(self.hosts["outside"], ["link add eth0 up type bridge", "link add vpn0 up type bridge",
                                       "addr add 192.0.2.254/24 dev eth0"])
        self.cluster_file = self.write_items()
        for n in self.numbers:
            self._add_node(n)
            for role, last in (("server", 10), ("client", 20)):
                self._add_pod(n, f"{role}{n}", last)
            self.add_routes(n)
            for address in (f"10.244.{n}.10", *([f"2001:db8:{n}::10"] if ipv6 else ())):
                self.servers.listen(self.hosts[f"server{n}"], address, [8080])
            self._write_rules(f"node{n}")

    def _write_rules(self, name):
        """Run the module once for each node and cluster file, and load its rules in later clusters."""
        host, key = self.nodes[name], (name, self.cluster_file.read_text())
        if key in _WRITTEN_RULES:
            for family, rules in _WRITTEN_RULES[key].items():
                host.load(family, rules)
            return
        result = host.module(cluster=str(self.cluster_file), node_name=name, backend="nft",
                             detect_local={"cidrs": ["10.244.0.0/16"]})
        assert not result.get("failed"), result["msg"]
        _WRITTEN_RULES[key] = host.saves()

    def write_items(self):
        """Write ``items`` to the cluster file, and return its path."""
        path = self.folder / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": self.items}))
        return path

    def mac(self, n):
        """Return the MAC address of a node's tunnel."""
        digest = hashlib.sha1(f"node{n}".encode()).digest()
        return f"66:{digest[:5].hex(':')}" if self.cni == CALICO else f"02:00:00:00:01:0{n}"

    def network(self, n):
        """Return the IPv4 network of a node's pods."""
        return f"10.244.{n}.0/{26 if self.cni == CALICO else 24}"

    def run(self, host, script):
        """Run a shell script in a namespace."""
        self.hosts[host].exec("sh", "-ec", script.replace("iptables ", "iptables-nft "))

    def start(self, host, *argv):
        """Start a program in a namespace. It ends with the cluster."""
        process = subprocess.Popen(["ip", "netns", "exec", self.hosts[host].name, *argv], stdin=subprocess.DEVNULL)
        self.stack.callback(process.wait, 30)
        self.stack.callback(process.terminate)
        return process

    def add_routes(self, n, **changed):
        """Create the tunnel of a node and its routes to other pods. ``changed``: ``vni``, ``port``, ``carrier``."""
        peers, lines, forwarding = [m for m in self.numbers if m != n], [], []
        if self.tunnel:
            name, vni, port = _TUNNELS[self.cni]
            lines += [f"link add {name} address {self.mac(n)} up type vxlan id {changed.get('vni', vni)} dstport "
                      f"{changed.get('port', port)} local {self._underlay}{10 + n} "
                      f"dev {changed.get('carrier', self._carrier)} nolearning",
                      f"addr add 10.244.{n}.0/32 dev {name}"]
            for m in peers:
                lines += [f"neigh add 10.244.{m}.0 dev {name} lladdr {self.mac(m)} nud permanent",
                          f"route add {self.network(m)} via 10.244.{m}.0 dev {name} onlink"]
                forwarding.append(f"fdb add {self.mac(m)} dev {name} dst {self._underlay}{10 + m}\n")
        else:
            lines += [f"route replace {self.network(m)} via 192.0.2.{10 + m}" for m in peers]
        lines += [f"route replace 2001:db8:{m}::/64 via 2001:db8:ff::1{m}" for m in peers if self._ipv6]
        run_ip(self.nodes[f"node{n}"], lines)
        self.nodes[f"node{n}"].exec("bridge", "-batch", "-", text="".join(forwarding))

    def set_pod_mtu(self, mtu):
        """Change the MTU of all pods, at both ends of their links."""
        for n in self.numbers:
            for pod in (f"server{n}", f"client{n}"):
                self.hosts[pod].ip("link", "set", "eth0", "mtu", str(mtu))
                self.nodes[f"node{n}"].ip("link", "set", self.link_of(pod), "mtu", str(mtu))

    def link_of(self, pod):
        """Return the name of a pod's link on its node."""
        return f"{'cali' if self.cni == CALICO else 'veth'}{pod}"

    def connects(self, host, address, port=80, seconds=LONG):
        """Return whether small requests are answered. Give few ``seconds`` if they should not be."""
        return self.servers.connect(self.hosts[host], "tcp", ("", 0), (address, port), seconds) is not None

    def downloads(self, client, n, seconds=LONG):
        """Return whether a pod gets 50,000 bytes from ``serverN``, which takes full-sized packets."""
        left, end = 50_000, time.monotonic() + seconds
        with ExitStack() as stack:
            listener = stack.enter_context(self.hosts[f"server{n}"].listen(f"10.244.{n}.10", 0))
            receiver = stack.enter_context(self.hosts[client].connect(*listener.getsockname()))
            sender = stack.enter_context(listener.accept()[0])
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4 * left)
            # A veth passes packets of any size that are still to be segmented, so send each segment alone.
            self.hosts[f"server{n}"].ip("link", "set", "eth0", "gso_max_segs", "1")
            sender.sendall(bytes(left))
            with suppress(OSError):
                while left and select.select([receiver], [], [], max(0, end - time.monotonic()))[0]:
                    left -= len(receiver.recv(left))
        return not left

    def _add_node(self, n):
        host, switch = self.nodes[f"node{n}"], self.hosts["outside"]
        host.exec("sysctl", "-qw", *_SYSCTLS)
        uplinks = {"eth0": "192.0.2.", self._carrier: self._underlay}
        run_ip(host, [
            *(f"link add {name} up type veth peer name {name}-{n} netns {switch.name}" for name in uplinks),
            *(f"addr add {prefix}{10 + n}/24 dev {name}" for name, prefix in uplinks.items()),
            "route add default via 192.0.2.254",
            *([f"route add blackhole {self.network(n)}"] if self.cni == CALICO else
              ["link add cni0 up type bridge", f"addr add 10.244.{n}.1/24 dev cni0"]),
            *([f"addr add 2001:db8:ff::1{n}/64 dev eth0 nodad", f"addr add 2001:db8:{n}::1/64 dev cni0 nodad"]
              if self._ipv6 else ())])
        run_ip(switch, [f"link set {name}-{n} master {name} up" for name in uplinks])

    def _add_pod(self, n, name, last):
        pod, link, address = self.hosts[name], self.link_of(name), f"10.244.{n}.{last}"
        mtu = 1450 if self.tunnel else 1500
        near = [f"link add {link} mtu {mtu} address ee:ee:ee:ee:{n:02x}:{last} up type veth "
                f"peer name eth0 mtu {mtu} netns {pod.name}"]
        if self.cni == CALICO:
            near.append(f"route add {address} dev {link}")
            far = [f"addr add {address}/32 dev eth0",
                   f"neigh add 169.254.1.1 lladdr ee:ee:ee:ee:{n:02x}:{last} dev eth0",
                   "route add default via 169.254.1.1 dev eth0 onlink"]
        else:
            near += [f"link set {link} master cni0", f"link set {link} type bridge_slave hairpin on"]
            far = [f"addr add {address}/24 dev eth0", f"route add default via 10.244.{n}.1"]
        if self._ipv6:
            far += [f"addr add 2001:db8:{n}::{last}/64 dev eth0 nodad", f"route add ::/0 via 2001:db8:{n}::1"]
        run_ip(self.nodes[f"node{n}"], near)
        run_ip(pod, ["link set eth0 up", *far])

    def _cni_objects(self):
        if self.cni == CALICO:
            yield calico_object("IPPool", "pods", cidr="10.244.0.0/16", vxlanMode="Always", blockSize=26)
            yield from (calico_object("BlockAffinity", f"node{n}", cidr=self.network(n), node=f"node{n}",
                                      state="confirmed") for n in self.numbers)

    def _objects(self, n):
        item = kubernetes_node(f"node{n}", addresses=[{"type": "InternalIP", "address": f"192.0.2.{10 + n}"}],
                               ready="True")
        flannel = {"backend-type": "vxlan" if self.tunnel else "host-gw", "public-ip": f"{self._underlay}{10 + n}",
                   "backend-data": json.dumps({"VNI": 1, "VtepMAC": self.mac(n)} if self.tunnel else None)}
        item["metadata"]["annotations"] = (
            {"projectcalico.org/IPv4Address": f"{self._underlay}{10 + n}/24"} if self.cni == CALICO else
            {f"flannel.alpha.coreos.com/{key}": value for key, value in flannel.items()})
        yield {**item, "spec": {"podCIDRs": [f"10.244.{n}.0/24", *([f"2001:db8:{n}::/64"] if self._ipv6 else ())]}}
        yield service(f"web{n}", clusterIP=f"10.96.0.{n}")
        yield endpoint_slice(endpoint(f"10.244.{n}.10", node=f"node{n}", ready=True), name=f"web{n}",
                             service_name=f"web{n}")


def calico_object(kind, name, **spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@contextmanager
def tunnel_cluster(folder, cni=FLANNEL, **options):
    """Create the cluster, and delete it at the end of the block. ``folder`` receives the cluster file."""
    with ExitStack() as stack:
        yield TunnelCluster(stack, folder, cni, **options)
