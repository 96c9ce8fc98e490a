# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a life that are no part of a change window: what happens to the cluster and to its nodes."""

from __future__ import annotations

from contextlib import contextmanager

from live.life.fleet_model import NodeModel
from live.life.machine import FOLLOWER
from live.life.traffic_model import Rules, node_port_networks
from support.harness.waiting import wait_until

#: What must be true of a node for each step that names one.
PRECONDITIONS = {
    "join": lambda node: not node.is_member,
    "leave": lambda node: node.is_member,
    "down": lambda node: node.is_up,
    "up": lambda node: node.is_member and not node.is_up,
    "reboot": lambda node: node.is_up,
    # kube-proxy notices a flush only after 30 seconds. The healing of the previous release is not under test.
    "flush": lambda node: node.is_up and not node.has_kube_proxy and not node.is_old,
    "repair": lambda node: node.is_up and not (node.has_kube_proxy or node.follower),
    "heal": lambda node: node.is_up and node.is_flushed,
    "follow": lambda node: node.is_up and (node.follower != "running" or node.is_old),
    "kill_follower": lambda node: node.is_up and node.follower == "running",
    "stop_follower": lambda node: node.is_up and node.follower == "running",
    "lock_out": lambda node: node.is_followed and not node.is_old,
    "let_in": lambda node: node.is_up and node.is_locked_out,
    "roll_back_handover": lambda node: node.is_up and not node.keeps_kube_proxy,
    "release_in_outage": lambda node: node.is_followed and not node.is_old,
    "start_kube_proxy": lambda node: node.is_up and not node.has_kube_proxy,
    "stop_kube_proxy": lambda node: node.has_kube_proxy and not node.keeps_kube_proxy,
    **dict.fromkeys(("reschedule", "cut_off", "flap", "new_mac"), lambda node: node.is_up)}


def is_possible(model, step, host):
    is_last = step in ("leave", "down") and model.rules().keys() == {host}
    return PRECONDITIONS[step](model.nodes[host]) and not is_last


class Events:
    """Each public method is a step, except ``api_outage`` and ``heal_unattended``."""

    def __init__(self, world):
        self._world, self._model, self._nodes, self._machines = world, world.model, world.model.nodes, world.machines

    def edit(self, **values):
        self._model.settings.assign(values)
        self._world.cluster.set_services(self._model.settings)

    def null(self, variable):
        self._model.null = variable

    def value_returns(self):
        self._model.null = ""

    def other_controller(self):
        self._world.controller.hand_over()
        self._model.last_command = None

    def verify(self):
        if not self._model.null:
            self._world.audit(self._model.members)

    def join(self, host):
        self._world.cluster.add_node(host)
        self._nodes[host] = NodeModel()
        self._machines[host].boot()
        self._world.export()

    def leave(self, host):
        if self._nodes[host].is_up:
            self.down(host)
        self._world.cluster.delete_node(host)
        self._machines[host].erase_disk()
        self._nodes[host] = NodeModel(is_member=False, is_up=False)

    def down(self, host):
        pods = self._power_off(host)
        self._start_pods(pods, next(iter(self._model.rules())))

    def _power_off(self, host):
        """Return the names of the node's pods."""
        pods = self._world.addresses.end_pods_of(host)
        self._machines[host].shut_down()
        self._nodes[host].is_up = self._nodes[host].has_kube_proxy = False
        return pods

    def _start_pods(self, names, host):
        for name in names:
            self._world.addresses.pods.start(name, host)
        self.heal_unattended([host] if names else [])

    def up(self, host):
        node = self._nodes[host]
        self._machines[host].boot()
        node.is_up, node.follower = True, node.follower and "running"
        node.is_loading = node.is_locked_out
        node.restore()
        if node.keeps_kube_proxy:
            self.start_kube_proxy(host)

    def reboot(self, host):
        pods = self._power_off(host)
        self.up(host)
        self._start_pods(pods, host)

    def flush(self, host):
        node, machine = self._nodes[host], self._machines[host]
        had_floating_part = "chain fip-" in machine.network.exec("nft", "list", "chains")
        machine.flush()
        node.rules, node.is_flushed = Rules(), node.stored != Rules()
        if node.follower == "running":
            node.restore()
        else:
            # The service for pods runs each module again that has lost a part of the table nodenet.
            node.rules = Rules(ingress=node.stored.ingress, egress=node.stored.egress)
            if had_floating_part:
                node.rules = node.rules._replace(floating=node.stored.floating, named=node.stored.named)

    def heal(self, host):
        self._machines[host].system.exec("systemctl", "start", "nodenet-heal.service")
        self._nodes[host].restore()

    def heal_unattended(self, hosts):
        """Give those nodes their round of healing on which no service can do its work."""
        for host in hosts:
            node = self._nodes[host]
            if node.stored.named and (node.is_flushed or node.follower == "stopped"):
                self.heal(host)

    def follow(self, host):
        node = self._nodes[host]
        self._world.run("metal.nodenet.follow", f"--limit={host}").ok()
        node.follower, node.is_old, node.is_loading = "running", False, node.is_locked_out
        if node.is_flushed:
            node.restore()

    def kill_follower(self, host):
        system = self._machines[host].system
        before = system.last_restart(FOLLOWER)
        system.exec("systemctl", "kill", "--signal=KILL", FOLLOWER)
        wait_until(lambda: system.last_restart(FOLLOWER)[1] > before[1], "systemd has started the follower again")
        node = self._nodes[host]
        node.is_loading = node.has_unsaved_objects = node.is_locked_out

    def stop_follower(self, host):
        self._machines[host].system.exec("systemctl", "stop", FOLLOWER)
        self._nodes[host].follower = "stopped"

    def lock_out(self, host):
        self._authorize(host, False)

    def let_in(self, host):
        self._authorize(host, True)

    @contextmanager
    def api_outage(self):
        """Let no follower reach the API server during a step."""
        def set_reachable(is_reachable):
            for host in hosts:
                self._machines[host].balancer.down = not is_reachable
            for host in hosts:
                self._wait_for_follower(host, is_reachable)

        hosts = [host for host, node in self._nodes.items() if node.is_followed and not node.is_old]
        set_reachable(False)
        yield
        set_reachable(True)

    def _authorize(self, host, may_read):
        self._world.cluster.authorize(host, may_read)
        self._machines[host].balancer.cut()
        self._wait_for_follower(host, may_read)

    def _wait_for_follower(self, host, may_read):
        def has_noticed():
            outdated = (machine.status()["follow"] or {}).get("outdated", {})
            return not outdated if may_read else {"Service", "EndpointSlice"} <= outdated.keys()

        node, machine = self._nodes[host], self._machines[host]
        node.is_locked_out, node.is_loading = not may_read, False
        if node.follower == "running":
            wait_until(has_noticed, "the follower has noticed its rights", longest_pause=3)

    def start_kube_proxy(self, host):
        node = self._nodes[host]
        if node.is_flushed:
            self.heal(host)
        # It gets the options of the node's rules. It has no limit for external IPs.
        options = node.rules if node.rules.mode else Rules.of(self._model.settings, host, None)
        node.rules = node.rules._replace(mode=options.mode, node_ports=node_port_networks(options), allowed=None)
        self._machines[host].start_kube_proxy(node.rules.mode, node.rules.node_ports)
        node.has_kube_proxy = True

    def stop_kube_proxy(self, host):
        self._machines[host].system.exec("systemctl", "stop", "kube-proxy")
        self._nodes[host].has_kube_proxy = False
