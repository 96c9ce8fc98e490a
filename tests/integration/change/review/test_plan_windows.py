# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""In random windows, each edit has one entry, and an entry is red exactly if its edit breaks real connections.

Each effect that a line names is seen in these connections, too. ``NODENET_PLAN_ROUNDS=200`` runs that many rounds.
"""

from __future__ import annotations

import copy
import ipaddress
import os
import random
import re
import time
from collections import Counter
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind, terminal_lines
from fuzz.budget import sample_size
from support.drivers.planned_windows import ATTEMPTS, QuickModules, Windows, edits_between, taken_back, works_at_first
from support.generators import random_windows
from support.networks.window_network import NODES, PODS, STORAGE, version_of
from support.packets.connections import LONG
from support.packets.seen_effects import SeenEffects, expanded

ROUNDS_OF_A_SEED = 5
SEEDS = range(int(os.environ.get("NODENET_PLAN_ROUNDS", sample_size(0, 20))) // ROUNDS_OF_A_SEED)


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


def loss_texts(entry):
    # A line names only its first targets.
    return [*entry.texts, *(target for effect in entry.effects if effect.is_loss for target in effect.targets
                            if "default/" in target and "close on localhost:" not in effect.text)]


def wrong_losses(entries, broken, inventories):
    red = [text for entry in entries if entry.is_loss for text in loss_texts(entry)]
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


def wrong_use(entries, broken, inventories):
    """``broken``: the connections that were opened before the review, and fail after the window."""
    red = [(entry, {attempt for attempt in broken for text in loss_texts(entry)
                    if is_about(text, attempt, inventories)})
           for entry in entries if entry.is_loss]
    for entry, own in red:
        if entry.is_in_use and entry.use.connections > len(own):
            yield f"{entry.head}: {entry.use.text}, but {len(own)} fail"
    # A node without rules tracks nothing.
    unknown = set().union(*(own for entry, own in red if entry.use and not entry.use.is_complete))
    failing = set().union(*(own for _entry, own in red)) - unknown
    for attempt in failing.difference(*(own for entry, own in red if entry.is_in_use)):
        yield f"no loss is in use for {attempt}"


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
    shown = Counter((entry.kind, name) for entry in entries if entry.kind not in (EntryKind.NOTE, EntryKind.NODE)
                    for name in entry.names or [entry.title])
    yield from (f"{number} entries for {edit}" for edit, number in shown.items() if number != expected[edit])
    yield from (f"no entry for {edit}" for edit, module in edits.items()
                if module in changing and edit not in shown and edit not in optional)


def lost(fleet, entry):
    return {(host, change.key) for harm in fleet.verdict.harms_of(entry.subjects, entry.hosts)
            for change in harm.connections for host in harm.hosts}


@pytest.mark.timeout(1800)
@pytest.mark.slow
@pytest.mark.parametrize(("seed", "rounds"), [(1002, 2), *((seed, ROUNDS_OF_A_SEED) for seed in SEEDS)])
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
            opened = windows.network.track_only(random.Random(f"{seed} {number}").sample(ATTEMPTS, len(ATTEMPTS) // 2))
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
                      *wrong_use(fleet.entries, opened.keys() - after.keys(), (old, inventory)),
                      *wrong_addresses(fleet.entries, before.keys(), after.keys(), inventory.routes()),
                      *SeenEffects(ATTEMPTS, before, after, (old, inventory)).unseen(fleet.entries)]
            report = [f"round {number}: {edits}", *(line for line, _is_red in terminal_lines(fleet.entries))]
            print(*report, *(f"WRONG: {text}" for text in wrong[:5]), sep="\n", flush=True)
            problems += [*report, *wrong[:5], f"before: {old}"] if wrong else []
            before, losses = after, losses + bool(red)
        assert not problems, "\n".join(problems)
        assert losses
