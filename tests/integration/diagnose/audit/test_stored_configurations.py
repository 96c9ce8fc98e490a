# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit compares the modules that no variable describes with what the node has stored."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow import health
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, ingress_filter
from support.drivers.controller import Controller
from support.fakes.programs import running
from support.networks.path_network import POD, POOL
from support.networks.tried_site import TriedSite

MODULES = {"ingress_filter", "kube_nat_chains", "calico_masq", "floating_ip", "service_loop_block", "egress_nat"}
DAMAGE = """iptables -t nat -F KUBE-SERVICES; iptables -t nat -F cali-nat-outgoing; ip6tables -t nat -F cali-fip-dnat
    iptables -F cali-cidr-block; nft delete table ip nodenet"""


@pytest.fixture
def site(tmp_path, monkeypatch):
    """node1 has all six modules."""
    monkeypatch.setattr(health, "_GRACE_TIME", 0)
    with ExitStack() as stack:
        created = TriedSite(stack, tmp_path, with_calico=True)
        created.options["floating_ip"]["mappings"] = [
            {"external": external, "internal": POD[version].format(1)}
            for version, external in ((4, "203.0.113.70"), (6, "2001:db8:f::70"))]
        created.write_unprotected(without=["node2", "node3"])
        node = created.hosts["node1"]
        for module, entry in ((egress_nat, {"from": POOL[4], "to": ["198.18.7.0/24"], "address": "keep"}),
                              (ingress_filter, {"ports": [9100], "allow": ["198.18.7.0/24"]})):
            result = node.module(module=module, entries=[entry], pod_networks=list(POOL.values()), remember=True,
                                 state_dir=str(created.fleet.state_dir("node1")))
            assert not result.get("failed"), result["msg"]
        created.controller = Controller(tmp_path, {"node1": node}, nodenet_recheck_delay=0)
        yield created


def differing(site):
    return {finding["module"] for finding in site.controller.report()["findings"] if finding["severity"] == "drift"}


def compared(site):
    return {name for finding in site.controller.report()["findings"] if finding["code"] == "stored-compared"
            for name in finding["subject"]}


def test_an_inventory_with_only_hosts_compares_all_modules(site):
    run = site.controller.run("verify").ok()
    assert compared(site) == MODULES and "1 node: 1 ok" in run.flat and "not checked" not in run.flat
    site.hosts["node1"].exec("sh", "-ec", DAMAGE)
    site.controller.run("verify").failed("Drift on: node1")
    assert differing(site) == MODULES


@pytest.mark.slow
def test_variables_count_before_what_is_stored(site):
    export = str(site.fleet.folder / "cluster.json")
    site.controller.run("verify", nodenet_cluster_file=export).ok()
    assert compared(site) == MODULES
    # The role would write the default of detect_local.
    site.controller.run("verify", node_cluster=export).failed("Drift on: node1")
    assert differing(site) == {"kube_nat_chains"}
    site.controller.run("verify", calico_nat_floating_ip_mappings=[], calico_nat_masq=False).failed("Drift on: node1")
    assert differing(site) == {"floating_ip"} and compared(site) == MODULES - {"floating_ip", "calico_masq"}

    site.hosts["node1"].exec("sh", "-ec", DAMAGE)
    site.controller.run("collect", nodenet_cluster_file=export).ok()
    archive = str(site.fleet.folder / ".nodenet/collected.tar.gz")
    site.controller.run("verify", nodenet_saves=archive, nodenet_cluster_file=archive).failed("Drift on: node1")
    assert differing(site) == MODULES


@pytest.mark.slow
def test_what_another_program_has_taken_over_is_not_compared(site, tmp_path):
    node = site.hosts["node1"]
    node.iptables("-t", "nat", "-F", "KUBE-SERVICES")
    with running("kube-proxy", node, tmp_path):
        assert "Services are not checked" in site.controller.run("verify").ok().flat


@pytest.mark.slow
def test_an_audit_without_anything_to_compare_fails_and_so_does_a_damaged_file(site):
    controller = Controller(site.fleet.folder, {"node1": site.hosts["node1"], "node2": site.hosts["node2"]})
    # All nodes have got rules at first.
    for path in site.fleet.state_dir("node2").glob("applied/*"):
        path.unlink()
    assert "2 nodes: 1 ok, 1 not compared" in controller.run("verify").ok().flat
    controller.run("verify", "node2").failed("there is nothing to compare", "Not compared: node2")
    (site.fleet.state_dir("node1") / "applied/egress_nat.json").write_text("{")
    controller.run("verify").failed("Could not be checked: node1", "egress_nat.json")
