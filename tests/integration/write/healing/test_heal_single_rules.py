# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Healing restores single rules in Calico's chains, in both dataplanes."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.fakes.programs import running
from support.harness.agent import Agent
from support.networks.own_pods import own_pods

MAPPINGS = [{"external": "198.51.100.10", "endpoint": "mail/smtp-0"},
            {"external": "198.51.100.11", "internal": "10.244.1.2"}]
POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}]


@pytest.fixture(params=["iptables", "nftables"])
def dataplane(request):
    return request.param


@pytest.fixture
def site():
    with own_pods(1) as created:
        created.start("mail/smtp-0", 1, 25)
        yield created


@pytest.fixture
def agent(site, tmp_path, dataplane):
    created = Agent(site.nodes[1], tmp_path)
    for module, options in ((calico_masq, {"pools": POOLS}), (floating_ip, {"mappings": MAPPINGS})):
        result = created.node.module(module=module, dataplane=dataplane, **created.options, **options)
        assert not result.get("failed"), result["msg"]
    return created


def listing(node, dataplane):
    if dataplane == "iptables":
        return node.iptables("-t", "nat", "-S")
    return re.sub(r"packets \d+ bytes \d+", "packets 0 bytes 0", node.exec("nft", "list", "table", "ip", "calico"))


def edit(node, dataplane, chain, text, new=None):
    """Delete the first rule of a chain that has a text, or replace that text."""
    if dataplane == "iptables":
        rules = node.iptables("-t", "nat", "-S", chain).splitlines()
        number, rule = next((number, rule) for number, rule in enumerate(rules) if text in rule)
        command = f"-D {chain} {number}"
        if new:
            command = f"-R {chain} {number} {rule.split(' ', 2)[2].replace(text, new)}"
        node.exec("sh", "-c", f"iptables-{node.backend} -t nat {command}")
        return
    rules = node.exec("nft", "-a", "list", "chain", "ip", "calico", f"nat-{chain}").splitlines()
    rule, handle = next(rule for rule in rules if text in rule).split("# handle ")
    place = f"rule ip calico nat-{chain} handle {handle}"
    node.exec("nft", f"replace {place} {rule.replace(text, new)}" if new else f"delete {place}")


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize("damage", [("cali-fip-dnat", "10.244.1.25", "10.244.1.99"), ("cali-fip-snat", "10.244.1.25"),
                                    ("cali-nat-outgoing", "network-ip-pools", "masq-ipam-pools"),
                                    ("cali-POSTROUTING", "cali-fip-snat")], ids=lambda damage: damage[0])
def test_a_deleted_or_replaced_rule_is_restored(agent, dataplane, damage):
    before = listing(agent.node, dataplane)
    assert agent.ok("heal") == ""
    edit(agent.node, dataplane, *damage)
    assert "restored" in agent.ok("heal")
    assert listing(agent.node, dataplane) == before


@pytest.mark.slow
def test_the_rules_of_a_pod_that_has_moved_are_the_right_ones(site, agent, dataplane):
    site.end("mail/smtp-0")
    site.start("mail/smtp-0", 1, 26)
    assert "missing" not in agent.ok("heal")
    before = listing(agent.node, dataplane)
    assert agent.ok("heal") == ""
    edit(agent.node, dataplane, "cali-fip-dnat", "10.244.1.26")
    agent.ok("heal")
    assert listing(agent.node, dataplane) == before and agent.ok("heal") == ""


@pytest.mark.slow
def test_a_running_felix_may_change_its_chains(agent, dataplane, tmp_path):
    with running("calico-felix", agent.node, tmp_path):
        edit(agent.node, dataplane, "cali-fip-dnat", "10.244.1.25")
        assert agent.ok("heal") == ""
