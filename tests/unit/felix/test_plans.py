# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans for a node on which Felix has converged."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.objects import read_mappings
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    HostIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import read_cidrs
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, DesiredState, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan, plan_family
from support.samples.felix_iptables import floating_ips, host_ips, masquerade, service_loops

NAT = """\
-A PREROUTING -m comment --comment "cali:6gwbT8clXdHdC1b1" -j cali-PREROUTING
-A OUTPUT -m comment --comment "cali:tVnHkvAo15HuiPy0" -j cali-OUTPUT
-A POSTROUTING -m comment --comment "kubernetes postrouting rules" -j KUBE-POSTROUTING
-A POSTROUTING -m comment --comment "cali:0i8pjzKKPyA34aQD" -j cali-POSTROUTING
-A cali-OUTPUT -m comment --comment "cali:GBTAv2p5CwevEyJm" -j cali-fip-dnat
-A cali-POSTROUTING -m comment --comment "cali:Z-c7XtVd2Bq7s_hA" -j cali-fip-snat
-A cali-POSTROUTING -m comment --comment "cali:nYKhEzDlr11Jccal" -j cali-nat-outgoing
-A cali-POSTROUTING -o vxlan.calico -m comment --comment "cali:ZUy_r64wRDl4JBc4" -j MASQUERADE --random-fully
-A cali-PREROUTING -m comment --comment "cali:r6XmIziWUJsdOK6Z" -j cali-fip-dnat
-A cali-fip-dnat -d 172.16.1.3/32 -m comment --comment "cali:tNLwGk9z1UZNPNbW" -j DNAT --to-destination 10.0.240.2
-A cali-fip-snat -s 10.0.240.2/32 -d 10.0.240.2/32 -m comment --comment "cali:DweygdPL2z-tP8xi" \
-j SNAT --to-source 172.16.1.3 --random-fully
-A cali-nat-outgoing -m comment --comment "cali:W_qq_N2KSTWyCvrX" -m set --match-set cali40masq-ipam-pools src \
-m set ! --match-set cali40network-ip-pools dst -j MASQUERADE --random-fully
"""
FILTER = """\
-A FORWARD -m comment --comment "cali:wUHhoiAYhphO9Mso" -j cali-FORWARD
-A FORWARD -m comment --comment "cali:mp77cMpurHhyjLrM" -j MARK --set-xmark 0x10000/0x10000
-A cali-FORWARD -m comment --comment "cali:W_vvds1Nw3n9QE2f" -j MARK --set-xmark 0x0/0x1a0000
-A cali-FORWARD -m comment --comment "cali:hQ7Oc16wmUtLuneJ" -j cali-to-hep-forward
-A cali-FORWARD -m comment --comment "cali:rnKNH2WxGcRQcIlD" -j cali-cidr-block
-A cali-cidr-block -d 1.2.3.4/32 -m comment --comment "cali:qtp40dcPiH3LY35u" -j DROP
-A cali-cidr-block -d 10.96.0.0/12 -m comment --comment "cali:pcGY_b8CM3nZzGQO" -j DROP
-A cali-forward-check -m comment --comment "cali:Pbldlb4FaULvpdD8" -m conntrack --ctstate RELATED,ESTABLISHED \
-j RETURN
-A cali-forward-check -m comment --comment "cali:xxxxxxxxxxxxxxxx" -m comment --comment "To kubernetes service" \
-m set ! --match-set cali40this-host dst -j cali-set-endpoint-mark
-A cali-set-endpoint-mark -i cali12345 -m comment --comment "cali:yyyyyyyyyyyyyyyy" -g cali-sm-cali12345
"""
EMPTY = {
    "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING", "KUBE-POSTROUTING"),
    "filter": ("INPUT", "FORWARD", "OUTPUT", "cali-to-hep-forward", "cali-sm-cali12345"),
}


def felix_node() -> dict[str, Table]:
    """Return the tables of a node on which Felix has converged."""
    tables = {}
    for name, text in (("nat", NAT), ("filter", FILTER)):
        chains: dict[str, list[str]] = {chain: [] for chain in EMPTY[name]}
        for line in text.splitlines():
            _append, chain, rule = line.split(" ", 2)
            chains.setdefault(chain, []).append(rule)
        tables[name] = Table(chains, {chain: "ACCEPT" for chain in EMPTY[name] if chain.isupper() and "-" not in chain})
    return tables


def desired_states(insert_mode: str = "insert") -> dict[str, DesiredState]:
    pools, _warnings = read_pools([{"cidr": "10.244.0.0/16", "masquerade": True}])
    fips, _warnings = read_mappings([{"external": "172.16.1.3", "internal": "10.0.240.2"}])
    cidrs, _warnings = read_cidrs(["10.96.0.0/12", "1.2.3.4/32"])
    return {
        "masq": masquerade.desired_state(pools, MasqueradeOptions(insert_mode=insert_mode), IPV4)[0],
        "floating": floating_ips.desired_state(fips, FloatingIPOptions(insert_mode=insert_mode), IPV4)[0],
        "loops": service_loops.desired_state(cidrs, ServiceLoopOptions(insert_mode=insert_mode), IPV4)[0],
        "hosts": host_ips.desired_state([], HostIPOptions(forward_check=True, nodeport_ranges=[]), IPV4)[0],
    }


def changed_chains(plan: FamilyPlan) -> set[str]:
    """Return all chains that a plan writes, edits or removes."""
    return {
        name
        for table in plan.tables
        for name in [
            *(write.chain.name for write in table.writes),
            *(edit.parent for edit in table.edits),
            *table.removals,
        ]
    }


@pytest.mark.parametrize("insert_mode", ["insert", "append"])
@pytest.mark.parametrize("manager", ["masq", "floating", "loops", "hosts"])
def test_f037_converged_node_needs_no_change(manager: str, insert_mode: str) -> None:
    plan = plan_family(felix_node(), desired_states(insert_mode)[manager])
    assert changed_chains(plan) == set()


def test_f037_second_copy_of_a_range_is_no_difference() -> None:
    node = felix_node()
    block = node["filter"].chains["cali-cidr-block"]
    block.insert(1, block[0].replace("qtp40dcPiH3LY35u", "zzzzzzzzzzzzzzzz"))
    assert changed_chains(plan_family(node, desired_states()["loops"])) == set()
    block.append(block[0])
    assert changed_chains(plan_family(node, desired_states()["loops"])) == {"cali-cidr-block"}


def test_f037_missing_rule_is_restored_with_the_id_of_felix() -> None:
    node = felix_node()
    whole = list(node["nat"].chains["cali-POSTROUTING"])
    del node["nat"].chains["cali-POSTROUTING"][1]
    plan = plan_family(node, desired_states()["masq"])
    assert changed_chains(plan) == {"cali-POSTROUTING"}
    [edit] = plan.tables[0].edits
    assert edit.after == whole


@pytest.mark.parametrize(
    ("absent", "changed"),
    [
        (masquerade.absent_state(IPV4), {"cali-nat-outgoing", "cali-POSTROUTING"}),
        # No other manager has rules in cali-PREROUTING and cali-OUTPUT, so these chains and their jumps are removed.
        (
            floating_ips.absent_state(IPV4),
            {
                "cali-fip-dnat",
                "cali-fip-snat",
                "cali-POSTROUTING",
                "cali-PREROUTING",
                "cali-OUTPUT",
                "PREROUTING",
                "OUTPUT",
            },
        ),
        (service_loops.absent_state(IPV4), {"cali-cidr-block", "cali-FORWARD"}),
        (host_ips.absent_state(IPV4), {"cali-forward-check", "cali-set-endpoint-mark"}),
    ],
)
def test_f042_removal_of_one_manager_keeps_the_others(absent: DesiredState, changed: set[str]) -> None:
    assert changed_chains(plan_family(felix_node(), absent)) == changed
