# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rows of a review about the ways in, and what the gate makes of them. All checks share one node."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import harms_in
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.api_route import _route
from support.networks.addressed_node import cluster_node
from support.networks.filtered_node import NEIGHBOUR, NODE, NODE_PORT, POD, SERVER_PORT, SERVICES, filtered_node
from support.samples.builders import service

pytestmark = pytest.mark.slow
BRANCH, PODS = "203.0.113.0/24", "10.244.0.0/16"
WEB = {"name": "web", "ports": [NODE_PORT], "allow": [BRANCH]}
REST = {"ports": ["30000-32767"], "allow": []}
STOPPED = {"ports": [9100], "allow": [BRANCH]}
WRITTEN = [WEB, REST, STOPPED]
FOUR = [f"172.16.{number}.0/24" for number in range(4)]
OWN_TASK = {"default_refusal": {}, "families": ["ipv4"]}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with filtered_node(tmp_path_factory.mktemp("state")) as created:
        created.node.ip("route", "add", "default", "via", NEIGHBOUR)
        created.write(WRITTEN, families=["ipv4"])
        yield created


def check(site, entries, **more):
    return site.run(entries, check=True, **{**OWN_TASK, **more})


def rows(result):
    return [(row["change"], row["port"], row["addresses_before"], row["addresses_after"])
            for row in result.get("exposure_changes", ())]


def test_harmful_edits_are_refused(site):
    for entries, message in [
            ([{**WEB, "allow": ["203.0.113.0/29"]}, REST, STOPPED], "web: the edit takes the access of 203.0.113.8/29"),
            ([REST, WEB, STOPPED], "because the entry 30000-32767/tcp decides instead"),
            ([WEB, REST, {**STOPPED, "allow": []}], f"takes the access of {BRANCH} to 9100/tcp"),
            ([{**WEB, "allow": [BRANCH, *FOUR]}, REST, {**STOPPED, "allow": [BRANCH, "10.1.1.1"]}], "the edit lets in"),
            ([{**WEB, "allow": [BRANCH, "172.16.0.0/22"]}, REST, STOPPED], "lets in 172.16.0.0/22 to 30080/tcp"),
            ([*WRITTEN, {"ports": [f"{SERVER_PORT}/udp"], "allow": []}], f"protects nothing, and {SERVER_PORT}/tcp"),
            ([*WRITTEN, {"address": "192.0.2.9", "ports": [SERVER_PORT], "allow": []}], "protects nothing"),
            ([*WRITTEN, {"ports": [30081], "allow": [BRANCH]}], "30081/tcp: entries[3] decides nothing, because the "
                                                                "earlier entry 30000-32767/tcp"),
            ([*WRITTEN, {**STOPPED, "allow": []}], "entries[3] decides nothing")]:
        assert message in check(site, entries).get("msg", ""), entries


def test_harmless_edits_pass(site):
    for entries in ([*WRITTEN, {"ports": [9200], "allow": []}], [*WRITTEN, {"ports": [30081], "allow": []}],
                    [*WRITTEN, {"address": PODS, "ports": ["1-65535"], "allow": []}]):
        assert not check(site, entries).get("failed"), entries
    renamed = check(site, [{**WEB, "name": "shop"}, REST, STOPPED])
    assert [(edit["entry"], edit["change"]) for edit in renamed["ingress_edits"]] == [("shop", "was called web")]
    assert rows(renamed) == [] and "exposure_changes" not in check(site, WRITTEN)


def test_a_floating_ip_with_all_ports_says_nothing_about_an_entry_for_a_stopped_program(site):
    mapping = {"module": floating_ip, "families": ["ipv4"], "mappings": [{"external": "192.0.2.25", "internal": POD}]}
    assert site.node.module(**mapping)["changed"]
    result = check(site, [*WRITTEN, {"ports": [9200], "allow": []}])
    site.node.module(**mapping, state="absent")
    assert not result.get("failed"), result["msg"]


def test_a_few_small_networks_open_without_a_question(site):
    entries = [{**WEB, "allow": [BRANCH, *FOUR]}, REST, STOPPED]
    result = check(site, entries)
    assert rows(result) == [("OPENS", "30080/tcp", 256, 1280)]
    assert [way["kind"] for way in result["exposure_changes"][0]["others"]] == ["routed"]
    assert "the edit lets in" in check(site, entries, refuse=["losses"])["msg"]


def test_a_firewall_keeps_a_row_as_it_is(site):
    rule = ("PREROUTING", "-t", "raw", "-s", "172.16.0.0/12", "-j", "DROP")
    site.node.iptables("-A", *rule)
    result = check(site, [{**WEB, "allow": [BRANCH, "172.16.0.0/12"]}, REST, STOPPED])
    site.node.iptables("-D", *rule)
    assert result["changed"] and not result.get("failed") and rows(result) == []


def test_only_networks_with_new_pods_may_begin_to_count_as_inside(site, tmp_path):
    def harms(*items, **more):
        (tmp_path / "cluster.json").write_text("\n".join(map(json.dumps, [cluster_node(1, NODE), *items])))
        result = site.run(WRITTEN, check=True, families=["ipv4"], cluster=str(tmp_path / "cluster.json"),
                          node_name="node1", **more)
        return [harm.subject for harm in harms_in(result)]

    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "new"},
            "spec": {"cidr": "10.245.0.0/16"}}
    joining = {**cluster_node(2, "198.51.100.12"), "spec": {"podCIDR": "10.245.2.0/24"}}
    assert harms(pod_networks=["10.0.0.0/8"]) == harms(joining, pod_networks=["10.0.0.0/8"]) == ["10.0.0.0/8"]
    assert harms(pool) == ["10.245.0.0/16"]
    assert harms(joining) == harms(joining, pool) == []
    site.node.ip("route", "add", "10.244.7.0/26", "via", NEIGHBOUR, "proto", "bird")
    assert harms(pod_networks=[f"{POD}/24"]) == ["10.244.7.0/26"]
    site.node.ip("route", "del", "10.244.7.0/26")


def test_the_controller_keeps_its_way_to_the_api_server(site, monkeypatch):
    monkeypatch.delenv("SSH_CONNECTION", raising=False)
    assert _route({"host": "https://127.0.0.1:6443", "api_key": "x", "ca_cert": "x"}) == {
        "port": 6443, "addresses": {"127.0.0.1": "127.0.0.1"}}
    connection = {"host": NODE, "port": 22, "api": {"port": 6443, "addresses": {NODE: NEIGHBOUR}}}
    for allow, is_refused in (([BRANCH], True), ([NEIGHBOUR], False)):
        result = check(site, [*WRITTEN, {"ports": [6443], "allow": allow}], default_refusal={"connection": connection})
        assert (f"which connects from {NEIGHBOUR}, from the API server" in result.get("msg", "")) == is_refused


def test_a_service_has_rows_only_if_its_ways_change(site):
    moved = service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 20080}])
    assert rows(site.node.module(True, **{**SERVICES, "services": [moved]}, refuse=[])) == [
        ("OPENS", "20080/tcp", 0, None), ("CLOSES", "30080/tcp", 256, 0)]
    inner = {**SERVICES, "services": [*SERVICES["services"], service("db", clusterIP="10.96.0.99")]}
    result = site.node.module(True, **inner, refuse=[])
    assert result["changed"] and rows(result) == []
