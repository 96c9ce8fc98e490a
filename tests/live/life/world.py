# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real fleet beside its model, and the comparisons of the two that follow each step."""

from __future__ import annotations

import json
import re
import resource
import time
from contextlib import contextmanager
from ipaddress import ip_address
from typing import NamedTuple

from live.life import traffic_model
from live.life.addresses import Addresses
from live.life.cluster import LifeCluster
from live.life.controller import SYNC_PERIOD, LifeController
from live.life.fleet_model import FleetModel
from live.life.machine import LifeMachine
from live.life.promises import BrokenPromise, demand, eventually
from live.life.traffic_model import ATTEMPTS, NUMBERED_PODS, Rules, first_node, is_forbidden, is_in, kept_out, predict
from support.generators.random_windows import SERVICES, node_port
from support.networks.window_network import (
    ALL_NODES,
    ALL_PODS,
    CLIENT,
    DISTANT,
    ON_ETH1,
    STORAGE,
    WindowNetwork,
    version_of,
)

NO_OPTIONS = "nodenet-follow has no options"
_HEALTH_PORTS = [1000 + node_port(name, choice) for name in SERVICES for choice in (0, 1)]


class Printed(NamedTuple):
    """A command in the output of a run."""

    text: str
    #: The playbook and the options of that run.
    playbook: str
    options: tuple


def some(attempts):
    names = [f"{each.host} to {each.service} {each.destination} port {each.port}" for each in sorted(attempts)]
    return f"{len(names)} connections, such as {'; '.join(names[::1 + len(names) // 4])}"


def commands_in(output):
    """Yield the commands in the output of a run. Each ends with its line, or with its line in a JSON string."""
    for line in output.splitlines():
        # Ansible prints the result of a task as JSON, in one line or in several.
        if re.match(r'\s*"|\w+: \[.*=> \{', line):
            for string in re.findall(r'"(?:[^"\\]|\\.)*"', line):
                if "ansible-playbook" in string:
                    yield from commands_in(json.loads(string))
        else:
            yield from re.findall(r"\bansible-playbook -.*metal\.nodenet\..*", line.rstrip())


def hosts_of(command, default):
    """Return the hosts to which a command is limited."""
    limit = re.search(r"--limit[ =](\S+)", command)
    return limit[1].split(",") if limit else default


class World:
    def __init__(self, stack, folder, log, counts):
        # Each check has more than 1,024 connections at once.
        resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
        self.model, self.network = FleetModel(), WindowNetwork(stack, ALL_NODES)
        self.cluster, self.controller = LifeCluster(stack, folder), LifeController(folder, log)
        self.machines = {host: LifeMachine(stack, host, self.network, self.cluster, folder) for host in ALL_NODES}
        self.cluster.set_services(self.model.settings)
        for host in ALL_NODES:
            self.cluster.add_node(host)
        self.network.route(self.model.settings.routes())
        self.addresses = Addresses(stack, self.model, self.network, self.machines)
        #: Whether pods move while a playbook runs.
        self.is_rolling = False
        #: The highest number of a pod that each connection through a followed node has reached.
        self._newest_pod = {}
        #: The hosts whose return to an earlier pod is judged at the end of the running command, with the evidence.
        self._returns = {}
        #: The kinds of faults that an audit of this life has reported.
        self._audited = set()
        #: The same as ``_newest_pod``, for the nodes with kube-proxy.
        self._newest_proxied_pod = {}
        #: The commands that runs have printed, each once.
        self.printed = []
        #: The situations that the steps have met, for the statistics.
        self.counts = counts

    def move_pod(self):
        self.model.pod += 1
        self.cluster.replace_pod(self.model.pod)
        self.model.follow()

    @contextmanager
    def without_pods(self, pods):
        """Take the routes to some pods from their nodes for a while. Calico's route for their block stays."""
        places = [(self.network.hosts[ALL_PODS[pod][0]], address, f"cali{pod}")
                  for pod in pods for address in ALL_PODS[pod][1].values()]
        for host, address, _link in places:
            host.exec("ip", "route", "replace", "blackhole", address)
        yield
        for host, address, link in places:
            host.exec("ip", "route", "replace", address, "dev", link)

    def track_only(self, attempts):
        """Let the nodes forget all TCP connections of clients outside, and track these however long a run takes."""
        def on_nodes(script):
            for host in self.model.rules():
                self.network.hosts[host].exec("sh", "-c", script)

        timeout = "sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_close"
        clients = [address for client in (CLIENT, DISTANT, STORAGE) for address in client.values()]
        on_nodes("".join(f"conntrack -D -p tcp -s {client}; " for client in clients) + f"{timeout}=3600")
        working = self.network.working(attempts)
        on_nodes(f"{timeout}=10")
        demand(working.keys() == set(attempts), 0, f"failing: {some(set(attempts) - working.keys())}")

    def export(self, kind="new"):
        """Write the cluster file. ``kind``: ``new``, ``incomplete``, or ``old`` to keep the present one."""
        if kind != "old" or self.model.export is None:
            self.cluster.export(self.controller.folder / "cluster.json", "default" if kind == "incomplete" else None)
            self.model.export = self.model.objects._replace(has_dns=kind != "incomplete")

    def run(self, playbook, *options, by_host=None, typed=(), **callbacks):
        """Run a playbook, or the words ``typed`` with the inventory of that playbook."""
        def meanwhile():
            nonlocal next_move
            self.watch_endpoints()
            if self.is_rolling and time.monotonic() > next_move:
                self.move_pod()
                next_move = time.monotonic() + 2

        next_move = 0
        self.controller.write_inventory(self.model, self.machines, playbook, **by_host or {})
        pod, proxied = self.model.pod, {host: self.machines[host].service_rules() for host in self.model.proxied}
        self._returns = {host: "" for host, node in self.model.nodes.items() if node.undo and node.undo.has_edit_in_gap}
        command = typed or ["ansible-playbook", "-i", "inventory.yml", playbook, *options]
        run = self.controller.run(command, meanwhile=meanwhile, **callbacks)
        only_reads = {"--check", *(f"metal.nodenet.{name}" for name in ("plan", "verify", "rollback"))} & {*command}
        # The release before the log has noted only failures.
        if not only_reads and (run.code or not self.controller.commit):
            self.model.last_command = 0
        # At once, because kube-proxy repairs a Service when its pod moves.
        self._watch_proxies()
        self._judge_returns(run)
        for host in proxied.keys() & self.model.proxied if pod == self.model.pod else ():
            changed = set(proxied[host]) ^ set(self.machines[host].service_rules())
            demand(not changed, 9, f"{len(changed)} rules of {host} differ, such as {min(changed, default='')}")
        for text in commands_in(run.text):
            if text not in (printed.text for printed in self.printed):
                self.printed.append(Printed(text, playbook, options))
        return run

    def _judge_returns(self, run):
        """docs/follow.md, "Roll back a handover": if the options are unknown, old endpoints return with a warning."""
        returns, self._returns = self._returns, {}
        for host, evidence in returns.items():
            demand(not evidence or (NO_OPTIONS in run.flat and not self.has_options(host)), 5, evidence)

    def has_options(self, host):
        """Return whether a follower has options. After an unprepared handover, the manual allows both answers."""
        return self.model.nodes[host].follower and "kube_nat_chains" in self.machines[host].status()["applied"]

    def _pods_reached(self, hosts):
        attempts = [attempt for attempt in ATTEMPTS if attempt.service == "rolling" and attempt.host in hosts]
        return {attempt: int(ip_address(arrival.address)) - int(NUMBERED_PODS[version_of(arrival.address)][0])
                for attempt, arrival in (self.network.working(attempts) if attempts else {}).items() if arrival.address}

    def _watch_proxies(self):
        hosts = self.model.proxied
        earlier = {attempt: pod for attempt, pod in self._newest_proxied_pod.items() if attempt.host in hosts}
        self._newest_proxied_pod = {**earlier, **self._pods_reached(hosts)}
        for attempt, pod in earlier.items():
            now = self._newest_proxied_pod[attempt]
            demand(now >= pod, 9, f"{attempt.host} has gone back from pod {pod} to pod {now}")

    def watch_endpoints(self):
        self._watch_proxies()
        followed = [host for host, node in self.model.nodes.items() if node.is_followed or node.keeps_objects]
        self._newest_pod = {attempt: pod for attempt, pod in self._newest_pod.items() if attempt.host in followed}
        for attempt, pod in self._pods_reached(followed).items():
            newest = self._newest_pod.get(attempt, 0)
            if pod < newest:
                evidence = f"{attempt.host} has gone back from pod {newest} to pod {pod}"
                demand(attempt.host in self._returns, 5, evidence)
                self._returns[attempt.host] = evidence
            self._newest_pod[attempt] = pod

    def check_under_guard(self, host, rules):
        """Check that a followed node with an armed guard follows the cluster, and answers health checks."""
        self.watch_endpoints()
        self.move_pod()
        eventually(lambda: demand(set(self._pods_reached([host]).values()) == {self.model.pod}, 5,
                                  f"{host} does not follow the cluster while its guard is armed"))
        eventually(lambda: self._check_health(host, rules))

    def check_following(self):
        """Move a pod, and check that each follower that can reach the API leads to it."""
        hosts = {host for host, node in self.model.nodes.items() if node.is_followed}
        if hosts:
            self.move_pod()
        for host in sorted(hosts):
            eventually(lambda host=host: demand(set(self._pods_reached([host]).values()) == {self.model.pod}, 8,
                                                f"{host} does not lead to pod {self.model.pod}"))

    def check_lasting_health(self, host):
        """Check the health ports until a follower that has just started without the API would be late."""
        def check():
            status = self.machines[host].get("127.0.0.1", 10256)[0]
            demand(status == 200, 5, f"/healthz of {host} answers {status}")
            self._check_health(host, self.model.nodes[host].rules)

        end = time.monotonic() + 3.5 * SYNC_PERIOD
        while time.monotonic() < end:
            time.sleep(SYNC_PERIOD / 2)
            eventually(check)

    def check_connections(self, promise=0):
        """Return the real connections, which must be those of the model. ``promise``: what a difference breaks."""
        def compare():
            arrivals = self.network.working(ATTEMPTS)
            # The neighbour's replies bypass the node, whose rules then let only the client complete its handshake.
            real = {attempt: (attempt.destination, 80) if attempt.host == "neighbour" else arrival[1:]
                    for attempt, arrival in arrivals.items()}
            new, lost = real.keys() - expected.keys(), expected.keys() - real.keys()
            admitted = [attempt for attempt in new
                        if attempt in dropped or is_forbidden(attempt, fleet.get(first_node(attempt), Rules()))]
            elsewhere = [attempt for attempt in real.keys() - new if real[attempt] != expected[attempt]]
            demand(not admitted, promise or 4, f"admitted: {some(admitted)}")
            demand(not lost, promise, f"failing: {some(lost)}")
            demand(not new, promise, f"working: {some(new)}")
            for attempt in elsewhere:
                raise BrokenPromise(promise, f"{real[attempt]} instead of {expected[attempt]}: {some(elsewhere)}")
            return real

        self.model.follow()
        self._note_rolled_back_handovers()
        fleet, expected, dropped = self.model.rules(), self.model.connections(), kept_out(self.model.rules())
        self.network.route({address: host for address, host in traffic_model.floating_routes(fleet).items() if host})
        real = eventually(compare)
        self.watch_endpoints()
        return real

    def _note_rolled_back_handovers(self):
        """docs/follow.md, "From kube-proxy to follow": such a node has the old or the present endpoints."""
        for host, node in self.model.nodes.items():
            other, node.other_objects = node.other_objects, None
            if other and not node.has_kube_proxy:
                pod = max(self._pods_reached([host]).values(), default=0)
                real = {(attempt, arrival[1:]) for attempt, arrival in self.network.working(ATTEMPTS).items()
                        if attempt.service and first_node(attempt) == host}
                node.rules = min((node.rules, node.rules._replace(objects=other._replace(pod=pod))),
                                 key=lambda rules: len(real ^ predict({host: rules}, self.model.off).items()))

    def check(self):
        """Make the checks that follow each step."""
        self.check_connections()
        self.addresses.check()
        for host, rules in self.model.rules().items():
            node, machine = self.model.nodes[host], self.machines[host]
            demand(machine.foreign_rules() == machine.firewall, 7, f"the firewall of {host} has changed")
            knows_rules = rules.objects and rules.objects == node.stored.objects and not node.has_kube_proxy
            if node.follower == "running" and knows_rules and not node.is_old:
                eventually(lambda host=host, rules=rules: self._check_health(host, rules))
        # An audit takes seconds, so a life repeats it for the same fault only in the step "verify".
        faulty = {fault: host for host in self.model.rules()
                  if (fault := self._fault(host)) and fault not in self._audited}
        if faulty and not self.model.null:
            self.audit(sorted(faulty.values()))

    def _check_health(self, host, rules):
        statuses = traffic_model.health_checks(host, rules)
        for address in (*ALL_NODES[host].values(), *ON_ETH1[host].values()):
            for port in _HEALTH_PORTS:
                expected = statuses.get(port, 0) if is_in(address, traffic_model.node_port_networks(rules)) else 0
                status = self.machines[host].get(address, port)[0]
                # roles/follow/README.md, "Health and metrics": a follower that cannot load the cluster becomes late.
                is_late = self.model.nodes[host].is_loading and (status, expected) == (503, 200)
                demand(status == expected or is_late, 5, f"{address} port {port} answers {status}, not {expected}")

    def _fault(self, host):
        """Return why an audit must not be content with a node; empty if it may be."""
        node = self.model.nodes[host]
        if node.follower and not node.is_followed and not node.has_kube_proxy:
            return f"its follower is {node.follower}, and locked out: {node.is_locked_out}"
        desired = Rules.of(self.model.settings, host, self.model.objects)
        if predict({host: node.rules}) == predict({host: desired}):
            return ""
        return "its objects are old" if node.rules.objects != desired.objects else "its options are old"

    def audit(self, hosts, address_faults=None, by_host=None):
        """``address_faults``: those that the test has caused."""
        address_faults = address_faults or self.addresses.check()
        self.cluster.export(self.controller.folder / "now.json")
        (self.controller.folder / "reports/verify.json").unlink(missing_ok=True)
        self.run("metal.nodenet.verify", f"--limit={','.join(hosts)}", "-e",
                 "node_cluster=now.json nodenet_recheck_delay=0", by_host=by_host)
        report = self.controller.report("verify.json")
        self.addresses.check_audit(hosts, address_faults, report)
        for host in hosts:
            node, verdict = self.model.nodes[host], report["nodes"][host]["verdict"]
            codes = [finding["code"] for finding in report["findings"]
                     if host in finding["nodes"] and finding["severity"] != "note"]
            fault = self._fault(host) if node.is_up else "it is down"
            self._audited.add(fault)
            if fault.startswith("its follower"):
                demand("agent-gone" in codes, 6, f"{host} is {verdict} with the findings {codes}, but {fault}")
            elif fault:
                demand(verdict != "ok", 6, f"{host} is ok, but {fault}")
            elif node.rules == Rules.of(self.model.settings, host, self.model.objects):
                demand(verdict in ("ok", "broken") and "agent-gone" not in codes, 6,
                       f"{host} is right, but {verdict} with the findings {codes}")
