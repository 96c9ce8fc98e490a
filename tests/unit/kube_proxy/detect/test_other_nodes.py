# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a new node makes of the offers of the others."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.other_nodes import (
    NewNode,
    Offer,
    OtherNodes,
    offered_networks,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.past_runs import Known
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.origin import Origin

PORTS = "nodeport_addresses"
NODE = NewNode(["127.0.0.1", "192.0.2.13", "203.0.113.3"], ["192.0.2.13/32"],
               {"192.0.2.11", "192.0.2.13", "198.51.100.12"})
IN_NFTABLES = NODE._replace(default=["primary"])


def ports(*value, accepting=()):
    return Offer(values={PORTS: list(value)}, accepting=list(accepting))


NEAR, FAR = ports("192.0.2.0/24", accepting=["192.0.2.11"]), ports("198.51.100.0/24", accepting=["198.51.100.12"])


def choose(*offers, node=NODE):
    return OtherNodes({f"n{index}": offer for index, offer in enumerate(offers, 1)}, node=node).choose(PORTS)


@pytest.mark.parametrize(("addresses", "expected"), [
    (["192.0.2.11/24", "203.0.113.1/32", "127.0.0.1/8"], "192.0.2.0/24"),
    (["192.0.2.11/24", "192.0.2.200/32"], "192.0.2.11/32")])
def test_a_node_offers_a_network_only_if_all_its_addresses_in_it_are_open(addresses, expected):
    assert offered_networks(["192.0.2.11/32", "::/128"], addresses) == [expected, "::/128"]


@pytest.mark.parametrize(("offers", "node", "expected"), [
    ([NEAR, FAR], NODE, ["192.0.2.0/24"]),
    ([NEAR, ports("192.0.0.0/16")], NODE, ["192.0.0.0/16"]),
    ([ports("192.0.2.11/32", accepting=["192.0.2.11"])], NODE, ["192.0.2.13/32"]),
    ([NEAR, FAR, ports("primary")], IN_NFTABLES, []),
    ([ports("primary")], NODE, ["primary"]),
    ([ports()], NODE, [])])
def test_values_agree_if_they_open_the_same_addresses(offers, node, expected):
    assert choose(*offers, node=node).known == Known(expected, Origin.OTHER_NODES)


@pytest.mark.parametrize(("offers", "words"), [
    ([NEAR, ports(), ports()], "['192.0.2.0/24'] on n1; [] on n2, n3"), ([FAR, ports()], "on n1; [] on n2"),
    ([FAR], "the rules of n1 limit node ports to networks in which this node has no address")])
def test_a_doubt_stops_the_node(offers, words):
    choice = choose(*offers)
    assert choice.known is None
    assert words in choice.unknown


def test_the_configmap_must_agree_with_the_nodes():
    others = OtherNodes({"n1": Offer(values={"masquerade_all": True})})
    assert not others.disagreement("masquerade_all", Known(True, Origin.PROXY_CONFIG))
    assert "True on n1; False on the ConfigMap" in others.disagreement("masquerade_all",
                                                                       Known(False, Origin.PROXY_CONFIG))
