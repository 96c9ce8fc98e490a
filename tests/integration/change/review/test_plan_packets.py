# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan names exactly the real connections whose fate or source address a run of all four modules changes.

``NODENET_PLAN_ROUNDS=500`` runs that many rounds.
"""

from __future__ import annotations

import errno
import itertools
import os
import random
import select
import socket
import struct
import time
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import plan_commands
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from fuzz.budget import sample_size
from support.networks.wired_node import HOST, NODE, NODE2, OUTSIDE, POD_NETWORK, REMOTE, ROUTED, run_ip, wired_node
from support.packets.connections import LONG
from support.readers.plan_reader import Connection, Reader
from support.samples.builders import endpoint, endpoint_slice, service

ROUNDS_OF_A_SEED = sample_size(5, 10)
SEEDS = range(int(os.environ.get("NODENET_PLAN_ROUNDS", sample_size(5, 40))) // ROUNDS_OF_A_SEED)
PODS = [peer.addresses[0] for peer in (*ROUTED, REMOTE)]
CLUSTER_IPS = {"web": "10.96.0.20", "shop": "10.96.0.21"}
NODE_PORTS = {"web": 30020, "shop": 30021}
FLOATING_IPS = ["198.19.0.10", "203.0.113.10"]
#: The router has these addresses, so that it answers what the node only forwards.
FORWARDED = [*CLUSTER_IPS.values(), "10.96.0.99", *FLOATING_IPS, "203.0.113.99", "172.31.0.1"]
DESTINATIONS = [*((address, 80) for address in FORWARDED), (CLUSTER_IPS["web"], 81), *((pod, 80) for pod in PODS),
                *((NODE[0], port) for port in NODE_PORTS.values()), (NODE2.addresses[0], 80)]
REJECTED_PORTS = (7, 9)
CLIENTS = [HOST, NODE2, *ROUTED]
POOLS = [[], [POD_NETWORK[0]], ["10.244.1.200/31"], ["10.244.1.200/31", "10.244.1.202/31"],
         ["10.244.1.0/24", "10.244.2.0/24"]]
RANGES = ["10.96.0.0/12", "203.0.113.0/24", "172.31.0.0/16"]


def random_services(chance):
    names = chance.sample(sorted(CLUSTER_IPS), chance.choice([1, 2, 2]))
    services, slices = [], []
    for name in names:
        port, spec = {"name": "http", "port": 80}, {}
        if chance.random() < 0.6:
            port["nodePort"] = NODE_PORTS[name]
            spec = {"type": "NodePort", "externalTrafficPolicy": chance.choice(["Cluster", "Cluster", "Local"])}
        services.append(service(name, clusterIP=CLUSTER_IPS[name], ports=[port], **spec))
        # With one endpoint, a connection has only one possible fate.
        endpoints = [endpoint(pod, node="node2" if pod == PODS[-1] else "node1", ready=True)
                     for pod in chance.sample(PODS, chance.choice([0, 1, 1, 1]))]
        slices.append(endpoint_slice(*endpoints, name=name, service_name=name))
    return {"node_name": "node1", "services": services, "endpoint_slices": slices, "nodeport_addresses": ["0.0.0.0/0"],
            "detect_local": {"cidrs": [POD_NETWORK[0]]}, "masquerade_all": chance.random() < 0.15}


INPUTS = {
    kube_nat_chains: random_services,
    calico_masq: lambda chance: {
        "pools": [{"cidr": cidr, "masquerade": chance.random() < 0.7} for cidr in chance.choice(POOLS)],
        "allow_empty": True, "nat_outgoing_address": chance.choice([None, None, "192.0.2.12", "198.18.0.1"])},
    floating_ip: lambda chance: {"mappings": [{"external": address, "internal": chance.choice(PODS[:2])}
                                              for address in chance.sample(FLOATING_IPS, chance.randint(0, 2))]},
    service_loop_block: lambda chance: {"cidrs": chance.sample(RANGES, chance.randint(0, 2)),
                                        "action": chance.choice(["drop", "drop", "reject"])},
}


class Network:
    """A node with pods, a client outside and a router, all of which answer on each port that the test uses."""

    def __init__(self, stack, proxy):
        self.wired = stack.enter_context(wired_node(proxy, ROUTED))
        hosts = self.wired.hosts
        run_ip(hosts[OUTSIDE], [f"addr add {address}/32 dev lo" for address in FORWARDED])
        run_ip(self.wired.node, ["addr add 192.0.2.12/25 dev eth0"])
        for port in REJECTED_PORTS:
            self.wired.node.iptables("-A", "INPUT", "-p", "tcp", "--dport", str(port), "-j", "REJECT")
        for host in set(hosts.values()):
            host.exec("sysctl", "-qw", "net.ipv4.icmp_ratemask=0")
        # The servers of the endpoints are those of the wired node.
        self._servers = [server for server in self.wired.servers._sockets if server.type == socket.SOCK_STREAM]
        for host in set(hosts.values()):
            self._servers += [stack.enter_context(host.listen("0.0.0.0", port))
                              for port in (80, 81, *NODE_PORTS.values())]
        # A port that is used again would find the entry of its earlier connection, with the old translation.
        self._ports = itertools.cycle(range(10000, 30000))
        self.connections = {Connection(client.addresses[0], *destination): hosts[client] for client in CLIENTS
                            for destination in DESTINATIONS if destination[0] != client.addresses[0] or client == HOST}

    def fates(self):
        """Open all connections. Return the receiver and the source that it sees, ``refused`` or ``lost``.

        The kernel does not always send ICMP errors. So a measurement counts only if it begins and ends with a
        connection that a rule has refused.
        """
        first, last = (Connection(NODE[0], NODE[0], port) for port in REJECTED_PORTS)
        end = time.monotonic() + LONG
        while True:
            fates = self._measure({first: self.wired.node, **self.connections, last: self.wired.node})
            if (fates.pop(first), fates.pop(last)) == ("refused", "refused"):
                return fates
            assert time.monotonic() < end, "the node sends no ICMP errors"

    def _measure(self, connections):
        with ExitStack() as stack:
            clients = []
            for connection, host in connections.items():
                client = stack.enter_context(host.new_socket(socket.AF_INET, socket.SOCK_STREAM))
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                client.setblocking(False)
                client.bind(("0.0.0.0", next(self._ports)))
                clients.append((connection, client, client.connect_ex(connection[1:])))
            self._wait_for_kernel()
            fates, arriving = {}, []
            for connection, client, error in clients:
                error = client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if error == errno.EINPROGRESS else error
                fates[connection] = "refused" if error == errno.ECONNREFUSED else "lost"
                if not error and select.select([], [client], [], 0)[1]:
                    client.send(bytes([len(arriving)]))
                    arriving.append(connection)
            for _connection in arriving:
                ready = select.select(self._servers, [], [], LONG)[0]
                assert ready, "a connection has not arrived"
                accepted, (source, _port) = ready[0].accept()
                stack.enter_context(accepted).settimeout(LONG)
                fates[arriving[accepted.recv(1)[0]]] = (*accepted.getsockname(), source)
        for server in self._servers:
            server.setblocking(False)
            with suppress(BlockingIOError):
                assert not server.accept(), "a connection has arrived late"
        return fates

    def _wait_for_kernel(self):
        """Send requests through the queue of each processor, behind the packets that wait there."""
        processors = os.sched_getaffinity(0)
        try:
            for processor in [*processors] * 3:
                os.sched_setaffinity(0, {processor})
                assert self.wired.servers.connect(self.wired.node, "udp", ("", 0), (OUTSIDE.addresses[0], 9090), LONG)
        finally:
            os.sched_setaffinity(0, processors)


def reader_for(network, states):
    served, floating = {}, {}
    for state in states:
        for item, endpoints in zip(state[kube_nat_chains]["services"], state[kube_nat_chains]["endpoint_slices"]):
            served.setdefault(item["spec"]["clusterIP"], set()).update([80] if endpoints["endpoints"] else [])
        floating.update({mapping["external"]: mapping["internal"] for mapping in state[floating_ip]["mappings"]})
    return Reader({*network.wired.local, "192.0.2.12"}, POD_NETWORK[0],
                  [pool["cidr"] for state in states for pool in state[calico_masq]["pools"]], served, floating,
                  [cidr for state in states for cidr in state[service_loop_block]["cidrs"]])


@pytest.mark.timeout(900)
@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.seeded
def test_a_plan_names_the_connections_that_change_and_no_other(seed):
    chance, kinds = random.Random(seed), ["iptables", "nftables"]
    mode, dataplane = kinds[seed % 2], kinds[seed // 2 % 2]
    usual = {module: {"mode": mode} if module is kube_nat_chains else {"dataplane": dataplane} for module in INPUTS}

    def random_arguments(module):
        return {**INPUTS[module](chance), **usual[module], "backend": "nft", "families": ["ipv4"],
                "state_dir": "/nonexistent/plan"}

    with ExitStack() as stack:
        network = Network(stack, "nft")
        host, state, changed = network.wired.node, {module: random_arguments(module) for module in INPUTS}, 0
        carry_out(host, state)
        before = network.fates()
        for number in range(ROUNDS_OF_A_SEED):
            new = {module: random_arguments(module) for module in chance.sample([*INPUTS], chance.randint(1, 4))}
            reader, state = reader_for(network, [state, {**state, **new}]), {**state, **new}
            runs = [{"module": module.__name__.rpartition(".")[2], "options": state[module]} for module in INPUTS]
            planned = host.run_module(plan_commands, {"runs": runs}, check=True)
            assert not planned.get("failed"), planned["msg"]
            traffic = planned["traffic"]
            carry_out(host, new)
            after = network.fates()
            problems = list(problems_of(traffic, reader, before, after, mode, dataplane))
            assert not problems, "\n".join([f"round {number}", *problems, "The plan:",
                                            *(change["text"] for change in traffic["changes"])])
            changed += sum(before[connection] != fate for connection, fate in after.items())
            before = after
        assert changed > ROUNDS_OF_A_SEED


def carry_out(host, arguments):
    for module in INPUTS:
        if module in arguments:
            result = host.module(module=module, **arguments[module])
            assert not result.get("failed"), result["msg"]


def problems_of(traffic, reader, before, after, mode, dataplane):
    assert traffic["complete"]
    for change in traffic["changes"]:
        old, _arrow, new = change["text"].rpartition(": ")[2].partition(" → ")
        if old == new:
            yield f"the same text before and after: {change['text']}"
    for connection, fate in after.items():
        receivers = {side[0] for side in (fate, before[connection]) if isinstance(side, tuple)}
        if mode == "nftables" and connection.destination in reader.served and receivers <= {connection.destination}:
            # Only the router of this test answers at a cluster IP. A plan leaves out how such connections fail.
            continue
        if not receivers and "nftables" in (mode, dataplane) and connection.destination in reader.served:
            # If one table drops and another rejects, the order of their creation decides, which rules do not show.
            continue
        answers = {change["text"]: reader.names(change, connection) for change in traffic["changes"]}
        if fate != before[connection] and all(answer is False for answer in answers.values()):
            yield f"{connection} is not in the plan: {before[connection]} → {fate}"
        for text, answer in answers.items():
            # An endpoint that reaches itself is always masqueraded, which a plan does not list as an exception.
            if answer and fate == before[connection] and receivers != {connection.source}:
                yield f"{connection} stays {fate}, but the plan has {text}"
