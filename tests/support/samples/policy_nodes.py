# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules of a recorded Calico node, with any number of further pods, policies and services."""

from __future__ import annotations

from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.felix.address_names import address_names
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, CurrentSet, Table
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.node_rules import read_node_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import KnownAddresses, RulesChange

RECORDINGS = Path(__file__).parents[2] / "conformance/felix/cluster"
#: Table, chain and new rules of a change for each of Calico's modules, and of one for kube-proxy.
CHANGES = {
    "masquerading": ("nat", "cali-nat-outgoing", []),
    "floating IP": ("nat", "cali-fip-dnat", []),
    "blocked range": ("filter", "cali-cidr-block", ["-d 10.96.0.0/12 -j DROP"]),
    "endpoint": ("nat", "KUBE-SEP-0-0", ["-s 10.244.9.9/32 -j KUBE-MARK-MASQ",
                                         "-p tcp -j DNAT --to-destination 10.244.9.9:8000"]),
}


def changed_node(change, pods=0, policies=0, services=1):
    """Return the rules before and after one of ``CHANGES``. Each pod has two ingress and two egress policies."""
    recorded = read_node_rules(SavedState(str(RECORDINGS / "floating-ip/node1")), IPV4, ["192.0.2.11", "10.244.1.0"])
    chains = {name: {chain: list(rules) for chain, rules in table.chains.items()}
              for name, table in recorded.tables.items()}
    sets = {}
    for number in range(policies):
        _add_policy(chains["filter"], sets, number)
    for number in range(pods):
        _add_pod(chains["filter"], number, [number % policies, (7 * number + 3) % policies])
    for number in range(services):
        _add_service(chains["nat"], number)
    tables = {name: Table(chains[name], table.policies) for name, table in recorded.tables.items()}
    before = recorded.with_tables(tables, lambda name: sets.get(name) or recorded.find_set(name))
    table, chain, rules = CHANGES[change]
    after = before.with_tables({**tables, table: Table({**chains[table], chain: rules}, tables[table].policies)})
    return RulesChange(before, after, (), KnownAddresses(names=address_names(before, after)))


def _address(number):
    return f"10.244.{2 + number // 250}.{1 + number % 250}"


def _add_policy(chains, sets, number):
    """Add a policy that selects peers by label, by network and by a named port."""
    peers = [_address((37 * number + 11 * member) % 1000) for member in range(5)]
    sets[f"cali40s:{number}"] = CurrentSet("hash:net", "inet", 1048576, frozenset(peers))
    sets[f"cali40n:{number}"] = CurrentSet("hash:ip,port", "inet", 1048576, frozenset(
        f"{peer},tcp:{9000 + index % 2}" for index, peer in enumerate(peers)))
    port = f"-m multiport --dports {8000 + number % 25}"
    allow = ["-j MARK --set-xmark 0x10000/0x10000", "-m mark --mark 0x10000/0x10000 -j RETURN"]
    for direction, matches in (
            ("pi", [f"-p tcp -m set --match-set cali40s:{number} src {port}", f"-s 172.16.{number % 250}.0/24"]),
            ("po", [f"-p tcp -m set --match-set cali40s:{number} dst {port}", "-p udp -m multiport --dports 53",
                    f"-p tcp -m set --match-set cali40n:{number} dst,dst",
                    f"-d 198.18.{number % 250}.0/24 -p tcp -m multiport --dports 443"])):
        chains[f"cali-{direction}-{number}"] = [rule for match in matches for rule in (f"{match} {allow[0]}", allow[1])]


def _add_pod(chains, number, policies):
    interface = f"cali{number * 2654435761 % 16 ** 11:011x}"
    for dispatch, option, prefix, direction in (("from", "-i", "fw", "po"), ("to", "-o", "tw", "pi")):
        chains[f"cali-{dispatch}-wl-dispatch"].insert(0, f"{option} {interface} -g cali-{prefix}-{interface}")
        chains[f"cali-{prefix}-{interface}"] = [
            "-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "-m conntrack --ctstate INVALID -j DROP",
            "-j MARK --set-xmark 0x0/0x30000",
            *(rule for policy in policies for rule in (f"-m mark --mark 0x0/0x20000 -j cali-{direction}-{policy}",
                                                       "-m mark --mark 0x10000/0x10000 -j RETURN")),
            "-m mark --mark 0x0/0x20000 -j DROP"]


def _add_service(chains, number):
    frontend = f"-d 10.97.{number // 250}.{1 + number % 250}/32 -p tcp -m tcp --dport 80"
    chains["KUBE-SERVICES"].insert(0, f"{frontend} -j KUBE-SVC-{number}")
    chains[f"KUBE-SVC-{number}"] = [f"! -s 10.244.0.0/16 {frontend} -j KUBE-MARK-MASQ",
                                    f"-m statistic --mode random --probability 0.5 -j KUBE-SEP-{number}-0",
                                    f"-j KUBE-SEP-{number}-1"]
    for index in (0, 1):
        address = _address(2 * number + index)
        chains[f"KUBE-SEP-{number}-{index}"] = [f"-s {address}/32 -j KUBE-MARK-MASQ",
                                                f"-p tcp -j DNAT --to-destination {address}:{8000 + number % 25}"]
