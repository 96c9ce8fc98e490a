# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules decide which entries a node has. The record adds what they cannot show, and follows each guard."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.drivers.entries import (
    OPTION,
    assert_has,
    end_guard,
    felix_writes,
    flush,
    mapping,
    pool,
    reboot,
    single,
    task,
)

DATAPLANES = pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
MODULES = pytest.mark.parametrize("module", OPTION, ids=OPTION.values())
#: Two entries in IPv4, and one in IPv6.
ENTRIES = {floating_ip: [mapping("198.51.100.1"), mapping("198.51.100.2", "10.244.1.2"),
                         mapping("2001:db8::9", "fd00::5")],
           service_loop_block: ["10.96.0.0/16", "10.97.0.0/16", "fd5f::/119"],
           calico_masq: [pool("10.1.0.0/16"), pool("10.2.0.0/16"), pool("fd00::/48")]}
A, B, C = "10.96.0.0/16", "10.97.0.0/16", "10.98.0.0/16"
LOST = "another program has removed or changed"


def block(agent, cidr, **arguments):
    return single(agent.node, service_loop_block, [cidr], state_dir=str(agent.folder), **arguments)


@pytest.mark.seeded(cases=2)
@DATAPLANES
@MODULES
@pytest.mark.parametrize("kept", [slice(0), slice(1), slice(2, 3)], ids=["none", "ipv4", "ipv6"])
def test_an_emptied_chain_is_no_flush(nft_node, module, dataplane, kept):
    first, unknown, ipv6 = ENTRIES[module]
    task(nft_node, module, [first, ipv6], dataplane=dataplane)
    felix_writes(nft_node, module, ENTRIES[module][kept], dataplane=dataplane)
    result = single(nft_node, module, [unknown], state="absent")
    assert not result["changed"]
    assert LOST in str(result["warnings"])
    flush(nft_node)
    assert LOST not in str(single(nft_node, module, [unknown])["warnings"])
    assert_has(nft_node, module, [*ENTRIES[module][kept], unknown], dataplane=dataplane)


@pytest.mark.seeded(cases=1)
@DATAPLANES
@MODULES
@pytest.mark.slow
def test_the_agent_does_not_restore_what_felix_has_deleted(nft_agent, module, dataplane):
    deleted, added, _ipv6 = ENTRIES[module]
    remembered = {"state_dir": str(nft_agent.folder), "remember": True}
    task(nft_agent.node, module, [deleted], dataplane=dataplane, **remembered)
    reboot(nft_agent)
    felix_writes(nft_agent.node, module, [], dataplane=dataplane)
    single(nft_agent.node, module, [added], **remembered)
    flush(nft_agent.node)
    nft_agent.ok("heal")
    assert_has(nft_agent.node, module, [added], dataplane=dataplane)


@pytest.mark.slow
@pytest.mark.parametrize(("module", "command", "left"), [
    (floating_ip, "iptables -t nat -F cali-fip-dnat", []),
    (calico_masq, "iptables -t nat -F cali-nat-outgoing", [pool("10.1.0.0/16", False)]),
    (calico_masq, "ipset flush", [])], ids=["dnat", "chain", "sets"])
def test_the_rest_of_an_entry_does_not_bring_it_back(nft_node, module, command, left):
    first, unknown, _ipv6 = ENTRIES[module]
    task(nft_node, module, [first], dataplane="iptables")
    nft_node.exec(*command.replace("iptables", nft_node.tool("ipv4")).split())
    assert LOST in str(single(nft_node, module, [unknown], state="absent")["warnings"])
    assert_has(nft_node, module, left)


@pytest.mark.slow
def test_a_hidden_pool_does_not_fill_an_emptied_chain(nft_node):
    masquerading, other = pool("10.1.0.0/16"), pool("10.2.0.0/16", False)
    task(nft_node, calico_masq, [masquerading, other], dataplane="bpf")
    felix_writes(nft_node, calico_masq, [other], dataplane="bpf")
    assert not single(nft_node, calico_masq, [])["changed"]
    single(nft_node, calico_masq, [], dataplane="iptables")
    assert_has(nft_node, calico_masq, [other], dataplane="iptables")


@pytest.mark.slow
def test_one_outdated_hidden_entry_does_not_remove_the_others(nft_node):
    kept = [pool("10.0.0.0/8"), pool("10.1.0.0/16")]
    task(nft_node, calico_masq, [*kept, pool("172.16.0.0/12"), pool("172.17.0.0/16")], dataplane="nftables")
    felix_writes(nft_node, calico_masq, kept, dataplane="nftables")
    single(nft_node, calico_masq, kept[:1], state="absent")
    assert_has(nft_node, calico_masq, kept[1:], dataplane="nftables")


@pytest.mark.slow
def test_options_outlast_the_last_entry(nft_node):
    task(nft_node, service_loop_block, [A], action="reject")
    felix_writes(nft_node, service_loop_block, [])
    single(nft_node, service_loop_block, [B])
    assert_has(nft_node, service_loop_block, [B], action="reject")


@pytest.mark.slow
def test_a_flush_of_one_family_does_not_outvote_the_other(nft_node):
    task(nft_node, service_loop_block, [A, B, "fd5f::/119"])
    felix_writes(nft_node, service_loop_block, [B, "fd5f::/119"])
    nft_node.iptables("-F", family="ipv6")
    single(nft_node, service_loop_block, [C])
    assert_has(nft_node, service_loop_block, [B, C, "fd5f::/119"])


@pytest.mark.slow
@pytest.mark.parametrize(("dataplane", "command"), [("iptables", "flush ruleset"),
                                                    ("nftables", "flush table ip calico")])
def test_sets_that_outlast_a_flush_decide(nft_node, dataplane, command):
    deleted, kept, added = (pool(f"10.{number}.0.0/16") for number in (1, 2, 3))
    settings = {"dataplane": dataplane, "nat_port_range": "2000:3000"}
    task(nft_node, calico_masq, [deleted, kept], **settings)
    felix_writes(nft_node, calico_masq, [kept], **settings)
    nft_node.exec("nft", command)
    single(nft_node, calico_masq, [added])
    assert_has(nft_node, calico_masq, [kept, added], **settings)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("remember", [False, True])
@pytest.mark.parametrize("action", ["drop", "disabled"])
@pytest.mark.parametrize("ending", ["rolled_back", "confirmed", "confirmed rolled_back", "reboot"])
def test_the_record_follows_the_guard(nft_agent, ending, action, remember):
    block(nft_agent, A, action=action, remember=remember)
    nft_agent.armed()
    block(nft_agent, B, guard="run-1", remember=remember)
    block(nft_agent, A, guard="run-1", remember=remember, state="absent")
    if ending == "reboot":
        reboot(nft_agent)
        nft_agent.ok("restore")
    else:
        end_guard(nft_agent, "run-1", *ending.split())
    flush(nft_agent.node)
    assert not block(nft_agent, C, action="drop", remember=remember)["warnings"]
    assert_has(nft_agent.node, service_loop_block, [B if ending == "confirmed" else A, C])


@pytest.mark.slow
def test_the_record_follows_a_guard_that_expires(nft_agent):
    block(nft_agent, A, action="disabled")
    nft_agent.armed(timeout=5)
    block(nft_agent, B, guard="run-1")
    nft_agent.wait_until_disarmed()
    block(nft_agent, C, action="drop")
    assert_has(nft_agent.node, service_loop_block, [A, C])


@pytest.mark.slow
def test_a_hidden_entry_waits_for_the_guard_of_another_run(nft_agent):
    block(nft_agent, A, action="disabled")
    nft_agent.armed()
    block(nft_agent, A)
    refused = nft_agent.node.module(module=service_loop_block, cidrs=[B], exclusive=False,
                                    state_dir=str(nft_agent.folder))
    assert "this node is guarded by run run-1" in refused["msg"]


@pytest.mark.slow
def test_the_record_follows_the_agent(nft_agent):
    block(nft_agent, A, action="disabled", remember=True)
    # A task with another state directory does not update the stored configuration.
    single(nft_agent.node, service_loop_block, [B])
    flush(nft_agent.node)
    nft_agent.ok("heal")
    block(nft_agent, C, action="drop")
    assert_has(nft_agent.node, service_loop_block, [A, C])


@pytest.mark.slow
def test_a_task_for_one_family_keeps_the_stored_entries_of_the_other(nft_agent):
    block(nft_agent, "fd5f::/119", remember=True)
    reboot(nft_agent)
    task(nft_agent.node, service_loop_block, [A], families=["ipv4"], **nft_agent.options)
    block(nft_agent, B)
    assert_has(nft_agent.node, service_loop_block, [A, B, "fd5f::/119"])


@pytest.mark.slow
def test_a_snapshot_of_version_3_removes_the_record(nft_agent):
    block(nft_agent, A, action="disabled", remember=True)
    nft_agent.armed()
    block(nft_agent, B, guard="run-1", remember=True)
    end_guard(nft_agent, "run-1", "confirmed")
    path = nft_agent.folder.joinpath(*nft_agent.records()[-1]["snapshot"])
    snapshot = json.loads(path.read_text())
    snapshot.pop("records", None)
    path.write_text(json.dumps({**snapshot, "version": 3}))
    end_guard(nft_agent, "run-1", "rolled_back")
    block(nft_agent, C, action="drop")
    assert_has(nft_agent.node, service_loop_block, [A, C])
