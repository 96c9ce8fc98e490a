# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random histories of a node whose CNI masquerades. Real packets decide whether each entry has its effect.

A round draws the CNI, the backend, a firewall, a second link, an exception in the CNI's chain, and the entries. It
starts kube-proxy, the CNI, a pod and the collection in any order, and continues with restarts, new pods, flushes,
healing, edits and runs. Each run must leave the rules that its review has traced. A failure prints these steps.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import (
    EFFECTS,
    EntryEffect,
    NodeEffects,
)
from fuzz.budget import sample_size
from support.drivers.calico import foreign_parts, rules
from support.drivers.planning import MODULES
from support.drivers.traced_reviews import audited_findings, review, rules_on, write
from support.harness.agent import Agent
from support.harness.node import Result
from support.networks.cni_node import (
    ADDRESSES,
    FIRST_NUMBER,
    FIRST_POD,
    HOST_PORT,
    NODE_PORT,
    SECOND_LINK,
    CniNode,
    Request,
)
from support.networks.cni_wishes import (
    EXCEPTIONS,
    LINK_SOURCE,
    MAIL_NUMBER,
    MAIL_POD,
    MAIL_SOURCE,
    PORTS,
    ChainException,
    Entry,
    Inventory,
    Wish,
)
from support.networks.cnis import CNIS

pytestmark = [pytest.mark.seeded, pytest.mark.slow, pytest.mark.ci]

_STEPS = 6
#: Other rules choose a port at random, which can be in the range.
_PORT_SAMPLES = 4
#: Seconds without any packet after which the missing ones count as lost. A busy machine may need the longer times.
_PATIENCE = (0.05, 0.5, 3)
_IN_NFTABLES = ("kindnet", "flannel-nft")


@dataclass
class Round:
    """One history. Its expectations come from the inventory, the other programs' steps and packets."""

    site: CniNode
    agent: Agent
    chance: random.Random
    inventory: Inventory
    has_firewall: bool
    has_second_link: bool
    exception: ChainException | None
    #: Whether the table nat has the rules of these programs.
    has_services: bool = False
    has_host_port: bool = False
    has_exception: bool = False
    #: Whether the node has all rules of the inventory, in whichever place.
    is_written: bool = False
    next_pod: int = FIRST_NUMBER + 1
    #: The modules that have had entries in the last run, and the effects in its review.
    with_entries: set[str] = field(default_factory=set)
    reviewed: list[EntryEffect] = field(default_factory=list)

    def play(self) -> None:
        if self.has_second_link:
            self.site.add_second_link()
            self.site.node.ip("addr", "add", f"{LINK_SOURCE}/24", "dev", "eth1")
        self.site.node.ip("addr", "add", f"{MAIL_SOURCE}/24", "dev", "eth0")
        self._load_firewall()
        starts: list[Callable[[], None]] = [self.start_kube_proxy, self.start_cni, self.start_first_pod, self.run]
        self.chance.shuffle(starts)
        events: list[Callable[[], None]] = [
            self.start_cni, self.start_cni, self.start_kube_proxy, self.add_pod, self.add_pod, self.remove_pod,
            self.start_first_pod, self.flush, self.flush, self.heal, self.heal, self.heal, self.edit, self.run]
        for step in (*starts, *self.chance.choices(events, k=_STEPS), self.run):
            print("step:", step.__name__)
            step()
        self.audit()

    # --- other programs ---

    def start_cni(self) -> None:
        self.site.cni.start()
        if self.exception:
            self.exception.write(self.site)
            self.has_exception = True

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
            self.site.add_pod(MAIL_POD, MAIL_NUMBER)
        self.has_host_port = True

    def add_pod(self) -> None:
        self.site.add_pod(f"pod{self.next_pod}", self.next_pod)
        self.next_pod += 1

    def remove_pod(self) -> None:
        self.add_pod()
        others = [name for name in self.site.cni.pods if name not in (FIRST_POD, MAIL_POD)]
        self.site.cni.remove_pod(self.chance.choice(others))

    def flush(self) -> None:
        """Reload the firewall. Some programs then write their rules again before the collection does."""
        table = self.chance.choice(["all", "all", "nat", "filter"])
        self.site.flush(table)
        self.is_written = False
        if table != "nat":
            self._load_firewall()
        if table != "filter":
            self.has_services = self.has_host_port = self.has_exception = False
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
                f"-A FORWARD -s {own.pool} -o eth1 -j ACCEPT",
                # The neighbour discovery between pods passes this chain, too.
                *(["-A FORWARD -p ipv6-icmp -j ACCEPT"] if family == "ipv6" else []),
                "COMMIT", ""]))

    # --- the collection ---

    def edit(self) -> None:
        self.inventory, self.is_written = Inventory.draw(self.chance), False
        print(" ", self.inventory)
        self.run()

    def run(self) -> None:
        node, foreign, wishes = self.site.node, self._foreign_rules(), self._wishes()
        met_before = self._met(wishes, _PATIENCE[0])
        lists = self.inventory.tasks(self.with_entries)
        tasks = {name: {**arguments, **self.agent.options, "backend": node.backend,
                        "insert_mode": self.inventory.insert_mode} for name, arguments in lists.items()}
        look, traced = review(node, tasks, self.agent.folder.parent)
        self.reviewed = list(NodeEffects.from_text(look["outlook"][EFFECTS]).entries)
        if self.chance.random() < 0.3:
            first = [self._task(name, options) for name, options in tasks.items() if lists[name]]
        else:
            first = list(write(node, tasks)["step_results"].values())
        assert rules_on(node) == traced, "the review has traced other rules"
        assert bool(_diffs(look["step_results"].values())) == bool(_diffs(first))
        second = write(node, tasks)
        assert not any(result["changed"] for result in second["step_results"].values()), second["step_results"]
        assert rules_on(node) == traced
        assert self._foreign_rules() == foreign
        self._check_named(second["effect_warnings"])
        if FIRST_POD in self.site.cni.pods:
            met = self._check_packets(wishes, self.reviewed)
            self._check_exception(wishes, met_before, met)
            if self.is_written and met == met_before:
                assert not _diffs(first), "drift without any effect"
        self.is_written, self.with_entries = True, self.inventory.modules_with_entries()

    def heal(self) -> None:
        # Healing gives no entry an effect that its run has not confirmed.
        unconfirmed = {_entry(effect) for effect in self.reviewed if effect.state != "in_effect"}
        foreign = self._foreign_rules()
        wishes = [replace(wish, is_attainable=False) if wish.entry in unconfirmed else wish for wish in self._wishes()]
        met_before = self._met(wishes, _PATIENCE[0]) if self.has_exception else []
        self.agent.ok("heal")
        healed = self.site.node.saves()
        self._check_exception(wishes, met_before, self._check_packets(wishes, None))
        assert self._foreign_rules() == foreign
        self.agent.ok("heal")
        assert self.site.node.saves() == healed, "the second healing has changed something"
        self.is_written = True

    def audit(self) -> None:
        findings = audited_findings(self.site.node)
        self._check_named([finding["evidence"] for finding in findings if finding["code"] == "without-effect"],
                          [address for finding in findings if finding["code"] == "floating-ip-unreachable"
                           for address in finding["subject"]])

    def _check_named(self, warnings: list[str], unreachable: Sequence[str] = ()) -> None:
        """Check that the warnings name the same entries as the review."""
        subjects = " ".join(warning.partition("without effect")[0] for warning in warnings)
        for effect in self.reviewed:
            is_named = effect.title in subjects or effect.entry in unreachable
            if is_named or "more" not in subjects:
                assert is_named == (effect.state == "without_effect"), (effect, warnings)

    def _check_exception(self, wishes: list[Wish], before: list[bool], after: list[bool]) -> None:
        if wishes and self.has_exception and self.inventory.insert_mode != "overrule":
            assert after[-1] or not before[-1], "the exception has lost its effect"

    def _foreign_rules(self) -> dict[str, list[str]]:
        return {family: [line for line in lines if line.startswith("-A")]
                for family, lines in foreign_parts(self.site.node).items()}

    def _task(self, name: str, options: dict[str, Any]) -> Result:
        result = self.site.node.module(False, MODULES[name], **options)
        assert not result.get("failed"), result["msg"]
        return result

    # --- what packets must do ---

    def _check_packets(self, wishes: list[Wish], effects: list[EntryEffect] | None) -> list[bool]:
        """Check that all attainable wishes are met, and that these effects are true. Return which wishes are met."""
        states = None if effects is None else {_entry(effect): effect.state.value for effect in effects}
        # The kernel does not tell the order of such chains, so the warning holds for both.
        in_any_order = {_entry(effect): "without_effect" for effect in effects or ()
                        if "has the same priority" in effect.reason}
        for seconds in _PATIENCE:
            met = self._met(wishes, seconds)
            unmet = [wish for wish, is_met in zip(wishes, met, strict=True) if not is_met]
            failing = {wish.entry for wish in unmet}
            seen = {wish.entry: "without_effect" if wish.entry in failing else "in_effect"
                    for wish in wishes if wish.entry} | in_any_order
            missed = [wish for wish in unmet if wish.is_attainable]
            if not missed and states in (None, seen):
                break
        assert not missed, list(zip(missed, self.site.send([wish.request for wish in missed]), strict=True))
        assert states in (None, seen), (set(seen.items()) ^ set((states or {}).items()), unmet)
        return met

    def _met(self, wishes: list[Wish], seconds: float) -> list[bool]:
        samples = [_PORT_SAMPLES if wish.ports == PORTS else 1 for wish in wishes]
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
                        is_attainable=inventory.insert_mode != "append")
                   for cidr, family in inventory.blocked for sender in ("client", *self.site.cni.pods)]
        wishes += [wish for family in ADDRESSES for wish in self._of_other_programs(family)]
        if self.exception and self.has_exception:
            wishes.append(Wish(None, self.exception.request, "router", self.exception.source, is_attainable=False))
        return wishes

    def _of_pool(self, family: str) -> list[Wish]:
        own, inventory = ADDRESSES[family], self.inventory
        source = own.nat if inventory.has_nat_address and own.nat else own.node
        wish = partial(Wish, ("pool", own.pool, family), receiver="router")
        masqueraded = partial(wish, source=source, ports=PORTS if inventory.has_port_range else range(65536),
                              is_attainable=self._can_precede_the_cni(family))
        wishes = []
        for name, pod in self.site.cni.pods.items():
            if name == MAIL_POD and family == "ipv4" and self.exception:
                # An exception for one pod does not count against its pool.
                continue
            wishes.append(masqueraded(Request(name, own.outside)))
            if family == "ipv4" and self.has_second_link and inventory.masquerades_second_link:
                wishes.append(masqueraded(Request(name, SECOND_LINK.server),
                                          source=own.nat if inventory.has_nat_address else SECOND_LINK.node))
            if inventory.excludes_nodes:
                # Calico's rules only leave these packets alone, so the CNI has the last word.
                wishes.append(wish(Request(name, own.other_node), source=pod.addresses[family], is_attainable=False))
            else:
                wishes.append(masqueraded(Request(name, own.other_node)))
        return wishes

    def _can_precede_the_cni(self, family: str) -> bool:
        """Return whether POSTROUTING has a place before the CNI's masquerading that a jump may take."""
        if self.inventory.insert_mode == "append" or self.site.cni.name in _IN_NFTABLES:
            return False
        if self._is_held(family):
            return False
        # A jump stays behind kube-proxy's and portmap's. Only Cilium puts its own before these.
        targets = [rule.rpartition(" ")[2] for rule in rules(self.site.node, "nat", "POSTROUTING", family=family)]
        behind_cilium = targets[targets.index("CILIUM_POST_nat"):] if "CILIUM_POST_nat" in targets else []
        return not {"KUBE-POSTROUTING", "CNI-HOSTPORT-MASQ"} & set(behind_cilium)

    def _is_held(self, family: str) -> bool:
        """Return whether an exception can keep the jump below the CNI's chain."""
        return family == "ipv4" and self.has_exception and self.inventory.insert_mode != "overrule"

    def _of_floating_ip(self, family: str) -> list[Wish]:
        address, inserts = ADDRESSES[family].floating_ip, self.inventory.insert_mode != "append"
        inserts = inserts and not self._is_held(family)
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


def _entry(effect: EntryEffect) -> Entry:
    return effect.kind.value, effect.entry, effect.family


def _diffs(results: Iterable[Result]) -> list[Any]:
    return [result["diff"] for result in results if result.get("diff")]


@pytest.mark.parametrize("seed", range(sample_size(10, 100)))
def test_packets_agree_with_the_state_of_each_entry(tmp_path: Path, seed: int) -> None:
    chance = random.Random(seed)
    # Twelve rounds in a row have each CNI on each backend.
    cni, backend = list(CNIS)[seed % len(CNIS)], ("nft", "legacy")[(seed + seed // len(CNIS)) % 2]
    inventory, has_firewall = Inventory.draw(chance), chance.random() < 0.25
    exception = "" if cni in _IN_NFTABLES else chance.choice(["", "", *EXCEPTIONS])
    has_second_link = exception == "link" or chance.random() < 0.3
    print(cni, backend, f"{has_firewall=} {has_second_link=} {exception=}", inventory)
    with ExitStack() as stack:
        site = CniNode(stack, tmp_path, cni, backend)
        try:
            Round(site, Agent(site.node, tmp_path), chance, inventory, has_firewall, has_second_link,
                  EXCEPTIONS.get(exception)).play()
        except AssertionError:
            for family in ADDRESSES:
                print(family, *rules(site.node, "nat", "POSTROUTING", family=family),
                      *rules(site.node, "filter", "FORWARD", family=family), sep="\n  ")
            raise
