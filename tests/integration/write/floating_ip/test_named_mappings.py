# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Mappings that name their pod, and those whose address has become stale."""

from __future__ import annotations

import json
import random
import re
from contextlib import ExitStack, contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from fuzz.budget import sample_size
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import cluster_api
from support.harness.agent import Agent
from support.harness.follower import write_options
from support.harness.node import node
from support.networks.tried_site import routed_pod
from support.samples.builders import endpoint_slice, kubernetes_node, running_pod, service

EXTERNAL, OLD, NEW = "198.51.100.10", "10.244.1.10", "10.244.1.11"
NAMED = {"external": EXTERNAL, "endpoint": "mail/smtp-0"}
POD, STRANGER = running_pod("mail/smtp-0", "node1", OLD), running_pod("hr/payroll", "node1", OLD)
MOVED = running_pod("mail/smtp-0", "node1", NEW)


def with_endpoint(address, **fields):
    target = {"kind": "Pod", "namespace": "mail", "name": "smtp-0"}
    return {**endpoint_slice(),
            "endpoints": [{"addresses": [address], "nodeName": "node1", "targetRef": target, **fields}]}


@pytest.fixture
def run(nft_node, tmp_path):
    def module(objects, mappings=(NAMED,), **options):
        (tmp_path / "cluster.json").write_text("\n".join(map(json.dumps, [kubernetes_node("node1"), *objects])))
        result = nft_node.module(module=floating_ip, cluster=str(tmp_path / "cluster.json"), remote_src=True,
                                 node_name="node1", state_dir=str(tmp_path / "state"), **options,
                                 **({"mappings": list(mappings)} if mappings else {}))
        return {**result, "pods": re.findall(r"--to-destination (\S+)", nft_node.save("ipv4"))}
    return module


def test_the_rules_are_those_of_the_annotation(run):
    annotations = {"cni.projectcalico.org/floatingIPs": json.dumps([EXTERNAL])}
    run([{**POD, "metadata": {**POD["metadata"], "annotations": annotations}}], None, enabled=True)
    result = run([POD])
    assert result["pods"] == [OLD] and not result["diff"] and not result.get("failed")


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("objects", "pods", "warns"), [
    ([MOVED, STRANGER], [NEW], False), ([MOVED, with_endpoint(OLD)], [NEW], False),
    ([with_endpoint(NEW)], [NEW], False), ([running_pod("mail/smtp-0", "node2", NEW), STRANGER], [], False),
    ([STRANGER], [], True), ([STRANGER, with_endpoint(OLD)], [], True), ([{"kind": "PodList", "items": []}], [], True),
    ([{**POD, "status": {**POD["status"], "phase": "Failed"}}], [], True), ([running_pod("mail/smtp-0", "")], [], True),
    ([{**POD, "spec": {**POD["spec"], "hostNetwork": True}}], [], True)])
def test_a_pod_that_has_left_the_node_is_no_loss(run, objects, pods, warns):
    run([POD])
    result = run(objects, refuse=["losses"])
    assert result["pods"] == pods and not result.get("failed"), result
    assert ("no running pod mail/smtp-0" in str(result.get("warnings"))) == warns


@pytest.mark.slow
@pytest.mark.parametrize("objects", [
    [], [STRANGER, service()], [with_endpoint(NEW, nodeName=None)], [with_endpoint("fd00::1")],
    [{"kind": "EmptyKind", "metadata": {"name": "Pod"}}]])
def test_an_unknown_pod_keeps_its_rule(run, objects):
    run([POD])
    result = run(objects)
    assert result["pods"] == [OLD] and "metal.nodenet.export" in result["msg"]


@contextmanager
def bridged_pod(host, address):
    with node() as pod:
        if "cni0" not in host.exec("ip", "link"):
            host.exec("ip", "-batch", "-", text="link add cni0 up type bridge\naddr add 10.244.1.1/24 dev cni0")
        link = f"veth{address.rpartition('.')[2]}"
        host.ip("link", "add", link, "up", "master", "cni0", "type", "veth", "peer", "name", "eth0", "netns", pod.name)
        pod.exec("ip", "-batch", "-", text=f"link set eth0 up\naddr add {address}/24 dev eth0")
        yield pod
        host.ip("link", "del", link)


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("seed", range(sample_size(8, 60)))
def test_no_export_takes_the_floating_ip_from_a_running_pod_and_no_complete_one_is_refused(run, nft_node, seed):
    chance = random.Random(seed)
    start_pod = chance.choice([routed_pod, bridged_pod])
    addresses = [f"10.244.1.{last}" for last in chance.sample(range(10, 99), 4)]
    others = [running_pod("mail/imap-0", "node1", addresses[1]), running_pod("voip/sip-0", "node2", "10.244.2.5")]
    # The cluster before the pod got its present address, and when the rule was written.
    earlier = chance.choice([[], [running_pod("mail/smtp-0", "node2", "10.244.2.6")],
                             [running_pod("mail/smtp-0", "node1", addresses[3])]])
    own = running_pod("mail/smtp-0", "node1", addresses[0])
    event = chance.choice(["stays", "stays", "ends", "moves", "stranger"])
    now = {"stays": [own], "ends": [], "moves": [running_pod("mail/smtp-0", "node1", addresses[2])],
           "stranger": [running_pod("hr/payroll", "node1", addresses[0])]}[event]
    assert run([*others, own])["pods"] == [addresses[0]]
    with ExitStack() as stack:
        for pod in (others[0], *now):
            stack.enter_context(start_pod(nft_node, pod["status"]["podIPs"][0]["ip"]))
        partial = [[*others, *earlier], *([pod for pod in (*others, *now) if pod["metadata"][field] == value]
                                          for field, value in (("namespace", "voip"), ("name", "imap-0")))]
        for objects in partial if event == "stays" else ():
            result = run(objects)
            assert result["pods"] == [addresses[0]] and "metal.nodenet.export" in result["msg"], objects
        result = run([*others, *now], refuse=["losses"])
    assert not result.get("failed"), result["msg"]
    assert result["pods"] == {"stays": [addresses[0]], "moves": [addresses[2]]}.get(event, [])


def test_only_the_addresses_of_the_controller_account_for_a_stranger(run, nft_node):
    run([POD])
    gone = {"named_pods": {"mail/smtp-0": ["", {}, True]}}
    with routed_pod(nft_node, OLD):
        assert "the rule stays" in run([], pod_addresses=[NEW], **gone)["msg"]
        assert run([], pod_addresses=[OLD], **gone)["pods"] == []


@pytest.mark.slow
def test_another_named_pod_takes_the_floating_ip_from_a_running_one(run, nft_node):
    run([POD])
    with routed_pod(nft_node, OLD), routed_pod(nft_node, NEW):
        assert run([running_pod("mail/smtp-1", "node1", NEW)], [{**NAMED, "endpoint": "mail/smtp-1"}])["pods"] == [NEW]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "text"), [("ReplicaSet", "Deployment"), ("DaemonSet", "DaemonSet"), ("Job", "Job"),
                                            ("StatefulSet", "")])
def test_a_name_that_the_next_rollout_ends_gets_a_warning(run, kind, text):
    result = run([{**POD, "metadata": {**POD["metadata"], "ownerReferences": [{"kind": kind, "name": "smtp"}]}}])
    assert re.findall(r"a pod of a (\w+)\. Its successor", str(result.get("warnings"))) == ([text] if text else [])


@pytest.mark.slow
@pytest.mark.parametrize("earlier", [NAMED, {**NAMED, "internal": OLD, "endpoint": "mail/smpt-0"}])
def test_a_misspelled_name_is_a_loss(run, earlier):
    run([POD], [earlier])
    result = run([POD], [{**NAMED, "endpoint": "mail/smpt-0"}], refuse=["losses"], allow_empty=True)
    assert result["pods"] == [OLD] and "losses 1" in result["msg"]


@pytest.mark.slow
@pytest.mark.parametrize(("fields", "error"), [({}, "internal"), ({"endpoint": "smtp-0"}, "NAMESPACE/NAME")])
def test_a_mapping_needs_an_address_or_a_name(run, fields, error):
    assert error in run([POD], [{"external": EXTERNAL, **fields}])["msg"]


@pytest.mark.slow
def test_a_removal_needs_no_pods(run):
    run([POD])
    assert run([], state="absent")["pods"] == []


@pytest.mark.slow
def test_single_entries_by_name(run):
    other = "10.244.1.99"
    run([POD], [{"external": "198.51.100.99", "internal": other}])
    assert run([POD], exclusive=False)["pods"] == [OLD, other]
    assert run([STRANGER], exclusive=False, refuse=["losses"])["pods"] == [other]
    assert run([MOVED], exclusive=False)["pods"] == [NEW, other]
    assert run([], exclusive=False, state="absent")["pods"] == [other]


@pytest.mark.slow
def test_the_agent_restores_what_the_controller_has_looked_up(run, nft_node, tmp_path):
    run([], named_pods={"mail/smtp-0": ["node1", {"ipv4": OLD}, True]}, remember=True)
    nft_node.exec("nft", "flush", "ruleset")
    Agent(nft_node, tmp_path).ok("restore")
    assert f"--to-destination {OLD}" in nft_node.save("ipv4")


@pytest.mark.slow
@pytest.mark.parametrize(("objects", "endpoint", "text"), [
    ([MOVED, STRANGER], "mail/smtp-0", f"has {NEW}, and hr/payroll has {OLD}"), ([MOVED], "our mail", "no pod has"),
    ([with_endpoint(NEW)], "mail/smtp-0", f"has {NEW}"), ([STRANGER], "mail/smtp-0", "hr/payroll has"),
    ([POD], "our mail", ""), ([POD], "mail/smtp-0", ""), ([], "mail/smtp-0", ""), ([MOVED, service()], "", "")])
def test_a_stale_address_is_written_with_a_warning(run, objects, endpoint, text):
    for _run in range(2):
        result = run(objects, [{"external": EXTERNAL, "internal": OLD, "endpoint": endpoint}])
        # This node has no pods, and forwards nothing.
        warnings = " ".join(warning for warning in result["warnings"] if "is without effect" not in warning)
        assert result["pods"] == [OLD] and text in warnings and bool(warnings) == bool(text)


@pytest.mark.slow
def test_the_review_of_a_drained_node(nft_node, tmp_path):
    nft_node.ip("route", "replace", "default", "via", "192.0.2.1")
    nft_node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", node_cluster="cluster.json",
                        node_kube_nat=False, node_prerequisites=False, node_persistence=False, node_calico_nat=True,
                        calico_nat_masq=False, calico_nat_host_ips=False, calico_nat_service_loop_block=False,
                        node_expect=[{"from": "outside", "to": f"{EXTERNAL}:25"}],
                        calico_nat_floating_ip_mappings=[{**NAMED, "internal": OLD},
                                                         {"external": "198.51.100.11", "endpoint": "hr/payroll"}])
    nft_node.module(module=floating_ip, mappings=[{**NAMED, "internal": OLD}], state_dir=str(fleet.state_dir("node1")))
    fleet.write("cluster.json", {"kind": "List", "items": [
        kubernetes_node("node1"), running_pod("mail/smtp-0", "node2", "10.244.2.10"),
        running_pod("hr/payroll", "node1", NEW)]})
    text = fleet.role("node", "--check").ok().flat
    assert "the pod mail/smtp-0 has 10.244.2.10" in text and "1 not met" in text
    assert f"floating IP 198.51.100.11: pod hr/payroll ({NEW})" in text


@pytest.mark.slow
def test_a_follower_on_a_node_without_names_gets_a_warning(run, nft_node, tmp_path):
    assert "has no names of pods" not in str(run([POD], remember=True)["warnings"])
    with cluster_api(nft_node, tmp_path / "pki"):
        write_options(Agent(nft_node, tmp_path), tmp_path / "pki")
        assert "has no names of pods" in str(run([POD], remember=True)["warnings"])
