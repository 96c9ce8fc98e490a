# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Two nodes for which an inventory of the manual needs no further variable.

Each has its own /etc, /var and /run, systemd, sshd, and the user admin with sudo. The controller runs on the router.
"""

import json
import subprocess
import tempfile
from pathlib import Path

from support.harness.ansible_cli import run_ansible
from support.harness.systemd_machine import systemd_machine
from support.harness.waiting import wait_until
from support.networks.path_network import INTERNAL, POD, POD_PORT, PathNetwork
from support.packets.servers import CountingServers, working
from support.samples.builders import endpoint_slice, kubernetes_node, running_pod, service

NODES = {"node1": INTERNAL[4].format(1), "node2": INTERNAL[4].format(2)}
#: The guide's server outside the cluster.
OUTSIDE = "192.0.2.50"
#: The last Service is the newest.
SERVICES = {"default/kubernetes": ("10.96.0.1", 443), "kube-system/kube-dns": ("10.96.0.10", 53),
            "shop/new": ("10.96.0.20", 80)}


def export(names=tuple(SERVICES)):
    items = [{**kubernetes_node(name, addresses=[{"type": "InternalIP", "address": address}]),
              "spec": {"podCIDRs": [f"10.244.{name[-1]}.0/24"]}} for name, address in NODES.items()]
    items.append(running_pod("mail/smtp-0", "node1", POD[4].format(1)))
    for full_name in names:
        (namespace, name), (address, port) = full_name.split("/"), SERVICES[full_name]
        items += [service(name, namespace, [{"name": "http", "port": port}], clusterIP=address),
                  endpoint_slice(POD[4].format(3), name=name, service_name=name, namespace=namespace, port=POD_PORT)]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


class ManualSite:
    """``folder`` is the user's directory. The nodes have the rules that kube-proxy writes for ``services``."""

    def __init__(self, stack, folder, services):
        self.folder, self.hosts = folder, PathNetwork(stack, "routed").hosts
        # The path of a control socket must be short.
        self._keys = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self._keys.chmod(0o755)
        self.hosts["router"].ip("addr", "add", OUTSIDE, "dev", "lo")
        servers = CountingServers(stack)
        servers.start(self.hosts["router"], OUTSIDE, 8080)
        servers.start(self.hosts["pod3"], POD[4].format(3), POD_PORT)
        self._make_keys()
        (self._keys / "old.json").write_text(export(services))
        self.machines = {name: self._boot(stack, name) for name in NODES}

    def _make_keys(self):
        for key in ("host", "user"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self._keys / key], check=True)
        (self._keys / "known_hosts").write_text(f"* {(self._keys / 'host.pub').read_text()}")
        (self._keys / "sshd_config").write_text(f"HostKey {self._keys}/host\nAuthorizedKeysFile {self._keys}/user.pub\n"
                                                "StrictModes no\nSubsystem sftp internal-sftp\n")
        (self._keys / "ssh_config").write_text(
            f"IdentityFile {self._keys}/user\nUserKnownHostsFile {self._keys}/known_hosts\n"
            + "".join(f"Host {name}\nHostName {address}\n" for name, address in NODES.items()))

    def _boot(self, stack, name):
        host = self.hosts[name]
        # Random link-local addresses would be in the set of the node's addresses.
        host.ip("-6", "addr", "flush", "scope", "link")
        written = host.module(cluster=str(self._keys / "old.json"), remote_src=True, node_name=name,
                              detect_local={"cidrs": ["10.244.0.0/16"]}, state_dir=str(self._keys / f"{name}.state"))
        assert not written.get("failed"), written["msg"]
        machine = stack.enter_context(systemd_machine(name, host, self._keys))
        machine.exec("sh", "-ec",
                     "useradd -m -d /var/admin -p '*' admin; echo 'admin ALL=NOPASSWD: ALL' >>/etc/sudoers;"
                     "echo 127.0.1.1 $(hostname) >>/etc/hosts; rm -f /etc/sysctl.d/90-nodenet.conf")
        # The machine has its own /run, so it finds its pod only by a process.
        pod = stack.enter_context(subprocess.Popen([
            "nsenter", f"--target={machine.pid}", "--pid", f"--net=/run/netns/{self.hosts[f'pod{name[-1]}'].name}",
            "sleep", "inf"]))
        stack.callback(pod.kill)
        machine.exec("systemd-run", "-pRuntimeDirectory=sshd", "/usr/sbin/sshd", "-Df", f"{self._keys}/sshd_config")
        wait_until(lambda: working(self.hosts, {("router", NODES[name], 22)}, 1), "sshd listens", 30)
        return machine

    def run(self, playbook, *options):
        """Run a playbook, which must succeed. Return its output."""
        # These stand for the user's own files for SSH.
        settings = {"ANSIBLE_SSH_ARGS": f"-F {self._keys}/ssh_config -o ControlMaster=auto -o ControlPersist=60s",
                    "ANSIBLE_SSH_CONTROL_PATH_DIR": str(self._keys), "ANSIBLE_PIPELINING": "True"}
        done = run_ansible("ansible-playbook", "-i", "inventory.yml", playbook, *options, folder=self.folder,
                           environment=settings, namespace=self.hosts["router"].name)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def rules(self):
        return {name: (self.hosts[name].saves(), sorted(line.partition(" initval")[0] for line in
                                                        self.hosts[name].exec("ipset", "save").splitlines()))
                for name in NODES}
