# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Several modules on one node, in any order, beside foreign rules, services and Felix."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from support.drivers.calico import (
    MODULES,
    apply,
    changed,
    everything,
    foreign_parts,
    four_ways,
    prepare,
    remove_link_local_addresses,
    rules,
)
from support.fakes import foreign
from support.harness.node import Node, node
from support.samples.builders import endpoint_slice, service
from support.samples.felix import ARGUMENTS, load_felix

SHARING = (calico_masq, floating_ip, service_loop_block)
CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")]}

SUBSETS = [subset for size in (1, 2, 3) for subset in itertools.combinations(SHARING, size)]


def module_names(modules: Sequence[ModuleType]) -> str:
    return " ".join(module.__name__.rpartition(".")[2] for module in modules)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("backend", ["nft", "legacy"])
@pytest.mark.parametrize("modules", SUBSETS, ids=module_names)
@pytest.mark.slow
def test_modules_in_any_order_give_the_same_state(backend: str, modules: Sequence[ModuleType]) -> None:
    """calico_host_ips has no rules in shared chains, so it runs at a different place in each order."""
    states = []
    for turn, order in enumerate(itertools.permutations(modules)):
        with_host_ips = list(order)
        with_host_ips.insert(turn % (len(order) + 1), calico_host_ips)
        with node(backend) as one:
            one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
            remove_link_local_addresses(one)
            apply(one, with_host_ips)
            states.append(everything(one))
            assert states[-1] == states[0]
            if turn == 0:
                for module in with_host_ips:
                    assert not changed(one, module=module, **MODULES[module]), module
    assert "cali-" in states[0]["ipv4"]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.both_backends
@pytest.mark.parametrize("removed", MODULES, ids=lambda module: module_names([module]))
def test_removal_of_one_module_keeps_the_others(kube_node: Node, removed: ModuleType) -> None:
    remove_link_local_addresses(kube_node)
    others = [module for module in MODULES if module is not removed]
    apply(kube_node, others)
    before = everything(kube_node)
    prepare(kube_node, removed, **MODULES[removed])
    assert everything(kube_node) != before
    assert four_ways(kube_node, removed, state="absent")["changed"]
    assert everything(kube_node) == before
    for module in others:
        assert not changed(kube_node, module=module, **MODULES[module])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("order", list(itertools.permutations(SHARING)), ids=module_names)
def test_shared_chain_and_its_jump_exist_while_a_module_has_rules_in_it(kube_node: Node,
                                                                        order: Sequence[ModuleType]) -> None:
    before = foreign.load_foreign(kube_node)
    apply(kube_node, SHARING)
    for index, module in enumerate(order):
        assert foreign_parts(kube_node) == before
        four_ways(kube_node, module, state="absent")
        left = order[index + 1:]
        dump = kube_node.save("ipv4")
        assert ("-j cali-POSTROUTING" in dump) == (calico_masq in left or floating_ip in left)
        assert ("-j cali-PREROUTING" in dump) == (floating_ip in left)
        assert ("-j cali-FORWARD" in dump) == (service_loop_block in left)
    assert "cali-" not in "".join(kube_node.saves().values())
    assert foreign_parts(kube_node) == before
    assert kube_node.exec("ipset", "list", "-name") == ""


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("insert_mode", ["insert", "append"])
@pytest.mark.slow
def test_f020_f029_f041_foreign_rules_survive_apply_change_and_removal(kube_node: Node, insert_mode: str) -> None:
    before = foreign.load_foreign(kube_node)
    other_arguments: dict[ModuleType, dict[str, Any]] = {
        calico_masq: {"pools": [{"cidr": "10.9.0.0/16", "masquerade": True}], "nat_port_range": "1024:65535"},
        floating_ip: {"mappings": [{"external": "198.51.100.77", "internal": "10.9.1.5"}]},
        service_loop_block: {"cidrs": ["10.97.0.0/16"], "action": "reject"},
        calico_host_ips: {"forward_check": True, "nodeport_ranges": ["30000:32000"]}}
    remove_link_local_addresses(kube_node)
    for arguments in (MODULES, other_arguments, dict.fromkeys(MODULES, {"state": "absent"})):
        for module in MODULES:
            result = four_ways(kube_node, module, **arguments[module], insert_mode=insert_mode,
                               backend=kube_node.backend)
            assert result["changed"], (module, arguments[module])
            assert foreign_parts(kube_node) == before


@pytest.mark.slow
def test_f042_absent_removes_sets_of_older_calico_versions(kube_node: Node) -> None:
    kube_node.module(module=calico_masq, **MODULES[calico_masq], calico_version="3.27", backend=kube_node.backend)
    assert "cali40all-ipam-pools" in kube_node.exec("ipset", "list", "-name")
    assert "cali60all-ipam-pools" in kube_node.exec("ipset", "list", "-name")
    four_ways(kube_node, calico_masq, state="absent")
    assert kube_node.exec("ipset", "list", "-name") == ""
    assert "cali-" not in "".join(kube_node.saves().values())


@pytest.mark.slow
def test_upgrade_of_calico_renames_the_set_of_all_pools(kube_node: Node) -> None:
    kube_node.module(module=calico_masq, **MODULES[calico_masq], calico_version="3.27", backend=kube_node.backend)
    result = four_ways(kube_node, calico_masq, **MODULES[calico_masq])
    assert result["changed"]
    assert kube_node.exec("ipset", "list", "-name").split() == [
        "cali40masq-ipam-pools", "cali60masq-ipam-pools", "cali40network-ip-pools", "cali60network-ip-pools"]
    assert "all-ipam-pools" not in kube_node.save("ipv4")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("order", [(kube_nat_chains, *SHARING), (*SHARING, kube_nat_chains),
                                   (floating_ip, kube_nat_chains, calico_masq, service_loop_block)],
                         ids=["services first", "services last", "services between"])
@pytest.mark.parametrize("insert_mode", ["insert", "append"])
def test_services_and_calico_converge_in_any_order(kube_node: Node, order: Sequence[ModuleType],
                                                   insert_mode: str) -> None:
    calico = {"insert_mode": insert_mode, "backend": kube_node.backend}
    arguments: dict[ModuleType, dict[str, Any]] = {module: {**MODULES[module], **calico} for module in SHARING}
    arguments[kube_nat_chains] = {**CLUSTER, "backend": kube_node.backend}
    for module in order:
        result = kube_node.module(module=module, **arguments[module])
        assert result["changed"], result
    state = everything(kube_node)
    for module in order:
        for check in (True, False):
            result = kube_node.module(check=check, module=module, **arguments[module])
            assert not result["changed"], result["diff"]
    assert everything(kube_node) == state
    assert targets(kube_node, "nat", "POSTROUTING") == ["KUBE-POSTROUTING", "cali-POSTROUTING"]
    if insert_mode == "insert":
        assert targets(kube_node, "nat", "PREROUTING") == ["cali-PREROUTING", "KUBE-SERVICES"]
        assert targets(kube_node, "nat", "OUTPUT") == ["cali-OUTPUT", "KUBE-SERVICES"]
        assert targets(kube_node, "filter", "FORWARD")[0] == "cali-FORWARD"


def targets(one: Node, table: str, chain: str) -> list[str]:
    return [rule.split(" -j ")[1] for rule in rules(one, table, chain)]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.slow
def test_services_beside_felix_keep_its_rules(kube_node: Node, mode: str) -> None:
    remove_link_local_addresses(kube_node)
    load_felix(kube_node)
    felix = [line for line in kube_node.save("ipv4").splitlines() if "cali" in line]
    kube_node.four_ways(**CLUSTER, mode=mode)
    for module, arguments in ARGUMENTS.items():
        assert not changed(kube_node, module=module, **arguments)
    assert [line for line in kube_node.save("ipv4").splitlines() if "cali" in line] == felix
    kube_node.four_ways(state="absent")
    assert [line for line in kube_node.save("ipv4").splitlines() if "cali" in line] == felix
