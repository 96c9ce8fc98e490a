# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit fails if the pod of a floating IP stays on no node, or on two. It has no variables here."""

from __future__ import annotations

import subprocess
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.drivers.controller import Controller
from support.fakes.kubelet import CACHE
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, own_pods
from support.samples.builders import kubernetes_node, running_pod

POD, BOTH = MAPPING["endpoint"], ["node1", "node2"]


@pytest.fixture
def site():
    with own_pods() as created:
        yield created


@pytest.fixture
def controller(site, tmp_path):
    """Both nodes have stored the mapping, and follow their pods."""
    created = Controller(tmp_path, dict(zip(BOTH, site.nodes.values())), nodenet_recheck_delay=0)
    with ExitStack() as stack:
        for name, node in created.nodes.items():
            (tmp_path / name).mkdir()
            agent = Agent(node, tmp_path / name)
            result = node.module(module=floating_ip, mappings=[MAPPING], pod_networks=["10.244.0.0/16"],
                                 **agent.options)
            assert not result.get("failed"), result["msg"]
            stack.callback(stack.enter_context(subprocess.Popen(agent.command("follow", "--pods"))).kill)
            created.of_hosts[name] = {"node_state_dir": str(agent.folder)}
        yield created


def findings(controller):
    """Return the nodes of each finding that fails the audit, or concerns the floating IP."""
    return {finding["code"]: finding["nodes"] for finding in controller.report()["findings"]
            if finding["severity"] in ("broken", "drift") or FLOATING_IP in str(finding)}


def cache_file(pod):
    """Return the file from which a node knows the name of a pod."""
    for path in CACHE.glob("nodenet-test-*"):
        with suppress(FileNotFoundError):
            if f'/{pod.name}"' in path.read_text():
                return path
    raise AssertionError(f"{pod.name} has no name")


def test_the_pod_must_be_on_exactly_one_node(site, controller):
    controller.run("verify").failed("Broken: node[1-2]", POD)
    assert findings(controller) == {"floating-ip-without-pod": BOTH}

    site.start(POD, 1, 25)
    site.wait_until_reached(POD)
    site.start(POD, 2, 25)
    controller.run("verify").failed("Broken: node[1-2]", "node1, node2 each have the pod", "end the old pod")
    assert findings(controller) == {"floating-ip-pod-twice": BOTH}
    site.end_predecessor(POD, 1)
    site.wait_until_reached(POD)
    controller.run("verify").ok()
    assert findings(controller) == {}


@pytest.mark.slow
def test_a_pod_that_restarts_or_moves_is_no_fault(site, controller, tmp_path):
    def audit_with_change(change):
        def between_looks():
            change()
            site.wait_until_reached(POD)
            (tmp_path / "looked").touch()

        controller.before_second_look = between_looks
        controller.run("verify").ok()
        assert findings(controller) == {}
        (tmp_path / "looked").unlink()

    old = site.start(POD, 1, 25)
    site.wait_until_reached(POD)
    path = cache_file(old)
    content = path.read_text()
    path.unlink()
    wait_until(lambda: not site.holders(), "the node has noticed that the pod has ended", 30)
    audit_with_change(lambda: path.write_text(content))
    site.start(POD, 2, 25)
    audit_with_change(lambda: old.ip("link", "del", "eth0"))


@pytest.mark.slow
def test_an_audit_that_lacks_a_node_says_that_it_cannot_know(site, controller):
    def check(run, hosts):
        assert findings(controller) == {"floating-ip-pod-unknown": hosts} and POD in run.flat

    check(controller.run("verify", "node1").ok(), ["node1"])
    check(controller.run("verify", nodenet_slice=True).ok(), BOTH)
    items = [*(kubernetes_node(f"node{number}") for number in (1, 2, 3)), running_pod(POD, "node3", "10.244.3.25")]
    export = controller.write("cluster.json", {"kind": "List", "items": items})
    check(controller.run("verify", node_cluster=str(export), node_kube_nat=False).ok(), BOTH)

    controller.before_second_look = lambda: controller.nodes.update(node2=None)
    check(controller.run("verify").failed("Could not be checked: node2"), ["node1"])
    site.end("kube-system/dns-2")
    site.start("kube-system/dns-2", 2, 2, shown=False)
    check(controller.run("verify").failed("Not compared: node2", "the pods of node2 are unknown"), BOTH)
    controller.nodes["node2"] = None
    check(controller.run("verify").failed("Could not be checked: node2"), ["node1"])
