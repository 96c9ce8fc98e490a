# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random histories of a node whose CNI masquerades. Real packets decide whether each entry has its effect.

A round draws the CNI, the backend, a firewall, a second link, an exception in the CNI's chain, and the entries. It
starts kube-proxy, the CNI, pods and the collection in any order, and continues with restarts, new pods, flushes,
failing links, healing, edits and runs. UDP flows begin after each step, and go on to the end. Each run must leave the
rules that its review has traced. A failure prints these steps.

The ingress entries have their own random numbers, and are also edited between those steps.
"""

from __future__ import annotations

import os
import random
import signal
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import LockedError, locked
from ansible_collections.metal.nodenet.plugins.module_utils.announcements import neighbour_discovery
from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import (
    EFFECTS,
    EntryEffect,
    NodeEffects,
)
from ansible_collections.metal.nodenet.plugins.modules import ingress_filter
from fuzz.budget import sample_size
from support.drivers.calico import foreign_parts, rules
from support.drivers.planning import MODULES
from support.drivers.traced_reviews import Rules, audited_findings, review, rules_on, write
from support.generators.ingress_lists import edited
from support.harness.agent import Agent
from support.harness.node import Result
from support.harness.waiting import wait_until
from support.networks.cni_checks import check_named, check_packets, entry_of, which_are_met
from support.networks.cni_clients import CLIENT_NETWORKS, FilteredSite, draw_entries, draw_entry
from support.networks.cni_exceptions import EXCEPTIONS
from support.networks.cni_ingress import INGRESS, IngressChecks
from support.networks.cni_inventory import PASSING_NUMBERS, PASSING_PODS, Inventory
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD
from support.networks.cni_site import MAIL_NUMBER, MAIL_POD, PARTNERS
from support.networks.cni_wishes import IN_NFTABLES, Situation, Wish
from support.networks.cnis import CNIS

pytestmark = [pytest.mark.seeded, pytest.mark.slow]

_STEPS, _INGRESS_EDITS = 6, 2
_MODULES = {**MODULES, INGRESS: ingress_filter}


@dataclass
class Round:
    """One history. Its expectations come from the inventory, the other programs' steps and packets."""

    site: FilteredSite
    situation: Situation
    agent: Agent
    chance: random.Random
    ingress_chance: random.Random
    ingress: IngressChecks
    #: Whether writes can start ``nodenet-pods``. Otherwise healing does its work.
    has_service: bool
    has_route_localnet: bool
    #: Whether the node has all rules of the inventory, in whichever place.
    is_written: bool = False
    #: The last part of the addresses of each pod that comes and goes.
    numbers: dict[str, int] = field(default_factory=dict)
    #: The modules that have had entries in the last run, and the effects in its review.
    with_entries: set[str] = field(default_factory=set)
    reviewed: list[EntryEffect] = field(default_factory=list)

    def play(self) -> None:
        if self.has_service:
            assert not self.agent.install().get("failed")
        self._load_firewall()
        starts: list[Callable[[], None]] = [self.start_kube_proxy, self.start_cni, self.start_first_pod, self.run]
        self.chance.shuffle(starts)
        events: list[Callable[[], None]] = [
            self.start_cni, self.start_cni, self.start_kube_proxy, self.add_pod, self.replace_pod, self.replace_pod,
            self.start_first_pod, self.flush, self.flush, self.flush, self.flap, self.change_mac, self.heal, self.heal,
            self.heal, self.edit, self.edit, self.run]
        steps = self.chance.choices(events, k=_STEPS)
        for _edit in range(_INGRESS_EDITS):
            steps.insert(self.ingress_chance.randint(0, len(steps)), self.edit_ingress)
        for number, step in enumerate((*starts, *steps, self.run), 1):
            print(f"step {number}:", step.__name__)
            step()
            if self.is_written and FIRST_POD in self.site.cni.pods and step not in (self.run, self.edit, self.heal):
                # Only a jump can have lost its place.
                check_packets(self.situation, [wish for wish in self.situation.wishes() if not wish.jump_of],
                              waits_for_service=self.has_service)
            self.situation.begin_flows(number)
            self.site.send(self.situation.flows, 0.05)
        self.audit()

    # --- other programs ---

    def start_cni(self) -> None:
        self.site.cni.start()
        if self.situation.exception:
            self.situation.exception.write(self.site)
            self.situation.has_exception = True

    def start_kube_proxy(self) -> None:
        # kube-proxy leaves the jumps that exist in their places.
        if not self.situation.has_services:
            self.site.write_services()
        if self.has_route_localnet:
            self.site.node.exec("sysctl", "-qw", "net.ipv4.conf.all.route_localnet=1")
        self.situation.has_services = True

    def start_first_pod(self) -> None:
        if FIRST_POD in self.site.cni.pods:
            self.site.cni.recreate_pod(FIRST_POD)
        else:
            self.site.add_pod(FIRST_POD, FIRST_NUMBER)
            self._start_mail_pod()
            self._start_pod(self.chance.choice(PASSING_PODS[:2]), PASSING_NUMBERS[0])
        self.situation.has_host_port = True
        self._let_the_node_follow()

    def _start_mail_pod(self) -> None:
        if MAIL_POD not in self.site.cni.pods:
            self.site.add_pod(MAIL_POD, MAIL_NUMBER)

    def add_pod(self) -> None:
        if len(self.numbers) < len(PASSING_PODS):
            self._start_pod(self._free_name(), self._free_number())
            self._let_the_node_follow()

    def replace_pod(self) -> None:
        """End a pod, and give its address to another one. It may come back with a new address."""
        name, other_name = self.chance.choice(list(self.numbers)), self._free_name()
        self.site.remove_pod(name)
        self.situation.flows = [flow for flow in self.situation.flows if flow.sender != name]
        number = self.numbers.pop(name)
        self._start_pod(other_name or name, number)
        if other_name and self.chance.random() < 0.5:
            self._start_pod(name, self._free_number())
        self._let_the_node_follow()

    def _free_name(self) -> str:
        return self.chance.choice([name for name in PASSING_PODS if name not in self.numbers] or [""])

    def _free_number(self) -> int:
        return min({*PASSING_NUMBERS} - {*self.numbers.values()})

    def _start_pod(self, name: str, number: int) -> None:
        print("  pod", name, number)
        self.site.add_pod(name, number)
        self.numbers[name] = number

    def flap(self) -> None:
        link, is_at_router = self.chance.choice(self.site.links), self.chance.random() < 0.3
        print(f"  {link} {is_at_router=}")
        self.site.flap(link, is_at_router)
        self._let_the_node_follow()

    def change_mac(self) -> None:
        self.site.change_mac(self.chance.choice(self.site.links), "02:" + self.chance.randbytes(5).hex(":"))
        if self.is_written:
            self._let_the_node_follow()
        else:
            # A run leaves it to the service to tell the neighbours, and no packet shows now when that is done.
            self.heal()

    def _let_the_node_follow(self) -> None:
        if self.is_written and not self.has_service:
            # The first packets of a flow can come before its rule.
            self.site.send(self.situation.flows, 0.05)
            self.agent.ok("heal")

    def flush(self) -> None:
        """Reload the firewall. Some programs then write their rules again before the collection does."""
        table, situation = self.chance.choice(["all", "all", "nat", "filter"]), self.situation
        print(" ", table)
        self.site.flush(table)
        self.is_written = False
        self.ingress.may_be_flushed |= table == "all"
        if table == "all" and self.has_service and self.ingress.entries:
            self.ingress.check_packets(waits_for_service=True)
        if table != "nat":
            self._load_firewall()
        if table != "filter":
            situation.has_services = situation.has_host_port = situation.has_exception = False
        starts: list[Callable[[], None]] = [self.start_kube_proxy, self.start_cni, self.start_first_pod]
        for step in self.chance.sample(starts, self.chance.randint(0, len(starts))):
            print("  then:", step.__name__)
            step()

    def _load_firewall(self) -> None:
        """Forward only what pods send, and what goes to a port of the node. The CNI may accept more."""
        if not self.situation.has_firewall:
            return
        for family, own in ADDRESSES.items():
            self.site.node.load(family, "\n".join([
                "*filter", ":FORWARD DROP [0:0]", "-A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
                f"-A FORWARD -m conntrack --ctorigdst {own.node} -j ACCEPT",
                f"-A FORWARD -s {own.pool} -m conntrack --ctstate DNAT -j ACCEPT",
                *(f"-A FORWARD -s {own.pool} -d {address} -j ACCEPT"
                  for address in (own.outside, own.other_node, PARTNERS[family])),
                f"-A FORWARD -s {own.pool} -o eth1 -j ACCEPT",
                # The neighbour discovery between pods passes this chain, too.
                *(["-A FORWARD -p ipv6-icmp -j ACCEPT"] if family == "ipv6" else []),
                "COMMIT", ""]))

    # --- the collection ---

    def edit(self) -> None:
        self.situation.inventory, self.is_written = Inventory.draw(self.chance, self.site.links), False
        self.situation.ingress = draw_entries(self.ingress_chance)
        _print(self.situation)
        self.run()

    def edit_ingress(self) -> None:
        """Run only that module. Its own task must refuse exactly the edits in which its review has a loss."""
        def look() -> Result:
            return review(node, {INGRESS: options}, self.agent.folder.parent)[0]

        def write_task() -> None:
            results.append(node.module(False, ingress_filter, default_refusal={}, **options))
            if results[0].get("failed"):
                self.ingress.check_unchanged()
                self._task(INGRESS, options)

        situation, node, results = self.situation, self.site.node, list[Result]()
        situation.ingress = edited(self.ingress_chance, situation.ingress, draw_entry, CLIENT_NETWORKS)
        print(" ", *(entry.options() for entry in situation.ingress), sep="\n   ")
        options = self._ingress_options()
        with self._alone():
            has_loss = self.ingress.check_run(situation.ingress, look, write_task)
        assert bool(results[0].get("failed")) == has_loss, results[0].get("msg")

    def _ingress_options(self) -> dict[str, Any]:
        return {"entries": [entry.options() for entry in self.situation.ingress], "cluster": str(self.site.cluster),
                "node_name": "node1", "pod_networks": [own.pool for own in ADDRESSES.values()],
                "backend": self.site.node.backend, **self.agent.options}

    def run(self) -> None:
        if self.situation.inventory.needs_service:
            # A node follows its pods only if it shows their names. Without a kubelet, that needs a pod.
            self._start_mail_pod()
        node, inventory, wishes = self.site.node, self.situation.inventory, self.situation.wishes()
        lists = inventory.tasks(self.with_entries, self.site.cluster)
        tasks = {name: {**arguments, **self.agent.options, "backend": node.backend,
                        **({} if name == "egress_nat" else {"insert_mode": inventory.insert_mode})}
                 for name, arguments in lists.items()}
        tasks = {INGRESS: self._ingress_options(), **tasks}
        look, traced, first = Result(), Rules(), list[Result]()

        def review_all() -> Result:
            nonlocal look, traced
            look, traced = review(node, tasks, self.agent.folder.parent)
            return look

        def write_all() -> None:
            if self.chance.random() < 0.3:
                first.extend(self._task(name, options) for name, options in tasks.items() if lists.get(name, True))
            else:
                first.extend(write(node, tasks)["step_results"].values())

        with self._alone():
            met_before = which_are_met(self.site, wishes)
            self.ingress.check_run(self.situation.ingress, review_all, write_all)
            self.reviewed = list(NodeEffects.from_text(look["outlook"][EFFECTS]).entries)
            assert rules_on(node) == traced, "the review has traced other rules"
            assert bool(_diffs(look["step_results"].values())) == bool(_diffs(first))
            second = write(node, tasks)
            assert not any(result["changed"] for result in second["step_results"].values()), second["step_results"]
            assert rules_on(node) == traced
            check_named(self.reviewed, second["effect_warnings"])
            if wishes:
                met = check_packets(self.situation, wishes, self.reviewed)
                if self.is_written and met == met_before:
                    assert not _diffs(first), "drift without any effect"
        self.is_written, self.with_entries = True, inventory.modules_with_entries()

    def heal(self) -> None:
        # Healing gives no jump a place that its run has not confirmed.
        unconfirmed = {entry_of(effect) for effect in self.reviewed if effect.state != "in_effect"}
        wishes = [replace(wish, is_attainable=False) if wish.jump_of in unconfirmed else wish
                  for wish in self.situation.wishes()]
        with self._alone():
            self.agent.ok("heal")
            healed = self.site.node.saves()
            check_packets(self.situation, wishes)
            self.ingress.check_packets()
            self.agent.ok("heal")
            assert self.site.node.saves() == healed, "the second healing has changed something"
        self.is_written = True

    def audit(self) -> None:
        findings = audited_findings(self.site.node)
        check_named(self.reviewed, [finding["evidence"] for finding in findings if finding["code"] == "without-effect"],
                    [address for finding in findings if finding["code"] == "floating-ip-unreachable"
                     for address in finding["subject"]])
        working = {effect.entry for effect in self.reviewed
                   if effect.state == "in_effect" and effect.kind in ("floating_ip", "egress", "ingress")}
        alarms = [finding for finding in findings if finding["severity"] != "note"]
        assert not [alarm for alarm in alarms if working.intersection(alarm["subject"])]

    @contextmanager
    def _alone(self) -> Iterator[None]:
        """Pause the service, and check that the block leaves the rules of others and the exception in effect.

        Healing does nothing while the service has the lock, and the service could hide a fault of a run.
        """
        with ExitStack() as stack:
            if services := self.site.node.pod_followers():
                stack.callback(_signal, services, signal.SIGCONT)
                # A write would wait for the end of a service that it no longer needs.
                is_needed = self.situation.inventory.needs_service or self.situation.ingress
                wait_until(lambda: self._halt(services, signal.SIGSTOP if is_needed else signal.SIGKILL),
                           "the service has halted without a lock")
            foreign, exception = self._foreign_rules(), self.situation.exception_wish()
            kept: list[Wish] = [exception] if exception and all(which_are_met(self.site, [exception])) else []
            yield
            assert self._foreign_rules() == foreign
            assert all(which_are_met(self.site, kept, 3)), "the exception has lost its effect"

    def _halt(self, services, number) -> bool:
        """A service that only tries to get its lock holds a part of it for a moment."""
        with locked(self.agent.state, None):
            _signal(services, number)
        with suppress(LockedError), locked(self.agent.state, None, wait=1):
            return True
        _signal(services, signal.SIGCONT)
        return False

    def _foreign_rules(self) -> dict[str, list[str]]:
        return {family: [line for line in lines if line.startswith("-A")]
                for family, lines in foreign_parts(self.site.node).items()}

    def _task(self, name: str, options: dict[str, Any]) -> Result:
        accepting = {"refuse": []} if name == INGRESS else {}
        result = self.site.node.module(False, _MODULES[name], **options, **accepting)
        assert not result.get("failed"), result["msg"]
        return result


def _signal(processes: Iterable[int], number: int) -> None:
    for process in processes:
        with suppress(ProcessLookupError):
            os.kill(process, number)


def _print(situation: Situation) -> None:
    inventory = situation.inventory
    print(" ", replace(inventory, mappings=(), egress=()),
          *(entry.options() for entry in (*inventory.mappings, *inventory.egress, *situation.ingress)), sep="\n   ")


def _diffs(results: Iterable[Result]) -> list[Any]:
    return [result["diff"] for result in results if result.get("diff")]


@pytest.mark.parametrize("seed", range(sample_size(1, 100)))
def test_packets_agree_with_the_state_of_each_entry(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    # No other machine holds an address here, so a run need not wait long for its answer.
    monkeypatch.setattr(neighbour_discovery, "_ROUND_SECONDS", 0.01)
    chance, ingress_chance = random.Random(seed), random.Random(f"ingress {seed}")
    # Twelve rounds in a row have each CNI on each backend.
    cni, backend = list(CNIS)[seed % len(CNIS)], ("nft", "legacy")[(seed + seed // len(CNIS)) % 2]
    exception = "" if cni in IN_NFTABLES else chance.choice(["", "", *EXCEPTIONS])
    second_link = chance.choice(["off", "strict", "strict"]) if exception == "link" or chance.random() < 0.4 else ""
    has_firewall, has_service, has_route_localnet = (chance.random() < share for share in (0.25, 0.4, 0.5))
    print(cni, backend, f"{has_firewall=} {second_link=} {exception=} {has_service=} {has_route_localnet=}")
    with ExitStack() as stack:
        site = FilteredSite(stack, tmp_path, cni, backend, second_link)
        situation = Situation(site, Inventory.draw(chance, site.links), has_firewall, EXCEPTIONS.get(exception),
                              draw_entries(ingress_chance))
        _print(situation)
        try:
            Round(site, situation, Agent(site.node, tmp_path), chance, ingress_chance,
                  IngressChecks(site, ingress_chance), has_service, has_route_localnet).play()
        except AssertionError:
            for family in ADDRESSES:
                print(family, *rules(site.node, "nat", "POSTROUTING", family=family),
                      *rules(site.node, "filter", "FORWARD", family=family), sep="\n  ")
            raise
