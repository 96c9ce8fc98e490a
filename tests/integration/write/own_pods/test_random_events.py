# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random events on two nodes with a complete floating IP and announced egress addresses, judged by packets."""

from __future__ import annotations

import random
import subprocess
import time
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from fuzz.budget import sample_size
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, PORT, own_pods

MAIL, JOB, STRANGER = "mail/smtp-0", "billing/job", "hr/payroll"
_STEPS = 8


class Events:
    """Each public method is an event on one node. The router keeps its entries for an hour."""

    def __init__(self, site, folder, chance, stack):
        self.site, self._chance, self._agents, self.places = site, chance, {}, {}
        self._mapping = {**MAPPING, **chance.choice([{}, {"ports": [PORT]}])}
        site.link.router.exec("sysctl", "-qw", "net.ipv4.neigh.br0.base_reachable_time_ms=3600000",
                              "net.ipv4.neigh.br0.delay_first_probe_time=3600")
        self._place(MAIL, 1)
        self._place(JOB, 2)
        for number, node in site.nodes.items():
            node.exec("sysctl", "-qw", f"net.ipv4.conf.all.route_localnet={chance.randint(0, 1)}",
                      "net.ipv4.conf.eth0.arp_notify=1")
            (folder / str(number)).mkdir()
            agent = self._agents[number] = Agent(node, folder / str(number))
            self._write(number)
            stack.callback(stack.enter_context(subprocess.Popen(agent.command("follow", "--pods"))).terminate)

    def _write(self, node):
        entry = {"from": "billing/*", "address": f"192.0.2.4{node}", "announce": True}
        for module, options in ((floating_ip, {"mappings": [self._mapping]}), (egress_nat, {"entries": [entry]})):
            result = self.site.nodes[node].module(module=module, **self._agents[node].options, **options)
            assert not result.get("failed"), result["msg"]

    def _place(self, name, node, last=None):
        last = last or self._chance.choice(sorted({*range(20, 26)} - {last for _node, last in self.places.values()}))
        if name in self.places:
            self.site.end(name)
        self.site.start(name, node, last)
        self.places[name] = node, last

    def move(self, node):
        self._place(self._chance.choice([MAIL, JOB]), node)

    def reuse_address(self, node):
        name = self._chance.choice([MAIL, JOB])
        old = self.places[name]
        self._place(name, node)
        self._place(STRANGER, *old)

    def move_while_cut_off(self, _node):
        node = self.places[MAIL][0]
        self.site.link.router.ip("link", "set", f"v1{node}", "nomaster")
        self._place(MAIL, 3 - node)
        self.site.link.router.ip("link", "set", f"v1{node}", "master", "br0")

    def flap(self, node):
        self.site.nodes[node].exec("sh", "-c", "ip link set eth0 down; ip link set eth0 up")
        self.site.add_routes(node)

    def change_mac(self, node):
        mac = f"02:00:00:0{node}:00:{self._chance.randint(10, 99)}"
        self.site.nodes[node].ip("link", "set", "eth0", "address", mac)

    def flush(self, node):
        self.site.nodes[node].exec("nft", "flush ruleset")
        self.site.masquerade(node)
        # Healing leaves a node alone while the service holds the lock.
        wait_until(lambda: self._agents[node].ok("heal"), "healing has restored the rules", 60)

    def roll_back(self, node):
        agent = self._agents[node]
        agent.armed()
        result = agent.node.module(module=floating_ip, mappings=[], allow_empty=True, guard="run-1", refuse=[],
                                   **agent.options)
        assert not result.get("failed") and not agent.guard("rolled_back", "run-1").get("failed")


def faults(site, places):
    """Return what differs from the entries."""
    sources = {MAIL: FLOATING_IP, JOB: f"192.0.2.4{places[JOB][0]}"}
    expected = {f"source of {name}": sources.get(name, f"192.0.2.1{node}") for name, (node, _last) in places.items()}
    seen = {f"source of {name}": site.source_of(name) for name in places}
    clients = {"the router": site.link.router, **{f"node{number}": node for number, node in site.nodes.items()},
               **{f"a pod of node{number}": site.pod(f"kube-system/dns-{number}") for number in site.nodes}}
    expected.update(dict.fromkeys(clients, MAIL), holders=[places[MAIL][0]])
    seen.update({title: site.reached(client=client) for title, client in clients.items()}, holders=site.holders())
    return {title: value for title, value in seen.items() if value != expected[title]}


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.ci
@pytest.mark.parametrize("seed", range(sample_size(2, 100)))
def test_the_entries_hold_after_each_event(tmp_path, seed):
    chance = random.Random(seed)
    with own_pods() as site, ExitStack() as stack:
        events, story = Events(site, tmp_path, chance, stack), []
        for _step in range(_STEPS):
            story.append((chance.choice([name for name in vars(Events) if name[0] != "_"]), chance.randint(1, 2)))
            getattr(events, story[-1][0])(story[-1][1])
            deadline = time.monotonic() + 30
            while (wrong := faults(site, events.places)) and time.monotonic() < deadline:
                time.sleep(0.1)
            assert not wrong, story
