# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``ingress_filter`` closes its ports in IPv6 also where that is switched off, and up to the last address."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat
from support.harness.debian_tools import OLDEST, environment
from support.networks.filtered_node import NEIGHBOUR6, NODE, NODE6, OFFICE6, SERVER_PORT, filtered_node

ENTRIES = [{"ports": [SERVER_PORT], "allow": [OFFICE6]}]


@pytest.fixture
def site(tmp_path):
    with filtered_node(tmp_path) as created:
        yield created


def switch_ipv6_off(site):
    site.node.exec("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")


def test_a_link_that_gets_ipv6_later_is_closed(site):
    switch_ipv6_off(site)
    site.write(ENTRIES, remember=True)
    written = site.tables()
    site.node.exec("nft", "delete table ip6 nodenet")
    site.agent.ok("restore")
    assert site.tables() == written
    site.node.exec("sysctl", "-qw", "net.ipv6.conf.eth0.disable_ipv6=0")
    site.node.ip("addr", "add", f"{NODE6}/64", "dev", "eth0", "nodad")
    site.assert_clients(SERVER_PORT, [OFFICE6], [NEIGHBOUR6])
    site.write(None, state="absent", remember=True)
    assert site.tables() == []


@pytest.mark.slow
def test_a_rollback_has_ipv6_and_other_modules_have_not(site):
    switch_ipv6_off(site)
    site.write(ENTRIES, remember=True)
    site.node.module(module=egress_nat, entries=[{"from": "10.244.0.0/16", "address": NODE},
                                                 {"from": "fd00:244::/64", "address": NODE6}],
                     pod_networks=["10.244.0.0/16", "fd00:244::/64"], state_dir=str(site.agent.folder))
    before = site.tables()
    assert ["egress" in table for table in before] == [True, False]
    site.agent.armed()
    site.write([{**ENTRIES[0], "allow": [NEIGHBOUR6]}], remember=True, guard="run-1")
    assert NEIGHBOUR6 in site.tables()[1]
    assert not site.agent.guard("rolled_back", "run-1").get("failed")
    assert site.tables() == before


@pytest.mark.slow
def test_the_oldest_nft_writes_a_network_with_the_last_address(site):
    for allow in (["224.0.0.0/3", "ff00::/8"], ["192.0.0.0/2", "8000::/1"], ["223.0.0.0/8", "224.0.0.0/3"]):
        results = [site.run([{**ENTRIES[0], "allow": allow}], environment=environment(OLDEST)) for _run in range(2)]
        assert [(result.get("failed", False), result["changed"]) for result in results] == [
            (False, True), (False, False)], results
