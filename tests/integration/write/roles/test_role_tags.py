# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each tag in roles/node/README.md selects the work of its role, and no others."""

from __future__ import annotations

import re

import pytest
from fuzz.budget import sample
from support.drivers.role import DrivenFleet
from support.harness.fleet import TOP
from support.samples.builders import service

pytestmark = pytest.mark.slow
[_ROW] = re.findall(r"(?m)^\| (`prerequisites`.*?) \|", (TOP / "roles/node/README.md").read_text())
ROLES = re.findall(r"`(\w+)`", _ROW)
#: What a check with --diff prints only for the work of each role.
OUTPUT = {"prerequisites": "+net.ipv4.ip_forward=1", "kube_nat": "+-A KUBE-SERVICES",
          "calico_nat": "+-A cali-nat-outgoing", "persistence": "no systemd units are installed",
          "follow": "TASK [metal.nodenet.follow : Stop the program"}
SELECTIONS = [("--tags=nodenet", set(ROLES)), ("--skip-tags=nodenet", set()),
              *sample([(f"--tags={role}", {role}) for role in ROLES], 1),
              *sample([(f"--skip-tags={role}", set(ROLES) - {role}) for role in ROLES], 1)]


@pytest.fixture
def fleet(nft_node, tmp_path):
    state_dirs = {f"{role}_state_dir": "{{ node_state_dir }}" for role in ROLES if role != "prerequisites"}
    return DrivenFleet(tmp_path, {"node1": nft_node}, **state_dirs, node_calico_nat=True, node_persistence=False,
                       kube_nat_services=[service()],
                       calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}],
                       calico_nat_floating_ip=False, calico_nat_service_loop_block=False, calico_nat_host_ips=False,
                       prerequisites_install=False, prerequisites_br_netfilter=False, persistence_units="never",
                       prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"), follow_state="absent",
                       follow_unit_dir=str(tmp_path))


def site(fleet, *plays):
    return str(fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": roles} for roles in plays]))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("option", "selected"), SELECTIONS, ids=[option for option, _roles in SELECTIONS])
def test_a_tag_selects_its_role_alone_and_in_the_role_node(fleet, option, selected):
    ran = []
    for roles in (["node"], ROLES):
        run = fleet.run(site(fleet, [f"metal.nodenet.{role}" for role in roles]), "--check", "--diff", option,
                        node_persistence=True).ok()
        ran.append({role for role in ROLES if OUTPUT[role] in run.flat})
    assert ran == [selected - {"follow"}, selected]


def test_calico_alone_updates_its_stored_configuration_and_is_removed_alone(fleet):
    host, play = fleet.nodes["node1"], site(fleet, ["metal.nodenet.node"])
    fleet.run(play, "--skip-tags=prerequisites", node_persistence=True).ok()
    fleet.run(play, "--tags=calico_nat", calico_nat_masq_pools=[{"cidr": "10.245.0.0/16", "masquerade": True}],
              nodenet_accept="10.244.0.0/16").ok()
    assert "10.245.0.0/16" in host.exec("ipset", "save")
    assert "10.245.0.0/16" in (fleet.state_dir("node1") / "applied/calico_masq.json").read_text()
    removal = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "remove"}}
    fleet.run(str(fleet.write("remove.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [removal]}])),
              "--skip-tags=kube_nat,persistence,prerequisites").ok()
    assert ("cali-" in host.save("ipv4"), "KUBE-SERVICES" in host.save("ipv4")) == (False, True)
