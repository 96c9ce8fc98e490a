# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``node_ingress`` on real pods, with both families, beside kube-proxy in iptables and in nftables mode.

Each mode has its own cluster, on which the tests build on each other. Only the last one has an export.
"""

from __future__ import annotations

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from lab.kubelets.cgroups import has_version_1
from lab.kubelets.ingress import (
    CLUSTER,
    HOST_PORT,
    INTERNAL,
    IPV4_ONLY,
    KUBELET,
    LOCAL,
    IngressCluster,
    connects,
    reached,
)
from lab.kubelets.own_addresses import ELSEWHERE, FLOATING_IPS, OFFICE, PARTNER
from lab.readme_site import AGENT
from support.harness.waiting import wait_until

ALLOW = ["198.51.100.128/25", "2001:db8:100::1:0/112"]
#: The office is in ``ALLOW``, and the partner is not.
ENTRIES = [{"ports": [IPV4_ONLY], "allow": ALLOW[:1]},
           {"ports": [CLUSTER, LOCAL, HOST_PORT, KUBELET], "allow": ALLOW},
           {"ports": ["30000-32767"], "allow": []},
           *({"address": address, "ports": [587], "allow": ALLOW} for address in FLOATING_IPS)]
NODE_PORTS = (IPV4_ONLY, CLUSTER, INTERNAL, LOCAL)
SMTP, SUBMISSION = ({(address, port) for address in FLOATING_IPS} for port in (25, 587))


@pytest.fixture(scope="module", params=["iptables", "nftables"])
def cluster(shared_lab, tmp_path_factory, request):
    if not has_version_1():
        pytest.skip("The cluster with kubelets needs cgroup v1, but this machine has cgroup v2.")
    shared_lab.stop()
    with ExitStack() as cleanup:
        yield IngressCluster(tmp_path_factory.mktemp("cluster"), cleanup, request.param)


def all_frontends(cluster):
    return cluster.frontends(*NODE_PORTS, HOST_PORT, KUBELET) | SMTP | SUBMISSION


def assert_only_the_office_gets_in(cluster):
    frontends = all_frontends(cluster)
    closed = cluster.frontends(INTERNAL) | {(own[1], IPV4_ONLY) for own in cluster.addresses.values()}
    assert reached(cluster.outside, OFFICE, frontends, closed) == frontends - closed
    assert reached(cluster.outside, PARTNER, frontends, frontends - SMTP) == SMTP


def assert_the_cluster_gets_in(cluster):
    frontends = all_frontends(cluster)
    for number, own in cluster.addresses.items():
        assert reached(cluster.network.hosts[f"node{number}"], own, frontends) == frontends, f"node{number}"
        assert cluster.reached_from_pod(f"shop/app-{number}", frontends) == frontends, f"app-{number}"


def assert_healthy(cluster, prefix):
    """The API server reaches the kubelets, and these start pods that reach the node ports."""
    frontends = cluster.frontends(*NODE_PORTS)
    for number in cluster.addresses:
        cluster.create_pod(f"shop/{prefix}-{number}", number)
        cluster.kubectl("wait", "-n", "shop", f"pod/{prefix}-{number}", "--for=condition=Ready", "--timeout=2m")
        assert cluster.reached_from_pod(f"shop/{prefix}-{number}", frontends) == frontends
    cluster.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=10s")


def assert_no_findings(cluster):
    assert "2 nodes: 2 ok" in cluster.play("metal.nodenet.verify").ok().stdout
    findings = json.loads((cluster.home / ".nodenet/verify.json").read_text())["findings"]
    assert [finding for finding in findings if finding["severity"] != "note"] == []


def seconds_until_closed(cluster, number, command):
    """Run nft on a node. Return the time until the kubelet's port, which needs no rule to work, is closed again."""
    frontends = cluster.frontends(KUBELET, numbers=[number])

    def time_of_first_drop(frontend):
        def dropped_at():
            attempt = time.monotonic()
            return not connects(cluster.outside, PARTNER, frontend, 0.5) and attempt

        return wait_until(dropped_at, f"{frontend} is closed", 30)

    start = time.monotonic()
    cluster.network.hosts[f"node{number}"].exec("nft", command)
    with ThreadPoolExecutor(len(frontends)) as pool:
        seconds = max(pool.map(time_of_first_drop, frontends)) - start
    print(f"node{number}, {cluster.mode} mode, nft {command}: closed after {seconds:.2f} seconds")
    assert reached(cluster.outside, OFFICE, frontends) == frontends
    return seconds


def test_everybody_gets_in_without_entries(cluster):
    cluster.play("site.yml").ok()
    frontends = all_frontends(cluster)
    for client in (OFFICE, PARTNER):
        assert reached(cluster.outside, client, frontends) == frontends
    assert_the_cluster_gets_in(cluster)


def test_only_the_allowed_clients_and_the_cluster_get_in(cluster):
    cluster.set_variables(node_ingress=ENTRIES)
    frontends = all_frontends(cluster)
    assert reached(cluster.outside, PARTNER, frontends) == frontends
    # The nodes still track these connections.
    refused = cluster.play("site.yml").failed("LOSS", f"keeps out clients that use its ports: {', '.join(PARTNER)}")
    assert reached(cluster.outside, PARTNER, frontends) == frontends
    [accepted] = set(re.findall(r"nodenet_accept=\S+", refused.flat))
    assert "WARNING" not in cluster.play("site.yml", "-e", accepted).ok().text
    assert_only_the_office_gets_in(cluster)
    assert_the_cluster_gets_in(cluster)
    assert_healthy(cluster, "new")


def test_the_second_run_changes_nothing_and_the_audit_finds_nothing(cluster):
    second = cluster.play("site.yml").ok()
    assert "2 nodes: 2 unchanged" in second.stdout and not second.changed()
    assert_no_findings(cluster)


def test_a_deleted_table_is_back_within_two_seconds(cluster):
    for number in cluster.addresses:
        assert seconds_until_closed(cluster, number, "delete table ip nodenet; delete table ip6 nodenet") < 2
        # Only healing restores the floating IPs, and the nodes have no systemd for its timer.
        cluster.exec(f"node{number}", *AGENT.split(), "heal")
    assert_only_the_office_gets_in(cluster)
    assert_the_cluster_gets_in(cluster)


def test_the_ports_are_closed_within_two_seconds_after_a_flush(cluster):
    for number in cluster.addresses:
        assert seconds_until_closed(cluster, number, "flush ruleset") < 2
    # The host ports stay without their rules until their pods are replaced.
    cluster.flannel.start()
    cluster.restart_proxy()
    frontends = cluster.frontends(CLUSTER, LOCAL)
    assert reached(cluster.outside, OFFICE, frontends) == frontends
    assert reached(cluster.outside, PARTNER, frontends, frontends) == set()
    assert_healthy(cluster, "after-flush")


def test_the_follower_lets_a_new_node_in_without_a_run(cluster):
    cluster.ctl.exec("ansible-playbook", "-i", "localhost,", "metal.nodenet.export")
    cluster.set_variables(node_ingress=ENTRIES, node_cluster="cluster.json", node_kube_nat=False)
    cluster.play("site.yml").ok()
    installed = cluster.play("metal.nodenet.follow", "-e", "follow_service_manager=none",
                             "-e", "follow_kubeconfig=~/.kube/config").ok()
    command = re.findall(r"Start or restart: (/.* follow)", installed.stdout)[0].split()
    for node in cluster.nodes.values():
        node.start("follow", *command)
    frontends = cluster.frontends(KUBELET, INTERNAL)

    def reached_by(client):
        return reached(cluster.outside, client, frontends, frontends)

    assert reached_by(ELSEWHERE) == set()
    cluster.kubectl("create", "--filename=-", text=json.dumps({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "node3"},
        "status": {"addresses": [{"type": "InternalIP", "address": address} for address in ELSEWHERE]}}))
    wait_until(lambda: reached_by(ELSEWHERE) == frontends, "the new Node gets in", 60)
    assert reached_by(PARTNER) == set()
    assert seconds_until_closed(cluster, 2, "delete table ip nodenet; delete table ip6 nodenet") < 2
    assert reached(cluster.outside, ELSEWHERE, frontends) == frontends
    cluster.kubectl("delete", "node", "node3")
    wait_until(lambda: not reached_by(ELSEWHERE), "the deleted Node is kept out", 60)
