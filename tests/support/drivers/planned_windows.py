# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans and writes the inventories of ``random_windows.py``."""

from __future__ import annotations

import copy
import hashlib
import json
from itertools import count
from unittest.mock import patch

from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Risk
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet

from support.drivers.planning import MODULES, ForkedModules, changes_of, record_plan
from support.generators import random_windows
from support.generators.random_windows import STRAY
from support.networks.window_network import NODES, PODS, WindowNetwork, version_of
from support.samples.builders import kubernetes_node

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

    def plans(self, inventory, plan=QuickModules.plan, hosts=NODES):
        # An unchanged module of Calico lets the node return its entries.
        return {host: plan(QuickModules(self.network.hosts[host], {
            name: options for name, options in self._options(inventory, host).items()
            if name == "floating_ip" or options != self._applied[host].get(name)})) for host in hosts}

    def judge(self, plans, accepted):
        gate, folder = Gate(["losses"], accepted), next(self._folders)
        for host, plan in plans.items():
            record_plan(plan, folder, host, gate)
        fleet = read_fleet(folder, NODES, {})
        assert fleet.failed.keys() == NODES.keys() - plans.keys()
        verdicts = (judge({host: changes_of(plan, host, gate).evidence()}, taken_over=fleet.verdict.taken_over)
                    for host, plan in plans.items())
        return fleet, any(verdict.refused for verdict in verdicts)

    def apply(self, inventory, hosts=NODES):
        for host in hosts:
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
            self.drift(host, old, chance.random() < 0.5 and old.objects("mail") == new.objects("mail"))
            return host, ""
        if event == 3:
            self.reinstall(host, old)
            return "", host
        return "", ""

    def reinstall(self, host, inventory):
        """Remove all rules from a node, so that it is new in the next plan."""
        self.removal(host, inventory).results(check=False)
        self._applied[host] = {}

    def removal(self, host, inventory):
        return QuickModules(self.network.hosts[host], {
            name: {"state": "absent", **{key: value for key, value in options.items() if key in _OF_REMOVAL}}
            for name, options in self._options(inventory, host).items()})

    def drift(self, host, inventory, removes):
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


def works_at_first(attempt):
    if not (name := attempt.service):
        return attempt.destination != STRAY
    addresses = [random_windows.cluster_ip(name, version_of(attempt.source)),
                 *(random_windows.balancer_ips(name) if name != "web" else ())]
    return attempt.port == random_windows.node_port(name) or (attempt.port == 80 and attempt.destination in addresses)
