# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converting plans to the input of iptables-restore."""

from __future__ import annotations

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
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import (
    ChainWrite,
    FamilyPlan,
    TablePlan,
    plan_family,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore import long_chains
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from support.fakes.kernel_model import Kernel
from support.generators.random_states import our_name

BUILT_IN = {"filter": ["INPUT", "FORWARD", "OUTPUT"], "nat": ["PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"]}


def state(**tables: dict[str, list[str]]) -> Tables:
    """Return tables with their built-in chains and the given chains."""
    return {name: Table({**{chain: [] for chain in BUILT_IN[name]}, **chains}, dict.fromkeys(BUILT_IN[name], "ACCEPT"))
            for name, chains in tables.items()}


def desired(*jumps: Jump, **tables: list[Chain]) -> DesiredState:
    """Return a desired state with the given chains, and the jumps in each table."""
    return DesiredState(IPV4, {name: DesiredTable({chain.name: chain for chain in chains}, jumps, our_name,
                                                  frozenset({"OUR-A"})) for name, chains in tables.items()})


def inputs(current: Tables, desired_state: DesiredState, batch_size: int | None = None) -> list[str]:
    """Return the restore inputs. Check that the kernel model accepts them and ends in the desired state."""
    kernel = Kernel(current)
    texts = restore_inputs(plan_family(current, desired_state), batch_size)
    for text in texts:
        kernel.restore(text)
    assert not plan_family(kernel.tables, desired_state)
    return texts


def test_f014_one_input_contains_all_tables() -> None:
    current = state(nat={"OUR-B": []}, filter={"OUR-B": []})
    target = desired(nat=[Chain("OUR-A", ["-j RETURN", "-j RETURN"])], filter=[Chain("OUR-A", ["-j RETURN"])])
    text, = inputs(current, target)
    assert text == ("*filter\n:OUR-A - [0:0]\n:OUR-B - [0:0]\n-A OUR-A -j RETURN\n-X OUR-B\nCOMMIT\n"
                    "*nat\n:OUR-A - [0:0]\n:OUR-B - [0:0]\n-A OUR-A -j RETURN\n-A OUR-A -j RETURN\n-X OUR-B\nCOMMIT\n")


def test_unchanged_tables_are_not_in_the_input() -> None:
    text, = inputs(state(nat={}, filter={"OUR-A": []}), desired(nat=[Chain("OUR-A")], filter=[Chain("OUR-A")]))
    assert text == "*nat\n:OUR-A - [0:0]\nCOMMIT\n"
    assert restore_inputs(plan_family(state(nat={"OUR-A": []}), desired(nat=[Chain("OUR-A")]))) == []


def test_f002_f020_foreign_rules_are_never_in_the_input() -> None:
    current = state(filter={"INPUT": ["-j KUBE-FIREWALL", "-j DOCKER-USER"], "KUBE-FIREWALL": ["-j DROP"],
                            "DOCKER-USER": ["-s 192.0.2.1/32 -j RETURN"], "OUR-B": []})
    text, = inputs(current, desired(Jump("INPUT", "-j OUR-A"), filter=[Chain("OUR-A", ["-j RETURN"])]))
    assert text == ("*filter\n:OUR-A - [0:0]\n:OUR-B - [0:0]\n-A OUR-A -j RETURN\n-I INPUT 1 -j OUR-A\n"
                    "-X OUR-B\nCOMMIT\n")


def test_f021_all_rules_that_use_a_chain_are_removed_before_the_chain() -> None:
    current = state(nat={"PREROUTING": ["-j OUR-A"], "OUR-A": ["-j OUR-B"], "OUR-B": ["-j OUR-C"],
                         "OUR-C": ["-j RETURN"]})
    text, = inputs(current, desired(nat=[]))
    assert text.splitlines() == ["*nat", ":OUR-A - [0:0]", ":OUR-B - [0:0]", ":OUR-C - [0:0]", "-D PREROUTING -j OUR-A",
                                 "-X OUR-A", "-X OUR-B", "-X OUR-C", "COMMIT"]


def test_f022_all_chains_are_declared_before_the_first_rule() -> None:
    chains = [Chain("OUR-A", ["-j OUR-B"]), Chain("OUR-B", ["-j OUR-C"]), Chain("OUR-C", ["-j RETURN"])]
    text, = inputs(state(nat={}), desired(Jump("PREROUTING", "-j OUR-A"), nat=chains))
    assert text.splitlines()[1:4] == [":OUR-A - [0:0]", ":OUR-B - [0:0]", ":OUR-C - [0:0]"]


def test_f032_a_jump_moves_within_one_input() -> None:
    current = state(nat={"PREROUTING": ["-j FGN", "-j OUR-A", "-j OUR-A"], "FGN": [], "OUR-A": []})
    text, = inputs(current, desired(Jump("PREROUTING", "-j OUR-A"), nat=[Chain("OUR-A")]))
    assert text == "*nat\n-D PREROUTING -j OUR-A\n-D PREROUTING -j OUR-A\n-I PREROUTING 1 -j OUR-A\nCOMMIT\n"


def test_large_changes_are_split_and_chains_are_created_before_the_rules_that_use_them() -> None:
    chains = [Chain("OUR-A", ["-j OUR-B", "-j OUR-C"]), Chain("OUR-B", ["-j OUR-D"]), Chain("OUR-C", ["-j OUR-D"]),
              Chain("OUR-D", ["-j RETURN"]), Chain("OUR-E", ["-j OUR-F"]), Chain("OUR-F", [])]
    current = state(nat={"PREROUTING": ["-j OUR-E"], "OUR-E": []})
    first, second, third, last = inputs(current, desired(Jump("PREROUTING", "-j OUR-A"), nat=chains), batch_size=2)
    declared = [[line[1:6] for line in text.splitlines() if line.startswith(":")] for text in (first, second, third)]
    assert declared == [["OUR-D", "OUR-F"], ["OUR-B", "OUR-C"], ["OUR-A"]]
    assert last == "*nat\n:OUR-E - [0:0]\n-A OUR-E -j OUR-F\n-I PREROUTING 1 -j OUR-A\nCOMMIT\n"


def test_empty_chains_that_no_packet_reaches_are_filled_like_new_ones() -> None:
    """This is the state after a flush."""
    chains = [Chain("OUR-A", ["-j OUR-B"]), Chain("OUR-B", ["-j RETURN"]), Chain("OUR-C", ["-j OUR-B"])]
    target = desired(Jump("PREROUTING", "-j OUR-A"), nat=chains)
    flushed = inputs(state(nat={chain.name: [] for chain in chains}), target, batch_size=1)
    assert flushed == inputs(state(nat={}), target, batch_size=1)


def test_create_chains_first_creates_empty_chains_in_descending_order() -> None:
    chains = [Chain("OUR-A", ("-j OUR-C",)), Chain("OUR-C", ("-j RETURN",)), Chain("OUR-B")]
    plan = plan_family(state(nat={}), desired(Jump("PREROUTING", "-j OUR-A"), nat=chains))
    first, *others = restore_inputs(plan, 2, create_chains_first=True)
    assert first == "*nat\n:OUR-C - [0:0]\n:OUR-B - [0:0]\n:OUR-A - [0:0]\nCOMMIT\n"
    assert others == restore_inputs(plan, 2)
    # A change that is not split does not need it.
    assert restore_inputs(plan, 3, create_chains_first=True) == restore_inputs(plan, 3)


def test_small_changes_are_not_split() -> None:
    target = desired(nat=[Chain("OUR-A", ["-j OUR-B"]), Chain("OUR-B")])
    assert len(inputs(state(nat={}), target, batch_size=2)) == 1
    assert len(inputs(state(nat={}), target, batch_size=1)) == 2


def test_many_chains_are_removed_after_the_jumps_and_before_the_chains_that_they_use() -> None:
    current = state(nat={"PREROUTING": ["-j OUR-A"], "OUR-C": ["-j RETURN"], "OUR-B": ["-j OUR-C"],
                         "OUR-A": ["-j OUR-B"]})
    assert inputs(current, desired(nat=[]), batch_size=1) == [
        "*nat\n-D PREROUTING -j OUR-A\nCOMMIT\n", "*nat\n:OUR-A - [0:0]\n-X OUR-A\nCOMMIT\n",
        "*nat\n:OUR-B - [0:0]\n-X OUR-B\nCOMMIT\n", "*nat\n:OUR-C - [0:0]\n-X OUR-C\nCOMMIT\n"]


def test_stale_chains_that_form_a_loop_are_removed() -> None:
    # The kernel accepts a loop that no packet can reach.
    ring = {f"OUR-{number}": [f"-j OUR-{(number + 1) % 5}", "-j OUR-0"] for number in range(5)}
    for batch_size in (None, 1, 2, 3):
        inputs(state(nat=ring), desired(nat=[]), batch_size)


def test_deep_chains_do_not_exhaust_the_stack() -> None:
    deep = {f"OUR-{number}": [f"-j OUR-{number + 1}"] for number in range(3000)}
    current = state(nat={**deep, "OUR-3000": []})
    assert len(restore_inputs(plan_family(current, desired(nat=[])), 1000)) == 4


def _long_chain(*numbers: int) -> Chain:
    rules = [f"-d 10.96.0.{number}/32 -j A{number}" for number in numbers]
    return Chain("SERVICES", [*rules, "-j LAST"], ordered=False, tail=1)


def _edit(before: Chain, after: Chain) -> list[str]:
    plan = FamilyPlan("ipv4", [TablePlan("nat", [ChainWrite(after, before.rules)], {}, [])], [])
    return restore_inputs(plan)[0].splitlines()[1:-1]


def test_f074_a_rule_is_inserted_into_a_long_chain_at_its_desired_position() -> None:
    before = _long_chain(*range(1, 100), *range(101, 200))
    lines = _edit(before, _long_chain(*range(200)))
    assert lines == ["-I SERVICES 1 -d 10.96.0.0/32 -j A0", "-I SERVICES 101 -d 10.96.0.100/32 -j A100"]


def test_a_rule_is_deleted_from_a_long_chain_without_writing_the_others() -> None:
    assert _edit(_long_chain(*range(200)), _long_chain(*range(199))) == ["-D SERVICES -d 10.96.0.199/32 -j A199"]


@pytest.mark.parametrize("after", [_long_chain(*range(6, 200)), _long_chain(*range(251)), _long_chain(*range(50))])
def test_a_long_chain_with_many_changes_is_replaced(after: Chain) -> None:
    assert _edit(_long_chain(*range(200)), after)[0] == ":SERVICES - [0:0]"


def test_the_nft_backend_gets_a_very_long_chain_in_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_chains, "MAX_RULES", 2)
    before = {"LAST": [], "A1": [], "A2": [], "SERVICES": list(_long_chain(1, 2).rules)}
    after = _long_chain(1, 3, 4)
    plan = FamilyPlan("ipv4", [TablePlan("nat", [
        ChainWrite(after, before["SERVICES"]), *(ChainWrite(Chain(name), None) for name in ("A3", "A4"))], {}, [])], [])
    first, *parts, last = restore_inputs(plan, 100)
    assert first == "*nat\n:A3 - [0:0]\n:A4 - [0:0]\nCOMMIT\n"
    assert parts == ["*nat\n-A SERVICES -d 10.96.0.1/32 -j A1\n-A SERVICES -d 10.96.0.3/32 -j A3\nCOMMIT\n",
                     "*nat\n-A SERVICES -d 10.96.0.4/32 -j A4\nCOMMIT\n"]
    assert last == "*nat\n-D SERVICES 1\n-D SERVICES 1\n-D SERVICES 1\n-A SERVICES -j LAST\nCOMMIT\n"
    # The legacy backend writes its whole table anyway.
    assert len(restore_inputs(plan)) == 1
