# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the Calico modules do to connections in nftables, and while they switch between the dataplanes."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from fuzz.budget import sample_size
from support.drivers.calico import everything
from support.drivers.shared_table import FOREIGN, MAPPINGS, POOLS, attempt, content, listing, nft, run
from support.networks.pod_network import PodNetwork
from support.packets.flows import flows, make_flow
from support.packets.traffic import ContinuousClient, run_server

DATAPLANES = ("iptables", "nftables")
BOTH_WAYS = pytest.mark.parametrize(("old", "new"), [DATAPLANES, DATAPLANES[::-1]])
NAMED_POOL = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "blue"},
              "spec": {"cidr": "10.245.0.0/16", "natOutgoing": True}}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("module", "change", "subject"), [
    (calico_masq, {"pools": [*POOLS, NAMED_POOL]}, "pods of the pool blue to the outside"),
    (floating_ip, {"mappings": MAPPINGS[1:]}, "floating IP 198.51.100.10"),
    (service_loop_block, {"cidrs": ["10.96.0.0/12"]}, "blocked range fd5f::/119")], ids=["pool", "floating", "range"])
@pytest.mark.slow
def test_both_dataplanes_tell_the_same_effects(nft_node, module, change, subject):
    texts = []
    for dataplane in DATAPLANES:
        run(nft_node, module, dataplane=dataplane)
        traffic = run(nft_node, module, dataplane=dataplane, check=True, **change)["traffic"]
        assert traffic["complete"]
        assert subject in [entry["subject"] for entry in traffic["changes"]]
        texts.append([entry["text"] for entry in traffic["changes"]])
    assert texts[0] == texts[1]
    before = listing(nft_node)
    assert "refuse: the plan has effects" in attempt(nft_node, module, refuse=list(traffic["effects"]), **change)["msg"]
    assert listing(nft_node) == before


@pytest.mark.seeded(cases=1)
@BOTH_WAYS
@pytest.mark.parametrize("module", [calico_masq, floating_ip, service_loop_block], ids=["masq", "floating", "loops"])
@pytest.mark.slow
def test_a_switch_has_no_effect_on_connections(nft_node, module, old, new):
    run(nft_node, module, dataplane=old)
    result = run(nft_node, module, dataplane=new, check=True)
    assert result["differences"]["cause"] == f"the node has rules of Calico's {old} dataplane"
    assert (result["traffic"]["complete"], result["traffic"]["changes"]) == (True, [])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [DATAPLANES, DATAPLANES[::-1], ("nftables", "nftables")])
def test_only_flows_to_a_changed_floating_ip_are_deleted(nft_node, old, new):
    run(nft_node, floating_ip, dataplane=old)
    make_flow(nft_node, "udp", "198.51.100.10", "10.244.1.5")
    make_flow(nft_node, "udp", "2001:db8:f::10", "fd00:10:244::5")
    run(nft_node, floating_ip, dataplane=new, mappings=[MAPPINGS[0], {**MAPPINGS[1], "internal": "fd00:10:244::6"}])
    assert flows(nft_node) == ["udp 198.51.100.10 > 10.244.1.5"]


@pytest.mark.seeded(cases=1)
@BOTH_WAYS
@pytest.mark.slow
def test_a_switch_removes_only_the_part_of_its_module(nft_node, old, new):
    nft(nft_node, FOREIGN.replace("cali-", "other-").replace("cali:", ""))
    run(nft_node, calico_masq, dataplane=old, takeover=True)
    read = content if old == "nftables" else everything
    before = read(nft_node)
    for dataplane in (old, new):
        assert run(nft_node, floating_ip, dataplane=dataplane, takeover=True)["changed"]
    assert read(nft_node) == before


@pytest.mark.seeded(cases=1)
@BOTH_WAYS
@pytest.mark.slow
def test_a_switch_that_cannot_remove_the_old_rules_is_undone(nft_node, shims, old, new):
    run(nft_node, calico_masq, dataplane=old)
    before = everything(nft_node), content(nft_node)
    tool, word = ("nft", "-f") if old == "nftables" else ("ipset", "destroy")
    shims.add(tool, f'if [ "$1" = {word} ] && mkdir $HERE/failed 2>/dev/null; then exit 1; fi\nexec $REAL "$@"')
    assert attempt(nft_node, calico_masq, dataplane=new, environment=shims.environment)["rolled_back"]
    assert (everything(nft_node), content(nft_node)) == before


@pytest.mark.both_backends
@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_no_connection_fails_during_switches_and_changes_of_pools(kube_node):
    with PodNetwork(kube_node, pods=1) as network, run_server(network.pod_nodes[0], "pod", 8080), \
            run_server(network.client, "client", 8080):
        # The client must not be able to reply to a pod that is not masqueraded.
        network.client.ip("route", "add", "blackhole", network.pods[0])
        kube_node.ip("route", "add", "default", "via", "192.0.2.99")

        def switch(dataplane, cidr="10.244.0.0/16"):
            options = {"dataplane": dataplane, "backend": kube_node.backend}
            run(kube_node, floating_ip, **options, mappings=[{**MAPPINGS[0], "internal": network.pods[0]}])
            assert run(kube_node, calico_masq, **options, pools=[{"cidr": cidr, "masquerade": True}])["changed"]
            assert ("cali-" in listing(kube_node), "cali-" in kube_node.save("ipv4")) == (
                dataplane == "nftables", dataplane == "iptables")

        switch("iptables")
        with ContinuousClient(network.client, "198.51.100.10", 8080, pause=0.001) as inward, \
                ContinuousClient(network.pod_nodes[0], "192.0.2.99", 8080, pause=0.001) as outward:
            for _round in range(sample_size(1, 3)):
                for cidr in ("10.244.0.0/16", "10.244.1.0/24", "10.0.0.0/8"):
                    switch("nftables", cidr)
                switch("iptables")
            for client in (inward, outward):
                good, bad, reasons = client.stop()
                assert good > 100
                assert bad == 0, reasons
