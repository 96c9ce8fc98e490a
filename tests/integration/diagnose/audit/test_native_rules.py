# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits and traces of a node that has native rules of nftables in the tables of iptables-nft."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.audit import Read, audit
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import Changes
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import STATE_REQUEST, pack, state_in
from ansible_collections.metal.nodenet.plugins.module_utils.files.content import InputFile
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import COLLECTED_NODE
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, node_audit
from fuzz.budget import sample
from support.drivers.audits import audit_live, audit_request, audit_saved
from support.drivers.calico import MASQ
from support.drivers.explain import explain, read_state
from support.drivers.network_audits import captured
from support.drivers.traces import trace_state
from support.fakes.native_rules import HEALTHY, IN_BUILT_IN_CHAINS, MISPRINTED, TAILSCALE, VPN
from support.networks.wired_node import BRIDGED, OPTIONS, ROUTED, wired_node
from support.packets.connections import LONG, SHORT

pytestmark = pytest.mark.slow

CLIENT, SERVICE = ROUTED[0], "default/bridged5-22:tcp"
FRONTEND = ("10.96.0.22", 80)


@pytest.fixture(name="shared", scope="module")
def shared_fixture():
    with wired_node("nft", [BRIDGED[0], CLIENT]) as wired:
        yield wired


@pytest.fixture(name="wired")
def wired_fixture(shared, tmp_path):
    shared.node.exec("nft", "flush ruleset")
    shared.write_proxy_rules(tmp_path, shared.objects())
    return shared


def objects(wired):
    return json.loads(json.dumps(wired.objects()))


def load(wired, script):
    wired.node.exec("nft", "-f", "-", text=script)


def connects(wired, seconds):
    return bool(wired.servers.connect(wired.hosts[CLIENT], "tcp", (CLIENT.addresses[0], 0), FRONTEND, seconds))


def answer(wired, state):
    return explain(objects(wired), lambda _node: state, CLIENT.addresses[0], SERVICE, **OPTIONS)


def audit_captured(wired, content):
    [audited] = audit(audit_request(objects(wired), **OPTIONS).comparisons(), [Read(CapturedState(content))],
                      Changes("", [], ""))
    return audited.to_json()


def alarms(result):
    return [finding for finding in result["findings"] if finding["severity"] not in ("note", "info")]


def assert_ok(result):
    assert not result.get("failed"), result["msg"]
    assert (result["changed"], alarms(result)) == (False, [])
    assert not [finding for finding in result["findings"] if finding["code"] in ("not-diagnosed", "uncertain")]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("name", HEALTHY)
def test_a_healthy_node_is_ok_live_and_collected(wired, name):
    load(wired, HEALTHY[name])
    assert connects(wired, LONG)
    assert_ok(audit_live(wired.node, objects(wired), **OPTIONS))
    content = captured({"node1": wired.node})["node1"]
    assert_ok(audit_captured(wired, content))
    assert answer(wired, CapturedState(content)).word == "yes"


def test_kube_proxy_in_nftables_mode_beside_such_tables(tmp_path):
    with wired_node("nftables", [BRIDGED[0], CLIENT]) as wired:
        wired.write_proxy_rules(tmp_path, wired.objects())
        for family in ("ipv4", "ipv6"):
            wired.node.load(family, "*filter\n-A INPUT -m comment --comment a\n-A FORWARD -m comment --comment a\n"
                                    "COMMIT\n*nat\n-A POSTROUTING -m comment --comment a\nCOMMIT\n")
        load(wired, TAILSCALE)
        assert_ok(audit_live(wired.node, objects(wired), **OPTIONS))
        load(wired, "insert rule ip filter ts-forward ip daddr 10.244.1.5 ct state new drop")
        assert "ct state new drop" in str(alarms(audit_live(wired.node, objects(wired), **OPTIONS)))


#: The commands, and the text that names the cause.
DROPS = {
    "in the chain of a VPN": ("add rule ip filter vpn-forward ip daddr 10.244.1.5 ct state new drop", "ct state new"),
    "above the jumps": ("insert rule ip filter FORWARD ct original ip daddr 10.96.0.22 reject", "reject"),
    "with a set": ("add set ip filter s { type ipv4_addr; elements = { 10.244.1.5 }; }\n"
                   "add rule ip filter vpn-forward ip daddr @s drop", "ip daddr @s"),
    "with a verdict map": ("table ip mangle { chain FORWARD { type filter hook forward priority mangle; "
                           "ip daddr vmap { 10.244.1.5 : drop }; }; }", "vmap"),
    "in a base chain": ("table ip filter { chain late { type filter hook forward priority 9; policy drop; }; }",
                        "late"),
    "in raw": ("table ip raw { chain PREROUTING { type filter hook prerouting priority raw; "
               "ip daddr 10.96.0.21-10.96.0.23 counter drop; }; }", "10.96.0.21-10.96.0.23"),
}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("name", DROPS)
def test_a_native_rule_that_drops_is_named(wired, name):
    script, text = DROPS[name]
    load(wired, f"{VPN}{script}\n")
    assert not connects(wired, SHORT)
    result = audit_live(wired.node, objects(wired), **OPTIONS)
    assert not result["changed"] and text in str(alarms(result)), result
    assert answer(wired, read_state(wired.node)).word == "no"


def test_native_rules_count_in_their_order(wired):
    drop, accept = "ip daddr 10.244.1.5 ct state new drop", "ip daddr { 10.244.1.5, 10.244.1.9 } accept"
    load(wired, f"insert rule ip filter FORWARD {drop}\ninsert rule ip filter FORWARD {accept}\n")
    assert connects(wired, LONG) and answer(wired, read_state(wired.node)).word == "yes"
    load(wired, f"insert rule ip filter FORWARD {drop}\n")
    assert not connects(wired, SHORT)
    result = trace_state(read_state(wired.node), {"source": CLIENT.addresses[0], "destination": FRONTEND[0],
                                                  "destination_port": 80, "in_interface": CLIENT.link})
    assert drop in str(result) and "10.244.1.9" not in str(result)


def test_a_table_that_is_switched_off_is_an_outage(wired):
    load(wired, "add table ip nat { flags dormant; }\n")
    assert not connects(wired, SHORT)
    assert "dormant" in str(alarms(audit_live(wired.node, objects(wired), **OPTIONS)))
    assert answer(wired, read_state(wired.node)).word != "yes"


def test_no_yes_past_a_rule_that_cannot_be_read(wired):
    load(wired, f"{VPN}add rule ip filter vpn-forward ip daddr 10.244.1.5 meta length > 10 drop\n")
    content = captured({"node1": wired.node})["node1"]
    assert answer(wired, CapturedState(content)).word != "yes"
    content["errors"].update(dict.fromkeys(("ip filter", "ip nat"), ["no nft on this node", True]))
    assert answer(wired, CapturedState(content)).word != "yes"
    result = audit_captured(wired, content)
    assert not result["changed"] and "no nft on this node" in str(result["findings"])


def test_a_native_jump_to_a_chain_of_kube_proxy_is_traced_with_and_without_nft(wired):
    load(wired, "insert rule ip nat PREROUTING ct state new jump KUBE-SERVICES\n")
    content = captured({"node1": wired.node})["node1"]
    assert_ok(audit_captured(wired, content))
    assert answer(wired, CapturedState(content)).word == "yes"
    content["errors"]["ip nat"] = ["no nft on this node", True]
    assert answer(wired, CapturedState(content)).word not in ("yes", "no")
    assert not audit_captured(wired, content)["changed"]


@pytest.mark.seeded
def test_each_missing_rule_of_kube_proxy_is_found_and_repaired(wired):
    def handles():
        listing = wired.node.exec("nft", "--handle", "list", "ruleset", "ip")
        return {(table, chain, handle) for table, body in re.findall(r"(?ms)^table ip (\w+) (.*?)^\}", listing)
                for chain, rules in re.findall(r"(?ms)^\tchain (\S+) .*?\n(.*?)^\t\}", body)
                for handle in re.findall(r"# handle (\d+)", rules)}

    own = handles()
    load(wired, TAILSCALE + IN_BUILT_IN_CHAINS)
    # One rule of each kind of chain.
    for table, chain, handle in sample({(rule[0], rule[1][:7]): rule for rule in sorted(own)}.values(), 3):
        wired.node.exec("nft", f"delete rule ip {table} {chain} handle {handle}")
        result = audit_live(wired.node, objects(wired), **OPTIONS)
        assert result["changed"] and not result.get("failed"), (table, chain)
        repaired = wired.node.module(**_cluster(wired))
        assert repaired["changed"] and not repaired.get("failed"), repaired


def _cluster(wired):
    items = objects(wired)
    return {**OPTIONS, **{option: [item for item in items if item["kind"] == kind] for option, kind in (
        ("services", "Service"), ("endpoint_slices", "EndpointSlice"))}}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("rule", ["ip daddr 10.96.0.21 ct state new drop", "ip daddr { 10.96.0.21, 10.96.9.9 } drop"])
def test_a_native_rule_in_a_chain_of_kube_proxy_is_a_difference(wired, rule):
    load(wired, f"insert rule ip nat KUBE-SERVICES {rule}\n")
    result = audit_live(wired.node, objects(wired), **OPTIONS)
    assert result["changed"] and not result.get("failed"), result
    assert "remote-20" not in str(result["findings"]) and "node-21" in str(alarms(result))
    refused = wired.node.module(**_cluster(wired))
    assert "Move that rule" in refused["msg"] and rule in wired.node.exec("nft", "list chain ip nat KUBE-SERVICES")


def test_a_native_rule_that_looks_like_a_jump_of_kube_proxy_is_neither_counted_nor_deleted(wired):
    rule = 'ip saddr { 10.9.9.1, 10.9.9.3 } counter jump KUBE-SERVICES comment "kubernetes service portals"'
    load(wired, f"flush chain ip nat PREROUTING\nadd rule ip nat PREROUTING {rule}\n")
    assert audit_live(wired.node, objects(wired), **OPTIONS)["changed"]
    assert wired.node.module(**_cluster(wired))["changed"] and connects(wired, LONG)
    assert not wired.node.module(state="absent").get("failed")
    assert rule in wired.node.exec("nft", "-s", "list chain ip nat PREROUTING")


def saved(wired, folder):
    """Save the node with the commands of the manual."""
    [block] = re.findall(r"(?s)```sh\n(NODE=.*?)```", (Path(__file__).parents[4] / "docs/audit.md").read_text())
    wired.node.exec("sh", "-ec", f"cd {folder}\n{block.replace('$(hostname)', 'node1')}")
    return folder / "node1"


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("name", HEALTHY)
def test_the_saved_files_of_a_healthy_node_are_ok(wired, tmp_path, name):
    load(wired, HEALTHY[name])
    result = audit_saved(objects(wired), saved(wired, tmp_path), **OPTIONS)
    assert not result.get("failed"), result["msg"]
    assert (result["changed"], result.get("not_compared"), alarms(result)) == (False, None, [])
    assert answer(wired, SavedState(str(tmp_path / "node1"))).word == "yes"


@pytest.mark.seeded
def test_each_missing_rule_is_found_in_the_listing_of_nft(wired, tmp_path):
    load(wired, VPN)
    path, items = saved(wired, tmp_path), objects(wired)
    assert not audit_saved(items, path, **OPTIONS)["changed"]
    (tmp_path / "node1.sysctl").unlink()
    listing = tmp_path / "node1.nft"
    lines = listing.read_text().splitlines(keepends=True)
    kinds = {line.partition(" bytes ")[2][1:].strip(" 0123456789")[:14]: index for index, line in enumerate(lines)
             if "counter" in line and "vpn" not in line and "0x00ff0000" not in line}
    assert len(kinds) > 10
    for index in sample(kinds.values(), 5):
        listing.write_text("".join(lines[:index] + lines[index + 1:]))
        assert audit_saved(items, path, **OPTIONS)["changed"], lines[index]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("name", ["in the chain of a VPN", "with a verdict map", "in raw"])
def test_a_native_rule_that_drops_is_named_in_saved_files(wired, tmp_path, name):
    script, text = DROPS[name]
    load(wired, f"{VPN}{script}\n")
    result = audit_saved(objects(wired), saved(wired, tmp_path), **OPTIONS)
    assert not result["changed"] and re.search(f"(?i){text}|ctstate NEW", str(alarms(result))), result


def test_a_bundle_with_a_file_for_each_table_keeps_its_native_rules(wired, tmp_path):
    load(wired, MISPRINTED)
    commands = {"nat": ["iptables-save", "-t", "nat"], "filter": ["iptables-save", "-t", "filter"],
                "nft": ["nft", "list", "ruleset"]}
    for name, command in commands.items():
        (tmp_path / name).write_text(wired.node.exec(*command))
    nat, filter_table, listing = (InputFile(str(tmp_path / name), name) for name in commands)
    state = SavedState("node1", {"iptables-save": [nat, filter_table], "nft": [listing]}, "bundle")
    assert state.dumps("ipv4")["nft"].native_tables == {"filter"}


def test_an_archive_of_version_2_keeps_its_native_rules(wired):
    load(wired, MISPRINTED)
    content = json.loads(json.dumps(captured({"node1": wired.node})["node1"]))
    for family in ("ipv4", "ipv6"):
        content["parts"][family]["backends"]["nft"][2:] = [["table `filter' has rules that only nft can show"]]
    [state] = COLLECTED_NODE.read({"version": 2, "states": [content]}, "node1")["states"]
    assert not CapturedState(state).dumps("ipv4")["nft"].notices
    assert_ok(audit_captured(wired, state))


def test_one_listing_of_both_families_gives_no_false_difference(wired, tmp_path):
    load(wired, VPN)
    path = saved(wired, tmp_path)
    (tmp_path / "node1.nft").write_text(wired.node.exec("nft", "list", "ruleset"))
    result = audit_saved(objects(wired), path, **OPTIONS)
    assert not result["changed"] and not result.get("failed")


def test_rules_that_the_listing_does_not_show_completely_are_not_compared(wired, tmp_path):
    wired.node.iptables("-t", "nat", "-I", "KUBE-SERVICES", "-m", "recent", "--set")
    load(wired, VPN)
    path = saved(wired, tmp_path)
    assert "KUBE-SERVICES" in str(audit_saved(objects(wired), path, **OPTIONS)["not_compared"])
    (tmp_path / "node1.nft").unlink()
    assert "nft list ruleset" in audit_saved(objects(wired), path, **OPTIONS)["msg"]


def test_the_rules_of_calico_beside_native_ones(nft_node):
    def compared():
        return nft_node.module(check=True, module=calico_masq, **MASQ)

    assert nft_node.module(module=calico_masq, **MASQ)["changed"]
    nft_node.exec("nft", "insert rule ip nat cali-POSTROUTING ct state established return")
    result = compared()
    assert not result.get("failed"), result["msg"]
    nft_node.exec("nft", "flush chain ip nat cali-nat-outgoing")
    assert "cali-nat-outgoing" in str(compared()["differences"])


def test_no_rule_of_iptables_counts_as_native(nft_node):
    rules = ["", "-i a+ -o b -j ACCEPT", "! -p tcp -j RETURN", "-p tcp --sport 1 --dport 2 -j DROP", "-j NFLOG",
             "-p udp ! --dport 5:9 -j DROP", "-p tcp --syn -j DROP", "-m mark ! --mark 1/3 -g other", "-j TRACE",
             "-m limit --limit 3/s -j ACCEPT", "-p sctp --dport 3 -j DROP"]
    for family, own in (("ipv4", ["-f -j DROP", "! -s 10.0.0.0/9 -d 10.1.0.0/16 -j DROP", "-p icmp --icmp-type 8"]),
                        ("ipv6", ["-s fd00::/9 ! -d fd00::1 -j DROP", "-p icmpv6 --icmpv6-type 135 -j ACCEPT"])):
        lines = "".join(f"-A own {rule}\n" for rule in (*rules, *own))
        nft_node.load(family, f"*raw\n:own - [0:0]\n:other - [0:0]\n{lines}COMMIT\n")
    state = read_state(nft_node)
    for family in ("ipv4", "ipv6"):
        dump = state.dumps(family)["nft"]
        assert len(dump.tables["raw"].chains["own"]) > len(rules) and not dump.native_tables, dump.text


@pytest.mark.parametrize(("chain", "is_native"), [
    ("", False), ("late { type filter hook forward priority 0; }", True),
    ("OUTPUT { type filter hook output priority 9; }", True), ("OUTPUT { type filter hook input priority 0; }", True)])
def test_a_false_notice_about_base_chains_causes_no_further_read(nft_node, shims, chain, is_native):
    """iptables-save 1.8.9 prints it if another program has written during the read. A test cannot time that."""
    chains = {"raw": ("PREROUTING", "OUTPUT"), "security": ("INPUT", "FORWARD", "OUTPUT"), "filter": ("FORWARD",),
              "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING"),
              "mangle": ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")}
    nft_node.exec("nft", "flush ruleset")
    nft_node.load("ipv4", "".join(f"*{table}\n" + "".join(f"-A {name} -j ACCEPT\n" for name in names) + "COMMIT\n"
                                  for table, names in chains.items()))
    if chain:
        nft_node.exec("nft", f"add chain ip filter {chain}")
    notices = "".join(f"# Table `{table}' contains incompatible base-chains, use 'nft' tool to list them.\n"
                      for table in chains if table != "filter" or not chain)
    (shims.folder / "notices").write_text(notices)
    for tool in ("iptables-save", "iptables-nft-save"):
        shims.add(tool, 'echo "save $*" >> $HERE/calls; [ $# != 0 ] || cat $HERE/notices; exec "$REAL" "$@"')
    response = nft_node.run_module(node_audit, {"request": pack(STATE_REQUEST)}, environment=shims.environment)
    dump = state_in(response["response"]).dumps("ipv4")["nft"]
    assert dump.native_tables == ({"filter"} if is_native else set())
    assert is_native or not dump.notices
    assert any("-t" in call.split() for call in shims.log("calls")) == is_native
