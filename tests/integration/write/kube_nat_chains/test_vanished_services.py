# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An input from which default/kubernetes or all Services of kube-system have vanished is incomplete."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import plan_commands
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy import vanished_services
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from support.drivers.role import DrivenFleet
from support.samples.builders import endpoint_slice, kubernetes_node, service

MODES = ("iptables", "nftables")
NODE = kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}])
API = [service("kubernetes", clusterIP="10.96.0.1"), endpoint_slice("192.0.2.2", service_name="kubernetes")]
DNS = [service("kube-dns", "kube-system"),
       endpoint_slice("10.244.1.2", service_name="kube-dns", namespace="kube-system")]
SHOP = [service("web", "shop", clusterIP="10.96.0.80"), endpoint_slice("10.244.1.5", namespace="shop")]
ALL = [*API, *DNS, *SHOP]
NO_API, NO_DNS = "the Service default/kubernetes", "all Services of kube-system (kube-system/kube-dns)"


def inline(objects):
    return {"services": [item for item in objects if item["kind"] == "Service"],
            "endpoint_slices": [item for item in objects if item["kind"] == "EndpointSlice"]}


@pytest.fixture
def given(tmp_path):
    """Returns the options for objects: inline, in a file on the node, or as the controller sends them."""
    def options(objects, source="sent"):
        common = {"node_name": "node1", "state_dir": str(tmp_path / "state")}
        if source == "inline":
            return {**common, **inline(objects)}
        path = tmp_path / "export.json"
        path.write_text(json.dumps({"kind": "List", "items": [NODE, *objects]}))
        if source == "remote_src":
            return {**common, "cluster": str(path), "remote_src": True}
        reduced = reduce_files([str(path)], str(tmp_path), print)
        return {**common, "cluster": reduced.path, "remote_src": True, "cluster_sha256": reduced.sha256}
    return options


def write(node, **options):
    result = node.module(**options)
    assert not result.get("failed"), result["msg"]
    return result


def assert_refused(node, vanished, **options):
    before = node.exec("nft", "--stateless", "list", "ruleset")
    for check in (True, False):
        message = node.module(check, **options).get("msg", "")
        assert f"it lacks {vanished}, which" in message
        assert "kubectl get without -A" in message and "allow_empty: true" in message
    assert node.exec("nft", "--stateless", "list", "ruleset") == before


def reboot(node):
    node.close()
    node.open()


@pytest.mark.parametrize(("source", "rest", "vanished"), [
    ("sent", SHOP, f"{NO_API} and {NO_DNS}"), ("inline", [*API, *SHOP], NO_DNS), ("remote_src", [*DNS, *SHOP], NO_API)])
def test_the_run_fails_until_it_is_overruled(nft_node, given, source, rest, vanished):
    write(nft_node, **given(ALL, source))
    assert_refused(nft_node, vanished, **given(rest, source))
    assert write(nft_node, allow_empty=True, **given(rest, source))["changed"]
    assert write(nft_node, masquerade_all=True, **given(rest, source))["changed"]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("new_mode", MODES)
@pytest.mark.parametrize("old_mode", MODES)
@pytest.mark.parametrize("dns", [
    pytest.param(DNS, id="ipv4"),
    pytest.param([service("kube-dns", "kube-system", clusterIP="fd00:96::a")], id="ipv6 without endpoints")])
def test_the_rules_alone_tell_what_the_node_had(nft_node, given, old_mode, new_mode, dns):
    # The file is overwritten, so the node knows as little about it as about the input of a kube-proxy.
    write(nft_node, mode=old_mode, **given([*dns, *SHOP], "remote_src"))
    assert_refused(nft_node, NO_DNS, mode=new_mode, takeover=True, **given(SHOP, "remote_src"))


@pytest.mark.slow
@pytest.mark.parametrize("mode", MODES)
def test_a_node_that_had_ipvs_mode_had_these_services(nft_node, given, mode):
    nft_node.load("ipv4", "*nat\n:KUBE-SERVICES - [0:0]\n:KUBE-NODE-PORT - [0:0]\n-A PREROUTING -j KUBE-SERVICES\n"
                          "-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODE-PORT\nCOMMIT\n")
    assert_refused(nft_node, "all Services of kube-system", mode=mode, takeover=True, **given([*API, *SHOP]))
    assert write(nft_node, mode=mode, takeover=True, **given(ALL))["changed"]


@pytest.mark.slow
@pytest.mark.parametrize("source", ["sent", "inline", "remote_src"])
def test_the_last_applied_configuration_counts_after_a_reboot(nft_node, given, source):
    write(nft_node, remember=True, **given(ALL, source))
    reboot(nft_node)
    assert_refused(nft_node, NO_DNS, remember=True, **given([*API, *SHOP], source))
    assert_refused(nft_node, NO_API, **given([*DNS, *SHOP], source))


@pytest.mark.slow
@pytest.mark.parametrize(("source", "remember"), [("sent", False), ("remote_src", True)])
def test_the_last_run_counts_after_a_flush(nft_node, given, source, remember):
    write(nft_node, remember=remember, **given(ALL, source))
    nft_node.exec("nft", "flush", "ruleset")
    assert_refused(nft_node, NO_DNS, remember=remember, **given([*API, *SHOP], source))


@pytest.mark.slow
@pytest.mark.parametrize("rest", [
    pytest.param([*API, service("kube-dns", "kube-system", clusterIP="None")], id="headless"),
    pytest.param([*API, service("kube-dns", "kube-system", clusterIP="fd00:96::a")], id="other family"),
    pytest.param([*API, service("coredns", "kube-system")], id="renamed")])
def test_a_namespace_that_still_has_a_service_has_not_vanished(nft_node, given, rest):
    write(nft_node, families=["ipv4"], **given(ALL))
    assert write(nft_node, families=["ipv4"], **given(rest))["changed"]


@pytest.mark.slow
def test_similar_names_do_not_count(nft_node, given):
    similar = [service("kubernetes-dashboard", clusterIP="10.96.0.2"), service("kubernetes", "not-default"),
               service("dns", "my-kube-system", clusterIP="10.96.0.3")]
    write(nft_node, **given([*similar, *SHOP]))
    assert write(nft_node, **given(SHOP))["changed"]


@pytest.mark.slow
def test_each_family_can_have_its_own_task(nft_node, given):
    write(nft_node, families=["ipv4"], **given(ALL, "inline"))
    write(nft_node, families=["ipv6"], **given([service(clusterIP="fd00:96::50")], "inline"))


@pytest.mark.slow
def test_a_cluster_without_these_services_is_parsed_once(nft_node, given, monkeypatch):
    monkeypatch.setattr(vanished_services, "parse_json", None)
    write(nft_node, remember=True, **given(SHOP))
    assert write(nft_node, remember=True, **given([*SHOP, service("more")]))["changed"]


@pytest.mark.slow
def test_removal_and_the_plans_inside_a_review_are_not_checked(nft_node, given):
    write(nft_node, **given(ALL))
    runs = [{"module": "kube_nat_chains", "options": given(SHOP)}]
    outlook = nft_node.run_module(plan_commands, {"runs": runs}, True)
    assert not outlook.get("failed"), outlook["msg"]
    assert write(nft_node, state="absent", **given(SHOP))["changed"]
    assert write(nft_node, **given(SHOP))["changed"]


@pytest.fixture
def fleet(nft_node, tmp_path):
    """A node that has all Services, and an export of one namespace."""
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", node_cluster=str(tmp_path / "cluster.json"),
                        node_prerequisites=False, node_persistence=False, nodenet_commit_confirm=False)
    write(nft_node, **inline(ALL))
    fleet.write("cluster.json", {"kind": "List", "items": [NODE, *SHOP]})
    return fleet


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "plan", "apply", "role --check"])
def test_roles_and_playbooks_fail_and_name_their_variable(fleet, way):
    def run(**variables):
        name, *options = way.split()
        return fleet.role("node", *options, **variables) if name == "role" else fleet.playbook(name, **variables)

    before = fleet.saves()
    run().failed(f"it lacks {NO_API} and {NO_DNS}", "set kube_nat_allow_empty: true")
    assert fleet.saves() == before
    run(nodenet_allow_empty=True, nodenet_accept=["*"]).ok()
    assert ("kube-dns" in json.dumps(fleet.saves())) == (way not in ("apply", "role"))


@pytest.mark.slow
def test_an_audit_reports_the_services(fleet):
    run = fleet.playbook("verify")
    assert "kube-system/kube-dns" in run.flat and "is incomplete" not in run.flat


@pytest.mark.slow
def test_a_preview_reports_the_deletion_of_the_dns(fleet):
    fleet.write("cluster.json", {"kind": "List", "items": [NODE, *ALL]})
    run = fleet.playbook("plan", nodenet_proposed_deletions=str(fleet.write("deleted.json", DNS[0])))
    assert "kube-system/kube-dns" in run.flat and "is incomplete" not in run.flat
