# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit, explain and traces on files that were saved from a healthy node, in full or in part."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.saved_network import NETWORK_PARTS
from support.drivers.audits import audit_saved
from support.drivers.explain import explain
from support.drivers.traces import trace_state
from support.networks.wired_node import BRIDGED, OPTIONS, ROUTED, wired_node

MANUAL = Path(__file__).parents[4] / "docs/audit.md"
VPN = """nft 'table ip mesh { chain forward { type filter hook forward priority 0; iifname "vpn0" drop; }; }'
iptables-nft -I FORWARD -d 10.244.1.5 -m physdev --physdev-is-bridged -j MARK --or-mark 0x20000
"""
RULES = """iptables-nft-save > node1.iptables-save; ip6tables-nft-save > node1.ip6tables-save
nft list ruleset > node1.nft
"""


@pytest.fixture(name="wired")
def wired_fixture(tmp_path):
    with wired_node("nft", [*BRIDGED, ROUTED[0]]) as wired:
        wired.write_proxy_rules(tmp_path, wired.objects())
        yield wired


def run(wired, folder, script):
    wired.node.exec("sh", "-ec", f"cd {folder}\n{script}")
    return folder / "node1"


def objects(wired):
    return json.loads(json.dumps(wired.objects()))


def ask(wired, path, source="10.244.1.201"):
    return explain(objects(wired), lambda _node: SavedState(str(path)), source, "default/bridged5-22:tcp", **OPTIONS)


@pytest.mark.slow
def test_the_commands_of_the_manual_save_all_that_files_can_have(wired, tmp_path):
    [block] = re.findall(r"(?s)```sh\n(NODE=.*?)```", MANUAL.read_text())
    path = run(wired, tmp_path, block.replace("$(hostname)", "node1"))
    state = SavedState(str(path))
    assert all(map(state.has, NETWORK_PARTS))
    result = audit_saved(objects(wired), path, **OPTIONS)
    assert not result["changed"] and not result["warnings"]
    assert [finding for finding in result["findings"] if finding["severity"] != "note"] == []
    assert ask(wired, path).word == "yes"


@pytest.mark.slow
@pytest.mark.parametrize(("has_vpn", "command"), [(False, "ip addr"), (True, "ip addr"), (True, "ip -o addr")])
def test_the_rule_of_a_vpn_is_not_blamed_for_local_pods(wired, tmp_path, has_vpn, command):
    if has_vpn:
        wired.node.exec("sh", "-ec", "ip tuntap add vpn0 mode tun; ip addr add 100.64.0.1/32 dev vpn0")
    path = run(wired, tmp_path, f"{VPN}{RULES}{command} > node1.ip-addr")
    assert [label for label, _text in ask(wired, path).details] == ["Missing"]
    findings = audit_saved(objects(wired), path, **OPTIONS)["findings"]
    blaming = [finding for finding in findings if "vpn0" in finding["evidence"]]
    assert has_vpn or not blaming
    assert all(finding["code"] == "uncertain" and "physdev" not in finding["evidence"] for finding in blaming), blaming


@pytest.mark.slow
def test_without_interfaces_the_rule_of_a_vpn_gets_no_wrong_condition_and_no_advice(wired, tmp_path):
    path = run(wired, tmp_path, VPN + RULES)
    assert "Accept" not in str(ask(wired, path).details)
    assert "physdev" not in str(audit_saved(objects(wired), path, **OPTIONS)["findings"])


@pytest.mark.slow
def test_a_list_without_the_links_of_pods_does_not_hide_their_rules(wired, tmp_path):
    path = run(wired, tmp_path, f"iptables-nft -I FORWARD -i cali+ -j DROP\n{RULES}ip -4 addr > node1.ip-addr")
    assert ask(wired, path).word != "yes"


def test_the_rules_of_iptables_in_a_listing_of_nft(wired, tmp_path):
    path = run(wired, tmp_path, "nft list ruleset > node1.nft")
    result = trace_state(SavedState(str(path)), {
        "source": "192.0.2.99", "destination": "192.0.2.11", "destination_port": 30022, "in_interface": "eth0",
        "node_addresses": ["192.0.2.11"]})
    assert any("Save the output of iptables-save" in note for note in result["notes"])
    # Some builds of nft print only "xt target", which a trace cannot follow.
    for end in result["ends"]:
        assert (end["endpoint"], end["masqueraded"]) == ("10.244.1.5:8080", True) or "xt " in end["cause"]["text"]
        assert "Accept" not in str(end["cause"])
