# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The manual's first files in a lab whose nodes have systemd, a journal and a disk, and no kube-proxy.

    web1, web2            10.96.0.8N:80, node port 3008N   serverN
    old                   10.96.0.89:80                    server1
    kube-system/kube-dns  10.96.0.53:80                    server2
    shop/cart             the pod pod1
"""

from __future__ import annotations

import re
import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import yaml
from lab import objects, readme
from lab.cluster import Lab
from lab.example import SITE
from lab.machine import SHARED, Machine
from lab.network import NUMBERS, node_address, server_address
from lab.nodes import add_kubelet_chains, set_up_node
from lab.pages import follow_blocks, type_commands
from lab.proxy import KubeProxy
from support.harness.first_steps import CALICO
from support.harness.playbooks import PlaybookRun
from support.harness.systemd_machine import systemd_machine
from support.harness.waiting import wait_until
from support.packets.traffic import Reply, request, run_server
from support.samples.builders import endpoint_slice, service

EXPORT, REVIEW, WRITE, UNDO = (command.strip().splitlines()[-1] for command in readme.COMMANDS)
#: For the mistakes that only an export by hand can have.
KUBECTL_EXPORT = "kubectl get nodes,services,endpointslices -A -o json > cluster.json"
AGENT = "python3 /var/lib/nodenet/agent/nodenet.pyz"
FOLLOW = "ansible-playbook -i inventory.yml metal.nodenet.follow"
_JOURNAL = """[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=notify
ExecStart=/lib/systemd/systemd-journald
StandardOutput=null
"""
_TABLES = ("raw", "mangle", "nat", "filter")


class ReadmeSite(Lab):
    """The inventory has node1 and node2. node3 runs, but has not joined the cluster."""

    #: What ends with the test.
    cleanup: ExitStack

    def _start_nodes(self, folder: Path, cleanup: ExitStack) -> None:
        self._folder = folder
        # There are more than a hundred plays.
        self.ctl.environment["ANSIBLE_GATHERING"] = "explicit"
        self._power = {number: cleanup.enter_context(ExitStack()) for number in NUMBERS}
        cleanup.enter_context(run_server(self.network["client"], "outside", objects.SERVER_PORT))
        for namespace in ("shop", "mail"):
            self.kubectl("create", "namespace", namespace)
            wait_until(lambda name=namespace: self.kubectl("-n", name, "get", "serviceaccounts", "-o", "name"),
                       "pods can be created")
        self.run_pod("shop", "cart", "10.244.1.20")

    def begin(self, cleanup: ExitStack) -> None:
        """Forget what earlier tests have done."""
        self.cleanup = cleanup
        for number in NUMBERS:
            self.install(number)
        self.kubectl("delete", "nodes,services,endpointslices", "--field-selector=metadata.name!=kubernetes")
        self.join(1, 2)
        for number in (1, 2):
            ports = [{"name": "main", "port": 80, "nodePort": 30080 + number}]
            self.api.put(service(f"web{number}", ports=ports, clusterIP=f"10.96.0.8{number}", type="NodePort"))
            self.set_endpoints(f"web{number}", server_address(number))
        for name, namespace, address, number in (("old", "default", 89, 1), ("kube-dns", "kube-system", 53, 2)):
            self.api.put(service(name, namespace, clusterIP=f"10.96.0.{address}"),
                         endpoint_slice(server_address(number), name=name, service_name=name, namespace=namespace))
        self.exec("ctl", "bash", "-ec", f"rm -rf {SITE}; {readme.COMMANDS[0]}")
        for name, text in readme.FILES.items():
            self.ctl.write(f"{SITE}/{name}", text)
        self.set("group_vars/all.yml", ansible_pipelining=True, ansible_python_interpreter="/usr/bin/python3")
        # The nodes have no DNS names.
        for number in NUMBERS:
            self.set(f"host_vars/node{number}/address.yml", ansible_host=node_address(number))

    def install(self, number: int) -> None:
        """Boot a node with a new disk."""
        self._power[number].close()
        self._erase_disk(number)
        self.boot(number)

    def _erase_disk(self, number: int) -> None:
        disk = self._folder / f"node{number}.disk"
        shutil.rmtree(disk, ignore_errors=True)
        shutil.copytree("/var/lib/dpkg/alternatives", disk / "var/lib/dpkg/alternatives")
        units = disk / "etc/systemd/system"
        for name in ("service.d", "sysinit.target.wants"):
            (units / name).mkdir(parents=True)
        # Otherwise the output of services would go to a file.
        (units / "service.d/log.conf").write_text("[Service]\n")
        (units / "systemd-journald.service").write_text(_JOURNAL)
        (units / "sysinit.target.wants/systemd-journald.service").symlink_to("../systemd-journald.service")

    def boot(self, number: int) -> None:
        """Switch a node off and on."""
        name, power = f"node{number}", self._power[number]
        network = self.network[name]
        power.close()
        self.flush(number)
        wait_until(lambda: network.status("ipset", "destroy") == 0, "the sets are gone")
        network.exec("conntrack", "--flush")
        system = power.enter_context(systemd_machine(name, network, self._folder))
        node = self.nodes[name] = Machine(name, network, self._folder, system.pid, ())
        node.exec("sh", "-ec", f"mount -t tmpfs tmpfs /home; mount -t tmpfs tmpfs /root; mkdir /run/sshd; "
                               f"ln -s {self._folder} {SHARED}; rm /etc/hosts; echo 127.0.0.1 {name} >/etc/hosts")
        set_up_node(node, node_address(number), self.home / ".ssh")
        add_kubelet_chains(node)
        self.proxies[name] = KubeProxy(node, self.api, network.backend)
        for pod in (f"server{number}", f"pod{number}"):
            node.add_pod(self.network[pod])

    def flush(self, number: int) -> None:
        """Remove all rules of a node, as the reload of a firewall does."""
        network = self.network[f"node{number}"]
        network.exec("nft", "flush ruleset")
        if network.backend == "legacy":
            for family in ("ipv4", "ipv6"):
                network.load(family, "".join(f"*{table}\nCOMMIT\n" for table in _TABLES), flush=True)

    def join(self, *numbers: int) -> None:
        """Create the Nodes."""
        for number, item in zip(NUMBERS, objects.nodes(), strict=True):
            if number in numbers:
                self.api.request("POST", "/api/v1/nodes", item)

    def add_third_node(self) -> None:
        """Put node3 into the cluster, the inventory and the export."""
        self.join(3)
        self.type(f"sed -i 's/node2: }}/node2: , node3: }}/' inventory.yml; {EXPORT}").ok()

    def start_smtp(self, number: int, is_shown: bool = False) -> None:
        """End the pod mail/smtp-0, and create it on a node. That node's server answers for it.

        ``is_shown``: the node shows its name. Otherwise only the API has it.
        """
        for other in NUMBERS:
            self.network[f"server{other}"].ip("address", "flush", "to", f"10.244.{other}.30/32")
        self.add(f"server{number}", f"address 10.244.{number}.30/32 dev eth0")
        self.run_pod("mail", "smtp-0", f"10.244.{number}.30")
        if is_shown:
            self.show_pod("mail/smtp-0", f"server{number}", f"10.244.{number}.30")
        self.cleanup.callback(self.kubectl, "-n", "mail", "delete", "pod", "smtp-0", "--force", "--ignore-not-found")

    def change(self, host: str, command: str, undo: str) -> None:
        """Change the network of a host until the test ends."""
        self.network[host].exec(*command.split())
        self.cleanup.callback(self.network[host].status, *undo.split())

    def add(self, host: str, words: str) -> None:
        """Add an address or a route until the test ends. ``words``: such as ``route 10.0.0.0/8 dev eth0``."""
        kind, _space, rest = words.partition(" ")
        self.change(host, f"ip {kind} add {rest}", f"ip {kind} delete {rest}")

    def type(self, commands: str) -> PlaybookRun:
        """Run commands on the controller, in the directory of the inventory."""
        return type_commands(self, commands)

    def on_console(self, name: str, commands: str) -> str:
        """Run commands as root on a node. They must succeed."""
        return self.nodes[name].exec("bash", "-ec", commands)

    def set(self, path: str = "group_vars/nodes/test.yml", **variables: Any) -> None:
        """Replace the variables in a file."""
        self.ctl.write(f"{SITE}/{path}", yaml.safe_dump(variables))

    def add_calico(self) -> None:
        """Save the guide's file for Calico's rules."""
        follow_blocks(self, [CALICO])

    def set_up(self) -> None:
        """Write the rules without a review, to get to the state in which a procedure begins."""
        self.type(REVIEW.removesuffix(" --check")).ok()

    def review_and_write(self, options: str = "") -> tuple[PlaybookRun, PlaybookRun]:
        """Review and write. Both must succeed."""
        return self.type(f"{REVIEW} {options}").ok(), self.type(f"{WRITE} {options}").ok()

    def accept(self, refused: PlaybookRun) -> PlaybookRun:
        """Write with the options that a refusal has printed."""
        [options] = set(re.findall(r"with: (-e '?nodenet_accept=\S+(?: -e nodenet_plan=\S+)?)", refused.flat))
        return self.type(REVIEW.replace("--check", options)).ok()

    def reply(self, host: str, address: str, port: int = objects.SERVER_PORT) -> Reply | None:
        """Return the reply to a connection that is expected to work, so it may take a while."""
        return request(self.network[host], "tcp", address, port, seconds=10)

    def assert_services_work(self, *numbers: int) -> None:
        """Connect to web2 from the pods of these nodes, by default of those in the inventory."""
        for number in numbers or (1, 2):
            assert self.reply(f"pod{number}", "10.96.0.82", 80) == Reply("server2", f"10.244.{number}.20")

    def assert_follows(self, *numbers: int, server: int) -> None:
        """Give web1 another pod, and wait until these nodes use it."""
        self.set_endpoints("web1", server_address(server))
        for number in numbers:
            self.wait_for_reply(f"server{server}", f"pod{number}", "10.96.0.81", 80)

    def rules(self, name: str) -> str:
        """Return the IPv4 rules of a node that belong to kube-proxy or Calico. The kubelet shares KUBE-FIREWALL."""
        return "\n".join(re.findall(r"(?m)^-A (?!.*KUBE-FIREWALL).*(?:KUBE-|cali-).*", self.network[name].save("ipv4")))
