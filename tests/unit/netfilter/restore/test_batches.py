# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Splitting large changes into batches without splitting the rules of a service."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Jump,
    Table,
    Tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan, plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore import long_chains
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from support.fakes.kernel_model import BUILT_IN, Kernel, target

Chains = dict[str, tuple[str, ...]]


def atomic_groups(chains: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Assign ``OUR-<service>-…`` to the group of that service, and other chains to no group."""
    return {name: name.split("-")[1] for name in chains if name.count("-") == 2}


def service(number: int, *endpoints: str) -> Chains:
    """Return the chains of a service: IN and EXT for two frontends, and one per endpoint that both lead to."""
    jumps = tuple(f"-j OUR-{number}-{endpoint}" for endpoint in endpoints)
    chains: Chains = {f"OUR-{number}-IN": jumps, f"OUR-{number}-EXT": ("-j OUR-MARK", *jumps)}
    chains.update((f"OUR-{number}-{endpoint}", (f"-s 192.0.2.{number}/32 -j ACCEPT",)) for endpoint in endpoints)
    return chains


def all_chains(*services: Chains) -> Chains:
    """Return the chains of all services, OUR-ALL with the jumps to them, and OUR-MARK, which they all use."""
    return {"OUR-ALL": tuple(f"-d 10.0.0.{name.split('-')[1]}/32 -j {name}" for chains in services for name in chains
                             if name.endswith(("-IN", "-EXT"))),
            "OUR-MARK": ("-j RETURN",), **{name: rules for chains in services for name, rules in chains.items()}}


def desired(chains: Chains) -> DesiredState:
    table = DesiredTable({name: Chain(name, rules, ordered=name != "OUR-ALL") for name, rules in chains.items()},
                         (Jump("PREROUTING", "-j OUR-ALL"),), lambda name: name.startswith("OUR-"),
                         frozenset({"OUR-ALL"}), atomic_groups=atomic_groups)
    return DesiredState(IPV4, {"nat": table})


def state(chains: Chains) -> Tables:
    built_in = {chain: ["-j OUR-ALL"] if chain == "PREROUTING" and chains else [] for chain in BUILT_IN["nat"]}
    return {"nat": Table({**built_in, **{name: list(rules) for name, rules in chains.items()}},
                         dict.fromkeys(built_in, "ACCEPT"))}


def steps(before: Chains, after: Chains, batch_size: int) -> list[list[str]]:
    """Return the chains that each restore input declares."""
    plan = plan_family(state(before), desired(after))
    return [[line[1:].split()[0] for line in text.splitlines() if line.startswith(":")]
            for text in restore_inputs(plan, batch_size)]


def test_chains_in_use_change_by_group_after_new_chains_and_before_removals() -> None:
    before = all_chains(service(1, "A"), service(2, "A"), service(3, "A"))
    after = all_chains(service(1, "B"), service(2, "B"), service(3, "B"))
    assert steps(before, after, 3) == [
        ["OUR-1-B", "OUR-2-B", "OUR-3-B"], ["OUR-1-IN", "OUR-1-EXT"], ["OUR-2-IN", "OUR-2-EXT"],
        ["OUR-3-IN", "OUR-3-EXT"], ["OUR-1-A", "OUR-2-A", "OUR-3-A"]]
    assert steps(before, after, 5) == [
        ["OUR-1-B", "OUR-2-B", "OUR-3-B"],
        ["OUR-1-IN", "OUR-1-EXT", "OUR-2-IN", "OUR-2-EXT"],
        ["OUR-3-IN", "OUR-3-EXT"],
        ["OUR-1-A", "OUR-2-A", "OUR-3-A"]]


def test_an_atomic_group_is_never_split() -> None:
    before = all_chains(service(1, "A"), service(2, "A"))
    after = all_chains(service(1, "A", "B"), service(2, "A", "B"))
    assert steps(before, after, 1) == [["OUR-1-B"], ["OUR-2-B"], ["OUR-1-IN", "OUR-1-EXT"], ["OUR-2-IN", "OUR-2-EXT"]]


def test_a_group_changes_together_with_the_jumps_to_it() -> None:
    before = all_chains(service(1, "A"), service(2, "A"), service(3, "A"))
    after = all_chains(service(1, "A", "B"), service(2, "A", "B"), service(3, "A", "B"))
    after["OUR-ALL"] = tuple(rule.replace("10.0.0.2", "10.0.9.2") for rule in after["OUR-ALL"])
    *_new, first, second, with_jumps = steps(before, after, 2)
    assert [first, second] == [["OUR-1-IN", "OUR-1-EXT"], ["OUR-3-IN", "OUR-3-EXT"]]
    assert sorted(with_jumps) == ["OUR-2-EXT", "OUR-2-IN", "OUR-ALL"]


def test_chains_without_a_group_change_together() -> None:
    before = {"OUR-ALL": ("-j OUR-A", "-j OUR-B"), "OUR-A": (), "OUR-B": ()}
    after = {"OUR-ALL": ("-j OUR-B", "-j OUR-A"), "OUR-A": ("-j RETURN",), "OUR-B": ("-j RETURN",)}
    assert steps(before, after, 1) == [["OUR-A", "OUR-B"]]


@pytest.mark.parametrize("seed", range(60))
def test_each_service_has_either_its_old_or_its_new_rules_after_every_step(seed: int) -> None:
    """This holds while a plan is applied, completely or in part, and while it is undone."""
    pick = Random(seed)
    before, after = _random_chains(pick), _random_chains(pick)
    batch_size = pick.choice((1, 2, 3, 5))
    plan = plan_family(state(before), desired(after))
    kernel = Kernel(state(before))
    texts = restore_inputs(plan, batch_size)
    for text in texts[:pick.choice((len(texts), pick.randint(0, len(texts))))]:
        kernel.restore(text)
        _assert_old_or_new(kernel.tables, before, after)
    _assert_undo(kernel, plan, before, after, batch_size)
    kernel = Kernel(state(before))
    for text in texts:
        kernel.restore(text)
    assert not plan_family(kernel.tables, desired(after))


@pytest.mark.parametrize("seed", range(60))
def test_a_long_chain_is_replaced_in_parts_without_mixing_old_and_new_rules(seed: int,
                                                                            monkeypatch: pytest.MonkeyPatch) -> None:
    """While OUR-ALL has old and new rules, the first one that matches an address decides."""
    monkeypatch.setattr(long_chains, "MAX_RULES", 3)
    pick = Random(seed)
    before, after = _random_chains(pick), _random_chains(pick)
    kernel = Kernel(state(before))
    for text in restore_inputs(plan_family(state(before), desired(after)), pick.choice((1, 3, 5, 100))):
        kernel.restore(text)
        current = {name: tuple(rules) for name, rules in kernel.tables["nat"].chains.items()}
        for address in (f"10.0.{net}.{number}/32" for net in (0, 9) for number in range(1, 9)):
            assert _first_match(current, address) in (_first_match(before, address), _first_match(after, address))
    assert not plan_family(kernel.tables, desired(after))


def _first_match(chains: Mapping[str, tuple[str, ...]], address: str) -> object:
    """Return the first rule for an address, and all rules that its packets reach from there."""
    rules = [rule for rule in chains.get("OUR-ALL", ()) if f"-d {address} " in rule][:1]
    return _visible_rules({**chains, "OUR-ALL": tuple(rules)}, target(rules[0]).split("-")[1]) if rules else None


def _random_chains(pick: Random) -> Chains:
    services = [service(number, *pick.sample("ABCD", pick.randint(1, 3))) for number in range(1, 9)
                if pick.random() < 0.8]
    chains = all_chains(*services)
    if pick.random() < 0.5:
        chains["OUR-MARK"] = ("-j ACCEPT",)
    chains["OUR-ALL"] = tuple(rule.replace("10.0.0", "10.0.9") if pick.random() < 0.2 else rule
                              for rule in chains["OUR-ALL"])
    return chains


def _assert_undo(kernel: Kernel, plan: FamilyPlan, before: Chains, after: Chains, batch_size: int) -> None:
    for text in restore_inputs(undo(plan, kernel.tables), batch_size):
        kernel.restore(text)
        _assert_old_or_new(kernel.tables, before, after)
    assert kernel.tables["nat"].chains == state(before)["nat"].chains


def _assert_old_or_new(tables: Tables, before: Chains, after: Chains) -> None:
    current = {name: tuple(rules) for name, rules in tables["nat"].chains.items()}
    for number in map(str, range(1, 9)):
        assert _visible_rules(current, number) in (_visible_rules(before, number), _visible_rules(after, number))


def _visible_rules(chains: Mapping[str, tuple[str, ...]], number: str) -> object:
    """Return the jumps to a service and all rules that its packets reach from there."""
    jumps = sorted(rule for rule in chains.get("OUR-ALL", ()) if target(rule).startswith(f"OUR-{number}-"))
    visible: dict[str, tuple[str, ...]] = {}
    queue = [target(rule) for rule in jumps]
    while queue:
        name = queue.pop()
        if name in chains and name not in visible and name != "OUR-MARK":
            visible[name] = chains[name]
            queue += map(target, chains[name])
    return jumps, visible
