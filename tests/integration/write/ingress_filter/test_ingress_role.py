# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``node_ingress`` in reviews, writes, audits and explanations."""

from __future__ import annotations

import hashlib
import re
import zipfile
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import ingress_filter
from support.drivers.own_tasks import drive_plays
from support.drivers.role import DrivenFleet
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.addressed_node import cluster_node
from support.networks.own_pods import FLOATING_IP, MAPPING, PORT, ROUTER, own_pods
from support.networks.remote_node import SSH_PORT, running_controller, start_sshd
from support.networks.tried_site import TriedSite

pytestmark = pytest.mark.slow
MAIL = "mail/smtp-0"
CLOSED = {"address": FLOATING_IP, "ports": [PORT], "allow": []}
NAME = f"{FLOATING_IP}:{PORT}/tcp"


@pytest.fixture
def site():
    with own_pods() as created:
        created.start(MAIL, 1, 25)
        yield created


def test_an_entry_is_written_audited_opened_and_undone_without_an_export(site, tmp_path):
    variables = {"node_egress": [], "node_ingress__mail": [CLOSED],
                 "node_expect": [{"from": ROUTER, "to": f"{FLOATING_IP}:{PORT}", "works": False}]}
    fleet = site.fleet(tmp_path, **variables)
    written = fleet.run("site.yml").ok().flat
    assert f"+ ingress entry {NAME}: allows only pods and nodes" in written and "without effect" not in written
    assert (site.reached(), site.reached(client=site.nodes[2])) == ("", MAIL)

    opened = {"node_ingress__mail": [{**CLOSED, "allow": [ROUTER]}], "node_expect": [], "node_refuse": ["losses"]}
    refusal = fleet.run("site.yml", **opened).failed(f"the edit lets in {ROUTER} to {PORT}/tcp").flat
    assert re.search(rf"OPENS {FLOATING_IP} {PORT}/tcp \(pod {MAIL}\): 0 → 1 address", refusal)
    fleet.run("site.yml", nodenet_accept=re.search(rf"nodenet_accept=({NAME}@\w+)", refusal)[1], **opened).ok()
    assert site.reached() == MAIL
    site.nodes[1].kill_pod_followers()
    fleet.playbook("verify").failed("port-open", "forbidden-open", "does not run")
    fleet.playbook("rollback").ok()
    assert site.reached() == ""


def test_tags_do_not_publish_a_floating_ip_without_its_filter(site, tmp_path):
    fleet = site.fleet(tmp_path, node_egress=[], node_ingress=[CLOSED])
    fleet.run("site.yml", "--skip-tags=ingress").failed("leave out their entries in node_ingress")
    assert site.holders() == []
    fleet.run("site.yml", "--tags=ingress").ok()
    assert site.holders() == [] and "chain ingress" in site.nodes[1].exec("nft", "list", "ruleset")
    fleet.run("site.yml", "--tags=calico_nat").ok()
    assert site.holders() and site.reached() == ""
    fleet.run("site.yml", "--skip-tags=ingress").ok()


def test_explain_names_the_entry(site, tmp_path):
    fleet = site.fleet(tmp_path, node_egress=[], node_ingress=[CLOSED], node_cluster="cluster.json",
                       node_kube_nat=False)
    fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List",
                                 "items": [cluster_node(number, f"192.0.2.1{number}") for number in (1, 2)]})
    fleet.run("site.yml", calico_nat_floating_ip_mappings=[{**MAPPING, "internal": "10.244.1.25"}]).ok()
    answer = fleet.playbook("explain", source=ROUTER, destination=f"{FLOATING_IP}:{PORT}")
    answer.failed(f"the ingress entry {NAME} keeps this client out", "add it to the key allow")
    assert "nft insert" not in answer.flat


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("has_export", [True, False])
def test_the_review_of_a_new_node_names_the_nodes_to_write(site, tmp_path, has_export):
    variables = {"node_prerequisites": False, "persistence_units": "never", "node_kube_nat": False,
                 "node_ingress": [{"ports": [PORT], "allow": []}], "node_pod_networks": ["10.244.0.0/16"],
                 **({"node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}"} if has_export else {})}
    fleet = DrivenFleet(tmp_path, {"node1": site.nodes[1]}, **variables)
    fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": [cluster_node(1, "192.0.2.11")]})
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
    fleet.run("site.yml").ok()
    fleet = DrivenFleet(tmp_path, {"node1": site.nodes[1], "node2": site.nodes[2]}, **variables)
    if has_export:
        # A host that gets nothing is no node.
        assert not fleet.run("site.yml").ok().changed()
        (tmp_path / "host_vars").mkdir()
        fleet.write("host_vars/node2.json", {"node_name": "node2"})
    with site.nodes[1].listen("0.0.0.0", PORT):
        assert "node1 must be written before it can join" in fleet.run("site.yml", "--check", "--limit=node2").ok().flat
        assert "node1 must be written before it can join" in fleet.run("site.yml").ok().flat
        site.nodes[2].connect("192.0.2.11", PORT).close()
    assert not fleet.run("site.yml").ok().changed()


def test_a_task_replaces_a_service_that_has_other_code(site, tmp_path):
    agent = Agent(site.nodes[1], tmp_path)
    with zipfile.ZipFile(agent.sent, "a") as archive:
        archive.comment = b"another version"
    own_version, agent.sha256 = agent.sha256, hashlib.sha256(agent.sent.read_bytes()).hexdigest()
    options = {"entries": [CLOSED], "state_dir": str(agent.folder)}
    assert agent.install()["changed"] and agent.node.module(module=ingress_filter, **options)["changed"]
    assert agent.node.pod_followers()
    drive_plays(tmp_path, [{"hosts": "nodes", "tasks": [{"metal.nodenet.ingress_filter": options}]}],
                {"node1": agent.node}).ok()
    assert (agent.folder / "agent/nodenet.pyz").resolve().stem == own_version
    agent.node.exec("nft", "delete table ip nodenet")
    wait_until(lambda: "nodenet" in agent.node.exec("nft", "list", "tables", "ip"), "the rules are back", 30)


@pytest.mark.play
def test_no_name_accepts_a_lockout_over_ssh(tmp_path):
    with ExitStack() as stack:
        site = TriedSite(stack, tmp_path)
        site.set([], {"node1": start_sshd(stack, site, 1)}, nodenet_accept=["*"], node_refuse=[],
                 node_ingress=[{"ports": [SSH_PORT], "allow": ["203.0.113.0/24"]}])
        with (tmp_path / "out").open("w") as output, running_controller(site, "-lnode1", output=output) as controller:
            assert controller.wait(300) != 0
        assert f"the ingress entry {SSH_PORT}/tcp would lock out Ansible" in (tmp_path / "out").read_text()
        assert "nodenet" not in site.hosts["node1"].exec("nft", "list", "tables")
