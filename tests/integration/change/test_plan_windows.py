# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""In random windows, each edit has one entry, and an entry is red exactly if its edit breaks real connections.

Each effect that a line names is seen in these connections, too. ``NODENET_PLAN_ROUNDS=200`` runs that many rounds.
"""

from __future__ import annotations

import copy
import hashlib
import ipaddress
import json
import os
import random
import re
import time
from collections import Counter
from contextlib import ExitStack, suppress
from itertools import count
from unittest.mock import patch

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.decision import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind, terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.verdict import Risk, judge
from fuzz.budget import sample_size
from support import random_windows
from support.builders import kubernetes_node
from support.connections import LONG
from support.planning import MODULES, ForkedModules
from support.random_windows import STRAY
from support.seen_effects import SeenEffects, expanded
from support.window_network import NODES, PODS, STORAGE, WindowNetwork, version_of

ROUNDS_OF_A_SEED = 5
SEEDS = range(int(os.environ.get("NODENET_PLAN_ROUNDS", sample_size(5, 20))) // ROUNDS_OF_A_SEED)
ATTEMPTS = list(random_windows.attempts())
KINDS = ["iptables", "nftables"]
_OF_REMOVAL = ("mode", "dataplane", "backend", "state_dir")
#: The attribute of an inventory, and the module, by option.
OPTIONS = {"nodeport_addresses": ("node_ports", "kube_nat_chains"), "mode": ("is_switched", "kube_nat_chains"),
           "interface_filter": ("interface", "calico_masq"), "nat_outgoing_address": ("source", "calico_masq"),
           "action": ("action", "service_loop_block")}


class QuickModules(ForkedModules):
    """Leaves out the effects of single modules where a plan uses only their joint effect. They cost most."""

    def results(self, check):
        with patch.object(RunContext, "with_traffic", property(lambda _self: False, lambda *_new: None), create=True):
            results = super().results(check)
        changing = {name: self.sent[name] for name, result in results.items() if result.get("plan_sha256")}
        if check and len(changing) == 1:
            results.update(ForkedModules(self._node, changing).results(check))
        return results

    def plan_without_causes(self):
        """Return what a verdict needs."""
        results = self.results(check=True)
        return NodePlan(results, self.outlook(results))


class Windows:
    """Plans and applies inventories on two nodes, with the steps of the playbooks."""

    def __init__(self, stack, folder, seed):
        self.network, self._applied = WindowNetwork(stack), {host: {} for host in NODES}
        self._folders, self._seed = (folder / str(number) for number in count()), seed
        self._folder, self._last_plans = folder, {}
        #: The modules whose rules change in the last plan.
        self.changing = set()

    def plan(self, inventory):
        """Return what a plan says about all nodes, and where that differs from what apply refuses and accepts."""
        plans = self._last_plans = self.plans(inventory)
        self.changing = {name for host, plan in plans.items() for name, result in plan.results.items()
                         if result["plan_sha256"] and self._applied[host]}
        fleet, is_refused = self.judge(plans, [])
        red = {subject for entry in fleet.entries if entry.is_loss for subject in entry.subjects}
        refused, wrong = {harm.subject for harm in fleet.verdict.refused}, []
        if red != refused or not bool(refused) == is_refused == any(entry.is_loss for entry in fleet.entries):
            wrong.append(f"{red} is red, the plan refuses {refused}, and apply refuses: {is_refused}")
        accepting, stays_refused = self.judge(plans, sorted(red))
        if stays_refused or accepting.verdict.refused or accepting.verdict.unused or not all(
                entry.is_accepted for entry in accepting.entries if entry.is_loss):
            wrong.append(f"{red} does not accept exactly the losses")
        for subject in red:
            partly, stays_refused = self.judge(plans, sorted(red - {subject}))
            if not stays_refused or {harm.subject for harm in partly.verdict.refused} != {subject}:
                wrong.append(f"{subject} is not refused alone if all others are accepted")
        return fleet, wrong

    def plans(self, inventory, plan=QuickModules.plan):
        # An unchanged module of Calico lets the node return its entries.
        return {host: plan(QuickModules(self.network.hosts[host], {
            name: options for name, options in self._options(inventory, host).items()
            if name == "floating_ip" or options != self._applied[host].get(name)})) for host in NODES}

    def judge(self, plans, accepted):
        gate, folder = Gate(["losses"], accepted), next(self._folders)
        for host, plan in plans.items():
            plan.record(str(folder), host, gate)
        fleet = read_fleet(folder, NODES, {})
        assert fleet.failed.keys() == NODES.keys() - plans.keys()
        return fleet, any(judge({host: plan.evidence(gate)}, taken_over=fleet.verdict.taken_over).refused
                          for host, plan in plans.items())

    def apply(self, inventory):
        for host in NODES:
            options = self._options(inventory, host)
            QuickModules(self.network.hosts[host], {
                name: values for name, values in options.items() if values != self._applied[host].get(name)
            }).results(check=False)
            self._applied[host] = options
        self.network.route(inventory.routes())

    def without(self, stopped):
        """Yield what is wrong with the last plan if a node is down."""
        fleet = self.judge({host: plan for host, plan in self._last_plans.items() if host != stopped}, [])[0]
        if fleet.verdict.risk == Risk.NO_LOSS:
            yield f"no loss, although {stopped} is down"
        yield from (f"{stopped} is down, and has the entry {entry.head}" for entry in fleet.entries
                    if stopped in entry.hosts and entry.edits)

    def disturb(self, number, old, new, chance):
        """Change the rules of a node in two of five rounds. Return the node with drift, and the new node."""
        event, host = (self._seed + number) % 5, chance.choice(list(NODES))
        if event == 2:
            # An edit of the same Service would explain the effects of the repair.
            self._drift(host, old, chance.random() < 0.5 and old.objects("mail") == new.objects("mail"))
            return host, ""
        if event == 3:
            self._reinstall(host, old)
            return "", host
        return "", ""

    def _reinstall(self, host, inventory):
        """Remove all rules from a node, so that it is new in the next plan."""
        QuickModules(self.network.hosts[host], {
            name: {"state": "absent", **{key: value for key, value in options.items() if key in _OF_REMOVAL}}
            for name, options in self._options(inventory, host).items()}).results(check=False)
        self._applied[host] = {}

    def _drift(self, host, inventory, removes):
        """Add a rule to those of kube-proxy on a node, or remove one."""
        node, pod = self.network.hosts[host], PODS[f"pod{host[-1]}-244"][1][4]
        is_iptables = self._applied[host].pop("kube_nat_chains")["mode"] == "iptables"
        settings = inventory.services["mail"]
        address = random_windows.cluster_ip("mail", 4, settings["cluster_ip"])
        if not removes or not settings["endpoint"] or settings["internal_local"]:
            if is_iptables:
                node.iptables("-t", "nat", "-I", "KUBE-SERVICES", "-d", STRAY, "-p", "tcp", "--dport", "80",
                              "-j", "DNAT", "--to-destination", pod)
            else:
                node.exec("nft", f"add rule ip kube-proxy services ip daddr {STRAY} tcp dport 80 dnat to {pod}")
        elif is_iptables:
            rules = node.iptables("-t", "nat", "-S", "KUBE-SERVICES").splitlines()
            node.iptables("-t", "nat", "-D", "KUBE-SERVICES",
                          str(next(number for number, rule in enumerate(rules) if f" {address}/" in rule)))
        else:
            node.exec("nft", f"delete element ip kube-proxy service-ips {{ {address} . tcp . {settings['port']} }}")

    def _options(self, inventory, host):
        kinds = dict.fromkeys(MODULES, {"dataplane": KINDS[self._seed // 2 % 2]})
        kinds["kube_nat_chains"] = {"mode": KINDS[(self._seed + inventory.is_switched) % 2]}
        modules = copy.deepcopy(inventory.options(host))
        proxy = modules["kube_nat_chains"]
        nodes = [kubernetes_node(name) for name in sorted({*NODES, *inventory.other_nodes})]
        export = json.dumps({"kind": "List", "items": [*nodes, *proxy.pop("services"), *proxy.pop("endpoint_slices")]})
        digest = hashlib.sha256(export.encode()).hexdigest()
        (self._folder / f"{digest}.json").write_text(export)
        proxy.update(cluster=str(self._folder / f"{digest}.json"), cluster_sha256=digest)
        return {name: {**options, **kinds[name], "backend": "nft", "state_dir": str(self._folder / host)}
                for name, options in modules.items()}


def edits_between(old, new):
    """Return the module of each edit, by its kind and name."""
    def differing(before, after):
        return [key for key in {**before, **after} if before.get(key) != after.get(key)]

    return {**{(EntryKind.OPTION, option): module for option, (name, module) in OPTIONS.items()
               if getattr(old, name) != getattr(new, name)},
            **{(EntryKind.SERVICE, f"default/{new.name_of(name)}"): "kube_nat_chains"
               for name in random_windows.SERVICES if old.objects(name) != new.objects(name)},
            **{(EntryKind.POOL, pool): "calico_masq" for pool in differing(old.pools, new.pools)},
            **{(EntryKind.FLOATING_IP, address): "floating_ip" for address in differing(old.floating, new.floating)},
            **{(EntryKind.RANGE, network): "service_loop_block" for network in old.ranges ^ new.ranges}}


def taken_back(entry, old, new):
    """Return the new inventory without the edits of an entry."""
    result = copy.deepcopy(new)
    for name in entry.names:
        if entry.kind == EntryKind.OPTION:
            setattr(result, OPTIONS[name][0], getattr(old, OPTIONS[name][0]))
        elif entry.kind == EntryKind.RANGE:
            result.ranges ^= {name}
        else:
            key = name.removeprefix("default/").removesuffix("-v2")
            field = {EntryKind.SERVICE: "services", EntryKind.POOL: "pools"}.get(entry.kind, "floating")
            getattr(result, field).pop(key, None)
            getattr(result, field).update({key: getattr(old, field)[key]} if key in getattr(old, field) else {})
    return result


def is_about(text, attempt, inventories):
    """Return whether a sentence names the Service of a connection, or a network with its client or its receiver."""
    if services := re.findall(r"default/(\w+)", text):
        return attempt.service in services
    if "pods that leave by eth1" in text:
        return attempt.host in PODS and attempt.destination in STORAGE.values()
    if "pods of the pool" in text:
        return attempt.host in PODS or (attempt.host in NODES and "and this node to" in text)
    targets = {inventory.services[attempt.service]["endpoint"] for inventory in inventories if attempt.service}
    ends = [attempt.source, attempt.destination,
            *(random_windows.ENDPOINTS[target][version_of(attempt.source)] for target in targets - {None})]
    for word in re.findall(r"[0-9a-f]*[.:][0-9a-f.:]+(?:/\d+)?", text):
        with suppress(ValueError):
            network = ipaddress.ip_network(re.sub(r"(\.\d+):\d+$", r"\1", word.rstrip(".:")), strict=False)
            if any(ipaddress.ip_address(end) in network for end in ends):
                return True
    return False


def wrong_losses(entries, broken, inventories):
    red = [text for entry in entries if entry.is_loss for text in entry.texts]
    # A line names only its first targets.
    red += [target for entry in entries for effect in entry.effects if effect.is_loss
            for target in effect.targets if "default/" in target and "close on localhost:" not in effect.text]
    # No node knows the hosts beyond the router. A plan can only say that a new pool would cover them.
    covering = [entry.text for entry in entries if set(entry.names) & set(random_windows.DISABLED_POOLS)]
    for attempt in broken:
        if not any(is_about(text, attempt, inventories) for text in (red if attempt.service else red + covering)):
            yield f"no red line for {attempt}"
    for text in red:
        # A plan cannot know that a removed pool has no pods.
        has_no_pods = " removed" in text and any(pool in text for pool in random_windows.NODE_NETWORK_POOLS)
        # No connection of the test goes to localhost, whose node ports a switch of the mode closes.
        is_of_mode = "close on localhost:" in text
        if not has_no_pods and not is_of_mode and not any(is_about(text, attempt, inventories) for attempt in broken):
            yield f"nothing breaks of: {text}"


def wrong_addresses(entries, before, after, routes):
    """Yield the frontends that a loss names, although all their connections keep working."""
    for effect, all_hosts in ((line, entry.hosts) for entry in entries for line in entry.effects if line.is_loss):
        hosts = re.findall(r" on (node\d)", effect.text) or all_hosts
        frontends = [match.groups() for target in effect.targets
                     if (match := re.search(r"\[?([0-9a-f.:]{7,})\]?:(\d+)$", target))]
        if closed := re.match(r"node ports close on (.*?): default", effect.text):
            frontends = [(address, target.split()[1]) for target in effect.targets
                         for address in expanded(closed[1].split(", "))]
        for address, port in frontends:
            worked = {attempt for attempt in before if (attempt.destination, attempt.port) == (address, int(port))}
            # The router sends an address of a load balancer to one node only.
            if worked and worked <= after and routes.get(address, hosts[0]) in hosts:
                yield f"{address} port {port} keeps working: {effect.text}"


def may_change_no_rule(old, new):
    """Yield the Services whose only edit is an endpoint that the nodes need not use."""
    for name, settings in new.services.items():
        without = copy.deepcopy(new)
        without.services[name]["endpoint"] = old.services[name]["endpoint"]
        if old.objects(name) == without.objects(name) and (settings["other_proxy"] or settings["internal_local"]):
            yield EntryKind.SERVICE, f"default/{new.name_of(name)}"


def beside_new_node(inventories, joined):
    """Return the inventories without the floating IPs that belong to the first rules of a new node."""
    old, new = copy.deepcopy(inventories)
    old.floating = {address: place for address, place in old.floating.items() if place[0] != joined}
    new.floating = {address: place for address, place in new.floating.items()
                    if place[0] != joined or address in old.floating}
    return old, new


def wrong_nodes(entries, inventories, joined):
    old, new = inventories
    expected = [*(("-", name) for name in old.other_nodes - new.other_nodes), *([("+", joined)] if joined else ())]
    shown = [(entry.sign, name) for entry in entries if entry.kind == EntryKind.NODE for name in entry.names]
    if sorted(shown) != sorted(expected):
        yield f"the nodes {shown} have entries instead of {expected}"
    yield from (f"the new node has a part in {entry.head}" for entry in entries
                if joined in entry.hosts and entry.kind not in (EntryKind.NODE, EntryKind.FLOATING_IP))


def wrong_entries(entries, inventories, changing, drifted, joined):
    yield from wrong_nodes(entries, inventories, joined)
    edits, optional = edits_between(*beside_new_node(inventories, joined)), set(may_change_no_rule(*inventories))
    if drifted:
        edits[EntryKind.DRIFT, "drift"] = "kube_nat_chains"
        yield from (f"drift on {entry.hosts}" for entry in entries
                    if entry.kind == EntryKind.DRIFT and list(entry.hosts) != [drifted])
    expected = Counter(edits.keys())
    if any(inventory.source == "second" for inventory in inventories):
        # Each node has its own value, so these are several edits.
        expected[EntryKind.OPTION, "nat_outgoing_address"] *= len(NODES.keys() - {joined})
    shown = Counter((entry.kind, name) for entry in entries if entry.kind not in (EntryKind.NOTE, EntryKind.NODE)
                    for name in entry.names or [entry.title])
    yield from (f"{number} entries for {edit}" for edit, number in shown.items() if number != expected[edit])
    yield from (f"no entry for {edit}" for edit, module in edits.items()
                if module in changing and edit not in shown and edit not in optional)


def works_at_first(attempt):
    if not (name := attempt.service):
        return attempt.destination != STRAY
    addresses = [random_windows.cluster_ip(name, version_of(attempt.source)),
                 *(random_windows.balancer_ips(name) if name != "web" else ())]
    return attempt.port == random_windows.node_port(name) or (attempt.port == 80 and attempt.destination in addresses)


def lost(fleet, entry):
    return {(host, change.key) for harm in fleet.verdict.harms_of(entry.subjects, entry.hosts)
            for change in harm.connections for host in harm.hosts}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(("seed", "rounds"), [
    (1002, 2), *(pytest.param(seed, ROUNDS_OF_A_SEED, marks=pytest.mark.slow) for seed in SEEDS)])
@pytest.mark.seeded
def test_each_edit_has_one_entry_which_is_red_exactly_if_connections_break(seed, rounds, tmp_path):
    chance, healthy = random.Random(seed), random_windows.Inventory()
    with ExitStack() as stack:
        windows, inventory, losses, problems = Windows(stack, tmp_path, seed), healthy, 0, []
        windows.apply(inventory)
        expected = set(filter(works_at_first, ATTEMPTS))
        end = time.monotonic() + LONG
        while (before := windows.network.working(ATTEMPTS, 0.1)).keys() != expected:
            assert time.monotonic() < end, before.keys() ^ expected
        for number in range(rounds):
            if inventory.is_misleading:
                windows.apply(inventory := healthy)
                before = windows.network.working(ATTEMPTS)
            old, inventory = inventory, copy.deepcopy(inventory)
            for name, value in copy.deepcopy(vars(healthy)).items():
                if chance.random() < 0.3:
                    setattr(inventory, name, value)
            edits = [inventory.edit(chance) for _edit in range(chance.randint(1, 4))]
            inventory.keep_identities(old)
            drifted, joined = windows.disturb(number, old, inventory, chance)
            if drifted or joined:
                edits.append(f"drift on {drifted}" if drifted else f"{joined} is new")
                before = windows.network.working(ATTEMPTS)
            fleet, wrong = windows.plan(inventory)
            wrong += [*wrong_entries(fleet.entries, (old, inventory), windows.changing, drifted, joined),
                      *windows.without(chance.choice(list(NODES)))]
            red = [entry for entry in fleet.entries if entry.is_loss]
            # One edit of a window is taken back, because that costs another plan.
            if not (wrong or drifted or joined) and red and lost(fleet, entry := red[number % len(red)]):
                plans = windows.plans(taken_back(entry, old, inventory), QuickModules.plan_without_causes)
                without = windows.judge(plans, [])[0]
                if lost(fleet, entry) <= lost(without, entry):
                    wrong.append(f"the loss stays without {entry.head}")
            windows.apply(inventory)
            after = windows.network.working(ATTEMPTS)
            wrong += [*wrong_losses(fleet.entries, before.keys() - after.keys(), (old, inventory)),
                      *wrong_addresses(fleet.entries, before.keys(), after.keys(), inventory.routes()),
                      *SeenEffects(ATTEMPTS, before, after, (old, inventory)).unseen(fleet.entries)]
            report = [f"round {number}: {edits}", *(line for line, _is_red in terminal_lines(fleet.entries))]
            print(*report, *(f"WRONG: {text}" for text in wrong[:5]), sep="\n", flush=True)
            problems += [*report, *wrong[:5], f"before: {old}"] if wrong else []
            before, losses = after, losses + bool(red)
        assert not problems, "\n".join(problems)
        assert losses
