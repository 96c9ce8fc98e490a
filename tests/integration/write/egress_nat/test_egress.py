# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``egress_nat`` gives real connections their source, and no others."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.pod_entries import is_outdated
from ansible_collections.metal.nodenet.plugins.module_utils.pods.local import PodReader
from ansible_collections.metal.nodenet.plugins.modules import egress_nat
from support.networks.cni_node import ADDRESSES, FIRST_POD
from support.networks.own_addresses import SOURCES, address_of, own_addresses

V4 = ADDRESSES["ipv4"]
BILLING = [{"from": "billing/*", "address": address} for address in SOURCES.values()]


@pytest.fixture
def site(tmp_path):
    with own_addresses(tmp_path) as created:
        yield created


@pytest.mark.parametrize(("cni", "backend"), [("bridge", "legacy"), ("flannel", "nft"), ("kindnet", "nft")])
def test_the_first_entry_decides_and_the_cluster_stays_as_it_is(tmp_path, cni, backend):
    with own_addresses(tmp_path, cni, backend) as site:
        inner = [address for family, own in ADDRESSES.items() for address in (
            own.cluster_ip, f"{own.cluster_ip}1", own.other_node, address_of("billing/two", family))]
        before, rules = [site.seen_as("one", address) for address in inner], site.rules()
        office = [next(iter(own.unused.values())) for own in ADDRESSES.values()]
        site.write(egress_nat, entries=[{"from": "billing/two", "to": office, "address": "keep"}, *BILLING])
        assert all(before) and [site.seen_as("one", address) for address in inner] == before
        for (family, own), in_office in zip(ADDRESSES.items(), office):
            assert [site.seen_as(pod, own.outside) for pod in ("one", "two", FIRST_POD)] == [
                SOURCES[family], SOURCES[family], own.node]
            assert [site.seen_as(pod, in_office) for pod in ("one", "two")] == [
                SOURCES[family], address_of("billing/two", family)]
        assert site.rules()[0] == rules[0]
        site.write(egress_nat, entries=[])
        assert site.rules() == rules


def test_an_old_export_does_not_give_the_entry_to_the_next_pod(site):
    site.export(uids=True)
    site.write(egress_nat, entries=BILLING)
    assert site.seen_as("one", V4.outside) == SOURCES["ipv4"]

    def expect_change(expected):
        def check():
            assert is_outdated("egress_nat", PodReader().read()) == expected
        site.node.run_inside(check)

    expect_change(False)
    site.network.cni.remove_pod("one")
    site.network.add_pod("intruder", 21)
    expect_change(True)
    result = site.write(egress_nat, entries=BILLING)
    assert result["plan"]["flows"]["removed"] == 1
    assert [site.seen_as(pod, V4.outside) for pod in ("intruder", "two")] == [V4.node, SOURCES["ipv4"]]
    expect_change(False)


@pytest.mark.slow
def test_bad_input_is_refused_before_any_write(site):
    before = site.rules()
    for change, message in [
            ({"from": "billing"}, "entries[1]: from: 'billing' is not a network or NAMESPACE/POD"),
            ({"from": "*/one"}, "from: '*/one' is not a network"),
            ({"from": "10.244.0.0/33"}, "from: '10.244.0.0/33' is not a CIDR"),
            ({"from": "fd00:244::/56"}, "is not of the same family as fd00:244::/56"),
            ({"to": []}, "to: [] selects nothing or everything"),
            ({"to": ["2001:db8:5::/64"]}, "to[0]: '2001:db8:5::/64' is not ipv4"),
            ({"address": "Keep"}, "address: 'Keep' is neither an IP address nor keep"),
            ({"address": "127.0.0.1"}, "address: '127.0.0.1' cannot be the source"),
            ({"address": "192.0.2.99"}, "address: '192.0.2.99' is not an address of this node, which has pods of"),
            ({"from": "10.244.0.0/16", "address": "192.0.2.99"}, "is not an address of this node")]:
        assert message in site.run(egress_nat, entries=[BILLING[1], {**BILLING[0], **change}])["msg"]
    assert "nothing shows which pods" in site.run(egress_nat, entries=BILLING, cluster=None)["msg"]
    assert site.rules() == before
    # The node has no such pods, so it needs neither the address nor a table.
    elsewhere = [{"from": source, "address": "192.0.2.99"} for source in ("10.244.2.0/24", "mail/*")]
    assert not site.write(egress_nat, entries=elsewhere)["diff"] and site.rules() == before
