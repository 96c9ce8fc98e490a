# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random tasks for single entries, deletions by Felix, flushes, guards and reboots, compared with a model."""

from __future__ import annotations

import random
from dataclasses import dataclass, replace
from types import ModuleType
from typing import Any, NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from fuzz.budget import sample_size
from support.drivers.entries import OPTION, assert_has, end_guard, felix_writes, flush, mapping, pool, reboot, single
from support.harness.agent import Agent

#: Three entries in IPv4, then two in IPv6. The pool ``INNER`` is inside ``OUTER``, which hides it in nftables.
ENTRIES = {
    floating_ip: [mapping("198.51.100.9"), mapping("198.51.100.10"), mapping("198.51.100.11", "10.244.1.2"),
                  mapping("2001:db8::9", "fd00::5"), mapping("2001:db8::10", "fd00::6")],
    service_loop_block: ["10.96.0.0/12", "10.96.0.0/16", "9.0.0.0/8", "fd5f::/119", "fd00::1"],
    calico_masq: [pool("10.0.0.0/8"), pool("10.244.0.0/16"), pool("172.16.0.0/16", False), pool("fd00::/48"),
                  pool("fd01::/48", False)]}
OUTER, INNER = 0, 1
IPV4, IPV6 = frozenset((0, 1, 2)), frozenset((3, 4))


class Contents(NamedTuple):
    """The indexes of entries, and the action of ``service_loop_block``."""

    indexes: frozenset[int] = frozenset()
    action: str = "drop"


@dataclass(frozen=True)
class Model:
    """What a node has. None stands for nothing."""

    #: With the entries that the rules hide.
    rules: Contents | None = None
    #: What the last task has written.
    record: Contents | None = None
    applied: Contents | None = None


class Scenario:
    """Changes a node and its model in the same way."""

    def __init__(self, agent: Agent, module: ModuleType, dataplane: str, remember: bool, seed: int) -> None:
        self.agent, self.module, self.dataplane, self.remember = agent, module, dataplane, remember
        self.chance = random.Random(f"{OPTION[module]} {dataplane} {remember} {seed}")
        self.model = Model()
        self.runs = 0

    def entries(self, indexes: frozenset[int]) -> list[Any]:
        return [ENTRIES[self.module][index] for index in sorted(indexes)]

    def options(self, contents: Contents) -> dict[str, str]:
        action = {"action": contents.action} if self.module is service_loop_block else {}
        return {"dataplane": self.dataplane, **action}

    def compare(self) -> None:
        if rules := self.model.rules:
            assert_has(self.agent.node, self.module, self.entries(rules.indexes), **self.options(rules))

    def task(self, **arguments: Any) -> None:
        """Add an entry that the node lacks, or remove one that it has."""
        before = self.model.rules or self.model.record or self.model.applied
        if before is None:
            before, arguments["dataplane"] = Contents(), self.dataplane
        if self.module is service_loop_block and self.chance.random() < 0.4:
            arguments["action"] = self.chance.choice(["drop", "reject", "disabled", "disabled"])
        named = frozenset([self.chance.choice(sorted(IPV4 | IPV6))])
        arguments["state"] = "absent" if named <= before.indexes else "present"
        print("task", self.entries(named), arguments)
        single(self.agent.node, self.module, self.entries(named), state_dir=str(self.agent.folder),
               remember=self.remember, **arguments)
        after = Contents(before.indexes ^ named, arguments.get("action", before.action))
        self.model = Model(after, after, after if self.remember else None)

    def felix_deletes(self) -> None:
        """Delete entries whose loss the rules show."""
        rules = self.model.rules
        if rules is None or rules.action == "disabled":
            return
        deleted = self.chance.choice([IPV4, IPV6, IPV4 | IPV6, {OUTER}, {OUTER, INNER}, {2}, {3}])
        rules = rules._replace(indexes=rules.indexes - deleted)
        felix_writes(self.agent.node, self.module, self.entries(rules.indexes), **self.options(rules))
        self.model = replace(self.model, rules=rules)

    def flush(self) -> None:
        flush(self.agent.node)
        self.model = replace(self.model, rules=None)
        if self.model.applied and self.chance.random() < 0.5:
            self.agent.ok("heal")
            self.model = Model(self.model.applied, None, self.model.applied)

    def reboot(self) -> None:
        reboot(self.agent)
        self.model = Model(applied=self.model.applied)
        if self.model.applied and self.chance.random() < 0.5:
            self.agent.ok("restore")
            self.model = replace(self.model, rules=self.model.applied)

    def guarded_tasks(self) -> None:
        self.runs += 1
        run_id, before = f"run-{self.runs}", self.model
        self.agent.armed(run_id)
        for _task in range(self.chance.randint(1, 2)):
            self.task(guard=run_id)
        states = self.chance.choice([["confirmed"], ["rolled_back"], ["confirmed", "rolled_back"]])
        print(states)
        end_guard(self.agent, run_id, *states)
        if "rolled_back" in states:
            self.model = before
        if states == ["confirmed", "rolled_back"] and before.applied:
            # The undo of an edit writes the earlier options, also entries that Felix had deleted.
            self.model = replace(before, rules=before.applied)

    def run(self, steps: int) -> None:
        events = [self.task, self.felix_deletes, self.flush, self.guarded_tasks, self.reboot]
        for step in [self.task, self.task, *self.chance.choices(events, weights=[4, 3, 2, 3, 1], k=steps)]:
            step()
            print(step.__name__, self.model)
            self.compare()
        # With these options, the rules show all entries.
        self.dataplane = "iptables"
        contents = (self.model.rules or self.model.record or self.model.applied or Contents())._replace(action="drop")
        single(self.agent.node, self.module, [], state_dir=str(self.agent.folder), **self.options(contents))
        self.model = Model(contents)
        self.compare()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("module", "dataplane", "remember"), [
    (service_loop_block, "iptables", True), (calico_masq, "nftables", False)], ids=["cidrs", "pools"])
def test_a_short_sequence(nft_agent, module, dataplane, remember):
    Scenario(nft_agent, module, dataplane, remember, seed=0).run(steps=6)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 1 + sample_size(1, 2)))
@pytest.mark.parametrize("remember", [False, True])
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("module", OPTION, ids=OPTION.values())
def test_a_long_sequence(nft_agent, module, dataplane, remember, seed):
    Scenario(nft_agent, module, dataplane, remember, seed).run(steps=sample_size(8, 16))
