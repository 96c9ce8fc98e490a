# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``verify`` counts the paths between pods that it cannot decide, and tests each of them with packets."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.pod_network.facts import MOST, UnverifiedPaths
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.survey import Survey
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.last_line import unverified_paths_line
from support.drivers.controller import Controller
from support.drivers.seen import Seen, everywhere, object_of
from support.networks.tunnel_cluster import CALICO, CILIUM_LINKS, FLANNEL, HOST_GW
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("cni", "script"), [
    (HOST_GW, "ip route del 10.244.2.0/24; ip link set cni0 down; ip link set cni0 name kube-bridge up"),
    (HOST_GW, "ip route replace 10.244.2.0/24 via 192.0.2.254"), (FLANNEL, CILIUM_LINKS),
    (CALICO, "ip route add 10.244.2.0/24 dev eth0 table 220; ip rule add lookup 220")])
def test_an_unverified_path_is_counted(start_cluster, cni, script):
    cluster = start_cluster(cni, count=2)
    assert not unverified_paths_line(Seen(cluster).report)
    cluster.run("node1", script)
    assert unverified_paths_line(Seen(cluster).report)[0].startswith("On 1 of 2 nodes, there are unverified paths")


@pytest.mark.slow
def test_the_printed_command_tests_each_unverified_path(start_cluster):
    cluster = start_cluster(count=5)
    everywhere(cluster, "ip link del flannel.1; sysctl -qw net.ipv4.conf.all.accept_redirects=0")
    for name in cluster.nodes:
        del object_of(cluster, "Node", name)["metadata"]["annotations"]
    cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1; for m in 1 2 3 4 5; do "
                           "ip route add 10.244.$m.0/24 via 192.0.2.1$m; done")
    controller = Controller(cluster.folder, cluster.nodes, nodenet_cluster_file=str(cluster.write_items()),
                            kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]})
    last = controller.run("verify").ok().stdout.strip().splitlines()[-1]
    assert last.startswith("On 5 of 5 nodes") and last.endswith("metal.nodenet.verify -e nodenet_connect=true")
    assert "unverified" not in controller.run("verify", nodenet_connect=True).ok().flat
    # These two are not in each other's sample.
    cluster.run("outside", "ip rule add from 10.244.1.0/24 to 10.244.4.0/24 blackhole")
    controller.run("verify", nodenet_connect=True).failed("node1 to node4")


@pytest.mark.parametrize(("count", "least", "most"), [(40, 39, 39), (200, 64, 67)])
def test_more_unverified_paths_than_a_summary_names(count, least, most):
    names = [f"node{number:03}" for number in range(count)]
    items = [{**kubernetes_node(name), "spec": {"podCIDRs": [f"10.244.{number}.0/24"]}}
             for number, name in enumerate(names)]
    endpoints = [endpoint(f"10.244.{number}.10", node=name, ready=True) for number, name in enumerate(names)]
    items += [service("web"), endpoint_slice(*endpoints, service_name="web")]
    unverified = {names[9]: {"ipv4": UnverifiedPaths(names[10:10 + MOST], count - 1)}}
    survey = Survey(items, (), names, unverified_paths=unverified)
    assert least <= sum(not trial.is_for_service for trial in survey.next_requests()[names[9]].trials) <= most
