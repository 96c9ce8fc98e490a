# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random histories of a growing fleet. Each line of a review must be true of the nodes after the write.

A round is some events, the role in check mode, and the role. The events are edits of all six modules, new nodes, new
pools, reboots, and a rule that somebody adds by hand. All expectations come from the nodes' tools and from real
connections. The rounds of a seed share a site, and a failure prints their events and reviews.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from contextlib import ExitStack

import pytest
from fuzz.budget import sample_size
from support.drivers.growing_site import GrowingSite
from support.generators.growing_inventory import BESIDE, KINDS, GrowingInventory
from support.readers.listed_rules import diffs_in, plain, rules_of
from support.readers.markdown import text_of
from support.readers.review_claims import ReviewClaims

pytestmark = [pytest.mark.seeded, pytest.mark.slow]

_ROUNDS = 5


class History:
    def __init__(self, site, chance):
        self._site, self._inventory, self._chance = site, site.inventory, chance
        #: The nodes whose rules somebody has changed since the last write.
        self._touched = set()

    def events(self):
        """Yield the events of each round. Each history has a new node, a new pool and a reboot."""
        inventory, chance = self._inventory, self._chance
        yield [inventory.edit_mapping, inventory.edit_egress, inventory.edit_egress, inventory.edit_ingress]
        further = [inventory.add_node, inventory.edit_pool, *([] if inventory.kind == BESIDE else [self.add_rule])]
        main = [inventory.add_node, inventory.edit_pool, self.reboot, chance.choice(further)]
        for event in chance.sample(main, len(main)):
            yield [event, *chance.choices(inventory.edits(), k=chance.choice([0, 1, 2, 3]))]

    def reboot(self):
        self._site.reboot(self._chance.choice(list(self._site.members)), self._chance.random() < 0.5)

    def add_rule(self):
        name, address = self._chance.choice(list(self._site.members)), self._inventory.cluster_ip("web")
        self._site.nodes[name].iptables("-t", "nat", "-I", "KUBE-SERVICES", "-d", address, "-j", "RETURN")
        self._touched.add(name)

    def _rules(self):
        return {name: rules_of(host) for name, host in self._site.members.items()}

    def untrue_lines(self):
        """Review and write, and return what the nodes refute."""
        site = self._site
        site.follow_inventory()
        rules, fates = [None, self._rules()], []
        # The service of a node can still write the rules for a pod that has just started.
        while rules[-2] != rules[-1]:
            assert len(rules) < 5, "the rules do not come to rest"
            fates = [site.send()]
            site.fleet.run("site.yml", "--check", namespace=site.router.name).ok()
            rules.append(self._rules())
        review, markdown = site.fleet.read("reports/review.json"), (site.fleet.folder / "reports/review.md").read_text()
        print(markdown.partition("<details>")[0])
        site.fleet.run("site.yml", namespace=site.router.name).ok()
        fates.append(site.send())
        rules = [rules[-1], self._rules()]
        touched, self._touched = self._touched, set()
        return [*_untrue_drift(review, markdown, touched, *rules), *_untrue_diffs(review, markdown, *rules),
                *ReviewClaims(self._inventory, *fates).untrue_lines(review["entries"])]


def _untrue_drift(review, markdown, touched, before, after):
    drifting = {host for entry in review["entries"] if entry["kind"] == "drift" for host in entry["hosts"]}
    if drifting != touched:
        yield f"the review has drift on {drifting}, and somebody has changed {touched}"
    yield from (f"nothing is unknown: {entry}" for entry in review["entries"] if entry["kind"] == "unknown")
    for line in re.findall(r"(?m)^  - (removed (?:on \S+ )?from .*)", markdown):
        rule = plain(text_of(line).partition(": ")[2])
        if not any(text.endswith(rule) for host in drifting for _header, text in before[host] - after[host]):
            yield f"the rule is not {line}"


def _untrue_diffs(review, markdown, before, after):
    """The diff of a node has exactly the lines that come and go. Each module shows the jumps that it shares."""
    groups = [group for group in review["groups"] if any(module["chains"] for module in group["modules"].values())]
    diffs = {host: diff for group, diff in zip(groups, filter(any, diffs_in(markdown)), strict=True)
             for host in group["hosts"]}
    for host in before:
        removed, added = diffs.get(host, (Counter(), Counter()))
        for verb, shown, real in (("go", removed - added, before[host] - after[host]),
                                  ("come", added - removed, after[host] - before[host])):
            yield from (f"{host}: this line does not {verb}: {line}" for line in shown.keys() - real.keys())
            yield from (f"{host}: the diff does not let this line {verb}: {line}" for line in real - shown)


@pytest.mark.parametrize("seed", range(sample_size(1, 100 // _ROUNDS)))
def test_each_line_of_a_review_is_true_after_the_write(tmp_path, seed):
    chance = random.Random(seed)
    inventory = GrowingInventory(KINDS[(seed + 1) % len(KINDS)], chance)
    with ExitStack() as stack:
        history = History(GrowingSite(stack, tmp_path, inventory), chance)
        for events in history.events():
            print("round:", inventory.kind, *(event.__name__ for event in events))
            for event in events:
                event()
            untrue = history.untrue_lines()
            assert not untrue, "\n".join(untrue)
