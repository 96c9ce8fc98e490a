# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random histories of a node whose CNI masquerades. Real packets decide whether each entry has its effect.

A round draws the CNI, the backend, a firewall and the entries. It starts kube-proxy, the CNI, a pod and the collection
in any order, and continues with restarts, new pods, flushes, healing, edits and runs. A failure prints these steps.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from fuzz.budget import sample_size
from support.drivers.calico import foreign_parts, rules
from support.harness.agent import Agent
from support.harness.node import Result
from support.networks.cni_node import (
    ADDRESSES,
    FIRST_NUMBER,
    FIRST_POD,
    HOST_PORT,
    NODE_PORT,
    CniNode,
    Delivery,
    Request,
)
from support.networks.cnis import CNIS

pytestmark = [pytest.mark.seeded, pytest.mark.slow, pytest.mark.ci]

_STEPS = 6
_PORTS = range(40000, 40500)
#: Other rules choose a port at random, which can be in the range.
_PORT_SAMPLES = 4
#: Seconds without any packet after which the missing ones count as lost. A busy machine may need the longer times.
_PATIENCE = (0.05, 0.5, 3)

#: Kind, name and family, as in the result ``entry_effects``.
Entry = tuple[str, str, str]


@dataclass(frozen=True)
class Inventory:
    """What the operator asks for."""

    pool_families: tuple[str, ...]
    has_nat_address: bool
    has_port_range: bool
    excludes_nodes: bool
    floating_families: tuple[str, ...]
    #: Each range with its family.
    blocked: tuple[tuple[str, str], ...]
    action: str
    insert_mode: str

    @classmethod
    def draw(cls, chance: random.Random) -> Inventory:
        def families() -> tuple[str, ...]:
            return chance.choice([("ipv4", "ipv6")] * 3 + [("ipv4",), ("ipv6",)])

        ranges = [(cidr, family) for family, own in ADDRESSES.items() for cidr in own.unused]
        return cls(families(), chance.random() < 0.75, chance.random() < 0.5, chance.random() < 0.2, families(),
                   tuple(chance.sample(ranges, chance.randint(1, len(ranges)))), chance.choice(["drop", "reject"]),
                   "append" if chance.random() < 0.2 else "insert")

    def tasks(self) -> dict[ModuleType, dict[str, Any]]:
        """Return the arguments of each module."""
        return {
            calico_masq: {
                "pools": [{"cidr": ADDRESSES[family].pool, "masquerade": True} for family in self.pool_families],
                "nat_outgoing_address": ADDRESSES["ipv4"].nat if self.has_nat_address else "",
                "nat_port_range": f"{_PORTS[0]}:{_PORTS[-1]}" if self.has_port_range else "",
                "exclusions": "pools_and_hosts" if self.excludes_nodes else "pools",
                "hosts": [address for own in ADDRESSES.values() for address in own.ranges.nodes]},
            floating_ip: {"mappings": [
                {"external": ADDRESSES[family].floating_ip, "internal": ADDRESSES[family].ranges.address(FIRST_NUMBER)}
                for family in self.floating_families]},
            service_loop_block: {"cidrs": [cidr for cidr, _family in self.blocked], "action": self.action}}


@dataclass(frozen=True)
class Wish:
    """A request, and what must happen to it for an entry to be in effect."""

    #: None if kube-proxy or portmap wants it.
    entry: Entry | None
    request: Request
    #: None if nobody may receive the request.
    receiver: str | None
    #: Empty for any.
    source: str = ""
    ports: range = range(65536)
    #: Whether the rules of the collection can achieve it in some place that they may take.
    is_attainable: bool = True

    def is_met(self, delivery: Delivery | None) -> bool:
        if self.receiver is None or delivery is None:
            return self.receiver is None and delivery is None
        return (delivery.is_answered and delivery.receiver == self.receiver and self.source in ("", delivery.source)
                and delivery.source_port in self.ports)


@dataclass
class Round:
    """One history. Its expectations come from the inventory, the other programs' steps and packets."""

    site: CniNode
    agent: Agent
    chance: random.Random
    inventory: Inventory
    has_firewall: bool
    #: Whether the table nat has the rules of these programs.
    has_services: bool = False
    has_host_port: bool = False
    #: Whether the node has all rules of the inventory, in whichever place.
    is_written: bool = False
    next_pod: int = FIRST_NUMBER + 1

    def play(self) -> None:
        self._load_firewall()
        starts: list[Callable[[], None]] = [self.start_kube_proxy, self.start_cni, self.start_first_pod, self.run]
        self.chance.shuffle(starts)
        events: list[Callable[[], None]] = [
            self.start_cni, self.start_cni, self.start_kube_proxy, self.add_pod, self.add_pod, self.remove_pod,
            self.start_first_pod, self.flush, self.flush, self.heal, self.heal, self.heal, self.edit, self.run]
        for step in (*starts, *self.chance.choices(events, k=_STEPS), self.run):
            print("step:", step.__name__)
            step()

    # --- other programs ---

    def start_cni(self) -> None:
        self.site.cni.start()

    def start_kube_proxy(self) -> None:
        # kube-proxy leaves the jumps that exist in their places.
        if not self.has_services:
            self.site.write_services()
        self.has_services = True

    def start_first_pod(self) -> None:
        if FIRST_POD in self.site.cni.pods:
            self.site.cni.recreate_pod(FIRST_POD)
        else:
            self.site.add_pod(FIRST_POD, FIRST_NUMBER)
            self.add_pod()
        self.has_host_port = True

    def add_pod(self) -> None:
        self.site.add_pod(f"pod{self.next_pod}", self.next_pod)
        self.next_pod += 1

    def remove_pod(self) -> None:
        self.add_pod()
        self.site.cni.remove_pod(self.chance.choice([name for name in self.site.cni.pods if name != FIRST_POD]))

    def flush(self) -> None:
        """Reload the firewall. Some programs then write their rules again before the collection does."""
        table = self.chance.choice(["all", "all", "nat", "filter"])
        self.site.flush(table)
        self.is_written = False
        if table != "nat":
            self._load_firewall()
        if table != "filter":
            self.has_services = self.has_host_port = False
        starts: list[Callable[[], None]] = [self.start_kube_proxy, self.start_cni, self.start_first_pod]
        for step in self.chance.sample(starts, self.chance.randint(0, len(starts))):
            print(f"  after the flush of {table}:", step.__name__)
            step()

    def _load_firewall(self) -> None:
        """Forward only what pods send, and what goes to a port of the node. The CNI may accept more."""
        if not self.has_firewall:
            return
        for family, own in ADDRESSES.items():
            self.site.node.load(family, "\n".join([
                "*filter", ":FORWARD DROP [0:0]", "-A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
                f"-A FORWARD -m conntrack --ctorigdst {own.node} -j ACCEPT",
                f"-A FORWARD -s {own.pool} -m conntrack --ctstate DNAT -j ACCEPT",
                *(f"-A FORWARD -s {own.pool} -d {address} -j ACCEPT" for address in (own.outside, own.other_node)),
                # The neighbour discovery between pods passes this chain, too.
                *(["-A FORWARD -p ipv6-icmp -j ACCEPT"] if family == "ipv6" else []),
                "COMMIT", ""]))

    # --- the collection ---

    def edit(self) -> None:
        self.inventory, self.is_written = Inventory.draw(self.chance), False
        print(" ", self.inventory)
        self.run()

    def run(self) -> None:
        foreign, wishes = self._foreign_rules(), self._wishes()
        met_before = self._met(wishes, _PATIENCE[0])
        with_review = self.chance.random() < 0.3
        first = [self._write(module, arguments, with_review) for module, arguments in self.inventory.tasks().items()]
        written = self.site.node.saves()
        second = [self._module(module, arguments) for module, arguments in self.inventory.tasks().items()]
        assert [result["diff"] for result in second if result["changed"]] == [], "the second run has changed something"
        assert self.site.node.saves() == written
        assert self._foreign_rules() == foreign
        assert _states(first) == _states(second)
        for result in second:
            for (_kind, name, _family), state in _states([result]).items():
                assert state != "without_effect" or any(name in warning for warning in result["warnings"]), result
        if FIRST_POD in self.site.cni.pods:
            met = self._check_packets(wishes, _states(second))
            if self.is_written and met == met_before:
                assert [result["diff"] for result in first if result["changed"]] == [], "drift without any effect"
        self.is_written = True

    def heal(self) -> None:
        foreign = self._foreign_rules()
        self.agent.ok("heal")
        healed = self.site.node.saves()
        self._check_packets(self._wishes(), None)
        assert self._foreign_rules() == foreign
        self.agent.ok("heal")
        assert self.site.node.saves() == healed, "the second healing has changed something"
        self.is_written = True

    def _foreign_rules(self) -> dict[str, list[str]]:
        return {family: [line for line in lines if line.startswith("-A")]
                for family, lines in foreign_parts(self.site.node).items()}

    def _write(self, module: ModuleType, arguments: dict[str, Any], with_review: bool) -> Result:
        reviewed = self._module(module, arguments, check=True) if with_review else None
        result = self._module(module, arguments)
        if reviewed:
            assert (reviewed["changed"], _states([reviewed])) == (result["changed"], _states([result]))
        return result

    def _module(self, module: ModuleType, arguments: dict[str, Any], check: bool = False) -> Result:
        node = self.site.node
        result = node.module(check, module, **arguments, **self.agent.options, backend=node.backend,
                             insert_mode=self.inventory.insert_mode)
        assert not result.get("failed"), result["msg"]
        return result

    # --- what packets must do ---

    def _check_packets(self, wishes: list[Wish], states: dict[Entry, str] | None) -> list[bool]:
        """Check that all attainable wishes are met, and that these states are true. Return which wishes are met."""
        for seconds in _PATIENCE:
            met = self._met(wishes, seconds)
            unmet = [wish for wish, is_met in zip(wishes, met, strict=True) if not is_met]
            failing = {wish.entry for wish in unmet}
            seen = {wish.entry: "without_effect" if wish.entry in failing else "in_effect"
                    for wish in wishes if wish.entry}
            missed = [wish for wish in unmet if wish.is_attainable]
            if not missed and states in (None, seen):
                break
        assert not missed, list(zip(missed, self.site.send([wish.request for wish in missed]), strict=True))
        assert states in (None, seen), (set(seen.items()) ^ set((states or {}).items()), unmet)
        return met

    def _met(self, wishes: list[Wish], seconds: float) -> list[bool]:
        samples = [_PORT_SAMPLES if wish.ports == _PORTS else 1 for wish in wishes]
        requests = [wish.request for wish, count in zip(wishes, samples, strict=True) for _sample in range(count)]
        deliveries = iter(self.site.send(requests, seconds))
        return [all(map(wish.is_met, list(islice(deliveries, count))))
                for wish, count in zip(wishes, samples, strict=True)]

    def _wishes(self) -> list[Wish]:
        """Return what the inventory and the other programs want. Without pods, nothing can be tried."""
        if FIRST_POD not in self.site.cni.pods:
            return []
        inventory = self.inventory
        wishes = [wish for family in inventory.pool_families for wish in self._of_pool(family)]
        wishes += [wish for family in inventory.floating_families for wish in self._of_floating_ip(family)]
        wishes += [Wish(("blocked_range", cidr, family), Request(sender, ADDRESSES[family].unused[cidr]), None,
                        is_attainable=inventory.insert_mode == "insert")
                   for cidr, family in inventory.blocked for sender in ("client", *self.site.cni.pods)]
        return wishes + [wish for family in ADDRESSES for wish in self._of_other_programs(family)]

    def _of_pool(self, family: str) -> list[Wish]:
        own, inventory = ADDRESSES[family], self.inventory
        source = own.nat if inventory.has_nat_address and own.nat else own.node
        wish = partial(Wish, ("pool", own.pool, family), receiver="router")
        masqueraded = partial(wish, source=source, ports=_PORTS if inventory.has_port_range else range(65536),
                              is_attainable=self._can_precede_the_cni(family))
        wishes = []
        for name, pod in self.site.cni.pods.items():
            wishes.append(masqueraded(Request(name, own.outside)))
            if inventory.excludes_nodes:
                # Calico's rules only leave these packets alone, so the CNI has the last word.
                wishes.append(wish(Request(name, own.other_node), source=pod.addresses[family], is_attainable=False))
            else:
                wishes.append(masqueraded(Request(name, own.other_node)))
        return wishes

    def _can_precede_the_cni(self, family: str) -> bool:
        """Return whether POSTROUTING has a place before the CNI's masquerading that a jump may take."""
        if self.inventory.insert_mode == "append" or self.site.cni.name == "kindnet":
            return False
        # A jump stays behind kube-proxy's and portmap's. Only Cilium puts its own before these.
        targets = [rule.rpartition(" ")[2] for rule in rules(self.site.node, "nat", "POSTROUTING", family=family)]
        behind_cilium = targets[targets.index("CILIUM_POST_nat"):] if "CILIUM_POST_nat" in targets else []
        return not {"KUBE-POSTROUTING", "CNI-HOSTPORT-MASQ"} & set(behind_cilium)

    def _of_floating_ip(self, family: str) -> list[Wish]:
        address, inserts = ADDRESSES[family].floating_ip, self.inventory.insert_mode == "insert"
        wish = partial(Wish, ("floating_ip", address, family), receiver=FIRST_POD)
        return [wish(Request("client", address), is_attainable=not self.has_firewall),
                *(wish(Request(name, address), is_attainable=inserts or name != FIRST_POD)
                  for name in self.site.cni.pods)]

    def _of_other_programs(self, family: str) -> list[Wish]:
        """Return the connections that kube-proxy and portmap translate, with the source that these give them."""
        own, wishes = ADDRESSES[family], []
        if self.has_services:
            wishes += [Wish(None, Request(sender, own.node, NODE_PORT), "router", own.node)
                       for sender in ("client", FIRST_POD)]
            wishes.append(Wish(None, Request(FIRST_POD, own.cluster_ip), FIRST_POD, own.ranges.gateway))
        if self.has_host_port:
            wishes += [Wish(None, Request("client", own.node, HOST_PORT), FIRST_POD, own.client),
                       Wish(None, Request(FIRST_POD, own.node, HOST_PORT), FIRST_POD, own.ranges.gateway)]
        return wishes


def _states(results: list[Result]) -> dict[Entry, str]:
    return {(effect["kind"], effect["entry"], effect["family"]): effect["state"]
            for result in results for effect in result["entry_effects"]}


@pytest.mark.parametrize("seed", range(sample_size(10, 100)))
def test_packets_agree_with_the_state_of_each_entry(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)
    # Ten rounds in a row have each CNI on each backend.
    cni, backend = list(CNIS)[seed % len(CNIS)], ("nft", "legacy")[seed % 2]
    inventory, has_firewall = Inventory.draw(chance), chance.random() < 0.25
    print(cni, backend, f"{has_firewall=}", inventory)
    with ExitStack() as stack:
        site = CniNode(stack, tmp_path, cni, backend)
        try:
            Round(site, Agent(site.node, tmp_path), chance, inventory, has_firewall).play()
        except AssertionError:
            for family in ADDRESSES:
                print(family, *rules(site.node, "nat", "POSTROUTING", family=family),
                      *rules(site.node, "filter", "FORWARD", family=family), sep="\n  ")
            raise
