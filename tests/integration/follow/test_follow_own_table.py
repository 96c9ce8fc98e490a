# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The follower and the collection's own table."""

from __future__ import annotations

from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, ingress_filter
from support.fakes.cluster_api import cluster_api
from support.fakes.programs import running
from support.harness.follower import follower, write_options
from support.harness.waiting import wait_until
from support.networks.addressed_node import (
    BILLING,
    ENTRY,
    MAIL,
    MAPPING,
    OWN,
    PARTNER,
    addressed_node,
    cluster_node,
)

NEW_NODE = "198.51.100.12"


@pytest.fixture
def site(nft_agent):
    with addressed_node(nft_agent, shows_names=True) as addressed:
        addressed.start_pod("kube-system/dns", "10.244.1.2")
        yield addressed


@contextmanager
def followed(site, **options):
    """The follower may not read Pods."""
    certificates = site.agent.folder.parent / "pki"
    with cluster_api(site.node, certificates) as api:
        api.replace(list(site.objects.values()))
        api.errors["/api/v1/pods"] = 403
        write_options(site.agent, certificates, **options)
        with follower(site.agent) as program:
            program.wait_for_update()
            yield api, program


def test_entries_follow_their_pods_and_the_nodes(site):
    site.write_all()
    with followed(site, sync_period=600) as (api, program):
        site.end_pod("billing/api")
        site.end_pod("mail/smtp-0")
        site.start_pod("shop/web", BILLING)
        program.wait(lambda: not site.tables() and not site.announcements())
        assert site.seen_as("shop/web") == OWN
        site.start_pod("billing/api", "10.244.1.8")
        site.start_pod("mail/smtp-0", "10.244.1.26")
        api.put(cluster_node(2, NEW_NODE))
        program.wait(lambda: site.tables().count(NEW_NODE) == 2 and site.announcements())
        assert site.works()


def test_the_service_has_the_pods_and_the_saved_nodes_while_the_follower_is_stopped(site):
    site.run(egress_nat, entries=[ENTRY])
    site.agent.install()
    with followed(site, sync_period=600) as (api, program):
        api.put(cluster_node(2, NEW_NODE))
        program.wait(lambda: NEW_NODE in site.tables())
        program.process.terminate()
        program.process.wait()
        site.start_pod("billing/job", "10.244.1.9")
        wait_until(lambda: "10.244.1.9" in site.tables(), "the new pod has its rule", 30)
        assert NEW_NODE in site.tables()
        with follower(site.agent):
            wait_until(lambda: not site.node.pod_followers(), "the service has handed over", 30)


def test_a_damaged_record_stops_only_its_own_module(site):
    site.run(egress_nat, entries=[ENTRY])
    site.run(ingress_filter, entries=[{"ports": [6443], "allow": []}])
    record = site.agent.folder / "applied/egress_nat.json"
    content = record.read_bytes()
    record.write_bytes(b"")
    with followed(site, sync_period=0.3) as (api, program):
        api.put(cluster_node(2, NEW_NODE))
        program.wait(lambda: site.tables().count(NEW_NODE) == 1)
        assert "chain egress" in site.tables() and program.log.count(f"egress_nat: NOT updated: {record}") == 1
        record.write_bytes(content)
        program.wait(lambda: site.tables().count(NEW_NODE) == 2)


@pytest.mark.slow
def test_the_follower_restores_a_table_and_an_announcement(site):
    site.write_all()
    with followed(site, sync_period=0.3) as (_api, program):
        for damage in ("nft delete table ip nodenet", "ip link set up0 down; ip link set up0 up"):
            with program.paused():
                site.node.exec("sh", "-c", damage)
            program.wait(lambda: "chain egress" in site.tables() and len(site.announcements()) == 3)
            # Each module repairs its own part.
            program.wait(site.works)


@pytest.mark.slow
def test_the_filter_lets_a_new_node_in_also_after_a_flush(site):
    site.run(ingress_filter, entries=[{"ports": [6443], "allow": []}])
    with followed(site, sync_period=600) as (api, program):
        api.put(cluster_node(2, NEW_NODE))
        program.wait(lambda: NEW_NODE in site.tables())
        tables = site.tables()
        site.node.exec("nft", "flush ruleset")
        program.wait(lambda: site.tables() == tables)
        api.delete("Node", "", "node2")
        program.wait(lambda: NEW_NODE not in site.tables())


@pytest.mark.slow
def test_a_mapping_with_an_address_is_announced_only_while_the_node_has_the_pod(site):
    site.run(floating_ip, mappings=[{**MAPPING, "internal": MAIL}])
    with followed(site, sync_period=600) as (api, program):
        site.end_pod("mail/smtp-0")
        program.wait(lambda: not site.announcements())
        site.start_pod("mail/smtp-0", MAIL)
        api.put(cluster_node(2, NEW_NODE))
        program.wait(lambda: site.announcements() and NEW_NODE in site.tables())
        assert site.is_open(25)


@pytest.mark.slow
def test_egress_is_followed_beside_felix_and_kube_proxy_and_a_rollback_keeps_the_present_pods(site, tmp_path):
    with running("calico-node", site.node, tmp_path), running("kube-proxy", site.node, tmp_path):
        site.run(egress_nat, entries=[ENTRY])
        with followed(site, sync_period=600) as (api, program):
            site.agent.armed()
            site.run(egress_nat, entries=[{**ENTRY, "to": ["203.0.113.0/24"]}], guard="run-1")
            api.put(site.start_pod("billing/job", "10.244.1.9"))
            program.wait(lambda: "10.244.1.9" in site.tables())
            assert not site.agent.guard("rolled_back", "run-1").get("failed")
            assert site.seen_as("billing/job") == PARTNER


@pytest.mark.slow
def test_a_run_with_an_old_export_does_not_bring_back_a_deleted_node(site):
    site.objects.update(node2=cluster_node(2, NEW_NODE), node3=cluster_node(3, "198.51.100.13"))
    site.run(egress_nat, entries=[ENTRY])
    with followed(site, sync_period=600) as (api, program):
        api.delete("Node", "", "node2")
        program.wait(lambda: NEW_NODE not in site.tables())
        assert not site.run(egress_nat, entries=[ENTRY])["changed"]


@pytest.mark.slow
def test_healing_does_not_take_the_one_saved_node_for_the_whole_cluster(site):
    site.objects["node2"] = cluster_node(2, NEW_NODE)
    site.run(egress_nat, entries=[{**ENTRY, "from": "10.244.0.0/16"}])
    before = site.tables()
    write_options(site.agent, site.agent.folder.parent / "pki")
    # As a follower leaves it that has had only the Services.
    site.agent.state.write_json({"cluster_files": [site.agent.state.read_json("applied", "egress_nat.json")[
        "cluster_sha256"]], "items": {"Node": [site.objects["node1"]]}}, "follow", "followed.json")
    site.node.exec("nft", "delete table ip nodenet")
    site.agent.ok("heal")
    assert site.tables() == before


@pytest.mark.slow
def test_a_mapping_follows_its_pod_beside_felix_also_while_that_is_stopped(nft_agent, tmp_path):
    with addressed_node(nft_agent, shows_names=True) as site:
        with running("calico-node", site.node, tmp_path):
            site.run(floating_ip, mappings=[{key: value for key, value in MAPPING.items() if key != "ports"}])
        with followed(site, sync_period=600) as (_api, program):
            site.end_pod("mail/smtp-0")
            program.wait(lambda: not site.tables())
            site.start_pod("mail/smtp-0", "10.244.1.26")
            program.wait(lambda: "10.244.1.26" in site.tables() and site.announcements())
            assert site.is_open(25) and "cali-" not in site.node.save("ipv4")
