# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The CNIs of the tests do to packets what the tests beside them rely on. No rule of Calico is written here."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from support.drivers.calico import rules
from support.harness.waiting import wait_until
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, HOST_PORT, NODE_PORT, CniNode, Request

pytestmark = pytest.mark.slow
_OTHER = "-A POSTROUTING -j RETURN"


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("backend", ["nft", "legacy"])
@pytest.mark.parametrize(("cni", "is_behind_after_restart"), [
    ("bridge", True), ("flannel", True), ("kube-router", False), ("cilium", False), ("kindnet", False),
    ("flannel-nft", False)])
def test_a_cni_masquerades_and_takes_its_place_again(tmp_path, cni, is_behind_after_restart, backend):
    with ExitStack() as stack:
        site = CniNode(stack, tmp_path, cni, backend)
        site.write_services()
        site.cni.start()
        site.add_pod(FIRST_POD, FIRST_NUMBER)

        def sources(*requests):
            return [delivery and delivery.is_answered and delivery.source for delivery in site.send(requests, 5)]

        for family, own in ADDRESSES.items():
            wait_until(lambda own=own: all(sources(Request("client", own.node, HOST_PORT))), "the links work", 30)
            assert sources(Request(FIRST_POD, own.outside), Request(FIRST_POD, own.node, NODE_PORT),
                           Request(FIRST_POD, own.cluster_ip), Request(FIRST_POD, own.node, HOST_PORT),
                           Request("client", own.node, HOST_PORT)) == [
                own.node, own.node, own.ranges.gateway, own.ranges.gateway, own.client]
            site.node.iptables("-t", "nat", *_OTHER.split(), family=family)
        before = {family: sorted(rules(site.node, "nat", family=family)) for family in ADDRESSES}

        site.cni.start()
        site.cni.recreate_pod(FIRST_POD)
        for family, own in ADDRESSES.items():
            assert sorted(rules(site.node, "nat", family=family)) == before[family]
            pod_address = own.ranges.address(FIRST_NUMBER)
            assert sources(Request(FIRST_POD, own.outside)) == [pod_address if is_behind_after_restart else own.node]
        site.cni.remove_pod(FIRST_POD)
        assert all(own.ranges.address(FIRST_NUMBER) not in rule for family, own in ADDRESSES.items()
                   for rule in rules(site.node, "nat", family=family) if "CNI-" in rule)
