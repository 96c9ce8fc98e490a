# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The variables of the roles work as role parameters."""

from __future__ import annotations

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("routing")]

FLOATING = {"calico_nat_floating_ip_mappings__web": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}


def play(fleet, role, *options, **parameters):
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False,
                              "roles": [{"role": f"metal.nodenet.{role}", **parameters}]}])
    return fleet.run("site.yml", *options)


def test_node_takes_the_variables_of_its_roles_and_refuses_bad_values(nft_node, tmp_path):
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_cluster="cluster.json")
    parameters = dict(
        FLOATING, node_calico_nat=True, kube_nat_detect_local={"cidrs": ["10.244.0.0/17"]}, persistence_units="never",
        kube_nat_masquerade_bit=None, kube_nat_masquerade_all="{{ omit }}", prerequisites_install=False,
        prerequisites_br_netfilter=False, prerequisites_sysctl_file=f"{tmp_path}/sysctl.conf")
    refused = play(fleet, "node", **parameters, calico_nat_insert_mode="sideways")
    assert "calico_nat_insert_mode must be one of" in refused.flat and "KUBE-" not in nft_node.save("ipv4")
    play(fleet, "node", **parameters).ok()
    assert "10.244.0.0/17" in nft_node.save("ipv4") and "198.51.100.10" in nft_node.save("ipv4")
    assert (tmp_path / "sysctl.conf").exists()


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("role", "entries"), [
    ("node", {**FLOATING, "node_calico_nat": True, "node_prerequisites": False, "node_persistence": False}),
    ("calico_nat", FLOATING), ("kube_nat", {"kube_nat_allowed_external_ips__web": ["198.51.100.0/24"]})])
def test_a_review_takes_suffixes_and_the_variables_of_the_gate(nft_node, tmp_path, role, entries):
    fleet = DrivenFleet(tmp_path, {"node1": nft_node},
                        **{f"{role}_cluster": "cluster.json", f"{role}_state_dir": f"{tmp_path}/state"})
    run = play(fleet, role, "--check", **entries, nodenet_dir=f"{tmp_path}/reports", node_refuse=["losses"],
               node_expect__out=[{"from": "pods", "to": "outside"}]).ok()
    assert "1 expectation" in run.flat and list(tmp_path.glob("reports/review*.json"))
