# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What changes on a node between its plan and the search for causes is the effect of no edit."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.review import causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind, terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

USUAL = {"families": ["ipv6"], "state_dir": "/nonexistent/plan"}
WEB = service(type="NodePort", clusterIP="fd00:96::20", ports=[{"name": "http", "port": 80, "nodePort": 30080}])
EVENTS = {
    "link-local address": "ip addr add fe80::77/64 dev eth1 nodad",
    "address": "ip addr add fd00:20::77/64 dev eth1 nodad",
    "rule": "ip6tables-nft -t nat -A KUBE-SERVICES -j RETURN",
}


def modules(host, node_ports=(), interface=""):
    slices = [endpoint_slice("fd00:244::5", address_type="IPv6")]
    return ForkedModules(host, {
        "kube_nat_chains": {**USUAL, "node_name": "node1", "services": [WEB], "endpoint_slices": slices,
                            "nodeport_addresses": list(node_ports)},
        "calico_masq": {**USUAL, "pools": [{"cidr": "fd00:244::/48", "masquerade": True}],
                        "interface_filter": interface}})


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("event", EVENTS)
def test_the_search_explains_the_node_as_the_plan_has_read_it(tmp_path, monkeypatch, event):
    in_order = causes.in_order

    def in_order_after_event(histories):
        host.exec(*EVENTS[event].split())
        return in_order(histories)

    with node() as host:
        host.add_interface("eth0", ["2001:db8:1::11/64"])
        host.add_interface("eth1", ["fd00:20::11/64"])
        modules(host).results(check=False)
        monkeypatch.setattr(causes, "in_order", in_order_after_event)
        record_plan(modules(host, ["2001:db8:1::/64"], "eth0").plan(), tmp_path, "node1", Gate())
    # The node forwards nothing, so the effect of its pools is unknown.
    entries = [entry._replace(use=None) for entry in read_fleet(tmp_path, ["node1"], {}).entries
               if entry.kind != EntryKind.UNTRACED]
    assert [" ".join(line.split()) for line, _is_red in terminal_lines(entries)] == [
        "LOSS ~ kube_nat_chains: nodeport_addresses [] → [2001:db8:1::/64] node1",
        "node ports close on fd00:20::11: default/web 30080",
        "LOSS ~ calico_masq: interface_filter not set → eth0 node1",
        "pods that leave by eth1 are no longer masqueraded, and get no replies"]
