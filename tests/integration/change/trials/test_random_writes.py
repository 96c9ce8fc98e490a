# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random writes with ``node_probe_expectations``. The packets of the test decide which ones must be undone."""

from __future__ import annotations

import random
import re
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from ipaddress import ip_network
from itertools import product

import pytest
from fuzz.budget import sample_size
from support.harness.waiting import wait_until
from support.networks.driven_site import DrivenSite, has_tried
from support.networks.path_network import FAR, INTERNAL, NUMBERS, POD, VERSIONS
from support.networks.tried_followers import follow, publish, replace_pods
from support.networks.tried_site import (
    CLUSTER_IP,
    DEAD,
    NODE_PORT,
    SPARE,
    routed_pod,
    target,
    written_batches,
)
from support.packets.servers import working

pytestmark = [pytest.mark.slow, pytest.mark.seeded]

PODS, NODES = ([f"{kind}{number}" for number in NUMBERS] for kind in ("pod", "node"))
EXPECT = [{"from": "pods", "to": "shop/web", "frontend": "cluster_ip"}, {"from": "outside", "to": "shop/web"},
          {"from": "nodes", "to": "shop/db"}, {"from": "shop/pod1", "to": "shop/inner"},
          *({"from": "pods", "to": target(address, 5432)} for address in FAR.values())]
#: The same, without any code of the collection.
CONNECTIONS = {connection for version in VERSIONS for connection in (
    *product(PODS, [CLUSTER_IP[version].format(10)], [8080]),
    *(("router", INTERNAL[version].format(number), NODE_PORT) for number in NUMBERS),
    *product(NODES, [CLUSTER_IP[version].format(11)], [5432]), ("pod1", CLUSTER_IP[version].format(12), 8082),
    *product(PODS, [FAR[version]], [5432]))}


def edit(site, chance, module):
    """Edit the input of a module. Nothing here knows whether that does harm."""
    version, options = chance.choice(VERSIONS), site.options[module]
    address = chance.choice([FAR, SPARE, DEAD])[version]
    if module == "calico_masq":
        options["pools"].append({"cidr": str(ip_network(address)), "masquerade": False})
    elif module == "floating_ip":
        options["mappings"].append({"external": address, "internal": POD[version].format(1)})
    elif module == "service_loop_block":
        options["cidrs"].append(str(ip_network(address)))
    elif chance.random() < 0.25:
        options["masquerade_all"] = True
    else:
        name, endpoint = chance.choice([("db", SPARE[version]), ("db", DEAD[version]),
                                        *(("web", POD[version].format(number)) for number in (1, 3))])
        site.services[name].endpoints = sorted({*site.services[name].endpoints} ^ {endpoint})


def with_ending_sources(stack, site):
    """Give two nodes one more pod, which is tried first. Return the variables that end it during their write."""
    for number in (1, 2):
        stack.enter_context(routed_pod(site.hosts[f"node{number}"], f"10.244.{number}.99"))
    return {"nodenet_probes": [{"name": "end a pod", "command": ["sh", "-c", "ip link del cali99x || true"]}]}


@contextmanager
def connection_limit(host, port):
    """Refuse the sixth connection of a client within 30 seconds, as ``ufw limit`` does."""
    new = ("INPUT", "-p", "tcp", "--dport", str(port), "--syn", "-m", "recent")
    rules = [(*new, "--set"), (*new, "--update", "--seconds", "30", "--hitcount", "6", "-j", "REJECT")]
    for rule, family in product(rules, ("ipv4", "ipv6")):
        host.iptables("-A", *rule, family=family)
    yield
    for rule, family in product(rules, ("ipv4", "ipv6")):
        host.iptables("-D", *rule, family=family)


@pytest.mark.parametrize("seed", range(sample_size(1, 30)))
def test_each_harmful_write_is_undone_and_no_harmless_one(tmp_path, seed):
    chance = random.Random(seed)
    way, kind, forks = map(chance.choice, (["role", "reviews", "apply"], ["routed", "bridge"], [1, 2, 5]))
    sizes = chance.choice([None, None, [1, 2], [3]])
    unchanged, without_pods = chance.sample(NODES, chance.choice([0, 0, 1, 2])), chance.choice(["", "node3"])
    with ExitStack() as stack:
        site, connections = DrivenSite(stack, tmp_path, kind, with_calico=True), set(CONNECTIONS)
        if without_pods:
            site.remove_pod(3)
            connections -= {connection for connection in connections if connection[0] == "pod3"}
        assert working(site.hosts, connections) == connections
        before, of_hosts = site.fleet.saves(), site.keep_input_of(unchanged)
        for module in chance.sample(list(site.options), 2):
            edit(site, chance, module)
        with ExitStack() as events:
            variables = {"nodenet_serial": sizes} if sizes else {}
            if kind == "routed" and chance.random() < 0.5:
                variables.update(with_ending_sources(events, site))
            if chance.random() < 0.5:
                events.enter_context(connection_limit(site.hosts["pod2"], 8082))
            site.set(EXPECT, of_hosts, node_refuse=[], **variables)
            run = site.run(way, f"--forks={forks}", play={"serial": [1, "100%"]} if way == "reviews" else {})
        assert working(site.hosts, connections) == connections and not site.has_guards(), run.text

        written = site.fleet.saves()
        site.write_unprotected(without=unchanged)
        broken = connections - working(site.hosts, connections)
        changing = {name for name, rules in site.fleet.saves().items() if rules != before[name]}
        kept, batches = sorted(name for name in NODES if written[name] != before[name]), written_batches(run)
        if not sizes and batches:
            assert len(batches[0]) == 1 and max(map(len, batches)) <= forks, run.text
            # Serial has chosen the first node. Otherwise one that changes only what it stores is no canary.
            assert way == "reviews" or not changing or batches[0][0] in changing, run.text
        if not broken:
            assert re.search(r"6 expectations: \d work", run.ok().flat) or not changing, run.text
            assert site.fleet.saves() == written
        elif "BREAK" in run.failed().text:
            assert "rolled back" not in run.flat and not kept
        else:
            assert re.search(r"rolled back node.* (It works|They work) again.* broken by this run", run.flat), run.text
            assert any(f"{target(*connection[1:])} worked before" in run.flat for connection in broken)
            assert not kept or "back, too: ansible-playbook" in run.flat
        if batches:
            outcomes = site.fleet.read("reports/result.json")["hosts"]
            assert [name for name in sorted(changing) if outcomes[name]["result"] == "changed"] == kept, run.text
        print(way, kind, forks, batches, "refused" if "BREAK" in run.text else "undone" if broken else "confirmed")


def write_harmlessly(site, number, expect):
    site.options["kube_nat_chains"]["masquerade_bit"] = 10 + number % 2
    site.set(expect)
    run = site.run(("role", "apply")[number % 2], "--limit", "node1,node2").ok()
    assert run.changed() and has_tried(run), run.text


@pytest.mark.timeout(1800)
def test_lost_packets_undo_no_write(tmp_path):
    with ExitStack() as stack:
        site = DrivenSite(stack, tmp_path)
        site.servers.start(site.hosts["router"], FAR[4], 53, socket.SOCK_DGRAM)
        for name in ("router", *NODES):
            site.hosts[name].exec("nft", "table netdev loss { chain in { type filter hook ingress device "
                                  f"{'lan0' if name == 'router' else 'eth0'} priority 0; "
                                  "numgen random mod 50 0 drop; }; }")
        for number in range(sample_size(1, 10)):
            write_harmlessly(site, number, [*EXPECT, {"from": "pods", "to": f"{FAR[4]}:53/udp"}])


@pytest.mark.timeout(1800)
def test_pods_that_a_follower_replaces_undo_no_write(tmp_path):
    with ExitStack() as stack:
        site, ended = DrivenSite(stack, tmp_path), threading.Event()
        apis = [follow(stack, site, name)[0] for name in NODES[:2]]
        rollout = stack.enter_context(ThreadPoolExecutor(1)).submit(replace_pods, site, apis, ended)
        stack.callback(ended.set)
        for number in range(sample_size(1, 10)):
            write_harmlessly(site, number, EXPECT[:2])
        assert not rollout.done(), rollout.exception()


#: The conditions of the endpoints after each event, and whether they have ended.
EVENTS = {"nothing": ({"ready": True}, False), "unready": ({"ready": False}, False), "deleted": (None, True),
          "terminating": ({"ready": False, "serving": False, "terminating": True}, True)}


@pytest.mark.parametrize("seed", range(sample_size(1, 30)))
def test_only_a_running_follower_excuses_a_failure_and_only_for_pods_that_have_ended(tmp_path, seed):
    chance = random.Random(seed)
    way, event, stops = map(chance.choice, (["role", "apply"], list(EVENTS), [False, False, True]))
    (conditions, has_ended), began, done = EVENTS[event], tmp_path / "began", tmp_path / "done"
    with ExitStack() as stack:
        site = DrivenSite(stack, tmp_path)
        api, running = follow(stack, site, "node1")
        site.options["kube_nat_chains"]["masquerade_bit"] = 10
        site.set([{"from": "pods", "to": "shop/inner"}], nodenet_probes=[{"name": "wait", "retries": 0, "command": [
            "timeout", "90", "sh", "-c", f"touch {began}; until [ -e {done} ]; do sleep 0.1; done"]}])
        play = stack.enter_context(ThreadPoolExecutor(1)).submit(site.run, way, "--limit", "node1")
        wait_until(lambda: began.exists() or play.done(), "the write has begun", 180)
        if event != "nothing":
            publish(site, api, running, conditions)
        if stops:
            running.process.kill()
            running.process.wait()
        done.touch()
        if event == "nothing" or (has_ended and not stops):
            play.result().ok()
            saved = (tmp_path / "reports/result.md").read_text()
            assert ("1 works" if event == "nothing" else "its pods have ended") in saved
        else:
            play.result().failed("rolled back node1", "worked before the write")
        assert not site.has_guards()
