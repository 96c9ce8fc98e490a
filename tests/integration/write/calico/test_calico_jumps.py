# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Felix's positions of the jumps to ``cali-`` chains. ``test_entry_effects.py`` has those that follow from a trace."""

from __future__ import annotations

from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.drivers.calico import FLOATING, LOOPS, MASQ, MODULES, apply, changed, four_ways, prepare, rules, shown
from support.fakes.shims import Shims
from support.harness.node import Node

PLACES = [(floating_ip, "nat", "PREROUTING"), (floating_ip, "nat", "OUTPUT"),
          (service_loop_block, "filter", "FORWARD")]
JUMP = {
    "PREROUTING": '-A PREROUTING -m comment --comment "cali:6gwbT8clXdHdC1b1" -j cali-PREROUTING',
    "OUTPUT": '-A OUTPUT -m comment --comment "cali:tVnHkvAo15HuiPy0" -j cali-OUTPUT',
    "FORWARD": '-A FORWARD -m comment --comment "cali:wUHhoiAYhphO9Mso" -j cali-FORWARD',
    "POSTROUTING": '-A POSTROUTING -m comment --comment "cali:0i8pjzKKPyA34aQD" -j cali-POSTROUTING',
}
#: The jump of versions in which it follows the insert mode.
OLD_JUMP = '-A POSTROUTING -m comment --comment "cali:O3lYWMrLQYEMJtB5" -j cali-POSTROUTING'


@pytest.fixture(autouse=True)
def _without_links(kube_node: Node) -> None:
    """No packet can be traced through such a node, so the places of Felix count."""
    kube_node.ip("link", "del", "eth0")


def add_foreign_jump(one: Node, table: str, chain: str, operation: str, number: int = 1) -> str:
    """Add a jump of another program to a built-in chain, and return it as ``iptables-save`` prints it."""
    one.load("ipv4", f"*{table}\n:OTHER{number} - [0:0]\n{operation} {chain} -s 10.9.{number}.0/24 -j OTHER{number}\n"
                     "COMMIT\n")
    return f"-A {chain} -s 10.9.{number}.0/24 -j OTHER{number}"


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize(("module", "table", "chain"), PLACES, ids=[chain for *_rest, chain in PLACES])
def test_f032_jump_moves_once_above_a_foreign_jump(kube_node: Node, shims: Shims, module: ModuleType, table: str,
                                                   chain: str) -> None:
    apply(kube_node, [module])
    foreign = add_foreign_jump(kube_node, table, chain, "-I")
    assert rules(kube_node, table, chain) == [foreign, JUMP[chain]]
    for name in ("iptables-restore", f"iptables-{kube_node.backend}-restore"):
        shims.add(name, 'tee -a "$HERE/input" | "$REAL" "$@"')
    predicted = kube_node.module(check=True, module=module, **MODULES[module])
    result = kube_node.module(module=module, **MODULES[module], environment=shims.environment)
    assert predicted["diff"] == result["diff"]
    assert shown(result, f"ipv4 {table}") == [f"-{JUMP[chain]}  # position 2", f"+{JUMP[chain]}  # position 1"]
    assert result["plan"]["rules"] == {"added": 0, "changed": 1, "removed": 0}
    assert [line for line in shims.log("input") if line.startswith("-")] == [
        f"-D{JUMP[chain][2:]}", f"-I {chain} 1 {JUMP[chain].split(' ', 2)[2]}"]
    assert rules(kube_node, table, chain) == [JUMP[chain], foreign]
    assert_unchanged(kube_node, module)


def assert_unchanged(one: Node, module: ModuleType, **options: Any) -> None:
    for check in (True, False):
        result = one.module(check=check, module=module, **MODULES[module], **options)
        assert (result["changed"], result["diff"]) == (False, [])


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize(("module", "table", "chain"), PLACES, ids=[chain for *_rest, chain in PLACES])
@pytest.mark.slow
def test_appended_jump_stays_between_foreign_jumps(kube_node: Node, module: ModuleType, table: str,
                                                   chain: str) -> None:
    first = add_foreign_jump(kube_node, table, chain, "-A")
    four_ways(kube_node, module, **MODULES[module], insert_mode="append", backend=kube_node.backend)
    assert rules(kube_node, table, chain) == [first, JUMP[chain]]
    above = add_foreign_jump(kube_node, table, chain, "-I", 2)
    below = add_foreign_jump(kube_node, table, chain, "-A", 3)
    assert_unchanged(kube_node, module, insert_mode="append")
    assert rules(kube_node, table, chain) == [above, first, JUMP[chain], below]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize(("module", "table", "chain"), PLACES, ids=[chain for *_rest, chain in PLACES])
def test_inserted_jump_stands_at_the_head(kube_node: Node, module: ModuleType, table: str, chain: str) -> None:
    foreign = add_foreign_jump(kube_node, table, chain, "-A")
    four_ways(kube_node, module, **MODULES[module], backend=kube_node.backend)
    assert rules(kube_node, table, chain) == [JUMP[chain], foreign]
    # The mode "append" does not move an existing jump. It only says where a missing one goes.
    assert_unchanged(kube_node, module, insert_mode="append")
    kube_node.iptables("-t", table, "-D", *JUMP[chain].replace('"', "").split()[1:])
    assert changed(kube_node, module=module, **MODULES[module], insert_mode="append")
    assert rules(kube_node, table, chain) == [foreign, JUMP[chain]]
    four_ways(kube_node, module, **MODULES[module], insert_mode="insert")
    assert rules(kube_node, table, chain) == [JUMP[chain], foreign]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize("insert_mode", ["insert", "append"])
@pytest.mark.parametrize("module", [calico_masq, floating_ip], ids=["calico_masq", "floating_ip"])
@pytest.mark.slow
def test_f032_jump_in_postrouting_is_always_last(kube_node: Node, module: ModuleType, insert_mode: str) -> None:
    first = add_foreign_jump(kube_node, "nat", "POSTROUTING", "-A")
    prepare(kube_node, module, **MODULES[module], insert_mode=insert_mode)
    assert rules(kube_node, "nat", "POSTROUTING") == [first, JUMP["POSTROUTING"]]
    above = add_foreign_jump(kube_node, "nat", "POSTROUTING", "-I", 2)
    assert_unchanged(kube_node, module, insert_mode=insert_mode)
    below = add_foreign_jump(kube_node, "nat", "POSTROUTING", "-A", 3)
    result = four_ways(kube_node, module, **MODULES[module], insert_mode=insert_mode)
    assert shown(result, "ipv4 nat") == [f"-{JUMP['POSTROUTING']}  # position 3",
                                         f"+{JUMP['POSTROUTING']}  # position 4"]
    assert rules(kube_node, "nat", "POSTROUTING") == [above, first, below, JUMP["POSTROUTING"]]


@pytest.mark.slow
def test_jump_in_postrouting_follows_the_insert_mode_before_3_28_2(kube_node: Node) -> None:
    foreign = add_foreign_jump(kube_node, "nat", "POSTROUTING", "-A")
    four_ways(kube_node, calico_masq, **MASQ, calico_version="3.28.1", backend=kube_node.backend)
    assert rules(kube_node, "nat", "POSTROUTING") == [OLD_JUMP, foreign]
    four_ways(kube_node, calico_masq, **MASQ, calico_version="3.28.2")
    assert rules(kube_node, "nat", "POSTROUTING") == [foreign, JUMP["POSTROUTING"]]
    assert changed(kube_node, module=calico_masq, state="absent")
    four_ways(kube_node, calico_masq, **MASQ, calico_version="3.28.1", insert_mode="append", backend=kube_node.backend)
    assert rules(kube_node, "nat", "POSTROUTING") == [foreign, OLD_JUMP]


@pytest.mark.slow
def test_direct_jumps_to_owned_chains_are_removed(kube_node: Node) -> None:
    """Felix removes them, too: it reaches these chains through shared chains only."""
    apply(kube_node, [floating_ip, service_loop_block])
    before = kube_node.saves()
    kube_node.iptables("-t", "nat", "-A", "PREROUTING", "-j", "cali-fip-dnat")
    kube_node.iptables("-I", "FORWARD", "-s", "192.0.2.0/24", "-j", "cali-cidr-block")
    four_ways(kube_node, floating_ip, **FLOATING)
    four_ways(kube_node, service_loop_block, **LOOPS)
    assert kube_node.saves() == before
