# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A mail pod with a complete floating IP, and a namespace with its own source address, on the cluster with kubelets.

The plugin ``bridge`` masquerades on node1, and flannel's rules do on node2. The switch is also the router to a host
outside, which has the addresses of a partner, of an office and of any other server.
"""

from __future__ import annotations

import json
import re
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from lab.kubelets.cluster import Cluster
from lab.machine import SHARED
from lab.readme import USER
from support.harness.node import node
from support.harness.playbooks import PlaybookRun
from support.harness.waiting import wait_until
from support.networks.cnis import Flannel, PodRanges

#: Each of these has an IPv4 and an IPv6 address.
FLOATING_IPS = ("192.0.2.25", "2001:db8::25")
PARTNER = ("198.51.100.10", "2001:db8:100::10")
OFFICE = ("198.51.100.130", "2001:db8:100::1:130")
ELSEWHERE = ("198.51.100.11", "2001:db8:100::11")
#: By the number of the node.
BILLING = {1: ("192.0.2.50", "2001:db8::50"), 2: ("192.0.2.51", "2001:db8::51")}
_ROUTER = ("198.51.100.1", "2001:db8:100::1")
_POD_NETWORKS = ("10.244.0.0/16", "fd00:10:244::/56")
#: The mail pod keeps connecting to the second one.
_PORT, _MAIL_PORT = 443, 8025

_INVENTORY = f"""\
nodes:
  hosts:
    node1: {{ansible_host: 192.0.2.11, billing: {json.dumps(BILLING[1])}}}
    node2: {{ansible_host: 192.0.2.12, billing: {json.dumps(BILLING[2])}}}
  vars:
    ansible_user: {USER}
""" + """\
    node_cluster: cluster.json
    node_kube_nat: false
    node_calico_nat: true
    calico_nat_masq_pools: []
    calico_nat_service_loop_block_cidrs: []
    calico_nat_floating_ip_mappings:
      - {external: 192.0.2.25, endpoint: mail/smtp-0, announce: true, outgoing: true, ports: [25, 587]}
      - {external: "2001:db8::25", endpoint: mail/smtp-0, announce: true, outgoing: true, ports: [25, 587]}
    node_egress:
      - {from: billing/*, to: [198.51.100.10/32], address: "{{ billing[0] }}"}
      - {from: billing/*, to: ["2001:db8:100::10/128"], address: "{{ billing[1] }}"}
      - {from: 10.244.0.0/16, to: [198.51.100.128/25], address: keep}
      - {from: "fd00:10:244::/56", to: ["2001:db8:100::1:0/112"], address: keep}
    node_expect:
      - {from: billing/*, to: "198.51.100.10:443", seen_as: "{{ billing[0] }}"}
      - {from: billing/*, to: "[2001:db8:100::10]:443", seen_as: "{{ billing[1] }}"}
    nodenet_follow_floating_ips: true
    # The nodes have no systemd, and cannot install packages.
    follow_service_manager: none
    node_prerequisites: false
    ansible_pipelining: true
    ansible_python_interpreter: /usr/bin/python3
"""
#: Its servers reply with the name of the node and the address of the client.
_MAIL = f"""\
mkdir -p /tmp/cgi-bin
printf '#!/bin/sh\\necho; echo %s $REMOTE_ADDR\\n' "$0" >/tmp/cgi-bin/who
chmod +x /tmp/cgi-bin/who
for port in 25 587 8080; do httpd -p $port -h /tmp; done
trap exit TERM
while sleep 0.1; do for server in {" ".join(ELSEWHERE)}; do timeout 1 nc $server {_MAIL_PORT} </dev/null & done; done
"""
_WATCH = ("kubectl -n mail get pods --watch --output=jsonpath="
          """'{.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status}{"\\n"}'"""
          ' | while read -r line; do echo "$(date +%s.%N) $line"; done')


class MoveTimes(NamedTuple):
    """Seconds from the pod's readiness to the first connection with its floating IP, each for IPv4 and IPv6."""

    incoming: list[float]
    outgoing: list[float]


class OwnAddresses(Cluster):
    """The cluster with the pods billing/job-N and shop/app-N on nodeN, and mail/smtp-0 on node1."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        super().__init__(folder, cleanup, dual_stack=True, ip_masq=[1])
        ranges = map(PodRanges, _POD_NETWORKS, self.pod_cidrs[2])
        Flannel(self.network.hosts["node2"], folder, dict(zip(("ipv4", "ipv6"), ranges, strict=True))).start()
        self.outside = cleanup.enter_context(node())
        self._connect_outside()
        #: The time and the source of each connection of the mail pod.
        self._from_mail: list[tuple[float, str]] = []
        self._followers: dict[str, str] = {}
        for port in (_PORT, _MAIL_PORT):
            self._serve(port, cleanup)
        for namespace in ("mail", "billing", "shop"):
            self.kubectl("create", "namespace", namespace)
            wait_until(lambda name=namespace: self.kubectl("-n", name, "get", "serviceaccounts", "-o", "name"),
                       "pods can be created")
        self.ctl.start("watch", "sh", "-c", _WATCH)
        for number in BILLING:
            self.create_pod(f"billing/job-{number}", number)
            self.create_pod(f"shop/app-{number}", number)
        self._create_mail_pod(1)
        self.kubectl("wait", "pods", "--all", "--all-namespaces", "--for=condition=Ready", "--timeout=5m")
        self.ctl.write("hosts.yml", _INVENTORY)
        self.ctl.write("site.yml", "[{hosts: nodes, become: true, gather_facts: false, roles: [metal.nodenet.node]}]")

    def _connect_outside(self) -> None:
        router = self.network.switch
        router.forward()
        router.ip("link", "add", "wan", "up", "type", "veth", "peer", "name", "eth0", "netns", self.outside.name)
        self.outside.ip("link", "set", "eth0", "up")
        for position, prefix in enumerate((24, 64)):
            router.ip("address", "add", f"{_ROUTER[position]}/{prefix}", "dev", "wan")
            for addresses in (PARTNER, OFFICE, ELSEWHERE):
                self.outside.ip("address", "add", f"{addresses[position]}/{prefix}", "dev", "eth0")
            self.outside.ip("route", "add", "default", "via", _ROUTER[position])
            for number, own in BILLING.items():
                # Only the operator gives a node such an address. With preferred_lft 0, the node itself never uses it.
                self.network.hosts[f"node{number}"].ip("address", "add", f"{own[position]}/{prefix}", "dev", "eth0",
                                                       *(("preferred_lft", "0") if position else ()))
                router.ip("route", "add", self.pod_cidrs[number][position], "via", self.addresses[number][position])

    def _serve(self, port: int, cleanup: ExitStack) -> None:
        """Reply outside with the address of each client."""
        server = cleanup.enter_context(self.outside.new_socket(socket.AF_INET6, socket.SOCK_STREAM))
        server.bind(("::", port))
        server.listen(128)
        cleanup.callback(server.shutdown, socket.SHUT_RDWR)

        def reply() -> None:
            with suppress(OSError):  # the server was shut down
                while True:
                    connection, (client, *_rest) = server.accept()
                    with connection, suppress(OSError):
                        if port == _MAIL_PORT:
                            self._from_mail.append((time.time(), _plain(client)))
                            continue
                        connection.settimeout(5)
                        connection.recv(1000)
                        connection.sendall(f"HTTP/1.0 200 OK\r\n\r\n{_plain(client)}".encode())

        threading.Thread(target=reply, daemon=True).start()

    def create_pod(self, name: str, number: int, *command: str) -> None:
        """Create a pod on a node. ``name``: NAMESPACE/NAME."""
        namespace, _slash, name = name.partition("/")
        self.kubectl("create", "--filename=-", text=json.dumps({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": namespace, "name": name},
            "spec": {"nodeName": f"node{number}", "terminationGracePeriodSeconds": 1,
                     "containers": [{"name": "main", "image": "localhost/busybox:1", "command": command}]}}))

    def _create_mail_pod(self, number: int) -> None:
        self.create_pod("mail/smtp-0", number, "sh", "-c", _MAIL, f"node{number}")

    def addresses_of(self, name: str) -> tuple[str, ...]:
        """Return the addresses of a pod."""
        addresses = self.kubectl("get", "pod", "-n", *name.split("/"), "--output=jsonpath={.status.podIPs[*].ip}")
        return tuple(addresses.split())

    def seen(self, name: str, servers: tuple[str, str]) -> tuple[str, ...]:
        """Return the sources that a server outside sees for a pod."""
        script = 'for url; do timeout 10 wget -qO- "$url" || echo nothing; echo; done'
        urls = [f"http://{servers[0]}:{_PORT}", f"http://[{servers[1]}]:{_PORT}"]
        return tuple(self.kubectl("exec", "-n", *name.split("/"), "--", "sh", "-c", script, "sh", *urls).split())

    def reply(self, address: str, port: int, seconds: float = 10) -> tuple[str, str] | None:
        """Connect from the partner. Return the node of the mail pod and the client that it sees, or None."""
        is_ipv6 = ":" in address
        with self.outside.new_socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_STREAM) as client:
            client.bind((PARTNER[is_ipv6], 0))
            client.settimeout(seconds)
            try:
                client.connect((address, port))
            except OSError:
                return None
            client.settimeout(10)
            client.sendall(b"GET /cgi-bin/who HTTP/1.0\r\n\r\n")
            with client.makefile() as response:
                name, source = response.read().split()[-2:]
        return name, _plain(source.strip("[]"))

    def play(self, name: str, *options: str) -> PlaybookRun:
        """Export the cluster, and run a playbook with the inventory."""
        self.exec("ctl", "sh", "-c", "kubectl get nodes,services,endpointslices,pods -A -o json >cluster.json")
        done = self.ctl.run("ansible-playbook", "-i", "hosts.yml", name, *options)
        print(done.stdout[-4000:], done.stderr)
        return PlaybookRun(done.returncode, done.stdout, done.stderr)

    def start_followers(self) -> None:
        """Install and start the follower on both nodes, and wait until it has the objects."""
        installed = self.play("metal.nodenet.follow").ok()
        command = re.findall(r"Start or restart: (/.* follow)", installed.stdout)[0].split()
        self._followers = {name: machine.start("follow", *command) for name, machine in self.nodes.items()}
        for name in self.nodes:
            wait_until(lambda name=name: "keeps the Services" in self.exec(name, "cat", f"{SHARED}/{name}-follow.log"),
                       f"the follower of {name} runs")

    def stop_followers(self) -> None:
        """End them, as a service manager would."""
        for name, pid in self._followers.items():
            self.exec(name, "kill", pid)
            wait_until(lambda name=name, pid=pid: not self.nodes[name].is_running(pid), "the follower has ended")

    def move_mail_pod(self, number: int) -> MoveTimes:
        """Create the mail pod again on a node, and wait until its floating IPs work in both directions."""
        self.kubectl("-n", "mail", "delete", "pod", "smtp-0")
        start = time.time()

        def reached(address: str) -> float:
            wait_until(lambda: self.reply(address, 25, 0.1) == (f"node{number}", PARTNER[":" in address]),
                       f"{address} leads to node{number}", longest_pause=0.02)
            return time.time()

        def left_with(address: str) -> float:
            return wait_until(lambda: next((when for when, source in self._from_mail
                                            if when > start and source == address), 0), f"the pod leaves as {address}")

        with ThreadPoolExecutor() as pool:
            incoming = pool.map(reached, FLOATING_IPS)
            self._create_mail_pod(number)
            times = [list(incoming), list(map(left_with, FLOATING_IPS))]
        ready = wait_until(lambda: self._readiness(start, number), "the pod is ready")
        return MoveTimes(*([when - ready for when in direction] for direction in times))

    def _readiness(self, start: float, number: int) -> float:
        """Return when a watch of the API has first shown the new mail pod as ready; 0 if it has not."""
        events = re.findall(rf"(?m)^(\S+) node{number} True$", (self.ctl.folder / "ctl-watch.log").read_text())
        return next((when for when in map(float, events) if when > start), 0)


def _plain(address: str) -> str:
    return address.removeprefix("::ffff:")
