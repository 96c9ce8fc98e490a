# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A mail pod with a complete floating IP, and a namespace with its own source address, on the cluster with kubelets.

The plugin ``bridge`` masquerades on node1, and flannel's rules do on node2. The switch is also the router to a host
outside, which has the addresses of a partner, of an office and of any other server. No run gets an export or a
kubeconfig.
"""

from __future__ import annotations

import json
import socket
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

from lab.kubelets.cluster import Cluster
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
_PORT = 443

_INVENTORY = f"""\
nodes:
  hosts:
    node1: {{ansible_host: 192.0.2.11, billing: {json.dumps(BILLING[1])}}}
    node2: {{ansible_host: 192.0.2.12, billing: {json.dumps(BILLING[2])}}}
  vars:
    ansible_user: {USER}
""" + """\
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
    # The nodes cannot install packages.
    node_prerequisites: false
    ansible_pipelining: true
    ansible_python_interpreter: /usr/bin/python3
"""
#: Prints one line with the sources that the servers in its arguments see. It connects to all of them at once.
_ASK = 'echo $(for url; do (echo $(timeout 10 wget -qO- "$url" || echo nothing)) & done; wait)'
#: The servers of the mail pod reply with the name of the node and the address of the client.
_MAIL = """\
mkdir -p /tmp/cgi-bin
printf '#!/bin/sh\\necho; echo %s $REMOTE_ADDR\\n' "$0" >/tmp/cgi-bin/who
chmod +x /tmp/cgi-bin/who
for port in 25 587; do httpd -p $port -h /tmp; done
exec httpd -f -p 8080 -h /tmp
"""


class OwnAddresses(Cluster):
    """The cluster with the pods billing/job-N and shop/app-N on nodeN, and mail/smtp-0 on node1."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        super().__init__(folder, cleanup, dual_stack=True, ip_masq=[1])
        ranges = dict(zip(("ipv4", "ipv6"), map(PodRanges, _POD_NETWORKS, self.pod_cidrs[2]), strict=True))
        self.flannel = Flannel(self.network.hosts["node2"], folder, ranges)
        self.flannel.start()
        self.outside = cleanup.enter_context(node())
        self._connect_outside()
        self._serve(cleanup)
        for namespace in ("mail", "billing", "shop"):
            self.kubectl("create", "namespace", namespace)
            wait_until(lambda name=namespace: self.kubectl("-n", name, "get", "serviceaccounts", "-o", "name"),
                       "pods can be created")
        for number in BILLING:
            self.create_pod(f"billing/job-{number}", number)
            self.create_pod(f"shop/app-{number}", number)
        self.start_mail_pod(1)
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

    def _serve(self, cleanup: ExitStack) -> None:
        """Reply outside with the address of each client."""
        server = cleanup.enter_context(self.outside.new_socket(socket.AF_INET6, socket.SOCK_STREAM))
        server.bind(("::", _PORT))
        server.listen(128)
        cleanup.callback(server.shutdown, socket.SHUT_RDWR)

        def reply() -> None:
            with suppress(OSError):  # the server was shut down
                while True:
                    connection, (client, *_rest) = server.accept()
                    with connection, suppress(OSError):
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

    def first_sources(self, name: str, number: int, servers: tuple[str, str], then: str = "") -> tuple[str, ...]:
        """Create a pod whose first process connects at once, and then runs a script. Return what the servers see."""
        self.create_pod(name, number, "sh", "-c", f"{_ASK}\n{then or 'exec sleep 3600'}", f"node{number}",
                        *_urls(servers))
        return _sources(wait_until(lambda: self.ctl.run("kubectl", "logs", "-n", *name.split("/")).stdout,
                                   f"{name} has connected"))

    def start_mail_pod(self, number: int, name: str = "mail/smtp-0") -> tuple[str, ...]:
        """Create the mail pod on a node. Return the sources of its first connections."""
        sources = self.first_sources(name, number, ELSEWHERE, _MAIL)
        wait_until(lambda: self.ctl.run("kubectl", "exec", "-n", *name.split("/"), "--", "wget", "-qO-",
                                        "http://127.0.0.1:8080/cgi-bin/who").returncode == 0, f"{name} listens")
        return sources

    def delete_pod(self, name: str) -> None:
        """Delete a pod, and wait for its end."""
        self.kubectl("delete", "pod", "--timeout=2m", "-n", *name.split("/"))

    def addresses_of(self, name: str) -> tuple[str, ...]:
        """Return the addresses of a pod."""
        addresses = self.kubectl("get", "pod", "-n", *name.split("/"), "--output=jsonpath={.status.podIPs[*].ip}")
        return tuple(addresses.split())

    def seen(self, name: str, servers: tuple[str, str]) -> tuple[str, ...]:
        """Return the sources that a server outside sees for a pod."""
        return _sources(self.kubectl("exec", "-n", *name.split("/"), "--", "sh", "-c", _ASK, "sh", *_urls(servers)))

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
        """Run a playbook with the inventory."""
        done = self.ctl.run("env", "KUBECONFIG=/dev/null", "ansible-playbook", "-i", "hosts.yml", name, *options)
        print(done.stdout[-4000:], done.stderr)
        return PlaybookRun(done.returncode, done.stdout, done.stderr)


def _urls(servers: tuple[str, str]) -> list[str]:
    return [f"http://{servers[0]}:{_PORT}", f"http://[{servers[1]}]:{_PORT}"]


def _sources(output: str) -> tuple[str, ...]:
    """Return the addresses in the output of ``_ASK``, that of IPv4 first."""
    return tuple(sorted(output.split(), key=lambda address: ":" in address))


def _plain(address: str) -> str:
    return address.removeprefix("::ffff:")
