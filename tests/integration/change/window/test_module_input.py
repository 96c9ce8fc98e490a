# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without ``node_kube_nat`` and ``node_calico_nat``, a module runs if it has input."""

from __future__ import annotations

import shutil
from typing import Any

import pytest
from support.fakes.programs import running
from support.harness.commits import PREVIOUS_RELEASE
from support.harness.node import node
from support.networks.reviewed_site import HOSTS, Site
from upgrade.record import FOLDER, RELEASES, copy

pytestmark = pytest.mark.slow
POOLS: dict[str, Any] = {"calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}
ENTRIES: dict[str, Any] = {
    "node_pod_networks": ["10.244.0.0/16"], "node_egress": [{"from": "10.244.1.0/24", "address": "192.0.2.11"}],
    "calico_nat_floating_ip_mappings": [{"external": "198.51.100.25", "internal": "10.244.1.25"}]}


def without_cluster(site: Site, of_hosts: dict[str, Any] | None = None, **variables: Any) -> None:
    """Set these variables, and no source of a cluster."""
    site.set(of_hosts, **variables)
    inventory = site.fleet.read("inventory.yml")
    for values in (inventory["all"].get("vars", {}), inventory["all"]["children"]["nodes"].get("vars", {})):
        values.pop("node_cluster", None)
    site.fleet.write("inventory.yml", inventory)


def stored(site: Site, host: str) -> list[str]:
    return sorted(path.stem for path in site.fleet.state_dir(host).glob("applied/*"))


def test_entries_need_no_cluster_and_no_switch(make_site, stack):
    site = make_site("apply")
    for name in HOSTS:
        site.fleet.nodes[name] = stack.enter_context(node())
        shutil.rmtree(site.fleet.state_dir(name))
    site.fleet.nodes["node1"].add_interface("eth0", ["192.0.2.11/24"])
    site.fleet.nodes["node1"].add_interface("cali1", [])
    site.fleet.nodes["node1"].ip("route", "add", "10.244.1.25", "dev", "cali1")
    site.fleet.nodes["node1"].ip("route", "add", "default", "via", "192.0.2.1")
    site.fleet.nodes["node1"].forward()
    # The second host has no input at all.
    without_cluster(site, {"node1": ENTRIES})
    empty = site.fleet.saves()
    assert "No module has input" in site.review().ok().flat
    site.write(nodenet_plan=site.plan).ok()
    assert [stored(site, host) for host in HOSTS] == [["egress_nat", "floating_ip"], []]
    assert site.hosts_with("198.51.100.25") == ["node1"]
    assert not site.write(nodenet_plan=site.plan).ok().changed()

    assert "Services are not checked" in site.fleet.playbook("verify").ok().flat
    # The service would restore the table.
    site.fleet.nodes["node1"].kill_pod_followers()
    site.fleet.nodes["node1"].exec("nft", "flush", "table", "ip", "nodenet")
    site.fleet.playbook("verify").failed("1 differ")
    site.write().ok()
    site.fleet.playbook("rollback").ok()
    site.fleet.playbook("remove", nodenet_accept="*").ok()
    assert not site.hosts_with("cali-") and not stored(site, "node1")
    assert empty["node2"] == site.fleet.saves()["node2"]


def test_a_running_kube_proxy_keeps_its_services(make_site, stack, tmp_path):
    site = make_site("role")
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    site.set(**POOLS)
    site.export(pod=6)
    text = site.review().ok().flat
    assert "stored Services: forgotten" in text and "kube-proxy keeps the Services" in text
    site.write(nodenet_plan=site.plan).ok()
    assert [stored(site, host) for host in HOSTS] == [["calico_masq"], ["calico_masq", "kube_nat_chains"]]
    assert site.hosts_with("10.244.1.6") == ["node2"]
    assert not site.write(nodenet_plan=site.plan).ok().changed()


def test_a_host_that_has_only_kube_proxy_is_in_the_plan(make_site, stack, tmp_path):
    site = make_site("apply")
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    site.export(pod=6)
    assert "keeps their Services" in site.review().ok().flat
    site.set({"node1": POOLS})
    assert site.is_refused("calico_masq was switched on after the plan", nodenet_plan=site.plan)
    site.set()
    site.write(nodenet_plan=site.plan).ok()
    assert not stored(site, "node1") and site.hosts_with("10.244.1.6") == ["node2"]


def test_lack_of_input_deletes_nothing(make_site, stack, tmp_path):
    site = make_site("role")
    site.set(**POOLS)
    site.write().ok()
    before = site.fleet.saves()
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    without_cluster(site, calico_nat_masq_pools=None, node_egress=[])
    site.write().failed("To remove them, set calico_nat_masq_pools: []")
    without_cluster(site, node_calico_nat=False, node_egress=[])
    assert "keeps the Services of an earlier run" in site.write().ok().flat
    assert site.fleet.saves() == before
    # Only kube-proxy is a reason to forget Services.
    assert ["kube_nat_chains" in stored(site, host) for host in HOSTS] == [False, True]
    assert all("calico_masq" in stored(site, host) for host in HOSTS)
    assert not site.write().ok().changed()


def test_deleted_variables_stop_a_run_until_their_lists_are_empty(make_site):
    site = make_site("role", hosts=1)
    # The export has no entries for the other two modules of Calico.
    site.set({"node1": {"node_egress": ENTRIES["node_egress"]}}, **POOLS, node_calico_nat=True)
    site.write().ok()
    without_cluster(site)
    site.review().failed("set calico_nat_masq_pools: [] and node_egress: []. To keep")
    site.write("--skip-tags=calico_nat").ok()
    without_cluster(site, calico_nat_masq_pools=[], node_egress=[], calico_nat_masq_allow_empty=True)
    site.write(nodenet_accept="*").ok()
    without_cluster(site)
    assert not site.write().ok().changed()


def test_an_installed_follower_begins_a_handover(make_site, stack, tmp_path):
    site = make_site("role", hosts=1)
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    recorded = RELEASES / PREVIOUS_RELEASE / "following/state/follow/configuration.json"
    copy(recorded, site.fleet.state_dir("node1") / "follow/configuration.json", FOLDER, tmp_path)
    text = site.review().ok().flat
    assert "forgotten" not in text and "kube-proxy keeps the Services" not in text
    assert "kube_nat_chains" in site.fleet.read(site.plan)["hosts"]["node1"]


def test_the_switches_overrule_the_input(make_site, stack, tmp_path):
    site = make_site("role", hosts=1)
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    site.set(**POOLS, node_kube_nat=True, node_calico_nat=False)
    site.write().ok()
    assert stored(site, "node1") == ["kube_nat_chains"]
    without_cluster(site, node_kube_nat=True)
    assert site.is_refused("node_cluster")
