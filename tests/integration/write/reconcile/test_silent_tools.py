# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A tool that succeeds and prints nothing is an error, unless the kernel has nothing to print."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import SilentToolError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import find_tools
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import Ipset
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import Nft
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.nftables import apply
from ansible_collections.metal.nodenet.plugins.module_utils.system.changes import SystemChanges
from ansible_collections.metal.nodenet.plugins.module_utils.system.units import SystemdUnits
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.node import Node
from support.samples.guarded import NEW, run

MUTE = 'exec "$REAL" "$@" </dev/null >/dev/null 2>&1'


def silence(shims: Shims, script: str = f'[ "$1" != --version ] || exec "$REAL" "$@"; {MUTE}') -> None:
    for name in ("ipset", "nft", *(f"{base}{backend}{kind}" for base in ("iptables", "ip6tables")
                                   for backend in ("", "-nft", "-legacy") for kind in ("", "-save", "-restore"))):
        shims.add(name, script)


def silent_iptables(node: Node, shims: Shims) -> Iptables:
    silence(shims)
    save, restore, single = (str(shims.folder / node.tool("ipv4", kind)) for kind in ("-save", "-restore", ""))
    return Iptables("ipv4", node.backend, (save, restore, single), (1, 8, 9), 10)


def assert_silent(node: Node, *reads: Callable[[], Any]) -> None:
    def check() -> None:
        for read in reads:
            with pytest.raises(SilentToolError, match="has printed nothing instead of"):
                read()

    node.run_inside(check)


@pytest.mark.both_backends
def test_iptables_must_print_the_rules_that_the_kernel_has(kube_node: Node, shims: Shims) -> None:
    tool = silent_iptables(kube_node, shims)
    kube_node.iptables("-t", "nat", "-A", "OUTPUT", "-j", "RETURN")
    assert_silent(kube_node, lambda: tool.save(["nat"]), lambda: tool.rules_of("nat", "OUTPUT"),
                  lambda: tool.first_rule("nat", "OUTPUT"))


@pytest.mark.both_backends
def test_an_empty_node_and_an_empty_chain_are_no_error(kube_node: Node) -> None:
    def check() -> None:
        tool = find_tools("ipv4", 10).by_backend[kube_node.backend]
        assert tool.save(["nat"]).tables == {}
        assert (Ipset().names(), Ipset().read_all(), Nft().list_table("ip", "none")) == ([], {}, None)
        tool.restore("*nat\n:EMPTY - [0:0]\nCOMMIT\n")
        assert (tool.first_rule("nat", "EMPTY"), tool.rules_of("nat", "EMPTY")) == ("", [])

    kube_node.run_inside(check)


@pytest.mark.slow
def test_ipset_and_nft_must_print_what_the_kernel_has(nft_node: Node, shims: Shims) -> None:
    silence(shims)
    nft_node.exec("ipset", "create", "pools", "hash:net")
    nft_node.exec("nft", "add table ip test; add chain ip test first")
    ipset, nft = Ipset(str(shims.folder / "ipset")), Nft(str(shims.folder / "nft"))
    assert_silent(nft_node, ipset.read_all, lambda: ipset.read(["pools"]), lambda: ipset.read_one("pools"),
                  lambda: nft.list_table("ip", "test"), lambda: nft.list_table("ip", "test", "first"))


@pytest.mark.slow
def test_a_version_and_the_state_of_a_unit_must_be_printed(nft_node: Node, shims: Shims,
                                                           monkeypatch: pytest.MonkeyPatch) -> None:
    silence(shims, MUTE)
    (shims.folder / "systemctl").symlink_to("/bin/true")
    monkeypatch.setenv("PATH", shims.environment["PATH"])
    units = SystemdUnits(str(shims.folder), SystemChanges(True))
    assert_silent(nft_node, lambda: find_tools("ipv4", 10), lambda: units.stop("nodenet-heal.timer"))


@pytest.mark.slow
def test_a_large_table_is_read_after_it_is_restored(nft_node: Node, shims: Shims,
                                                    monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(apply, "_LARGE", 0)
    nft_node.exec("nft", "add table ip test; add chain ip test first; add rule ip test first accept")
    before = parse_table(nft_node.exec("nft", "list", "table", "ip", "test"))
    nft_node.exec("nft", "flush chain ip test first")
    shims.add("nft", 'echo "$1" >>"$HERE/calls"; exec "$REAL" "$@"')
    tool = apply.TableTool(Nft(str(shims.folder / "nft")), "ipv4", "test", lambda _chain: False)
    nft_node.run_inside(lambda: tool.restore(before, []))
    assert shims.log("calls") == ["list", "-f", "list"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_guard_of_a_first_write_stays_armed_until_the_rules_are_gone(nft_agent: Agent, shims: Shims,
                                                                         mode: str) -> None:
    nft_agent.armed()
    run(nft_agent, **NEW, mode=mode)
    silence(shims)
    result = nft_agent.guard("rolled_back", "run-1", environment=shims.environment)
    assert result.get("failed")
    assert (nft_agent.folder / "guard/armed.json").exists()
    assert not nft_agent.guard("rolled_back", "run-1").get("failed")
    assert "10.244.1.9" not in nft_agent.node.save("ipv4") + nft_agent.node.exec("nft", "list", "ruleset")
