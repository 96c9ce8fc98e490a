# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What only all hosts together show about the ways in."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import read_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import BY_CAUSE, Gate
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Harm, HarmKind
from ansible_collections.metal.nodenet.plugins.module_utils.harms.ways import CLOSES, OPENS, WayRow
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import HostEvidence
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.ingress_entries import fleet_ways

OFFICE = "198.51.100.0/24"
CLOSED = WayRow(CLOSES, "ipv4", "", "30080/tcp", "Service shop/web", "node-port", None, 256, "", "everybody", OFFICE,
                "", "web", False, False, "", ("10.244.1.5",), (), (30080, 30081))
GONE = CLOSED._replace(addresses_before=256, addresses_after=0, before=OFFICE, after="", entry_before="web",
                       is_gone=True)
NEW = CLOSED._replace(change=OPENS, port="30081/tcp", addresses_before=0, addresses_after=None, before="",
                      after="everybody", entry_after="", is_new=True, port_keys=(30081, 30082))


def host(*rows, **more):
    return HostEvidence(Gate([BY_CAUSE]), read_traffic({}), way_rows=rows, **more)


def refused(**hosts):
    return [(harm.subject, harm.hosts) for harm in judge(hosts).refused]


def test_a_limited_way_must_not_move_to_a_place_without_an_entry():
    assert refused(node1=host(GONE), node2=host(NEW)) == [("web", ("node2",))]
    assert refused(node1=host(NEW)) == refused(node1=host(GONE, NEW._replace(entry_after="other"))) == []
    # Its other ports were open before.
    assert refused(node1=host(GONE), node2=host(NEW, NEW._replace(entry_after="web", port_keys=GONE.port_keys))) == []


def test_an_entry_that_protects_a_way_on_any_host_is_not_idle():
    idle = host(harms=[Harm(HarmKind.IDLE_ENTRY, "web", "it protects nothing")])._replace(gate=Gate(["losses"]))
    assert refused(node1=idle, node2=host()) == [("web", ("node1",))]
    assert refused(node1=idle, node2=host(protecting_entries=["web"])) == []


def test_a_row_names_the_hosts_on_which_its_node_port_stays_open():
    filters = {"node3": {"entries": [{"ports": ["30000-32767"], "allow": []}]}}
    [way] = fleet_ways({"node1": host(CLOSED), "node2": host(), "node3": host()}, filters)
    assert way.data()["other_ways"] == ["30080/tcp (Service shop/web) on node2, where no entry limits it"]
