# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Foreign rules, chains and policies never change."""

from __future__ import annotations

import re

import pytest
from support.fakes.foreign import foreign_part, load_foreign
from support.fakes.shims import Shims
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5", "10.244.2.5")]}


@pytest.mark.seeded(cases=3)
@pytest.mark.both_backends
@pytest.mark.guarantee(2)
@pytest.mark.parametrize("layout", ["1.24", "1.30", "1.36"])
def test_f020_f029_f041_foreign_rules_stay_after_apply_change_and_removal(kube_node: Node, layout: str) -> None:
    before = load_foreign(kube_node)
    assert ":INPUT DROP [0:0]" in before["ipv4"]
    options = {"layout": layout, "backend": kube_node.backend}
    for arguments in ({**CLUSTER}, {"services": [service()], "endpoint_slices": []}, {"state": "absent"}):
        assert kube_node.four_ways(**arguments, **options)["changed"]
        assert {family: foreign_part(dump) for family, dump in kube_node.saves().items()} == before


@pytest.mark.slow
@pytest.mark.both_backends
def test_f042_removal_covers_all_tables_of_both_families(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    for family in ("ipv4", "ipv6"):
        for table in ("mangle", "nat", "filter"):
            assert "KUBE-PROXY-CANARY" in kube_node.exec(kube_node.tool(family, "-save"), "-t", table)
    kube_node.four_ways(state="absent")
    assert "KUBE-" not in "".join(kube_node.saves().values())


@pytest.mark.slow
@pytest.mark.both_backends
def test_f002_foreign_rules_are_never_written_back(kube_node: Node, shims: Shims) -> None:
    """An old iptables-save may omit an unknown match. If written back, the rule would drop all packets."""
    load_foreign(kube_node)
    for family in ("ipv4", "ipv6"):
        shims.add(kube_node.tool(family, "-save"),
                  '"$REAL" "$@" | sed "s/-m mark --mark 0x8000.0x8000 -j DROP/-j DROP/"')
        shims.add(kube_node.tool(family, "-restore"), 'tee -a "$HERE/input" | "$REAL" "$@"')
        base = kube_node.tool(family, "-save").replace(f"-{kube_node.backend}", "")
        shims.add(base, f'exec "$HERE/{kube_node.tool(family, "-save")}" "$@"')
        shims.add(base.replace("save", "restore"), f'exec "$HERE/{kube_node.tool(family, "-restore")}" "$@"')
    before = {family: foreign_part(dump) for family, dump in kube_node.saves().items()}
    result = kube_node.module(**CLUSTER, backend=kube_node.backend, environment=shims.environment)
    assert result["changed"]
    assert shims.log("input"), "the shim for iptables-restore was not used"
    assert not [line for line in shims.log("input") if line.endswith("-j DROP") and "INPUT" in line]
    assert {family: foreign_part(dump) for family, dump in kube_node.saves().items()} == before


@pytest.mark.both_backends
@pytest.mark.slow
def test_f008_duplicates_of_our_jump_are_removed(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    clean = kube_node.saves()
    for _copy in range(2):
        kube_node.iptables("-t", "nat", "-I", "PREROUTING", "-m", "comment", "--comment",
                           "kubernetes service portals", "-j", "KUBE-SERVICES")
    kube_node.iptables("-t", "nat", "-A", "PREROUTING", "-m", "comment", "--comment",
                       "kubernetes service portals", "-j", "KUBE-SERVICES")
    assert kube_node.four_ways(**CLUSTER)["changed"]
    assert kube_node.saves() == clean


@pytest.mark.both_backends
@pytest.mark.slow
def test_f021_stale_chains_that_use_each_other_are_removed_in_one_run(kube_node: Node) -> None:
    kube_node.load("ipv4", """*nat
:KUBE-XLB-OLD - [0:0]
:KUBE-SVC-OLD - [0:0]
:KUBE-SEP-OLD - [0:0]
-A OUTPUT -d 203.0.113.77/32 -j KUBE-XLB-OLD
-A KUBE-XLB-OLD -j KUBE-SVC-OLD
-A KUBE-SVC-OLD -j KUBE-SEP-OLD
-A KUBE-SEP-OLD -p tcp -m tcp -j DNAT --to-destination 10.244.9.9:80
COMMIT
""")
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    assert "-OLD" not in kube_node.save("ipv4")


@pytest.mark.slow
def test_f021_a_stale_chain_that_a_foreign_rule_uses_is_emptied_with_a_warning(kube_node: Node) -> None:
    kube_node.load("ipv4", """*nat
:KUBE-SVC-OLD - [0:0]
:KUBE-SEP-OLD - [0:0]
:MINE - [0:0]
-A MINE -d 203.0.113.77/32 -j KUBE-SVC-OLD
-A KUBE-SVC-OLD -j KUBE-SEP-OLD
-A KUBE-SEP-OLD -p tcp -m tcp -j DNAT --to-destination 10.244.9.9:80
COMMIT
""")
    result = kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    dump = kube_node.save("ipv4")
    assert "-A MINE -d 203.0.113.77/32 -j KUBE-SVC-OLD" in dump
    assert "-A KUBE-SVC-OLD" not in dump
    assert "KUBE-SEP-OLD" not in dump
    assert any("KUBE-SVC-OLD" in warning and "MINE" in warning for warning in result["warnings"])


@pytest.mark.slow
def test_f028_stale_chains_from_a_file_loaded_at_boot_are_removed(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    desired = kube_node.saves()
    kube_node.load("ipv4", """*nat
:KUBE-SVC-OLD - [0:0]
:KUBE-SEP-OLD - [0:0]
-A KUBE-SEP-OLD -p tcp -m tcp -j DNAT --to-destination 10.244.9.9:80
-A KUBE-SVC-OLD -j KUBE-SEP-OLD
-I KUBE-SERVICES -d 10.96.9.9/32 -p tcp -m comment --comment "old/gone cluster IP" -m tcp --dport 80 -j KUBE-SVC-OLD
COMMIT
""")
    assert kube_node.four_ways(**CLUSTER)["changed"]
    assert kube_node.saves() == desired


@pytest.mark.slow
def test_f030_only_our_chains_are_restored_after_a_firewall_reload(kube_node: Node) -> None:
    load_foreign(kube_node)
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    before = kube_node.save("ipv4")
    kube_node.iptables("-t", "nat", "-F")
    kube_node.iptables("-t", "nat", "-X")
    result = kube_node.four_ways(**CLUSTER)
    assert result["changed"]
    after = kube_node.save("ipv4")
    assert "CNI-HOSTPORT" not in after
    assert [line for line in after.splitlines() if "KUBE-" in line] == [
        line for line in before.splitlines() if "KUBE-" in line]
    diff = next(entry["after"] for entry in result["diff"] if entry["after_header"] == "ipv4 nat")
    for line in after.split("*nat")[1].split("COMMIT")[0].splitlines():
        if line.startswith("-A"):
            assert line in diff


@pytest.mark.slow
def test_chains_and_jumps_of_another_kube_proxy_version_are_removed(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, layout="1.36", backend=kube_node.backend)
    kube_node.four_ways(**CLUSTER, layout="1.24")
    assert "KUBE-PROXY-FIREWALL" not in kube_node.save("ipv4")
    kube_node.four_ways(**CLUSTER, layout="1.36")
    assert kube_node.save("ipv4").count("-j KUBE-PROXY-FIREWALL") == 3


@pytest.mark.slow
def test_chains_of_the_kubelet_stay_after_removal(kube_node: Node) -> None:
    kube_node.load("ipv4", "*mangle\n:KUBE-IPTABLES-HINT - [0:0]\n:KUBE-KUBELET-CANARY - [0:0]\nCOMMIT\n")
    kube_node.four_ways(**CLUSTER)
    kube_node.four_ways(state="absent")
    remaining = [line for line in kube_node.save("ipv4").splitlines() if "KUBE-" in line]
    assert {re.search(r"KUBE-[A-Z-]+", line).group() for line in remaining} == {  # type: ignore[union-attr]
        "KUBE-IPTABLES-HINT", "KUBE-KUBELET-CANARY", "KUBE-FIREWALL"}


@pytest.mark.slow
def test_foreign_chains_whose_names_begin_with_kube_stay(kube_node):
    rule = "-A KUBE-ROUTER-INPUT -s 192.0.2.99/32 -j ACCEPT"
    for table in ("filter", "nat"):
        kube_node.load("ipv4", f"*{table}\n:KUBE-ROUTER-INPUT - [0:0]\n{rule}\nCOMMIT\n")
    for arguments in ({"services": [], "endpoint_slices": [], "allow_empty": True}, {"state": "absent"}):
        assert kube_node.module(**arguments)["changed"]
        assert kube_node.save("ipv4").count(rule) == 2
