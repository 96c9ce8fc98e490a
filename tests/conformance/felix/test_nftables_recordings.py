# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the Calico modules on the kernel for every recording of Felix's nftables dataplane.

The modules get only the cluster and the name of the node.
"""

from __future__ import annotations

import gzip
import itertools
import json
import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from conformance.felix.test_recordings import Recording, recorded_node
from fuzz.budget import sample
from support.drivers.calico import MODULES, everything, run
from support.harness.debian_tools import nft_of_image
from support.harness.node import node
from support.readers.calico_nftables import BASE_CHAINS, CHAINS, blocks, blocks_in, foreign_part, our_part

RECORDINGS = {folder.name: Recording(folder, "3.32.1")
              for folder in sorted(Path(__file__).with_name("nftables").iterdir()) if folder.is_dir()}
CLUSTER = Path(__file__).parents[1] / "calico_clusters/healthy-nftables"
ORDERS = list(itertools.permutations(MODULES))
#: Its id depends on Felix's rules above it, which a node without Felix does not have.
TO_BLOCK = re.compile(r'(jump filter-cali-cidr-block) comment .*')

every_recording = pytest.mark.parametrize("recording", RECORDINGS.values(), ids=RECORDINGS)


def recordings(*names):
    return pytest.mark.parametrize("recording", [RECORDINGS[name] for name in names], ids=names)


def arguments_of(recording, second=False):
    return {"cluster": str(recording.folder / f"cluster{'2' if second else ''}.json"), "remote_src": True,
            "node_name": recording.config["node"]}


def add_recorded_addresses(target, ruleset):
    """Add the addresses that only the set of the host shows, such as those of tunnels."""
    existing = target.ip("route", "show", "table", "local") + target.ip("-6", "addr")
    for (_family, _kind, name), lines in blocks_in(ruleset).items():
        for address in lines[-1][len("elements = { "):-2].split(", ") if "this-host" in name else ():
            if not re.search(rf" {address}[ /]", existing) and not address.startswith("fe80::ff:"):
                target.ip("addr", "add", address, "dev", "lo")


@pytest.fixture
def felix_node(recording):
    with recorded_node(recording.config["interfaces"]) as target:
        add_recorded_addresses(target, recording.text("nft"))
        yield target


def load(target, recording):
    target.exec(nft_of_image(), "-f", "-", text=recording.text("nft"))


@pytest.mark.seeded(cases=5)
@every_recording
@pytest.mark.slow
def test_audit_of_the_recorded_state_reports_nothing(felix_node, recording):
    load(felix_node, recording)
    for module in MODULES:
        result = felix_node.module(check=True, module=module, **arguments_of(recording))
        assert (result.get("msg"), result.get("not_compared"), result["changed"]) == (None, None, False), result
        assert result["detected"]["dataplane"]["value"] == "nftables"
        assert not [warning for warning in result["warnings"] if "takeover" in warning]


@every_recording
def test_the_saved_ruleset_alone_has_no_difference(recording, tmp_path):
    (tmp_path / "node1.nft").write_text(recording.text("nft"))
    with node() as machine:
        for module in (calico_masq, floating_ip, service_loop_block):
            result = machine.module(check=True, module=module, saves=str(tmp_path / "node1"), **arguments_of(recording))
            assert (result.get("msg"), result.get("not_compared"), result["changed"]) == (None, None, False), result


@pytest.mark.parametrize("name", ["node1", "node2", "node3"])
@pytest.mark.slow
def test_the_nodes_of_a_real_cluster_have_no_difference(name):
    ruleset = gzip.decompress((CLUSTER / f"{name}.nft.gz").read_bytes()).decode()
    arguments = {"cluster": str(CLUSTER / "cluster.json"), "remote_src": True, "node_name": name}
    with node() as target:
        target.exec(nft_of_image(), "-f", "-",
                    text="".join(re.findall(r"(?ms)^table ip6? calico \{.*?^\}\n", ruleset)))
        add_recorded_addresses(target, ruleset)
        assert run(target, check=True, **arguments) == {}
        for module in (calico_masq, floating_ip, service_loop_block):
            result = target.module(check=True, module=module, saves=str(CLUSTER / name), **arguments)
            assert (result.get("msg"), result.get("not_compared"), result["changed"]) == (None, None, False), result


def without_id_of_block_jump(content):
    return {key: [TO_BLOCK.sub(r"\1", line) for line in lines] for key, lines in content.items()}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("recording", "order"), sample([
    pytest.param(recording, order, id=f"{recording.folder.name}-{index}")
    for index, (recording, order) in enumerate(zip(RECORDINGS.values(), ORDERS[::2]))], 3))
@pytest.mark.slow
def test_an_empty_node_gets_our_part_of_the_recording_in_any_order(felix_node, recording, order):
    for module in order:
        result = felix_node.module(module=module, **arguments_of(recording))
        assert result["changed"], result
    expected = our_part(blocks_in(recording.text("nft")))
    assert without_id_of_block_jump(blocks(felix_node)) == without_id_of_block_jump(expected)
    assert everything(felix_node) == {"ipv4": "", "ipv6": "", "sets": []}
    assert run(felix_node, **arguments_of(recording)) == {}
    for module in order:
        assert felix_node.module(module=module, state="absent")["changed"]
    assert "calico" not in felix_node.exec("nft", "list", "tables")


@recordings("c01-pools", "c10-floating-ips")
@pytest.mark.slow
def test_update_gives_the_second_state(felix_node, recording):
    load(felix_node, recording)
    others = foreign_part(blocks(felix_node, "-a"))
    assert run(felix_node, **arguments_of(recording, second=True))
    assert our_part(blocks(felix_node)) == our_part(blocks_in(recording.text("2.nft")))
    assert foreign_part(blocks(felix_node, "-a")) == others


def damages(content):
    """Yield what is damaged, and a command of nft that damages it. ``content`` has handles."""
    for (family, kind, name), lines in sorted(our_part(content).items()):
        place = f"{family} calico {name}"
        stranger = "203.0.113.99" if family == "ip" else "2001:db8:bad::1"
        if kind == "set":
            yield place, f"add element {place} {{ {stranger} }}"
            yield place, f"flush set {place}"
            continue
        if name in CHAINS:
            yield place, f"insert rule {place} {family} daddr {stranger} accept"
        rules = [line.split(" # handle ") for line in lines if not line.startswith("type ")]
        for rule, handle in rules[-1:] if name in CHAINS else rules:
            yield f"{place} {rule}", f"delete rule {place} handle {handle}"
            yield f"{place} {rule}", f"add rule {place} {rule}"
            # Felix would not notice this one, because the id stays. In a base chain, it would be a foreign rule.
            if name not in BASE_CHAINS:
                yield f"{place} {rule}", f"replace rule {place} handle {handle} {family} saddr != {stranger} {rule}"


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("recording", "module", "concern"), [
    (RECORDINGS["n01-vxlan"], calico_masq, "^ip .*(nat-outgoing|pools|nat-POSTROUTING)"),
    (RECORDINGS["c08-port-range"], calico_masq, "^ip6 calico (nat-cali-nat-outgoing|.*pools)"),
    (RECORDINGS["c10-floating-ips"], floating_ip, "^ip .*(fip|nat-PREROUTING|nat-OUTPUT)"),
    (RECORDINGS["c13-loops-rejected"], service_loop_block, "^ip6 .*(cidr|FORWARD)"),
    (RECORDINGS["c01-pools"], calico_host_ips, r"calico \w+this-host")],
    ids=["masquerading", "port-range", "floating-ips", "loops", "host"])
@pytest.mark.slow
def test_each_single_damage_is_found_and_repaired(felix_node, recording, module, concern):
    load(felix_node, recording)
    healthy, before = blocks(felix_node), blocks(felix_node, "-a")
    indexes = [index for index, (subject, _command) in enumerate(damages(before)) if re.search(concern, subject)]
    assert len(indexes) >= 4
    for index in indexes:
        command = list(damages(before))[index][1]
        felix_node.exec("nft", command)
        result = felix_node.module(module=module, **arguments_of(recording))
        assert result["changed"], (command, result)
        after = blocks(felix_node, "-a")
        assert blocks(felix_node) == healthy, command
        assert foreign_part(after) == foreign_part(before), command
        before = after


@recordings("n01-vxlan")
@pytest.mark.slow
def test_removal_keeps_everything_of_felix_and_the_next_run_restores_the_recording(felix_node, recording):
    load(felix_node, recording)
    healthy, others = blocks(felix_node), foreign_part(blocks(felix_node, "-a"))
    # A rule of Felix uses the set of the host, so it stays.
    assert run(felix_node, state="absent").keys() == {"calico_masq", "floating_ip", "service_loop_block"}
    left = blocks(felix_node, "-a")
    assert foreign_part(left) == others
    assert not [key for key in left if re.search("fip|outgoing|cidr|masq", key[2])]
    assert run(felix_node, state="absent") == {}
    run(felix_node, **arguments_of(recording))
    assert blocks(felix_node) == healthy


@recordings("c10-floating-ips")
@pytest.mark.slow
def test_rendered_and_gathered_have_the_rules_of_the_recording(felix_node, recording):
    load(felix_node, recording)
    recorded = blocks(felix_node)
    texts = {"rendered": felix_node.module(module=floating_ip, state="rendered", **arguments_of(recording)),
             "gathered": felix_node.module(module=floating_ip, state="gathered")}
    for state, result in texts.items():
        with node() as empty:
            empty.exec("nft", "-f", "-", text="".join(tables["calico"] for tables in result[state].values()))
            content = blocks(empty)
        assert len(content) == 16
        for key, lines in content.items():
            assert lines == recorded[key][:len(lines)], state
    assert json.dumps(texts["gathered"]["gathered"]).count("dnat to") == 4
