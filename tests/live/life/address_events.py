# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a life that concern the entries of ``entries.py``: what happens to their pods and links."""

from __future__ import annotations

import threading
from contextlib import contextmanager

from live.life import entries
from live.life.entries import BACKUP, FLOATING, JOB, MAIL, SPARE
from live.life.promises import demand
from support.harness.waiting import wait_until
from support.packets.neighbours import claim

#: The pods that a step can name.
PODS = {"mail": MAIL, "job": JOB, "backup": BACKUP}
#: What can happen during the planned move of an address. The moments are those of the victim.
MOVE_FAULTS = ("probe_fails", "controller_dies_when_armed", "controller_dies_at_probe",
               "controller_dies_when_confirmed", "node_reboots_at_probe")
_STRANGER = "hr/payroll"
_SHORT_GUARD = {"nodenet_commit_confirm_timeout": 45, "nodenet_node_timeout": 240}


class AddressEvents:
    """Each public method is a step."""

    def __init__(self, world, events, windows):
        self._world, self._events, self._windows = world, events, windows
        self._model, self._addresses, self._router = world.model, world.addresses, world.network.hosts["router"]
        self._new_macs = 0

    def reschedule(self, host, pod, reuse=False):
        """Start a pod anew on a node. ``reuse``: a pod without an entry gets its old address."""
        pods = self._addresses.pods
        pods.end(old := pods.forget(PODS[pod]))
        if reuse:
            if _STRANGER in pods.pods:
                pods.end(pods.forget(_STRANGER))
            pods.start(_STRANGER, old.host, old.number)
        pods.start(old.name, host)
        self._events.heal_unattended([old.host, host])

    def cut_off(self, host):
        """Start the pod of the floating IPs on a node, while its old node is cut off. That returns with the old pod."""
        pods = self._addresses.pods
        if self._addresses.host_of(MAIL) == host:
            return
        old = pods.forget(MAIL)
        self._set_ports(old.host, "nomaster", "nomaster")
        self._addresses.cut_off.add(old.host)
        pods.start(MAIL, host)
        self._events.heal_unattended([host])
        self._addresses.check()
        self._set_ports(old.host, "master lan", "master san")
        self._addresses.cut_off.clear()
        # This makes the old node claim the addresses last.
        self.new_mac(old.host)
        pods.end(old)
        self._events.heal_unattended([old.host, host])

    def _set_ports(self, host, lan, san):
        self._router.exec("ip", "-batch", "-", text=f"link set {host} {lan}\nlink set s{host} {san}")

    def flap(self, host):
        """Take a node's link down and up. Like a network manager, the test then restores the routes."""
        self._world.network.hosts[host].exec("sh", "-ec", """
            sysctl -qw net.ipv6.conf.eth0.keep_addr_on_down=1
            routes=$(for version in 4 6; do ip -$version route show dev eth0 | grep via; done)
            ip link set eth0 down; ip link set eth0 up
            echo "$routes" | sed 's/^/route add dev eth0 /' | ip -batch -""")
        self._events.heal_unattended([host])

    def new_mac(self, host):
        self._new_macs += 1
        node = self._world.network.hosts[host]
        node.exec("sysctl", "-qw", "net.ipv4.conf.eth0.arp_notify=1", "net.ipv6.conf.eth0.ndisc_notify=1")
        node.ip("link", "set", "eth0", "address", f"02:00:00:00:0{host[-1]}:{self._new_macs:02x}")
        self._events.heal_unattended([host])

    def intruder(self):
        """Let another machine have the floating IP for a while."""
        neighbour, host = self._world.network.hosts["neighbour"], self._addresses.host_of(MAIL)
        if not self._model.nodes[host].rules.named:
            return
        neighbour.ip("addr", "add", f"{FLOATING[4]}/32", "dev", "eth0")
        claim(neighbour, "eth0", FLOATING[4])
        self._world.audit([host], {FLOATING[4]: ["another machine answers"]})
        claim(neighbour, "eth0", FLOATING[4])
        neighbour.ip("addr", "del", f"{FLOATING[4]}/32", "dev", "eth0")
        self._events.heal_unattended([host])

    def strict_filter(self):
        """Let a node drop the replies to the address of its second link for a while."""
        host = self._addresses.host_of(BACKUP)
        address, node = entries.egress_addresses(host)[BACKUP], self._world.network.hosts[host]
        if not self._model.nodes[host].rules.egress:
            return
        faults = self._addresses.check()
        node.exec("sysctl", "-qw", "net.ipv4.conf.eth1.rp_filter=1")
        assert (BACKUP, 4) not in self._addresses.pods.sources()
        faults[address] = ["its replies are dropped"]
        self._check_reports([host], faults)
        node.exec("sysctl", "-qw", "net.ipv4.conf.eth1.rp_filter=0")

    def _check_reports(self, hosts, faults, by_host=None):
        self._world.audit(hosts, faults, by_host)
        self._world.export()
        run = self._world.run("site.yml", "--check", f"--limit={','.join(hosts)}", by_host=by_host)
        self._addresses.check_review(hosts, faults, run, self._world.controller.report("review.json"))

    def move_address(self, fault="", victim="old"):
        """Give the floating IPs to a pod on another node, and undo that. ``victim``: the ``old`` or ``new`` node."""
        world, model, addresses = self._world, self._model, self._addresses
        old = addresses.host_of(MAIL)
        new = next((host for host in model.rules() if host != old), None)
        if not new:
            return
        addresses.pods.end(addresses.pods.forget(SPARE))
        addresses.pods.start(SPARE, new)
        self._windows.write("role", limit=[old, new], accept="no_gate", again=False)
        if self._windows.outcome != "written":
            return
        addresses.check()

        mappings = "calico_nat_floating_ip_mappings"
        by_host = {host: {mappings: model.settings.variables(host, SPARE)[mappings],
                          **(_SHORT_GUARD if fault in MOVE_FAULTS[1:] else {})} for host in (old, new)}
        guards = self._run_move(by_host, fault, {"old": old, "new": new}[victim])
        confirmed = [host for host, guard in guards.items() if guard["outcome"] == "confirmed"]
        world.counts[f"planned move confirmed on {len(confirmed)} nodes"] += 1
        demand(guards, 2, "the move was refused")
        demand(fault or len(confirmed) == 2, 2, f"a move without a fault is confirmed only on {confirmed}")
        model.arm({host: guard["run_id"] for host, guard in guards.items()})
        self._events.heal_unattended([old, new])
        addresses.endpoint = SPARE if new in confirmed else MAIL
        if confirmed == [new]:
            # docs/runbook.md, "The guard": the old node has its rules back, until the run is repeated or undone.
            addresses.check_holder()
            self._check_reports([old, new], dict.fromkeys(FLOATING.values(), ("two nodes have it",)), by_host)
        else:
            addresses.check()
        if confirmed:
            run = world.run("metal.nodenet.rollback", f"--limit={old},{new}",
                            "-e", f"nodenet_rollback_run={guards[confirmed[0]]['run_id']}")
            demand(not run.code, 3, "the undo of the move has failed")
            addresses.endpoint = MAIL
            self._events.heal_unattended([old, new])
        for node in map(model.nodes.get, confirmed):
            node.follow_last_change()

    def _run_move(self, by_host, fault, victim):
        """Return the guards of the run, when all have ended."""
        def probe(host):
            if host == victim and fault.endswith("at_probe"):
                world.controller.kill()
            return int(host == victim and fault == "probe_fails")

        world, machine = self._world, self._world.machines[victim]
        earlier = {host: world.machines[host].last_guard() for host in by_host}
        moments = {"controller_dies_when_armed": machine.has_armed_guard,
                   "controller_dies_when_confirmed": lambda: machine.last_guard() != earlier[victim]}
        with _when(moments.get(fault, bool), world.controller.kill):
            world.run("site.yml", f"--limit={','.join(by_host)}", by_host=by_host, probe=probe)
        if fault == "node_reboots_at_probe":
            self._events.reboot(victim)
        wait_until(lambda: not any(world.machines[host].has_armed_guard() for host in earlier), "the guards have ended",
                   240, longest_pause=2)
        return {host: guard for host in earlier if (guard := world.machines[host].last_guard()) != earlier[host]}


@contextmanager
def _when(condition, action):
    """Take an action as soon as a condition holds during the block."""
    def watch():
        while not ended.wait(0.005):
            if condition():
                action()
                return

    ended = threading.Event()
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
