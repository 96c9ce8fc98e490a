# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan names the mode, the backend and the options that it changes, before anything else."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.modules import service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from support.fakes.programs import kube_proxy
from support.harness.node import node
from support.samples.builders import endpoint_slice, service
from support.samples.reports import record

CLUSTER = {"layout": "1.37", "detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_name": "node1", "families": ["ipv4"],
           "services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}


@pytest.fixture
def host():
    with node() as created:
        yield created


def write(host, **arguments):
    result = host.module(**arguments)
    assert not result.get("failed"), result["msg"]


def planned(host, **arguments):
    result = host.module(check=True, **arguments)
    assert result["changed"], result
    return [(change["name"], change["before"], change["after"]) for change in result.get("option_changes", ())]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("nftables", "iptables"), ("iptables", "nftables")])
def test_a_switch_of_the_mode_comes_first_in_all_reports(host, tmp_path, old, new):
    write(host, **CLUSTER, mode=old)
    record(tmp_path, "node1", **host.module(check=True, **CLUSTER, mode=new, masquerade_bit=20))
    for other in ("node2", "node3"):
        record(tmp_path, other, changed=True, plan={"rules": {"added": 1}})
    fleet = read_fleet(tmp_path, ["node2", "node3", "node1"], {})
    switch = f"mode {old} → {new}"
    table = format_table(fleet)
    assert table[1:3] == [f"node1      kube_nat_chains  {switch}", f"{'':28}masquerade_bit 14 → 20"]
    assert table[3].split()[0] == "chains"
    markdown = format_markdown(fleet, {})
    assert markdown.partition("|---|\n")[2].startswith(f"| node1 | kube_nat_chains | {switch} |\n")
    first_section = render_page(plan_page(fleet, {})).partition("<main>")[2].partition("</section>")[0]
    assert switch in first_section


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_rules_tell_old_options_and_nothing_is_guessed(host, mode):
    options = {**CLUSTER, "mode": mode}
    assert planned(host, **options) == []
    write(host, **options, nodeport_addresses=["127.0.0.0/8"])
    options["nodeport_addresses"] = ["127.0.0.0/8"]
    assert planned(host, **{**options, "endpoint_slices": [endpoint_slice("10.244.1.6")]}) == []
    assert planned(host, **options, masquerade_all=True) == [("masquerade_all", False, True)]
    assert planned(host, **{**options, "detect_local": {"cidrs": ["10.1.0.0/16"]}}) == [
        ("detect_local", {"cidrs": ["10.244.0.0/16"]}, {"cidrs": ["10.1.0.0/16"]})]
    # Rules have the addresses of the node, not the networks that selected them. The record of the last run has these.
    assert planned(host, **{**options, "nodeport_addresses": ["192.0.2.0/24"]}, node_addresses=["192.0.2.1"]) == [
        ("node_addresses", None, ["192.0.2.1"]), ("nodeport_addresses", ["127.0.0.0/8"], ["192.0.2.0/24"])]


def test_the_last_applied_configuration_tells_other_options(host, tmp_path):
    stored = {"remember": True, "state_dir": str(tmp_path / "state")}
    write(host, **CLUSTER, **stored)
    assert planned(host, **{**CLUSTER, "layout": "1.36", "services": [service(clusterIP="10.96.7.7")]}, **stored,
                   lock_timeout=3) == [("layout", "1.37", "1.36")]
    loops = {"module": service_loop_block, "cidrs": ["10.96.0.0/12"], "families": ["ipv4"], **stored}
    write(host, **loops)
    assert planned(host, **loops, action="reject") == [("action", "drop", "reject")]
    assert planned(host, **{**loops, "remember": False}, action="reject") == [("action", "drop", "reject")]
    # Without a stored configuration, only the record of the last run tells what it was given.
    unstored = {"remember": False, "state_dir": str(tmp_path / "other")}
    assert planned(host, **{**loops, **unstored}, action="reject") == [("action", None, "reject")]


@pytest.mark.slow
def test_the_backend_that_was_really_used_is_the_old_one(host, tmp_path):
    options = {**CLUSTER, "remember": True, "state_dir": str(tmp_path / "state")}
    write(host, **options)
    used = "nft" if "KUBE-SERVICES" in host.exec("iptables-nft-save") else "legacy"
    other = {"nft": "legacy", "legacy": "nft"}[used]
    host.close()
    host.open()
    assert planned(host, **options, backend=other, masquerade_bit=20) == [("backend", used, other),
                                                                          ("masquerade_bit", 14, 20)]


@pytest.mark.slow
def test_rules_of_ipvs_mode_and_of_two_modes_are_named(host):
    write(host, **CLUSTER, mode="nftables")
    host.load("ipv4", "*nat\n:KUBE-SERVICES - [0:0]\n:KUBE-NODE-PORT - [0:0]\n"
                      "-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODE-PORT\nCOMMIT\n")
    assert planned(host, **CLUSTER, mode="iptables", allow_empty=True) == [("mode", "ipvs and nftables", "iptables")]


@pytest.mark.slow
def test_a_kube_proxy_that_is_replaced_tells_its_options(host, tmp_path):
    configuration = {"ClusterCIDR": "10.244.0.0/16", "NodePortAddresses": ["192.0.2.0/24"]}
    pages = {"/configz": json.dumps({"kubeproxy.config.k8s.io": configuration}), "/proxyMode": "iptables",
             "/metrics": 'kubernetes_build_info{git_version="v1.30.5",minor="30"} 1\n'}
    with kube_proxy(host, tmp_path, pages):
        assert planned(host, **CLUSTER, takeover=True, nodeport_addresses=[]) == [
            ("layout", "1.30", "1.37"), ("nodeport_addresses", ["192.0.2.0/24"], [])]
