# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A kind of objects that was not read is not an empty kind: it removes no rule, and gives no verdict."""

from __future__ import annotations

import json

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    nftables_readiness,
    node_audit,
    service_loop_block,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.collect import objects_to_collect
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.calico import everything, rules
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import TOKEN, api_server
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.follower import followed_cluster, follower
from support.samples.builders import endpoint_slice, kubernetes_node, service

CALICO = "crd.projectcalico.org/v1"
FLOATING = {"cni.projectcalico.org/floatingIPs": '["198.51.100.10"]'}


def calico(kind, name="default", **spec):
    return {"apiVersion": CALICO, "kind": kind, "metadata": {"name": name}, "spec": spec}


def pod(annotations):
    return {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node-1"}, "status": {"podIP": "10.244.1.5"},
            "metadata": {"name": "mail", "namespace": "default", "annotations": annotations}}


OBJECTS = [
    {**kubernetes_node("node-1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}]),
     "metadata": {"name": "node-1", "annotations": {"projectcalico.org/IPv4Address": "192.0.2.11/24"}}},
    service(lb=["203.0.113.1"], loadBalancerSourceRanges=["192.0.2.0/24"]), endpoint_slice("10.244.1.5"), pod(FLOATING),
    calico("IPPool", "pods", cidr="10.244.0.0/16", natOutgoing=True),
    calico("BGPConfiguration", serviceClusterIPs=[{"cidr": "10.96.0.0/12"}]),
    calico("ClusterInformation", calicoVersion="v3.31.0"),
    calico("FelixConfiguration", floatingIPs="Enabled", serviceLoopPrevention="Reject",
           natOutgoingExclusions="IPPoolsAndHostIPs")]


def without(kind):
    return [item for item in OBJECTS if item["kind"] != kind]


@pytest.fixture
def sent(tmp_path):
    """Returns the options for objects as the controller sends them to a node."""
    def send(items, kind="List"):
        path = tmp_path / f"export-{len(list(tmp_path.iterdir()))}.json"
        path.write_text(json.dumps({"kind": "List", "items": items}) + json.dumps({"kind": kind, "items": []}))
        reduced = reduce_files([str(path)], str(tmp_path), print)
        return {"cluster": reduced.path, "remote_src": True, "cluster_sha256": reduced.sha256, "node_name": "node-1",
                "families": ["ipv4"], "state_dir": str(tmp_path / "state")}
    return send


def write(node, module, **options):
    result = node.module(module=module, **options)
    assert not result.get("failed"), result["msg"]


def audit(node, module, options):
    name = module.__name__.rpartition(".")[2]
    params = ArgumentSpecValidator(**ARGUMENTS[name]).validate(options).validated_parameters
    with open(options["cluster"], "rb") as file:
        request = AuditRequest({name: {**params, "cluster": options["cluster"]}},
                               {options["cluster_sha256"]: file.read()})
    return unpack(node.run_module(node_audit, {"request": pack(request)})["response"])["modules"][name]


@pytest.mark.guarantee(5)
@pytest.mark.parametrize(("module", "kind"), [
    (floating_ip, "Pod"), (service_loop_block, "BGPConfiguration"), (service_loop_block, "FelixConfiguration"),
    (calico_masq, "Node"), (calico_masq, "FelixConfiguration"), (floating_ip, "FelixConfiguration")])
def test_rules_stay_if_their_kind_was_not_read(kube_node, sent, module, kind):
    write(kube_node, module, **sent(OBJECTS))
    before, lacking = everything(kube_node), sent(without(kind))
    refusal = kube_node.module(module=module, **lacking)
    assert everything(kube_node) == before
    assert f"contains no {kind}" in refusal["msg"] and "allow_empty: true" in refusal["msg"]
    result = audit(kube_node, module, lacking)
    assert f"contains no {kind}" in result["not_compared"] and not result["changed"]
    write(kube_node, module, allow_empty=True, **lacking)
    assert everything(kube_node) != before


@pytest.mark.slow
def test_the_last_floating_ip_is_removed_if_pods_were_read(kube_node, sent):
    write(kube_node, floating_ip, **sent(OBJECTS))
    assert rules(kube_node, "nat", "cali-fip-dnat")
    write(kube_node, floating_ip, **sent([*without("Pod"), pod({})]))
    assert not rules(kube_node, "nat", "cali-fip-dnat")
    # There is nothing to lose now. But an audit cannot know whether floating IPs are missing.
    write(kube_node, floating_ip, **sent(without("Pod")))
    assert "contains no Pod" in audit(kube_node, floating_ip, sent(without("Pod")))["not_compared"]
    assert not audit(kube_node, floating_ip, sent(without("Pod"), "PodList"))["findings"]


@pytest.mark.slow
@pytest.mark.parametrize(("module", "kinds"), [(calico_masq, ["IPPool"]), (floating_ip, ["Pod"]),
                                               (service_loop_block, ["IPPool", "BGPConfiguration"])])
def test_an_audit_tells_whether_the_node_uses_what_it_cannot_compare(kube_node, sent, module, kinds):
    lacking = sent([item for item in OBJECTS if item["kind"] not in kinds])

    def unknown():
        findings = audit(kube_node, module, lacking)["findings"]
        return [finding["code"] for finding in findings if finding["severity"] == "unknown"]

    assert unknown() == ["unused-not-compared"]
    write(kube_node, module, **sent(OBJECTS))
    assert unknown() == ["not-compared"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("module", "kind"), [(kube_nat_chains, "Service"), (kube_nat_chains, "EndpointSlice"),
                                              (kube_nat_chains, "Node"), (calico_masq, "IPPool"),
                                              (calico_masq, "ClusterInformation")])
def test_an_audit_compares_an_empty_kind_but_not_an_unread_one(kube_node, sent, module, kind):
    write(kube_node, module, **sent(OBJECTS))
    result = audit(kube_node, module, sent(without(kind)))
    assert f"contains no {kind}" in result["not_compared"] and not result["changed"]
    assert audit(kube_node, module, sent(without(kind), f"{kind}List"))["changed"]


@pytest.mark.slow
@pytest.mark.parametrize(("module", "option", "kind"), [
    (floating_ip, "objects", "Pod"), (service_loop_block, "bgp_configuration", "BGPConfiguration"),
    (calico_masq, "pools", "IPPool")])
def test_inline_objects_of_other_kinds_remove_nothing(kube_node, module, option, kind):
    write(kube_node, module, node_name="node-1", **{option: OBJECTS})
    before = everything(kube_node)
    refusal = kube_node.module(module=module, node_name="node-1", **{option: without(kind)})
    assert f"contains no {kind}" in refusal["msg"]
    assert everything(kube_node) == before


@pytest.mark.slow
def test_an_option_that_a_task_no_longer_sets_is_reset(kube_node, sent):
    options = sent(without("FelixConfiguration"))
    write(kube_node, service_loop_block, action="reject", cidrs=["10.96.0.0/12"], state_dir=options["state_dir"])
    write(kube_node, service_loop_block, **options)
    assert rules(kube_node, "filter", "cali-cidr-block")[0].endswith("-j DROP")


@pytest.mark.slow
def test_the_agent_removes_floating_ips_only_if_it_has_read_pods(kube_node, sent, tmp_path):
    agent = Agent(kube_node, tmp_path)
    agent.install()
    write(kube_node, floating_ip, **{**sent(without("Pod")), **agent.options})
    write(kube_node, floating_ip, **{**sent(OBJECTS), "remember": False, "state_dir": str(tmp_path / "other")})
    restored = agent.run("restore")
    assert "contains no Pod" in restored.stdout + restored.stderr
    assert rules(kube_node, "nat", "cali-fip-dnat")
    with followed_cluster(agent, OBJECTS) as api, follower(agent) as running:
        running.wait_for_update()
        assert rules(kube_node, "nat", "cali-fip-dnat")
        api.delete("Pod", "default", "mail")
        running.wait(lambda: not rules(kube_node, "nat", "cali-fip-dnat"))


def test_pods_that_may_not_be_read_are_a_warning_that_names_the_right():
    warnings, listings = [], {}
    with api_server({"/api/v1/nodes": ("v1", "Node", []), "/api/v1/pods": ("v1", "Pod", [])}) as server:
        server.faults["/api/v1/pods"] = [403]
        read_api(["Node"], 10, 5, warnings, listings, lambda _items: True, host=server.host, api_key=TOKEN)
    assert list(listings) == ["Node"] and "Allow the verb list for the resource pods" in warnings[0]


def test_an_archive_keeps_the_floating_ips_of_pods_that_were_read_for_explain():
    [collected] = objects_to_collect([], {}, [pod(FLOATING)])
    assert collected["metadata"]["annotations"] == FLOATING


def test_explain_knows_that_endpoints_were_not_read():
    question = look_up(parse_names("node-1", "default/web"), without("EndpointSlice"), "cluster_ip")
    assert question.destination.endpoints is None and "contains no EndpointSlice" in question.notes[-1]


@pytest.mark.slow
def test_readiness_names_what_it_could_not_check(nft_node, sent):
    options = {name: value for name, value in sent(without("Service")).items() if name != "families"}
    result = nft_node.run_module(nftables_readiness, options)
    assert not result["ready"] and "contains no Service" in result["not_checked"][-1]["reason"]


@pytest.mark.slow
def test_snapshots_tell_which_kinds_were_read(kube_node, tmp_path):
    lists = {"/api/v1/services": ("v1", "Service"), "/api/v1/nodes": ("v1", "Node"), "/api/v1/pods": ("v1", "Pod"),
             "/apis/discovery.k8s.io/v1/endpointslices": ("discovery.k8s.io/v1", "EndpointSlice"),
             "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap"),
             f"/apis/{CALICO}/felixconfigurations": (CALICO, "FelixConfiguration")}
    fleet = DrivenFleet(tmp_path, {"node1": kube_node})
    with api_server({path: (version, kind, [item for item in OBJECTS if item["kind"] == kind])
                     for path, (version, kind) in lists.items()}) as server:
        api = {"host": server.host, "api_key": TOKEN}
        sources = {"api": {"api": api}, "kinds": {"api": {**api, "kinds": ["Service", "EndpointSlice"]}},
                   "select": {"objects": OBJECTS, "select": {"Pod": "metadata.name != 'mail'"}}}
        fleet.run(str(fleet.write("play.yml", [{"hosts": "node1", "gather_facts": False, "tasks": [
            {"metal.nodenet.cluster_snapshot": {**source, "dest": str(tmp_path / name)}}
            for name, source in sources.items()]}]))).ok()
    results = [kube_node.module(module=floating_ip, cluster=str(next((tmp_path / name).glob("cluster-*"))),
                                remote_src=True, node_name="node-1", enabled=True) for name in sources]
    assert [(result["changed"], bool(result.get("failed"))) for result in results] == [
        (True, False), (False, True), (True, False)]
    assert "verb list for the resource pods" in results[1]["msg"]
    assert not rules(kube_node, "nat", "cali-fip-dnat")


@pytest.mark.slow
def test_an_audit_notes_the_guards_and_leaves_them_in_force(kube_node, tmp_path):
    fleet = DrivenFleet(tmp_path, {"node1": kube_node}, nodenet_cluster_file=str(tmp_path / "cluster.json"),
                        node_calico_nat=False, node_name="node1")
    fleet.write("cluster.json", cluster([], services=0))
    run = fleet.playbook("verify").failed("Not compared: node1")
    [note] = [one["evidence"] for one in fleet.read(".nodenet/verify.json")["findings"]
              if one["code"] == "suspicious-input"]
    assert "contains no Service" in note and "A write would refuse this input" in run.flat
    fleet.playbook("plan").failed("contains no Service")


@pytest.mark.slow
def test_an_audit_fails_if_its_export_lets_it_compare_no_node(kube_node, tmp_path):
    fleet = DrivenFleet(tmp_path, {"node1": kube_node}, nodenet_cluster_file="cluster.json", node_calico_nat=False,
                        node_name="node1")
    fleet.write("cluster.json", {"kind": "List", "items": [{"apiVersion": "v1", "kind": "Node",
                                                            "metadata": {"name": "node1"}}]})
    fleet.playbook("verify").failed("Not compared: node1")
    assert "<failure" in (tmp_path / ".nodenet/verify.xml").read_text()
