# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random changes of all four modules give the same rules through private copies, beside a neighbour, as directly.

``NODENET_COPY_ROUNDS=300`` runs that many rounds.
"""

from __future__ import annotations

import os
import random
import re
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from fuzz.budget import sample_size
from support.drivers import calico
from support.fakes.busy import through_copies
from support.fakes.foreign import load_foreign
from support.fakes.ledger import NAME, Neighbour
from support.harness.agent import Agent
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

ROUNDS_OF_A_SEED = sample_size(4, 10)
SEEDS = range(int(os.environ.get("NODENET_COPY_ROUNDS", sample_size(4, 40))) // ROUNDS_OF_A_SEED)
SERVICES = {name: f"10.96.0.{number}" for number, name in enumerate("abcde", 1)}
#: In each group, the networks overlap or touch each other, so only one list of it is used at a time.
NETWORKS = [[[], ["10.244.0.0/15"], ["10.244.0.0/16", "10.245.0.0/16"], ["10.244.0.0/16"], ["10.245.0.0/17"]],
            [[], ["10.246.0.0/16"], ["10.246.0.0/17", "10.246.128.0/17"]],
            [[], ["fd00:1::/47"], ["fd00:1::/48", "fd00:1:1::/48"]]]


def networks(chance):
    return [network for group in NETWORKS for network in chance.choice(group)]


def random_services(chance):
    names = chance.sample(sorted(SERVICES), chance.randint(1, 4))
    affinity = {"sessionAffinity": "ClientIP", "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 1}}}
    services = [service(name, clusterIP=SERVICES[name], type="NodePort", **chance.choice([{}, affinity]),
                        ports=[{"name": "http", "port": 80, "nodePort": 30000 + ord(name)}]) for name in names]
    slices = [endpoint_slice(*(f"10.244.1.{host}" for host in chance.sample(range(1, 5), chance.randint(0, 3))),
                             name=name, service_name=name) for name in names]
    return {"node_name": "node1", "services": services, "endpoint_slices": slices,
            "nodeport_addresses": chance.choice([["192.0.2.0/24"], ["203.0.113.0/24"]])}


INPUTS = {
    kube_nat_chains: random_services,
    calico_masq: lambda chance: {"pools": [{"cidr": cidr, "masquerade": chance.random() < 0.7}
                                           for cidr in networks(chance)]},
    floating_ip: lambda chance: {"mappings": [
        {"external": f"198.51.100.{host}", "internal": f"10.244.1.{chance.randint(1, 9)}"}
        for host in chance.sample(range(1, 6), chance.randint(0, 3))]},
    service_loop_block: lambda chance: {"cidrs": networks(chance)},
}


def random_rounds(seed):
    """Yield the arguments of a module, and whether a guard rolls it back."""
    chance = random.Random(seed)
    kinds = ["iptables", "nftables"]
    usual = {module: kinds[(seed >> (module is not kube_nat_chains)) % 2] for module in INPUTS}
    for module in [*INPUTS, *chance.choices([*INPUTS, kube_nat_chains], k=ROUNDS_OF_A_SEED - len(INPUTS))]:
        kind = usual[module] if chance.random() < 0.85 else chance.choice(kinds)
        arguments = {"state": "absent"} if chance.random() < 0.1 else INPUTS[module](chance)
        yield ({"module": module, "backend": "nft", "mode" if module is kube_nat_chains else "dataplane": kind,
                **arguments}, chance.random() < 0.2)


def own_content(host):
    """Return rules and sets without those of the neighbour. The order of chains and of elements has no meaning."""
    state = calico.everything(host)
    # Each module's jumps are compared without the other's. kube-proxy's go below Calico's only while that is the first
    # rule of the chain, which depends on the neighbour.
    rules = {(family, other): [line for line in state[family].splitlines()
                               if NAME not in line and not re.match(rf"-A [A-Z]+ .*-j {other}", line)]
             for family in ("ipv4", "ipv6") for other in ("cali-", "KUBE-")}
    blocks = {}
    for table in re.findall(r"table (ip6? (?:calico|kube-proxy))", host.exec("nft", "list", "tables")):
        listing = host.exec("nft", "--stateless", "list", "table", *table.split())
        blocks[table] = sorted(re.sub(r"(?s)\n\t\telements = .*", "", block) if "dynamic" in block else block
                               for block in re.findall(r"(?ms)^\t\w+ \S+ \{$.*?(?=\n\t\}$)", listing))
    return rules, [line for line in state["sets"] if NAME not in line], blocks


def prepared(stack, folder):
    host = stack.enter_context(node())
    host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
    host.ip("route", "add", "default", "via", "192.0.2.1")
    load_foreign(host)
    folder.mkdir()
    agent = Agent(host, folder)
    stack.callback(agent.kill_timer)
    return agent, Neighbour(host, tuple(SERVICES.values()))


def carry_out(agent, arguments, is_rolled_back):
    if is_rolled_back:
        agent.armed(timeout=3600)
    results = [agent.node.module(state_dir=str(agent.folder), guard="run-1" if is_rolled_back else None, **arguments)]
    if is_rolled_back:
        results.append(agent.guard("rolled_back", "run-1"))
    for result in results:
        assert not result.get("failed"), result["msg"]


def compare_rounds(seed, count, tmp_path):
    with ExitStack() as stack:
        quiet, _idle = prepared(stack, tmp_path / "quiet")
        busy, neighbour = prepared(stack, tmp_path / "busy")
        for number, (arguments, is_rolled_back) in enumerate(list(random_rounds(seed))[:count]):
            before = own_content(quiet.node)
            carry_out(quiet, arguments, is_rolled_back)
            with through_copies(), neighbour.running(seed * ROUNDS_OF_A_SEED + number):
                carry_out(busy, arguments, is_rolled_back)
            expected = own_content(quiet.node)
            assert own_content(busy.node) == expected, f"round {number}: {arguments}"
            assert expected == before or not is_rolled_back, f"round {number} is not rolled back: {arguments}"
        assert neighbour.changes >= count


@pytest.mark.slow
def test_each_module_writes_the_same_rules_through_a_copy(tmp_path):
    compare_rounds(1, len(INPUTS), tmp_path)


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.seeded
def test_the_same_rules_through_copies_and_an_exact_ledger(seed, tmp_path):
    compare_rounds(seed, ROUNDS_OF_A_SEED, tmp_path)
