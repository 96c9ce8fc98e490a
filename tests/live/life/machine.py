# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node of a life: systemd, a disk that outlasts a reboot, a firewall, and at times the real kube-proxy."""

from __future__ import annotations

import json
import re
import shutil
from contextlib import ExitStack
from http.client import HTTPException
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import runs
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from live.binaries import binary
from live.life.traffic_model import NUMBERED_PODS
from support.fakes.balancer import balancer
from support.fakes.cluster_api import HOST, PORT
from support.fakes.foreign import FOREIGN
from support.harness.fleet import TOP
from support.harness.follower import ask
from support.harness.systemd_machine import SITE, systemd_machine
from support.harness.waiting import wait_until
from support.networks.window_network import ALL_PODS

FOLLOWER = "nodenet-follow.service"
_FIREWALL = FOREIGN.replace("DROP [0:0]", "ACCEPT [0:0]")
_TABLE = "table inet firewall { chain input { type filter hook input priority 5; tcp dport 23 drop; }; }"
#: What else the kernel loses with its power.
_FORGET = """ipset destroy; conntrack -F; ip neigh flush proxy
for version in 4 6; do ip -$version route flush table all type unicast dev lo scope link; done; true"""


class LifeMachine:
    def __init__(self, stack, name, network, cluster, folder):
        self.name, self.network, self._folder = name, network.hosts[name], folder
        self._guard_folder = folder / f"{name}.disk/var/lib/nodenet/guard"
        self._power = stack.enter_context(ExitStack())
        #: As with kubespray, the node reaches the API server through a balancer on its own loopback address.
        self.balancer = stack.enter_context(balancer(self.network.listen(HOST, PORT),
                                                     lambda: cluster.host.connect(HOST, PORT)))
        pod = f"pod{name[-1]}-244"
        network.hosts[pod].exec("sysctl", "-qw", "net.ipv6.ip_nonlocal_bind=1")
        for version, pods in NUMBERED_PODS.items():
            network.hosts[pod].ip("route", "add", "local", str(pods), "dev", "lo")
            self.network.ip("route", "add", str(pods), "via", ALL_PODS[pod][1][version], "dev", f"cali{pod}")
        self.erase_disk()
        self.boot()

    def erase_disk(self):
        shutil.rmtree(disk := self._folder / f"{self.name}.disk", ignore_errors=True)
        for path in ("var/lib", "etc/systemd/system/service.d"):
            (disk / path).mkdir(parents=True)
        shutil.copy(TOP / "tests/support/fakes/systemd_pod.sh", disk / "var/lib")
        (disk / "etc/systemd/system/service.d/site.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n")

    def boot(self):
        self.flush()
        self.system = self._power.enter_context(systemd_machine(self.name, self.network, self._folder))
        # The kubelet creates it when it starts.
        self.system.exec("mkdir", "-p", "/var/log/pods")
        self.variables = self.system.host_variables()

    def shut_down(self):
        """Stop all programs. The node drops all packets then, and Ansible cannot reach it."""
        self.system.exec("systemctl", "stop", "nodenet-follow*")
        self._power.close()
        self.flush()
        chains = " ".join(f"chain {hook} {{ type filter hook {hook} priority -300; meta l4proto tcp drop; }};"
                          for hook in ("prerouting", "output"))
        self.network.exec("nft", f"table inet off {{ {chains} }}")
        self.network.exec("sh", "-c", _FORGET)
        (self._folder / f"enter-{self.name}").write_text("#!/bin/sh\necho No route to host >&2; exit 255\n")

    def flush(self):
        """Reload the firewall, which removes all other rules."""
        self.network.exec("nft", f"flush ruleset; {_TABLE}")
        self.network.load("ipv4", _FIREWALL)
        self.network.load("ipv6", re.sub(r"(?m)^.*\d+\.\d+\.\d+\.\d+.*\n", "", _FIREWALL))
        self.firewall = self.foreign_rules()

    def foreign_rules(self):
        lines = "".join(self.network.saves().values()).splitlines()
        ours = r'^[:*]|^COMMIT|^-A (KUBE|cali)-|-j KUBE-[A-Z-]+$|"cali:'
        return [*(line for line in lines if not re.search(ours, line)),
                self.network.exec("nft", "list table inet firewall")]

    def service_rules(self):
        """Return the rules of Services in both modes, without what changes by itself: counters, clients, old chains."""
        rules = re.findall(r"(?m)^-A KUBE-.*", "".join(self.network.saves().values()))
        listing = self.network.exec("nft", "--stateless", "--terse", "list", "ruleset")
        for table in re.findall(r"(?ms)^table ip6? kube-proxy \{.*?^}", listing):
            for chain, body in re.findall(r"(?ms)^\tchain (\S+) \{\n(.*?)^\t}", table):
                rules += [f"{table.split()[1]} {chain} {line.strip()}" for line in body.splitlines()]
        return sorted(rules)

    def status(self):
        """Return what the command ``status`` of the node agent prints."""
        return json.loads(self.system.exec("env", f"PYTHONPATH={SITE}", "python3",
                                           "/var/lib/nodenet/agent/nodenet.pyz", "status"))

    def has_armed_guard(self) -> bool:
        """Return whether a guard is armed. Unlike ``status``, it needs no node agent."""
        return (self._guard_folder / "armed.json").exists()

    def last_guard(self) -> dict[str, Any]:
        """Return ``run_id``, ``outcome`` and ``reason`` of the last guard that has ended; empty if none has."""
        ended = [run for run in runs.read(StateDir(str(self._guard_folder.parent))) if run.ended]
        return {**ended[-1]._asdict(), "outcome": ended[-1].outcome.replace("undone", "confirmed")} if ended else {}

    def expired_run(self):
        """Return the id of the last run with a guard, if that has expired."""
        last = self.last_guard()
        return last["run_id"] if last.get("reason", "").startswith("not confirmed until") else None

    def start_kube_proxy(self, mode, node_ports):
        self.system.exec("systemctl", "stop", "kube-proxy*")
        if not (self._folder / "kube-proxy").exists():
            shutil.copy(binary("kube-proxy"), self._folder)
        self.system.exec(
            "systemd-run", "--unit=kube-proxy", "--collect", f"{self._folder}/kube-proxy", f"--proxy-mode={mode}",
            f"--kubeconfig={self._folder}/pki/kubeconfig", "--conntrack-max-per-core=0", "--oom-score-adj=0",
            f"--nodeport-addresses={','.join(node_ports)}", "--cluster-cidr=10.244.0.0/15,fd00:244::/31",
            "--iptables-localhost-nodeports=false", "--metrics-bind-address=127.0.0.1:10248")
        synced = re.compile(r"^kubeproxy_sync_proxy_rules_last_timestamp_seconds.* [1-9]", re.MULTILINE)
        wait_until(lambda: len(synced.findall(self.get(HOST, 10248, "/metrics")[1])) == 2, "kube-proxy has written")

    def get(self, address, port, path="/healthz"):
        """Return status and body of a response on the node. The status is 0 without a complete response."""
        try:
            return ask(self.network, port, path, host=address)
        except (OSError, HTTPException):
            return 0, ""
