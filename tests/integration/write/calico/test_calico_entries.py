# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tasks with ``exclusive: false`` give the rules of one task with all entries. Tasks that remove more say so."""

from __future__ import annotations

import json
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import write_runtime_file
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from fuzz.budget import sample_size
from support.drivers.calico_agent import RECORDING, both_dataplanes, load_felix, recorded_objects
from support.drivers.entries import OPTION, assert_has, flush, mapping, pool, single, task
from support.harness.node import node
from support.readers.calico_nftables import blocks
from support.samples.guarded import run

DATAPLANES = pytest.mark.parametrize("dataplane", ["iptables", "nftables"])


def balancer_pool(cidr, masquerade):
    return {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "lb"},
            "spec": {"cidr": cidr, "natOutgoing": masquerade, "allowedUses": ["LoadBalancer"]}}


#: For each module, the variants of each entry. Their text order is not their numeric order, and pools are nested.
VARIANTS = {
    floating_ip: [*([mapping(f"198.51.100.{last}", internal) for internal in ("10.244.1.9", "10.244.1.10")]
                    for last in (9, 10, 100)),
                  [mapping("2001:db8::9", "fd00::5")], [mapping("2001:db8::10", "fd00::5")]],
    service_loop_block: [["10.96.0.0/12"], ["10.96.0.0/16"], ["10.100.0.1", "10.100.0.1/32"], ["9.0.0.0/8"],
                         ["fd5f::/119", "FD5F:0::/119"], ["fd00::1"]],
    calico_masq: [*([pool(cidr), pool(cidr, False)] for cidr in ("10.0.0.0/8", "10.244.0.0/16", "10.244.1.0/24",
                                                                 "fd00::/48", "fd00::/64")),
                  [balancer_pool("192.0.2.0/24", True), balancer_pool("192.0.2.0/24", False), pool("192.0.2.0/24")]]}
SETTINGS = {
    floating_ip: [{"metadata_address": "10.0.0.1:81"}, {"metadata_address": ""},
                  {"feature_detect_override": "SNATFullyRandom=false"}],
    service_loop_block: [{"action": action} for action in ("drop", "reject", "disabled")],
    calico_masq: [{"nat_outgoing_address": "192.0.2.9"}, {"nat_port_range": "2000:3000"}, {"interface_filter": "eth+"},
                  {"exclusions": "pools_and_hosts", "hosts": ["192.0.2.1", "2001:db8::1"]},
                  {"calico_version": "3.31.2"}]}


def forget(one):
    """Remove the records of a node's entries, as if Felix had written its rules."""
    def remove_records():
        for name in ("floating_ip", "service_loop_block", "calico_masq"):
            write_runtime_file(f"entries-{name}", {})

    one.run_inside(remove_records)


@pytest.fixture
def one():
    with node() as created:
        yield created


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("seed", range(sample_size(1, 4)))
@pytest.mark.parametrize("module", OPTION, ids=OPTION.values())
def test_random_tasks_give_the_rules_of_one_task(one, module, seed):
    chance = random.Random(f"{OPTION[module]} {seed}")
    entries, settings = {}, {}
    for step in range(14):
        arguments = {}
        if step == 0 or chance.random() < 0.25:
            arguments["dataplane"] = chance.choice(["iptables", "nftables", "nftables", "bpf"][:4 if step else 2])
        if chance.random() < 0.3:
            arguments.update(chance.choice(SETTINGS[module]))
        if chance.random() < 0.15:
            flush(one)
        named = {index: chance.choice(VARIANTS[module][index])
                 for index in chance.sample(range(len(VARIANTS[module])), chance.randint(1, 2))}
        if step and chance.random() < 0.35:
            named = {index: entries.pop(index, entry) for index, entry in named.items()}
            state = "absent"
        else:
            entries.update(named)
            state = "present"
        single(one, module, list(named.values()), state=state, **arguments)
        settings.update(arguments)
        assert_has(one, module, list(entries.values()), **settings)


@pytest.mark.seeded(cases=2)
@DATAPLANES
@pytest.mark.parametrize("module", OPTION, ids=OPTION.values())
def test_the_rules_alone_tell_entries_and_options(one, module, dataplane):
    entries = [variants[0] for variants in VARIANTS[module]]
    if module is calico_masq:
        entries = [pool("10.0.0.0/8", False), pool("10.244.0.0/16"), pool("fd00::/48"), entries[-1], pool("9.0.0.0/8")]
    settings = {name: value for setting in SETTINGS[module] for name, value in setting.items()
                if value not in ("", "disabled", "3.31.2")}
    task(one, module, entries[:-1], dataplane=dataplane, **settings)
    forget(one)
    one.four_ways(lambda: both_dataplanes(one), module=module, exclusive=False, **{OPTION[module]: entries[-1:]})
    assert_has(one, module, entries, dataplane=dataplane, **settings)
    forget(one)
    single(one, module, entries[:1], state="absent")
    assert_has(one, module, entries[1:], dataplane=dataplane, **settings)


@pytest.mark.slow
def test_the_rules_of_a_stopped_felix_stay(one):
    load_felix(one)
    before = blocks(one)
    for module, entry in ((floating_ip, mapping("203.0.113.9")), (calico_masq, pool("172.30.0.0/16")),
                          (service_loop_block, "203.0.113.0/24")):
        assert single(one, module, [entry])["changed"]
        forget(one)
        assert single(one, module, [entry], state="absent")["changed"]
    assert blocks(one) == before


@pytest.mark.seeded(cases=3)
@pytest.mark.slow
@pytest.mark.parametrize("path", sorted([*RECORDING.parents[1].glob("cases/*/3.3[03]*.ipset"),
                                         *RECORDING.parent.glob("*/*.nft")]),
                         ids=lambda path: f"{path.parent.name}-{path.name}")
def test_a_task_without_entries_keeps_what_felix_has_written(one, path):
    if path.suffix == ".nft":
        one.exec("nft", "-f", str(path))
    else:
        lines = sorted(path.read_text().splitlines(keepends=True), key=lambda line: not line.startswith("create"))
        one.exec("ipset", "restore", text="".join(lines))
        for family in ("v4", "v6"):
            one.load(f"ip{family}", path.with_suffix(f".{family}.rules").read_text())
    for module in OPTION:
        assert single(one, module, [], check=True)["diff"] == []


def test_a_jump_behind_a_firewall_stays_there(one):
    one.iptables("-A", "FORWARD", "-s", "192.0.2.66", "-j", "DROP")
    task(one, service_loop_block, ["10.96.0.0/12"], insert_mode="append")
    forget(one)
    single(one, service_loop_block, ["9.0.0.0/8"])
    assert "192.0.2.66" in one.iptables("-S", "FORWARD", "1")


@pytest.mark.slow
def test_a_mapping_that_lost_the_tie_break_is_kept(one):
    winner, loser = mapping("198.51.100.1", "10.244.1.10"), mapping("198.51.100.1", "10.244.1.9")
    task(one, floating_ip, [winner, loser])
    other = single(one, floating_ip, [mapping("198.51.100.1", "10.244.1.77")], state="absent")
    assert not other["changed"]
    assert any("absent keeps 198.51.100.1" in warning for warning in other["warnings"])
    single(one, floating_ip, [winner], state="absent")
    assert_has(one, floating_ip, [loser])


@pytest.mark.slow
def test_an_entry_that_another_program_has_removed_stays_away(one):
    task(one, service_loop_block, ["10.96.0.0/12", "9.0.0.0/8"])
    one.iptables("-D", "cali-cidr-block", "1")
    single(one, service_loop_block, ["8.0.0.0/8"])
    assert_has(one, service_loop_block, ["8.0.0.0/8", "9.0.0.0/8"])


def test_rules_without_known_entries_are_refused(one):
    task(one, calico_masq, [pool("10.244.0.0/16")], dataplane="bpf")
    forget(one)
    result = one.module(module=calico_masq, pools=[pool("10.9.0.0/16", False)], exclusive=False)
    assert "the ipv4 chain cali-nat-outgoing has a rule that belongs to no known entry" in result["msg"]
    assert_has(one, calico_masq, [pool("10.244.0.0/16")], dataplane="bpf")
    task(one, service_loop_block, ["10.96.0.0/12"])
    one.iptables("-I", "cali-cidr-block", "-s", "192.0.2.66", "-j", "ACCEPT")
    assert "-s 192.0.2.66/32 -j ACCEPT" in one.module(module=service_loop_block, cidrs=[], exclusive=False)["msg"]


def test_removal_needs_entries_and_creates_nothing(one):
    assert "needs the entries to remove" in one.module(module=floating_ip, state="absent", exclusive=False)["msg"]
    assert not single(one, calico_masq, [pool("10.244.0.0/16")], state="absent")["changed"]


def test_rendered_has_only_the_entries_of_the_task(one):
    task(one, service_loop_block, ["10.96.0.0/12"])
    rendered = [task(one, service_loop_block, ["9.0.0.0/8"], state="rendered", exclusive=exclusive)["rendered"]
                for exclusive in (True, False)]
    assert rendered[0] == rendered[1]


@pytest.mark.slow
def test_a_cluster_file_names_entries(one, tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": recorded_objects()}))
    cluster = {"cluster": str(path), "remote_src": True, "node_name": "node1"}
    own = [mapping("203.0.113.9")]
    task(one, floating_ip, own)
    single(one, floating_ip, **cluster)
    assert all(address in str(both_dataplanes(one)) for address in ("203.0.113.9", "172.16.1.3"))
    single(one, floating_ip, state="absent", **cluster)
    single(one, floating_ip, [mapping("203.0.113.10")], enabled=False)
    assert_has(one, floating_ip, own)


@pytest.mark.slow
def test_tasks_at_the_same_time_lose_nothing(one):
    cidrs = [f"10.{number}.0.0/16" for number in range(6)]
    with ThreadPoolExecutor(len(cidrs)) as threads:
        list(threads.map(lambda cidr: single(one, service_loop_block, [cidr]), cidrs))
    assert_has(one, service_loop_block, cidrs)


@DATAPLANES
@pytest.mark.slow
def test_the_agent_restores_the_entries_of_all_tasks(nft_agent, dataplane):
    def add(agent, cidr, **arguments):
        return run(agent, service_loop_block, None, cidrs=[cidr], exclusive=False, **arguments)

    tasks = [("fd5f::/119", {"dataplane": dataplane, "action": "reject", "families": ["ipv6"]}),
             ("10.96.0.0/12", {"families": ["ipv4"]}), ("9.0.0.0/8", {})]
    for expected in (True, False):
        assert [add(nft_agent, cidr, **arguments)["changed"] for cidr, arguments in tasks] == [expected] * 3
    assert "exclusive" not in nft_agent.state.read_json("applied", "service_loop_block.json")["params"]
    cidrs = [cidr for cidr, _arguments in tasks]
    with node() as rebooted:
        nft_agent.on(rebooted).ok("restore")
        assert_has(rebooted, service_loop_block, cidrs, dataplane=dataplane, action="reject")
    with node() as rebooted:
        add(nft_agent.on(rebooted), "8.0.0.0/8")
        assert_has(rebooted, service_loop_block, [*cidrs, "8.0.0.0/8"], dataplane=dataplane, action="reject")


@pytest.mark.slow
def test_the_entries_of_a_stored_cluster_file_survive_a_reboot(nft_agent, tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": recorded_objects()}))
    run(nft_agent, calico_masq, None, cluster=str(path), remote_src=True, node_name="node1")
    path.unlink()
    with node() as rebooted:
        result = run(nft_agent.on(rebooted), calico_masq, None, pools=[pool("9.0.0.0/8")], exclusive=False)
        assert "does not follow the cluster" in str(result["warnings"])
        assert_has(rebooted, calico_masq, [pool("9.0.0.0/8"), pool("10.244.0.0/16"), pool("10.50.0.0/16", False),
                                           pool("fd00:10:244::/48")], dataplane="nftables")


@pytest.mark.seeded(cases=1)
@DATAPLANES
@pytest.mark.slow
@pytest.mark.parametrize("first", [[], [pool("10.1.0.0/16")]], ids=["new", "used"])
def test_entries_that_a_guard_has_rolled_back_stay_away(nft_agent, dataplane, first):
    if first:
        run(nft_agent, calico_masq, None, pools=first, dataplane=dataplane)
    nft_agent.armed()
    guarded = [pool("10.2.0.0/16"), pool("10.3.0.0/16")]
    for entry in guarded:
        run(nft_agent, calico_masq, pools=[entry], exclusive=False, dataplane=dataplane)
    assert_has(nft_agent.node, calico_masq, first + guarded)
    assert not nft_agent.guard("rolled_back", "run-1").get("failed")
    run(nft_agent, calico_masq, None, pools=[pool("10.4.0.0/16")], exclusive=False)
    assert_has(nft_agent.node, calico_masq, [*first, pool("10.4.0.0/16")])


@pytest.mark.seeded(cases=1)
@DATAPLANES
@pytest.mark.slow
@pytest.mark.parametrize(("module", "entry"), [
    (floating_ip, lambda number: mapping(f"10.{number}.0.0")), (service_loop_block, "10.{}.0.0/16".format),
    (calico_masq, lambda number: pool(f"10.{number}.0.0/16"))], ids=OPTION.values())
def test_absent_names_what_else_it_removes(one, module, entry, dataplane):
    entries = [entry(number) for number in range(10, 34, 2)]
    task(one, module, entries, dataplane=dataplane)
    assert "also removes" not in str(task(one, module, entries, state="absent", check=True)["warnings"])
    [warning] = task(one, module, entries[:1], state="absent")["warnings"]
    assert "It also removes 10.12.0.0" in warning
    assert " and 1 more. " in warning


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_absent_names_the_other_services(one, mode):
    services = [{"metadata": {"namespace": "default", "name": f"app{number}"},
                 "spec": {"clusterIP": f"10.96.0.{number}", "ports": [{"name": "main", "port": 80}]}}
                for number in (1, 2)]
    assert one.module(services=services, endpoint_slices=[], mode=mode)["changed"]
    assert one.module(services=services, state="absent", check=True)["warnings"] == []
    [warning] = one.module(services=services[:1], state="absent")["warnings"]
    assert "It also removes default/app2. " in warning
