# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filters let in the source addresses of pods at each moment of a run, and no longer than that."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.own_table import inner_addresses
from support.networks.own_pods import PORT, own_pods

pytestmark = pytest.mark.slow
FIRST, SECOND = ({f"192.0.2.{tens}{number}" for number in (1, 2)} for tens in (4, 5))


class Site:
    """Each node has a filter, and a pod that reaches the other node with an egress address."""

    def __init__(self, network, folder):
        self.network, self.dropped = network, []
        for number in network.nodes:
            network.start(f"shop/app-{number}", number, 10)
        self.fleet = network.fleet(
            folder, calico_nat_floating_ip_mappings=None, node_families=["ipv4"], nodenet_accept=["*"],
            node_ingress=[{"ports": [PORT], "allow": []}], node_egress=[
                {"from": "shop/*", "to": ["192.0.2.11", "192.0.2.12"], "announce": True,
                 "address": "192.0.2.{{ tens }}{{ inventory_hostname[-1] }}"}])

    def connect(self, execution):
        for own, other in () if self.dropped else ((1, 2), (2, 1)):
            with self.network.nodes[other].listen("0.0.0.0", PORT):
                try:
                    self.network.pod(f"shop/app-{own}").connect(f"192.0.2.1{other}", PORT).close()
                except OSError:
                    self.dropped.append((own, execution.host, execution.command, execution.guard))

    def run(self, tens, *options, playbook="site.yml", **variables):
        run = self.fleet.run(playbook, *options, after=self.connect, tens=tens, **variables)
        assert not self.dropped, run.text
        return run

    def admitted(self):
        tables = (parse_table(host.exec("nft", "list table ip nodenet")) for host in self.network.nodes.values())
        return [{*inner_addresses(table, "ingress_filter")[1]} & (FIRST | SECOND) for table in tables]


@pytest.fixture
def site(tmp_path):
    with own_pods() as network:
        created = Site(network, tmp_path)
        created.run(4).ok()
        assert created.admitted() == [FIRST, FIRST]
        yield created


def test_two_nodes_change_their_addresses_with_a_limit_a_plan_a_rollback_and_serial(site):
    site.run(5, "--limit=node1").failed("192.0.2.51, which the ingress entries of node2 keep out")
    entries, plan = [{"ports": [PORT, 9100], "allow": []}], site.fleet.folder / "plan"
    site.run(5, "--check", node_ingress=entries, nodenet_dir=str(plan)).ok()
    assert site.admitted() == [FIRST, FIRST]

    run = site.run(5, node_ingress=entries, nodenet_plan=str(plan / "review.json")).ok()
    assert run.batches == [["node1"], ["node2"]] and site.admitted() == [SECOND, SECOND]
    site.run(5, playbook="metal.nodenet.rollback").ok()
    assert all(addresses >= FIRST for addresses in site.admitted())

    site.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "serial": 1,
                                   "roles": ["metal.nodenet.node"]}])
    site.run(5).ok()
    assert site.admitted() == [SECOND, SECOND]
