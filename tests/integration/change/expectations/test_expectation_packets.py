# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""For random networks, firewalls and edits, a review says of each expectation what real packets do before and after.

``FUZZ_EXAMPLES=1000 pytest THIS_FILE`` runs thirty rounds.
"""

from __future__ import annotations

import random
from collections import Counter
from contextlib import ExitStack
from typing import NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, kube_nat_chains
from fuzz.budget import sample_size
from support.drivers.role import DrivenFleet
from support.generators.path_site import Site
from support.networks.path_network import KINDS, PathNetwork
from support.packets.path_oracle import Expected

pytestmark = [pytest.mark.slow, pytest.mark.seeded]
ROUNDS = range(sample_size(1, 0), sample_size(3, 30))


class Round(NamedTuple):
    setting: str
    is_refused: bool
    #: By the name of each entry: its state in the review, the right states, and its packets.
    said: dict
    right: dict
    details: dict


def write_rules(fleet, site, mode):
    proxy = {"mode": mode, "cluster": str(fleet.folder / "cluster.json"), "remote_src": True, **site.proxy_options()}
    for name, host in fleet.nodes.items():
        for module, options in ((kube_nat_chains, proxy), (calico_masq, {"dataplane": mode, "pools": site.pools()}),
                                (floating_ip, {"dataplane": mode, "mappings": site.mappings(name)})):
            result = host.module(module=module, node_name=name, state_dir=str(fleet.state_dir(name)),
                                 families=["ipv4", "ipv6"], **options)
            assert not result.get("failed"), result["msg"]


def review(fleet, site, mode, entries):
    """Return whether the role refuses the run, and the state of each entry."""
    fleet.set_variables(
        node_expect=entries, node_cluster="cluster.json", node_name="{{ inventory_hostname }}", node_calico_nat=True,
        node_families=["ipv4", "ipv6"], node_prerequisites=False, node_persistence=False, kube_nat_mode=mode,
        calico_nat_dataplane=mode, calico_nat_host_ips=False, calico_nat_masq_pools=site.pools(),
        mappings={name: site.mappings(name) for name in fleet.nodes}, nodenet_dir="reports",
        calico_nat_floating_ip_mappings="{{ mappings[inventory_hostname] }}",
        **{f"kube_nat_{option}": value for option, value in site.proxy_options().items()})
    run = fleet.role("node", "--check")
    assert (fleet.folder / "reports/review.json").exists(), run.text[-6000:]
    plan = fleet.read("reports/review.json")
    assert not plan["failed"], run.text[-6000:]
    return run.code != 0, {entry["name"].removeprefix("expect:"): entry["state"] for entry in plan["expectations"]}


def packets(network, drawn, side):
    return network.send({probe: count for one in drawn.values() for probe, count in one.tries(side).items()})


def describe(expected, before, after):
    return "\n    ".join(map(str, [expected.entry, *expected.services, *(
        f"{tuple(probe)}: {before[probe]} -> {after[probe]}" for probe in expected.tries(0))]))


def play(folders, number):
    chance, mode = random.Random(number), ("iptables", "nftables")[number % 2]
    old = Site.draw(chance)
    # In some rounds only pods fail, which must not stop the run.
    new = old.with_failing_pods() if number % 5 == 2 else old.edited(chance)
    with ExitStack() as stack:
        network = PathNetwork(stack, KINDS[number % len(KINDS)], chance)
        drawn = {f"e{index}": Expected(chance, network, (old, new)) for index in range(40)}
        fleet = DrivenFleet(folders.mktemp(f"round{number}-"), network.nodes)
        fleet.write("cluster.json", old.export(network))
        write_rules(fleet, old, mode)
        before = packets(network, drawn, 0)
        fleet.write("cluster.json", new.export(network))
        with network.listening():
            is_refused, said = review(fleet, new, mode, [{**one.entry, "name": name} for name, one in drawn.items()])
        write_rules(fleet, new, mode)
        after = packets(network, drawn, 1)
    return Round(f"round {number}: {mode}, {network}\nbefore: {old}\nafter: {new}\nreview: {fleet.folder}/reports",
                 is_refused, said, {name: one.states(before, after) for name, one in drawn.items()},
                 {name: describe(one, before, after) for name, one in drawn.items()})


def check(played):
    wrong = [f"{name} is {' or '.join(sorted(right))}, but the review says {played.said[name]}: {played.details[name]}"
             for name, right in played.right.items() if played.said[name] not in {*right, "unknown"}]
    if played.is_refused != ("broken" in played.said.values() or {"broken"} in played.right.values()):
        wrong.append(f"the run is wrongly {'refused' if played.is_refused else 'allowed'}")
    if wrong:
        pytest.fail("\n".join([played.setting, *wrong]), pytrace=False)
    return played


def test_the_review_says_what_packets_do(tmp_path_factory):
    rounds = [check(play(tmp_path_factory, number)) for number in ROUNDS]
    # The sample has each state, and few are unknown.
    counts = Counter(" or ".join(sorted(right)) for played in rounds for right in played.right.values())
    certain = [counts[state] for state in ("met", "broken", "unmet")]
    assert min(certain) >= len(rounds) and sum(certain) >= 0.9 * counts.total(), counts
    assert {{"broken"} in played.right.values() for played in rounds} == {True, False}
    unknown = [f"round {number}, {name}: {played.details[name]}" for number, played in zip(ROUNDS, rounds, strict=True)
               for name, state in played.said.items() if state == "unknown"]
    assert len(unknown) <= 0.05 * counts.total(), "\n".join(unknown)
