# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The states rendered, gathered and absent, and runs for one family."""

from __future__ import annotations

from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import Ipset
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from support.drivers.calico import MODULES, apply, changed, everything, four_ways, prepare, remove_link_local_addresses
from support.harness.node import Node
from support.samples.felix import ARGUMENTS, load_felix

ADDRESSES = {"addresses": [{"address": "192.0.2.11", "interface": "eth0"}, {"address": "127.0.0.0", "interface": "lo"},
                           {"address": "2001:db8::11", "interface": "eth0"},
                           {"address": "10.244.1.1", "interface": "cali1"}]}
#: Arguments that also work with ``state: rendered``, which reads nothing from the node.
ALL_ARGUMENTS: dict[ModuleType, dict[str, Any]] = {**MODULES, calico_host_ips: {**ADDRESSES, "forward_check": True}}


def module_name(module: ModuleType) -> str:
    return module.__name__.rpartition(".")[2]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("rule_hashes", [True, False])
@pytest.mark.parametrize("module", ALL_ARGUMENTS, ids=module_name)
def test_gathered_equals_rendered(kube_node: Node, module: ModuleType, rule_hashes: bool) -> None:
    arguments = {**ALL_ARGUMENTS[module], "rule_hashes": rule_hashes}
    before = everything(kube_node)
    rendered = kube_node.module(module=module, state="rendered", **arguments)
    assert not rendered["changed"]
    assert everything(kube_node) == before
    prepare(kube_node, module, **arguments)
    gathered = kube_node.module(module=module, state="gathered")
    assert not gathered["changed"]
    assert gathered["gathered"] == rendered["rendered"]


@pytest.mark.slow
def test_gathered_has_only_the_rules_of_this_module(kube_node: Node) -> None:
    """Without rule ids, because those in shared chains depend on the rules of all modules."""
    for module, arguments in ALL_ARGUMENTS.items():
        prepare(kube_node, module, **arguments, rule_hashes=False)
    for module, arguments in ALL_ARGUMENTS.items():
        rendered = kube_node.module(module=module, state="rendered", **arguments, rule_hashes=False)
        gathered = kube_node.module(module=module, state="gathered")
        assert gathered["gathered"] == rendered["rendered"]


@pytest.mark.slow
def test_gathered_reads_rules_of_felix(kube_node: Node) -> None:
    remove_link_local_addresses(kube_node)
    load_felix(kube_node)
    for module in (calico_masq, floating_ip, service_loop_block):
        gathered = kube_node.module(module=module, state="gathered")["gathered"]
        rendered = kube_node.module(module=module, state="rendered", **ARGUMENTS[module])["rendered"]
        assert gathered.get("sets") == rendered.get("sets")
        for family in ("ipv4", "ipv6"):
            [table] = rendered[family]
            assert without_shared_chains(gathered[family][table]) == without_shared_chains(rendered[family][table])
            assert "vxlan" not in gathered[family][table]


def without_shared_chains(text: str) -> list[str]:
    return [line for line in text.splitlines() if "cali-POSTROUTING" not in line and "cali-FORWARD" not in line]


@pytest.mark.slow
@pytest.mark.parametrize("module", ALL_ARGUMENTS, ids=module_name)
def test_rendered_text_can_be_loaded(kube_node: Node, module: ModuleType) -> None:
    rendered = kube_node.module(module=module, state="rendered", **ALL_ARGUMENTS[module])["rendered"]
    sets = "".join(rendered.pop("sets", {}).values())
    kube_node.exec("ipset", "restore", text=sets)
    # The command may have chosen revisions that a run would replace.
    kube_node.exec("ipset", "destroy")
    kube_node.run_inside(lambda: Ipset().restore(sets))
    for family, tables in rendered.items():
        for text in tables.values():
            kube_node.load(family, text)
    result = kube_node.module(check=True, module=module, **ALL_ARGUMENTS[module])
    assert (result["changed"], result["diff"]) == (False, [])


@pytest.mark.slow
@pytest.mark.parametrize("module", ALL_ARGUMENTS, ids=module_name)
def test_rendered_needs_neither_root_nor_tools(nft_node: Node, module: ModuleType) -> None:
    result = nft_node.module(module=module, state="rendered", **ALL_ARGUMENTS[module], user=65534,
                             environment={"PATH": "/nonexistent"})
    assert set(result["rendered"]) >= {"ipv4", "ipv6"}
    assert "cali" in str(result["rendered"])


def test_rendered_host_ips_need_the_option_addresses(nft_node: Node) -> None:
    result = nft_node.module(module=calico_host_ips, state="rendered")
    assert result["failed"]
    assert "addresses" in result["msg"]


@pytest.mark.slow
def test_empty_node_has_nothing_to_gather_or_remove(kube_node: Node) -> None:
    for module in ALL_ARGUMENTS:
        assert kube_node.module(module=module, state="gathered")["gathered"] == {"ipv4": {}, "ipv6": {}}
        result = four_ways(kube_node, module, state="absent")
        assert (result["changed"], result["diff"]) == (False, [])


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("module", ALL_ARGUMENTS, ids=module_name)
@pytest.mark.slow
def test_run_for_one_family_keeps_the_other(kube_node: Node, module: ModuleType) -> None:
    four_ways(kube_node, module, **ALL_ARGUMENTS[module], families=["ipv6"], backend=kube_node.backend)
    assert "cali" not in kube_node.save("ipv4")
    assert "cali4" not in kube_node.exec("ipset", "list", "-name")
    four_ways(kube_node, module, **ALL_ARGUMENTS[module])
    before = everything(kube_node)
    four_ways(kube_node, module, state="absent", families=["ipv6"])
    assert everything(kube_node)["ipv4"] == before["ipv4"]
    assert "cali" not in kube_node.save("ipv6")
    assert "cali6" not in kube_node.exec("ipset", "list", "-name")


@pytest.mark.slow
def test_without_ipv6_only_absent_changes_ipv6_rules(kube_node: Node) -> None:
    apply(kube_node)
    kube_node.exec("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
    for module in (calico_masq, floating_ip, service_loop_block):
        result = kube_node.module(check=True, module=module, **MODULES[module])
        assert (result["changed"], result["diff"]) == (False, [])
    for module in MODULES:
        assert changed(kube_node, module=module, state="absent")
    assert "cali" not in "".join(kube_node.saves().values()) + kube_node.exec("ipset", "list", "-name")
