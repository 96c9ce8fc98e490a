# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node agent keeps the rules of the Calico modules in nftables: after a flush, a reboot, and in a live cluster."""

from __future__ import annotations

import json
import time

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, calico_masq, floating_ip
from support.drivers.calico import MASQ, remove_link_local_addresses
from support.drivers.calico_agent import apply, both_dataplanes, foreign_blocks, load_felix, recorded_objects
from support.fakes.cluster_api import cluster_api
from support.harness.follower import follower, write_options
from support.harness.node import node
from support.packets.flows import flows, make_flow
from support.readers.calico_nftables import blocks
from support.samples.guarded import OLD, run

pytestmark = pytest.mark.slow
DNAT = ("ip", "chain", "nat-cali-fip-dnat")


@pytest.fixture
def agent(nft_agent):
    remove_link_local_addresses(nft_agent.node)
    return nft_agent


def test_each_kind_of_flush_is_healed(agent):
    apply(agent)
    before = both_dataplanes(agent.node)
    for damage in ("flush ruleset", "delete table ip6 calico",
                   "flush chain ip calico nat-POSTROUTING", "flush chain ip calico nat-cali-fip-dnat",
                   "flush set ip calico cali40masq-ipam-pools", "add table ip calico { flags dormant; }"):
        assert agent.ok("heal") == ""
        agent.node.exec("nft", damage)
        assert "missing: " in agent.ok("heal"), damage
        assert both_dataplanes(agent.node) == before, damage
    agent.node.exec("nft", "flush table ip calico")
    agent.ok("heal")
    # The rules of this chain are Felix's, if the chain exists.
    assert blocks(agent.node) == {**before["nftables"], ("ip", "chain", "filter-cali-set-endpoint-mark"): []}


def test_a_module_with_only_a_set_is_healed(agent):
    run(agent, calico_host_ips, None, dataplane="nftables")
    before = blocks(agent.node)
    for damage, message in (("flush ruleset", "missing: set cali40this-host in nftables table ip calico"),
                            ("flush set ip6 calico cali60this-host", "missing: elements of set cali60this-host")):
        agent.node.exec("nft", damage)
        assert message in agent.ok("heal")
        assert blocks(agent.node) == before


def test_healing_leaves_the_rules_of_felix(agent):
    load_felix(agent.node)
    apply(agent, takeover=True)
    before, foreign = blocks(agent.node), foreign_blocks(agent.node)
    agent.node.exec("nft", "flush chain ip calico nat-cali-nat-outgoing")
    assert "calico_masq: restored" in agent.ok("heal")
    assert (blocks(agent.node), foreign_blocks(agent.node)) == (before, foreign)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"), ("nftables", "iptables")])
def test_a_node_boots_with_the_dataplane_of_its_last_run(agent, old, new):
    apply(agent, old)
    predicted = run(agent, calico_masq, None, check=True, **MASQ, dataplane=new)
    assert predicted["option_changes"] == [{"name": "dataplane", "before": old, "after": new}]
    apply(agent, new)
    # Felix's default would follow this mode.
    run(agent, guard=None, **OLD, mode=old)
    assert agent.ok("heal") == ""
    with node() as rebooted:
        rebooted.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        remove_link_local_addresses(rebooted)
        agent.on(rebooted).ok("restore")
        assert blocks(rebooted) == blocks(agent.node)
        assert ("cali-nat-outgoing" in rebooted.save("ipv4")) == (new == "iptables")


def apply_recorded_cluster(agent):
    """Let two modules detect everything from the objects of the recording. Return the options of the runs."""
    path = agent.folder.parent / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": recorded_objects()}))
    options = {"cluster": str(path), "remote_src": True, "node_name": "node1", "calico_version": "3.32.1",
               "takeover": True}
    for module in (calico_masq, floating_ip):
        run(agent, module, None, **options)
    write_options(agent, agent.folder.parent / "pki", sync_period=1)
    return options


def test_a_repeated_run_notices_a_change_of_the_table(agent):
    options = apply_recorded_cluster(agent)
    for module, chain in ((calico_masq, "nat-cali-nat-outgoing"), (floating_ip, "nat-cali-fip-snat")):
        assert not run(agent, module, None, **options)["changed"]
        agent.node.exec("nft", f"insert rule ip calico {chain} return")
        assert run(agent, module, None, **options)["changed"]


def test_floating_ips_follow_their_pods(agent):
    load_felix(agent.node)
    apply_recorded_cluster(agent)
    foreign = foreign_blocks(agent.node)
    with cluster_api(agent.node, agent.folder.parent / "pki") as api:
        api.replace(recorded_objects())
        with follower(agent) as program:
            program.wait_for_update()
            make_flow(agent.node, "tcp", "172.16.1.3", "10.244.1.5")
            make_flow(agent.node, "tcp", "172.16.1.9", "10.244.1.6")
            api.replace(recorded_objects("cluster2.json"))
            program.wait(lambda: "10.244.1.50" in str(blocks(agent.node)[DNAT]))
            program.wait(lambda: [flow for flow in flows(agent.node) if "172.16." in flow] == [
                "tcp 172.16.1.9 > 10.244.1.6"])
            followed = blocks(agent.node)
            assert foreign_blocks(agent.node) == foreign

            agent.node.exec("nft", "insert rule ip calico nat-cali-fip-dnat return")
            program.wait(lambda: blocks(agent.node) == followed)
            # The update may still be reading what it has written.
            program.wait_for_update(time.time())
            agent.node.exec("nft", "flush ruleset")
            program.wait(lambda: blocks(agent.node).get(DNAT) == followed[DNAT])
            assert "NOT updated" not in program.log


def test_without_the_api_an_emptied_chain_stays_empty_and_a_flush_is_repaired(agent):
    with cluster_api(agent.node, agent.folder.parent / "pki"):
        apply_recorded_cluster(agent)
    applied = blocks(agent.node)
    # An earlier process may have seen the last pod go.
    agent.node.exec("nft", "flush chain ip calico nat-cali-fip-dnat")
    with follower(agent) as program:
        program.wait_for_update()
        assert blocks(agent.node)[DNAT] == []
        agent.node.exec("nft", "flush ruleset")
        program.wait(lambda: blocks(agent.node) == applied)
