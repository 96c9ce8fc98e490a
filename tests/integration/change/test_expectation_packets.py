# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""For random variables and expectations, the answer of a review equals that of real packets.

A trace ends at its node. So only node1 has rules, and all other hosts have routes to the pods.
"""

from __future__ import annotations

import json
import random
import subprocess
import sys
from collections import Counter
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import Grade
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.decision import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.gate import Gate
from fuzz.budget import sample_size
from support.fleet import TOP
from support.planning import ForkedModules
from support.random_windows import FLOATING_IPS, SERVICES, Inventory
from support.window_network import CLIENT, DISTANT, FAR, NEIGHBOUR, NODES, PODS, WindowNetwork, version_of

PACKETS = TOP / "playbooks/molecule/containers/files/packets.py"
SERVERS = [f"{addresses[version]} {port}" for version in (4, 6) for port in (80, 8080)
           for addresses in (FAR, DISTANT, NEIGHBOUR, *(addresses for _node, addresses in PODS.values()))]
OWN_PODS = {pod: addresses for pod, (name, addresses) in PODS.items() if name == "node1"}
FIREWALLS = ["", "", "udp dport 8080 drop", f"ip6 saddr {CLIENT[6]} reject", f"ip saddr {FAR[4]} tcp sport 80 drop"]


def start_network(stack):
    network = WindowNetwork(stack, listens=False)
    for name in ("outside", "neighbour", *PODS):
        host = network.hosts[name]
        server = stack.enter_context(subprocess.Popen(["ip", "netns", "exec", host.name, sys.executable, PACKETS,
                                                       "stand-in", "80"]))
        stack.callback(server.kill)
        host.exec("timeout", "60", "sh", "-c", "until ss -Hltn | grep -q :8080; do sleep 0.1; done")
    network.route({address: name for name, addresses in PODS.values() for address in addresses.values()})
    network.route(dict.fromkeys([*FLOATING_IPS, *Inventory().routes()], "node1"))
    return network


def options_of(inventory, kind):
    """Return the options of node1, where each port of a Service also takes UDP."""
    options = inventory.options("node1")
    proxy = options["kube_nat_chains"]
    for part in (*(item["spec"] for item in proxy["services"]), *proxy["endpoint_slices"]):
        part["ports"].append({**part["ports"][0], "name": "udp", "protocol": "UDP"})
    return {name: {**values, "state_dir": "/nonexistent", "mode" if values is proxy else "dataplane": kind}
            for name, values in options.items()}


def draw(chance, inventory):
    """Return an entry, and the host, source and destination of each of its connections."""
    version, protocol = chance.choice([4, 6]), chance.choice(["tcp", "udp"])
    stranger = chance.choice([CLIENT, DISTANT])[version]
    source, clients = chance.choice([
        ("pods", [(pod, addresses[version]) for pod, addresses in OWN_PODS.items()]),
        ("nodes", [("node1", NODES["node1"][version])]), (stranger, [("outside", stranger)])])
    entry = {"from": source, "via": "node1", "family": f"ipv{version}"}
    item = inventory.objects(chance.choice(SERVICES))[0]
    if chance.random() < 0.6:
        entry["to"] = f"default/{item['metadata']['name']}:{item['spec']['ports'][0]['port']}/{protocol}"
        entry["frontend"], targets = chance.choice(frontends(item, version)[source == stranger:])
    else:
        hosts = FLOATING_IPS if source == stranger else [*FAR.values(), *NEIGHBOUR.values(), *DISTANT.values()]
        address = chance.choice([address for address in hosts if version_of(address) == version])
        entry["to"], targets = f"[{address}]:80/{protocol}", [(address, 80)]
    demands = [{}, {"works": False}]
    if source == stranger:
        demands.append({"reaches": chance.choice(list(OWN_PODS.values()))[version]})
    if source == stranger or (source == "pods" and "frontend" not in entry):
        demands += [{"masqueraded": True}, {"masqueraded": False}]
    return entry | chance.choice(demands), [(*client, f"{protocol} {address} {port}") for client in clients
                                            for address, port in targets if version_of(address) == version]


def frontends(item, version):
    spec, port = item["spec"], item["spec"]["ports"][0]
    ingress = item.get("status", {}).get("loadBalancer", {}).get("ingress", ())
    has_node_port = "nodePort" in port and f"IPv{version}" in spec["ipFamilies"]
    return [("cluster_ip", [(address, port["port"]) for address in spec["clusterIPs"]]),
            ("node_port", [(NODES["node1"][version], port["nodePort"])] if has_node_port else []),
            ("load_balancer", [(entry["ip"], port["port"]) for entry in ingress if entry["ipMode"] == "VIP"])]


def really_met(network, drawn, predicted):
    """Return whether each entry holds. A prediction only gives a reply more time on a slow machine."""
    network.hosts["node1"].exec("conntrack", "--flush")
    checks = []
    for name, (entry, connections) in drawn.items():
        works = entry.get("works", True)
        expected = {"replies_from": [server for server in SERVERS if server.startswith(entry.get("reaches", ""))],
                    "some_servers": True} if works else {"no_reply_from": SERVERS}
        checks += [{**entry, **expected, "name": name, "from": f"/{network.hosts[host].name}", "source": source,
                    "to": to, "timeout": 10 if predicted[name] == works else 1} for host, source, to in connections]
    results = json.loads(subprocess.check_output([sys.executable, PACKETS, "results"], text=True,
                                                 input=json.dumps(checks)))
    failed = {check["name"] for check, (is_ok, _text) in zip(checks, results, strict=True) if not is_ok}
    return {name: bool(connections) and name not in failed for name, (_entry, connections) in drawn.items()}


@pytest.mark.slow
@pytest.mark.seeded
@pytest.mark.parametrize("kind", ["iptables", "nftables"])
@pytest.mark.parametrize("seed", range(sample_size(1, 8)))
def test_the_review_says_what_packets_do(kind, seed):
    chance, inventory, answers = random.Random(f"{kind} {seed}"), Inventory(), Counter()
    with ExitStack() as stack:
        network = start_network(stack)
        host = network.hosts["node1"]
        for _round in range(3):
            edits = [inventory.edit(chance) for _edit in range(5)]
            host.exec("nft", "-f", "-", text="add table inet site\ndelete table inet site\ntable inet site { chain f "
                      f"{{ type filter hook forward priority 10; {chance.choice(FIREWALLS)}\n}}\n}}\n")
            drawn = {f"e{number}": draw(chance, inventory) for number in range(50)}
            modules = ForkedModules(host, options_of(inventory, kind),
                                    [{**entry, "name": name} for name, (entry, _connections) in drawn.items()])
            checked = modules.results(check=True)
            results = NodePlan(checked, modules.outlook(checked)).evidence(Gate()).expectations
            grades = {name: {result.grade for result in results if result.subject == f"expect:{name}"} - {None}
                      for name in drawn}
            predicted = {name: own == {Grade.MET} for name, own in grades.items()}
            modules.results(check=False)
            real = really_met(network, drawn, predicted)
            wrong = [(drawn[name][0], [result[2:6] for result in results if result.subject == f"expect:{name}"])
                     for name in drawn if predicted[name] != real[name] or Grade.UNKNOWN in grades[name]]
            assert not wrong, f"{edits}: {wrong}"
            answers.update(real.values())
    assert min(answers[True], answers[False]) > 20
