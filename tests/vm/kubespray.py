# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Two nodes with kubespray's defaults: kube-proxy in IPVS mode, Calico with VXLAN, and node-local DNS.

Pods, routes, sets and Calico's rules are those of the recording ``calico_clusters/healthy``, whose third node is left
out. kube-proxy is real. Felix was recorded beside iptables mode, so the rules that it adds for IPVS mode follow its
source code, as do those of the DNS cache. Echo servers stand for all programs in pods, and for the cache.
"""

from __future__ import annotations

import json
import re
from contextlib import ExitStack

import yaml
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips
from live.binaries import KUBERNETES
from live.kube_proxy import Proxy, kube_proxy
from support.fakes.cluster_api import PATHS, ClusterApi, cluster_api
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.wired_node import run_ip
from support.packets.connections import Servers
from support.samples.calico_clusters import RECORDINGS

NODES = {"node1": "192.0.2.11", "node2": "192.0.2.12"}
CLIENT, INTERNET, CACHE = "192.0.2.50", "198.51.100.10", "169.254.25.10"
_RECORDING = RECORDINGS / "healthy"
_POD_MAC = "ee:ee:ee:ee:ee:ee"
_PROXY = {"clusterCIDR": "10.244.0.0/16", "nodePortAddresses": [], "metricsBindAddress": "127.0.0.1:10249",
          "iptables": {"masqueradeAll": False, "masqueradeBit": 14},
          # kubespray has 30 seconds, after which kube-proxy would repair what a test damages.
          "ipvs": {"scheduler": "rr", "strictARP": False, "excludeCIDRs": [], "syncPeriod": "1h"}}
#: The bits of the mark that name the sender of a packet while IPVS has it, and the value for senders other than pods.
_SENDER, _NO_POD = 0xffe00000, 0x200000


class Kubespray:
    """``hosts`` has the namespaces of nodes, of pods such as ``shop/web-1``, and of ``CLIENT``."""

    def __init__(self, stack, folder):
        self.items = _objects()
        self.cluster_file = folder / "cluster.json"
        self.cluster_file.write_text(json.dumps({"kind": "List", "items": self.items}))
        self.servers = Servers(stack)
        self.nodes = {name: stack.enter_context(node()) for name in NODES}
        self.hosts = {**self.nodes, CLIENT: stack.enter_context(node())}
        #: The link of each pod on its node, and the address of each host.
        self.links, self.addresses = {}, {**NODES, CLIENT: CLIENT}
        self.caches = stack.enter_context(ExitStack())
        run_ip(self.hosts[CLIENT], ["link add eth0 up type bridge", f"addr add {CLIENT}/24 dev eth0",
                                    "addr add 192.0.2.254/24 dev eth0", f"addr add {INTERNET} dev lo"])
        self.servers.listen(self.hosts[CLIENT], INTERNET, [443])
        api = ClusterApi()
        api.put(*(item for item in self.items if (item["apiVersion"], item["kind"]) in PATHS.values()))
        for name, host in self.nodes.items():
            self._add_network(name)
            for pod in (item for item in self.items if item["kind"] == "Pod" and item["spec"]["nodeName"] == name
                        and not item["spec"].get("hostNetwork")):
                self._add_pod(name, pod, stack.enter_context(node()))
            # kube-proxy opens node ports at the address of the cache, too.
            self._add_cache(name)
            (folder / name).mkdir()
            stack.enter_context(cluster_api(host, folder / name / "pki", api))
            stack.enter_context(kube_proxy(host, Proxy(KUBERNETES, "ipvs"), folder / name, name, **_PROXY))
            wait_until(lambda host=host: "-A KUBE-IPVS-FILTER" in host.save("ipv4"), "all is synced", 300)
            self._add_calico(name)
        self.start_caches()

    def stop_caches(self):
        """End the programs, and leave their interfaces and rules."""
        self.caches.close()
        self.cache_servers = Servers(self.caches)

    def start_caches(self):
        """Answer at the address of the DNS cache on each node."""
        self.cache_servers = Servers(self.caches)
        for host in self.nodes.values():
            self.cache_servers.listen(host, CACHE, [53])

    def _add_network(self, name):
        host, switch = self.nodes[name], self.hosts[CLIENT]
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0",
                  "net.ipv4.conf.default.rp_filter=0")
        [tunnel] = [link for link in _recorded(name, "ip-link") if link["ifname"] == "vxlan.calico"]
        run_ip(host, [
            f"link add eth0 up type veth peer name {name} netns {switch.name}", f"addr add {NODES[name]}/24 dev eth0",
            "route add default via 192.0.2.254", f"route add blackhole 10.244.{name[-1]}.0/26 proto 80",
            f"link add vxlan.calico address {tunnel['address']} mtu 1450 up type vxlan id 4096 dstport 4789 "
            f"local {NODES[name]} dev eth0 nolearning", f"addr add 10.244.{name[-1]}.0/32 dev vxlan.calico",
            *(line for peer in _recorded(name, "ip-neigh") if peer["dev"] == "vxlan.calico" for line in (
                f"neigh add {peer['dst']} lladdr {peer['lladdr']} dev vxlan.calico",
                f"route add {peer['dst']}/26 via {peer['dst']} dev vxlan.calico onlink"))])
        host.exec("bridge", "-batch", "-", text="".join(
            f"fdb add {entry['mac']} dev vxlan.calico dst {entry['dst']}\n"
            for entry in _recorded(name, "bridge-fdb") if "dst" in entry))
        switch.ip("link", "set", name, "master", "eth0", "up")

    def _add_pod(self, name, pod, host):
        title, address = f"{pod['metadata']['namespace']}/{pod['metadata']['name']}", pod["status"]["podIP"]
        [link] = [route["dev"] for route in _recorded(name, "ip-route") if route["dst"] == address]
        self.hosts[title], self.links[title], self.addresses[title] = host, link, address
        run_ip(self.nodes[name], [
            f"link add {link} address {_POD_MAC} mtu 1450 up type veth peer name eth0 mtu 1450 netns {host.name}",
            f"route add {address} dev {link}"])
        self.nodes[name].exec("sysctl", "-qw", f"net.ipv4.conf.{link}.proxy_arp=1")
        run_ip(host, ["link set eth0 up", f"addr add {address}/32 dev eth0",
                      f"neigh add 169.254.1.1 lladdr {_POD_MAC} dev eth0",
                      "route add default via 169.254.1.1 dev eth0 onlink"])
        self.servers.listen(host, address, [53, 8080])

    def _add_cache(self, name):
        """The cache leaves its interface down. Beside IPVS, it does not take the cluster IP of the DNS."""
        run_ip(self.nodes[name], ["link add nodelocaldns type dummy", f"addr add {CACHE}/32 dev nodelocaldns"])
        requests, replies = ([f"-p {protocol} -{side} {CACHE} --{side}port 53" for protocol in ("tcp", "udp")]
                             for side in "ds")
        health = [f"-p tcp -{side} {CACHE} --{side}port 8080" for side in "ds"]
        self.nodes[name].load("ipv4", "\n".join([
            "*raw", *(f"-I PREROUTING {match} -j NOTRACK" for match in requests),
            *(f"-I OUTPUT {match} -j NOTRACK" for match in (*replies, *requests, *health)), "COMMIT",
            "*filter", *(f"-I INPUT {match} -j ACCEPT" for match in requests),
            *(f"-I OUTPUT {match} -j ACCEPT" for match in replies), "COMMIT\n"]))

    def _add_calico(self, name):
        """Felix keeps its jumps first, so they precede the rules of the cache."""
        host = self.nodes[name]
        host.exec("ipset", "restore", text=(_RECORDING / f"{name}.ipset-save").read_text())
        lines = [line for line in (_RECORDING / f"{name}.iptables-save").read_text().splitlines()
                 if re.match(r'\*|COMMIT|:cali|-A .*"cali:', line)]
        text = re.sub(r"(?m)^-A (?!POSTROUTING)([A-Z]+ .* -j cali-)", r"-I \1", "\n".join(lines) + "\n")
        host.load("ipv4", text.replace('EndpointToHostAction" -j ACCEPT', 'EndpointToHostAction" -j RETURN'))
        # The chain cali-forward-check, and the addresses of the node.
        result = host.module(module=calico_host_ips, backend="nft", cluster=str(self.cluster_file), node_name=name)
        assert not result.get("failed"), result["msg"]
        host.load("ipv4", _rules_for_ipvs(re.findall(r"(?m)^:cali-fw-(\S+)", text)))


def _rules_for_ipvs(links):
    """Packets of Services pass INPUT and OUTPUT, not FORWARD. A mark carries their interface from one to the other."""
    marks = {link: f"{_NO_POD * number:#x}/{_SENDER:#x}" for number, link in enumerate(links, 2)}
    none, no_pod = f"0x0/{_SENDER:#x}", f"{_NO_POD:#x}/{_SENDER:#x}"
    chains = {
        **{f"cali-sm-{link}": [f"-j MARK --set-xmark {mark}"] for link, mark in marks.items()},
        "cali-set-endpoint-mark": [*(f"-i {link} -g cali-sm-{link}" for link in links),
                                   '-i cali+ -m comment --comment "Unknown endpoint" -j DROP',
                                   f'-m comment --comment "Non-Cali endpoint mark" -j MARK --set-xmark {no_pod}'],
        "cali-from-endpoint-mark": [*(f"-m mark --mark {mark} -g cali-fw-{link}" for link, mark in marks.items()),
                                    '-m comment --comment "Unknown interface" -j DROP'],
        "cali-forward-endpoint-mark": [
            f"-m mark ! --mark {no_pod} -j cali-from-endpoint-mark", "-o cali+ -j cali-to-wl-dispatch",
            "-j cali-to-hep-forward", f"-j MARK --set-xmark {none}", "-m mark --mark 0x10000/0x10000 -j ACCEPT"]}
    return "\n".join([
        "*filter", *(f":{chain} - [0:0]" for chain in chains),
        *(f"-A {chain} {rule}" for chain, rules in chains.items() for rule in rules),
        f"-I cali-INPUT 3 -j MARK --set-xmark {none}", "-I cali-INPUT 4 -j cali-forward-check",
        f"-I cali-INPUT 5 -m mark ! --mark {none} -j RETURN",
        f"-I cali-OUTPUT 2 -m mark ! --mark {none} -g cali-forward-endpoint-mark", "COMMIT\n"])


def _recorded(name, suffix):
    return json.loads((_RECORDING / f"{name}.{suffix}.json").read_text())


def _objects():
    """Return the recorded objects with kubespray's settings. It calls the Service of the DNS coredns."""
    text = (_RECORDING / "cluster.json").read_text()
    items = json.loads(re.sub(r'(name":\s*")kube-dns', r"\1coredns", text))["items"]
    for item in items:
        if item["kind"] == "FelixConfiguration":
            item["spec"].update(ipv6Support=False, nftablesMode="Disabled", defaultEndpointToHostAction="Return")
        elif item["kind"] == "ConfigMap":
            item["data"]["config.conf"] = yaml.safe_dump(
                {**yaml.safe_load(item["data"]["config.conf"]), **_PROXY, "mode": "ipvs"})
    return [*items, *({
        "apiVersion": "v1", "kind": "Pod",
        "spec": {"nodeName": name, "hostNetwork": True, "containers": [{"name": "node-cache"}]},
        "metadata": {"name": f"nodelocaldns-{name}", "namespace": "kube-system",
                     "labels": {"k8s-app": "node-local-dns"}},
        "status": {"phase": "Running", "podIP": address, "conditions": [{"type": "Ready", "status": "True"}]}}
        for name, address in NODES.items())]
