# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Mappings and egress entries with an empty key, or with an address that no single host can have."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.blank_variables import blanks_in

POD = "10.244.1.5"
MAPPING = {"external": "198.18.0.25", "internal": POD}
ENTRY = {"from": "10.244.1.0/24", "address": "198.18.0.11"}


@pytest.fixture
def host(nft_node):
    nft_node.add_interface("lan0", ["198.18.0.11/24", "2001:db8:18::11/64", "198.51.100.1/31"])
    return nft_node


def run(host, module, option, entry, **options):
    """Run a task with the blanks that its action plugin finds."""
    spec = ARGUMENTS[module.__name__.rpartition(".")[2]]["argument_spec"][option]
    blanks = [blank._asdict() for blank in blanks_in(option, spec, [entry], {})]
    return host.module(module=module, pod_networks=["10.244.0.0/16"], blanks=blanks, **{option: [entry]}, **options)


@pytest.mark.parametrize(("module", "option", "entry", "key"), [(floating_ip, "mappings", MAPPING, "ports"),
                                                                (egress_nat, "entries", ENTRY, "to")])
def test_an_empty_key_is_refused_and_a_missing_one_is_not(host, module, option, entry, key):
    assert f"{option}[0].{key} is null. Give it a value" in run(host, module, option, {**entry, key: None})["msg"]
    assert host.exec("nft", "list", "ruleset") == ""
    assert run(host, module, option, entry)["changed"]
    assert run(host, module, option, {**entry, key: None}, state="absent")["changed"]


@pytest.mark.parametrize(("address", "kind"), [
    ("198.18.0.255", "the broadcast address of 198.18.0.0/24 on lan0"), ("198.18.0.0", "the network address of"),
    ("2001:db8:18::", "the network address of"), ("255.255.255.255", "the broadcast address"),
    ("224.0.0.18", "a multicast address"), ("ff02::1", "a multicast address")])
def test_an_address_of_many_hosts_is_refused(host, address, kind):
    mapping = {"external": address, "endpoint": "shop/web"}
    assert f"mappings[0]: external: '{address}' is {kind}" in run(host, floating_ip, "mappings", mapping)["msg"]
    message = run(host, egress_nat, "entries", {"from": "shop/*", "address": address})["msg"]
    assert f"address: '{address}' {'cannot be the source' if 'multicast' in kind else 'is ' + kind}" in message


@pytest.mark.slow
@pytest.mark.parametrize("address", ["198.51.100.0", "203.0.113.0", "203.0.113.255"])
def test_an_address_that_only_looks_like_one_is_accepted(host, address):
    assert run(host, floating_ip, "mappings", {**MAPPING, "external": address}, check=True)["changed"]


@pytest.mark.slow
def test_stored_entries_with_such_keys_and_addresses_are_still_restored(nft_agent):
    host = nft_agent.node
    for module, option, entry in ((floating_ip, "mappings", {**MAPPING, "external": "198.18.0.0"}),
                                  (egress_nat, "entries", {**ENTRY, "address": "keep"})):
        assert run(host, module, option, entry, **nft_agent.options)["changed"]
    assert json.loads((nft_agent.folder / "applied/egress_nat.json").read_text())["params"]["entries"][0]["to"] is None
    host.add_interface("lan0", ["198.18.0.11/24"])
    host.exec("nft", "flush ruleset")
    nft_agent.ok("restore")
    assert "198.18.0.0/32" in host.save("ipv4") and "egress" in host.exec("nft", "list", "ruleset")
