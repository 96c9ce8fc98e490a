# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Damages tunnels, links and MTUs of a cluster at random, and compares explain and the audit with real connections."""

from __future__ import annotations

import random
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.mtu import LARGE_PACKETS_LOST, MTU_TOO_LARGE
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.pairs import Predictions

from support.drivers.explain import explain
from support.drivers.network_audits import alarms_of, audit_states, captured, states_of
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW, tunnel_cluster
from support.packets.connections import LONG

_CONNECTIONS = 5
#: Seconds to wait for packets that must not arrive. Load cannot make them arrive.
_BRIEFLY = 0.05


class Outcome(NamedTuple):
    """Whether packets were to arrive, None if that was left open, and whether they did."""

    predicted: bool | None
    real: bool | None
    text: str


def _tunnel_faults(chance, cluster, n, peer):
    name, mac, gateway = cluster.tunnel, cluster.mac(peer), f"10.244.{peer}.0"
    other_mac = chance.choice(["02:00:00:00:09:09", cluster.mac(6 - n - peer)])
    return [
        f"ip link del {name}", f"ip link set {name} down", f"ip link set {name} address 02:00:00:00:09:01",
        f"ip link set {name} mtu {chance.choice([1200, 1400])}", f"ip addr flush dev {name}",
        f"ip neigh del {gateway} dev {name}", f"ip neigh replace {gateway} dev {name} lladdr {other_mac}",
        f"bridge fdb del {mac} dev {name}",
        f"bridge fdb replace {mac} dev {name} dst 192.0.2.{chance.choice([99, 16 - n - peer])}",
        f"ip route replace {cluster.network(peer)} via 10.244.{6 - n - peer}.0 dev {name} onlink",
        f"bridge fdb add 02:00:00:00:09:02 dev {name} dst 192.0.2.98",
        {"vni": 7}, {"port": 4790}]


def _fault(chance, cluster):
    """Cause a fault on a node, and return it as text. An earlier one can have removed its object."""
    n, peer = chance.sample(list(cluster.numbers), 2)
    pod, network = f"{chance.choice(['server', 'client'])}{n}", cluster.network(peer)
    link, uplink = cluster.link_of(pod), "eth0"
    links = [f"ip link set {uplink} down", f"ip link set {link} down", (pod, "ip link set eth0 down"),
             ("outside", f"ip link set eth0-{n} down"), "ip link add spare0 up type veth peer name spare1",
             *(["ip link set cni0 down", f"bridge link set dev {link} hairpin off"] if cluster.cni != CALICO else ())]
    routes = [f"ip route del {network}", f"ip route replace blackhole {network}",
              f"ip route replace {network} via 192.0.2.{chance.choice([99, 254, 10 + peer, 16 - n - peer])}"]
    sizes = [f"ip link set {uplink} mtu {chance.choice([1300, 1450, 9000])}", 1300, 1500]
    fault = chance.choice(chance.choice(
        [links, routes, sizes, *([_tunnel_faults(chance, cluster, n, peer)] * 3 if cluster.tunnel else ())]))
    if isinstance(fault, int):
        cluster.set_pod_mtu(fault)
        return f"all pods: MTU {fault}"
    if isinstance(fault, dict):
        if cluster.nodes[f"node{n}"].status("sh", "-c", f"ip link del {cluster.tunnel}; ip route get 192.0.2.254") == 0:
            cluster.run(f"node{n}", "; ".join(f"ip route flush exact {cluster.network(m)}"
                                              for m in cluster.numbers if m != n))
            cluster.add_routes(n, **fault)
        return f"node{n}: new tunnel with {fault}"
    host, script = fault if isinstance(fault, tuple) else (f"node{n}", fault)
    return f"{host}: {script}" + (" (failed)" if cluster.hosts[host].status("sh", "-c", script) else "")


def run_round(seed, folder):
    """Cause the faults of a seed in a new cluster. Return an outcome for each prediction."""
    chance = random.Random(seed)
    with tunnel_cluster(folder, chance.choice([FLANNEL, CALICO, HOST_GW])) as cluster:
        faults = [_fault(chance, cluster) for _number in range(chance.choice([1, 1, 2]))]
        states = states_of(captured(cluster.nodes))
        report = audit_states(cluster.items, states, folder)
        # The audit takes a port of a bridge without carrier for that of a pod that is starting.
        is_silent = cluster.cni != CALICO and any(fault.startswith("server") for fault in faults)
        pairs = [(n, m) for n in cluster.numbers for m in cluster.numbers]
        return [outcome._replace(text="\n".join([f"seed {seed}, {cluster.cni}:", *faults, outcome.text]))
                for n, m in chance.sample(pairs, _CONNECTIONS)
                for outcome in _compare(chance, cluster, states, report, (n, m), is_silent)]


def _compare(chance, cluster, states, report, pair, is_silent):
    """Yield the outcomes for a connection from a pod of one node to the server on another."""
    n, m = pair
    role, source = chance.choice([("client", f"10.244.{n}.20")] * 3 + [("server", f"10.244.{n}.10")])
    address, port = chance.choice([(f"10.96.0.{m}", 80)] + [(f"10.244.{m}.10", 8080)] * (role == "client"))
    answer = explain(cluster.items, states.get, source, f"{address}:{port}")
    codes = {finding.code for finding in answer.findings}
    loses_large = LARGE_PACKETS_LOST.name in codes
    predicted = True if answer.word == "yes" or (loses_large and answer.word not in ("no", "unknown")) else (
        False if answer.word == "no" else None)
    text = f"{source} to {address}:{port}: {answer.word}. {answer.summary} {answer.details}"
    real = cluster.connects(f"{role}{n}", address, port, LONG if predicted else _BRIEFLY)
    yield Outcome(predicted, real, text)
    if n == m:
        return
    if predicted and real and MTU_TOO_LARGE.name not in codes:
        seconds = 10 * _BRIEFLY if loses_large else LONG
        # The loss can concern either direction.
        arrives = cluster.downloads(f"{role}{n}", m, seconds) and (not loses_large or cluster.downloads(
            f"server{m}", n, seconds))
        yield Outcome(not loses_large, arrives, f"large packets, {text}")
    finding = Predictions(report.summaries).of(f"node{n}", f"node{m}")
    if finding and finding.code != LARGE_PACKETS_LOST.name:
        yield Outcome(False, real, f"the audit says {finding.evidence}. {text}")
    elif role == "server" and not (alarms_of(report) or is_silent or real):
        # The link of a pod that is no endpoint may be down because the pod is starting.
        yield Outcome(True, cluster.connects(f"{role}{n}", address, port), f"the audit has no alarm. {text}")
