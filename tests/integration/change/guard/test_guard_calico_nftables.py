# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Guard and rollback with the Calico modules in nftables, where each owns only a part of the tables."""

from __future__ import annotations

import json
import zipfile

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from support.drivers.calico import FLOATING, MASQ, MODULES, everything
from support.drivers.calico_agent import apply, both_dataplanes, foreign_blocks, load_felix
from support.packets.flows import flows, make_flow
from support.readers.calico_nftables import blocks
from support.samples.guarded import OLD, run

SWITCHES = pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"), ("nftables", "iptables")])
#: What Felix writes when a pod with a policy starts.
NEW_POLICY = """add chain ip calico filter-cali-pi-new
add rule ip calico filter-cali-pi-new tcp dport 80 counter drop
add element ip calico filter-cali-to-wl-dispatch { "calinew" : goto filter-cali-pi-new }
insert rule ip calico filter-cali-FORWARD ip saddr 10.9.9.9 counter jump filter-cali-pi-new
"""


def roll_back(agent, run_id="run-1"):
    result = agent.guard("rolled_back", run_id)
    assert not result.get("failed"), result["msg"]
    return result


def reboot(agent):
    agent.node.close()
    agent.node.open()
    agent.node.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])


@pytest.fixture
def agent(nft_agent):
    return nft_agent


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("how", ["playbook", "agent", "timer", "confirmed"])
@pytest.mark.slow
def test_the_tables_of_felix_are_restored_and_its_rules_are_never_written(agent, how):
    load_felix(agent.node)
    before, foreign = blocks(agent.node), foreign_blocks(agent.node)
    agent.armed()
    apply(agent, guard="run-1", takeover=True)
    assert blocks(agent.node) != before
    if how == "playbook":
        predicted = agent.guard("rolled_back", "run-1", check=True)
        assert "172.16.1.3" in str(predicted["diff"])
        assert roll_back(agent)["restored"] == predicted["restored"] == ["ipv4 calico", "ipv6 calico"]
    elif how == "confirmed":
        agent.guard("confirmed", "run-1")
        roll_back(agent, None)
    elif how == "agent":
        agent.ok("roll-back", "--run", "run-1")
    else:
        armed = agent.state.read_json("guard", "armed.json")
        agent.state.write_json({**armed, "deadline": 1}, "guard", "armed.json")
        assert "not confirmed until" in agent.run_timer()
    assert blocks(agent.node) == before
    assert foreign_blocks(agent.node) == foreign
    assert agent.status()["applied"] == []


@pytest.mark.slow
@pytest.mark.parametrize("state", ["present", "absent"])
def test_what_felix_has_written_meanwhile_stays(agent, state):
    load_felix(agent.node)
    agent.node.exec("nft", "-f", "-", text=NEW_POLICY)
    expected = blocks(agent.node)
    agent.node.exec("nft", "flush", "ruleset")
    load_felix(agent.node)
    agent.armed()
    apply(agent, guard="run-1", takeover=True, state=state)
    agent.node.exec("nft", "-f", "-", text=NEW_POLICY)
    roll_back(agent)
    # The id of our jump depends on the rules above it.
    for listing in (expected, restored := blocks(agent.node)):
        rules = listing["ip", "chain", "filter-cali-FORWARD"]
        rules[-1] = rules[-1].rpartition(" comment ")[0]
    assert restored == expected


@pytest.mark.slow
def test_the_parts_of_modules_that_did_not_write_stay(agent):
    load_felix(agent.node)
    before = blocks(agent.node)
    agent.armed()
    apply(agent, guard="run-1", modules=[calico_masq], takeover=True)
    agent.node.exec("nft", "flush chain ip calico nat-cali-fip-dnat; "
                           "add element ip calico cali40this-host { 10.1.1.1 }")
    later = {name: text for name, text in blocks(agent.node).items()
             if name in (("ip", "chain", "nat-cali-fip-dnat"), ("ip", "set", "cali40this-host"))}
    roll_back(agent)
    assert blocks(agent.node) == {**before, **later}


@pytest.mark.slow
def test_felix_keeps_its_set_of_hosts_and_its_marks_of_endpoints(agent):
    apply(agent)
    agent.node.exec("nft", "add set ip calico cali40all-hosts-net { type ipv4_addr; flags interval; }")
    agent.armed()
    apply(agent, guard="run-1", changed=True, takeover=True)
    agent.node.exec("nft", "add element ip calico cali40all-hosts-net { 192.0.2.12 }; "
                           "insert rule ip calico filter-cali-set-endpoint-mark iifname calinew return")
    roll_back(agent)
    assert "192.0.2.12" in str(blocks(agent.node)["ip", "set", "cali40all-hosts-net"])
    assert "calinew" in str(blocks(agent.node)["ip", "chain", "filter-cali-set-endpoint-mark"])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("earlier", [[], [floating_ip], [calico_masq, service_loop_block], list(MODULES)],
                         ids=["empty", "one", "two", "all"])
@pytest.mark.parametrize("state", ["present", "absent"])
def test_tables_that_only_the_modules_have_written_are_restored(agent, earlier, state):
    apply(agent, modules=earlier)
    before = both_dataplanes(agent.node)
    agent.armed()
    apply(agent, guard="run-1", changed=True, state=state)
    roll_back(agent)
    assert both_dataplanes(agent.node) == before


@pytest.mark.slow
def test_a_reboot_under_the_guard_restores_all_parts_without_the_rules_of_felix(agent):
    agent.options["remember"] = False
    apply(agent)
    before = blocks(agent.node)
    agent.node.exec("nft", "add chain ip calico filter-cali-sm-cali1; insert rule ip calico "
                           "filter-cali-set-endpoint-mark iifname cali1 goto filter-cali-sm-cali1")
    agent.armed()
    apply(agent, guard="run-1", changed=True, modules=[floating_ip], takeover=True)
    reboot(agent)
    agent.ok("restore")
    assert blocks(agent.node) == before


def log_writes(shims):
    """Note after each write which dataplanes translate the floating IP and masquerade."""
    for tool in ("nft", "iptables-nft-restore", "iptables-restore"):
        shims.add(tool, r"""
            case "$*" in *--version*|list*|*nodenet-probe*) exec "$REAL" "$@" ;; esac
            "$REAL" "$@" || exit
            rules=$(/usr/sbin/iptables-nft-save; /usr/sbin/nft list table ip calico 2>/dev/null)
            for text in '198.51.100.10.*dnat' '@cali40masq\|match-set cali40masq'; do
              echo "$rules" | grep -ci "$text"
            done >>"$HERE/counts"; true""")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [
    (("iptables",) * 2, ("nftables",) * 2), (("nftables",) * 2, ("iptables",) * 2),
    (("iptables", "nftables"), ("nftables", "iptables"))], ids=["to nftables", "to iptables", "crosswise"])
def test_a_switch_is_undone_without_a_gap_and_keeps_the_flows(agent, shims, old, new):
    def switch(dataplanes, guard):
        run(agent, guard=guard, **OLD, mode=dataplanes[1])
        apply(agent, dataplanes[0], guard, modules=[calico_masq, service_loop_block])
        apply(agent, dataplanes[1], guard, modules=[floating_ip, calico_host_ips])

    switch(old, None)
    before, configurations = both_dataplanes(agent.node), agent.status()["applied"]
    agent.armed()
    switch(new, "run-1")
    make_flow(agent.node, "tcp", "198.51.100.10", "10.244.1.5")
    log_writes(shims)
    result = agent.guard("rolled_back", "run-1", environment=shims.environment)
    assert not result.get("failed"), result["msg"]
    assert set(shims.log("counts")) == {"1", "2"}
    assert both_dataplanes(agent.node) == before
    assert ("kube-proxy" in agent.node.exec("nft", "list", "tables")) == (old[1] == "nftables")
    assert flows(agent.node) == ["tcp 198.51.100.10 > 10.244.1.5"]
    assert (agent.status()["applied"], agent.ok("heal")) == (configurations, "")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@SWITCHES
def test_the_new_dataplane_stays_while_the_old_one_cannot_be_restored(agent, shims, old, new):
    apply(agent, old, modules=[calico_masq, floating_ip])
    before = both_dataplanes(agent.node)
    agent.armed()
    apply(agent, new, "run-1", modules=[calico_masq, floating_ip])
    read = blocks if new == "nftables" else everything
    switched = read(agent.node)
    for tool in ["nft"] if old == "nftables" else ["iptables-restore", "iptables-nft-restore"]:
        shims.add(tool, 'case "$*" in *--version*|list*) exec "$REAL" "$@" ;; esac; echo broken >&2; exit 1')
    assert "stay until the old ones" in agent.guard("rolled_back", "run-1", environment=shims.environment)["msg"]
    assert read(agent.node) == switched
    roll_back(agent)
    assert both_dataplanes(agent.node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@SWITCHES
@pytest.mark.parametrize("killed", ["switch", "rollback"])
def test_a_kill_between_the_two_dataplanes_is_rolled_back(agent, shims, old, new, killed):
    apply(agent, old, modules=[calico_masq])
    before = both_dataplanes(agent.node)
    agent.armed()
    removed = old if killed == "switch" else new
    for tool in ["nft"] if removed == "nftables" else ["iptables-restore", "iptables-nft-restore"]:
        shims.add(tool, 'case "$*" in *--version*|list*) exec "$REAL" "$@" ;; esac; kill -9 $PPID')
    if killed == "switch":
        with pytest.raises(AssertionError, match="said nothing"):
            agent.node.module(module=calico_masq, **MASQ, **agent.options, dataplane=new, guard="run-1",
                              environment=shims.environment)
    else:
        apply(agent, new, "run-1", modules=[calico_masq])
        assert agent.run("restore", environment=shims.environment).returncode != 0
    assert "cali-nat-outgoing" in agent.node.save("ipv4")
    assert ("ip", "chain", "nat-cali-nat-outgoing") in blocks(agent.node)
    agent.ok("roll-back", "--run", "run-1")
    assert both_dataplanes(agent.node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("nftables", "nftables"), ("iptables", "nftables"), ("nftables", "iptables")])
def test_a_rollback_deletes_the_flows_to_the_other_pod(agent, old, new):
    run(agent, floating_ip, None, **FLOATING, dataplane=old)
    agent.armed()
    run(agent, floating_ip, dataplane=new, mappings=[{"external": "198.51.100.10", "internal": "10.244.1.7"},
                                                     {"external": "198.51.100.11", "internal": "10.244.1.8"}])
    for external, pod in (("10", "5"), ("10", "7"), ("11", "8")):
        make_flow(agent.node, "tcp", f"198.51.100.{external}", f"10.244.1.{pod}")
    roll_back(agent)
    assert flows(agent.node) == ["tcp 198.51.100.10 > 10.244.1.5"]


@pytest.mark.slow
def test_tables_that_nft_cannot_read_stop_only_the_calico_modules(agent, shims):
    load_felix(agent.node)
    before = both_dataplanes(agent.node)
    shims.add("nft", "kill -SEGV $$")
    agent.armed(environment=shims.environment)
    run(agent, **OLD)
    result = agent.node.module(module=calico_masq, **MASQ, **agent.options, dataplane="nftables", guard="run-1",
                               takeover=True)
    assert "cannot roll back the tables calico" in result["msg"]
    agent.ok("restore", environment=shims.environment)
    assert both_dataplanes(agent.node) == before


@pytest.mark.slow
def test_nothing_is_stored_that_the_agent_of_the_guard_would_refuse(agent, tmp_path):
    agent.armed()
    with zipfile.ZipFile(tmp_path / "older.pyz", "w") as archive:
        archive.writestr("formats.json", json.dumps({"last-applied configuration": 2}))
    armed = agent.state.read_json("guard", "armed.json")
    agent.state.write_json({**armed, "agent": str(tmp_path / "older.pyz")}, "guard", "armed.json")
    assert "an older release armed" in agent.node.module(**OLD, **agent.options, guard="run-1")["msg"]
    assert (agent.status()["pending"], agent.status()["written"]) == ([], False)
