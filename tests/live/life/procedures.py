# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Steps that consist of several others, in an order that chance would rarely find."""

from __future__ import annotations

from contextlib import ExitStack

from live.life.promises import demand
from support.generators.random_windows import node_port


class Procedures:
    """Each public method is a step."""

    def __init__(self, world, events, windows):
        self._world, self._events, self._windows = world, events, windows

    def roll_back_handover(self, host):
        """Follow docs/follow.md, "From kube-proxy to follow", and roll back. A node with options is installed anew."""
        events, nodes = self._events, self._world.model.nodes
        if nodes[host].stored.objects:
            events.leave(host)
            events.join(host)
        events.start_kube_proxy(host)
        events.follow(host)
        self._world.check_connections()
        self._windows.write("apply", limit=[host], accept="all")
        events.stop_kube_proxy(host)
        self._world.check_following()
        self._windows.rollback()

    def repair(self, host):
        """Flush the rules of the last run, and repeat that run with the gate on. Processes have the node ports."""
        world, node = self._world, self._world.model.nodes[host]
        self._windows.write("role", limit=[host], accept="no_gate", again=False)
        self._events.flush(host)
        earlier_guard = world.machines[host].last_guard()
        with ExitStack() as listeners:
            for name, service in world.model.settings.services.items():
                listeners.enter_context(world.machines[host].network.listen("", node_port(name, service["node_port"])))
            run = world.run("site.yml", f"--limit={host}")
        demand(not run.code, 2, "the gate refuses to restore the rules of the last run")
        effect = world.model.effect(host, node.stored, writes_services=bool(node.stored.objects))
        guard = world.machines[host].last_guard()
        demand(guard != earlier_guard and guard["outcome"] == "confirmed", 3, "the repair has had no guard")
        world.model.arm({host: guard["run_id"]})
        world.model.write(host, node.stored, effect, has_guard=True)

    def release_in_outage(self, host):
        """Run the role of a new release while no follower reaches the API. It restarts at least that of ``host``."""
        world = self._world
        hosts = [name for name in world.model.rules() if not world.model.nodes[name].has_kube_proxy]
        world.controller.install_next_release()
        self._windows.last_review = None
        with self._events.api_outage():
            self._windows.write("role", limit=hosts, accept="all", again=False)
            world.check_lasting_health(host)
