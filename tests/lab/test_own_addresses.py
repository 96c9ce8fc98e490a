# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A complete floating IP and ``node_egress`` on real pods, with both families, beside kube-proxy and two CNIs.

The tests build on each other. After the first run, pods come and move, and the nodes find them without a playbook.
"""

from __future__ import annotations

import json
from contextlib import ExitStack
from ipaddress import ip_address

import pytest
from lab.kubelets.cgroups import has_version_1
from lab.kubelets.own_addresses import BILLING, ELSEWHERE, FLOATING_IPS, OFFICE, PARTNER, OwnAddresses
from support.harness.waiting import wait_until


@pytest.fixture(scope="module")
def cluster(shared_lab, tmp_path_factory):
    if not has_version_1():
        pytest.skip("The cluster with kubelets needs cgroup v1, but this machine has cgroup v2.")
    shared_lab.stop()
    with ExitStack() as cleanup:
        yield OwnAddresses(tmp_path_factory.mktemp("cluster"), cleanup)


def assert_mail_works(cluster, number):
    [link] = json.loads(cluster.exec(f"node{number}", "ip", "-json", "link", "show", "eth0"))
    for address, client in zip(FLOATING_IPS, PARTNER, strict=True):
        assert cluster.reply(address, 25) == cluster.reply(address, 587) == (f"node{number}", client)
        # The pod listens on the first port, the kubelet on the second, and the third is a node port.
        assert [cluster.reply(address, port, 1) for port in (8080, 10250, 30080)] == [None] * 3
        assert link["address"] in cluster.network.switch.ip("neighbour", "show", address)
    assert cluster.seen("mail/smtp-0", ELSEWHERE) == cluster.seen("mail/smtp-0", OFFICE) == FLOATING_IPS


def announced_by(cluster, number):
    host = cluster.network.hosts[f"node{number}"]
    return host.ip("-4", "neighbour", "show", "proxy") + host.ip("-6", "neighbour", "show", "proxy")


def assert_only_masquerading(cluster):
    for number, addresses in cluster.addresses.items():
        assert cluster.seen(f"billing/job-{number}", PARTNER) == tuple(addresses)
        assert cluster.seen(f"shop/app-{number}", OFFICE) == tuple(addresses)
    assert [cluster.reply(address, 25, 1) for address in FLOATING_IPS] == [None] * 2


def test_each_entry_has_its_effect(cluster):
    assert_only_masquerading(cluster)
    for name in cluster.nodes:
        # These connections would make "keep" a loss.
        cluster.exec(name, "conntrack", "--delete", "--dst", OFFICE[0])
        cluster.exec(name, "conntrack", "--delete", "--family", "ipv6", "--dst", OFFICE[1])
    assert "4 expectations: 4 work" in cluster.play("site.yml").ok().flat
    assert_mail_works(cluster, 1)
    for number, addresses in cluster.addresses.items():
        job, app = f"billing/job-{number}", f"shop/app-{number}"
        assert cluster.seen(job, PARTNER) == BILLING[number]
        assert cluster.seen(job, ELSEWHERE) == cluster.seen(app, PARTNER) == tuple(addresses)
        assert cluster.seen(app, OFFICE) == cluster.addresses_of(app)
        assert "web-" in cluster.kubectl("exec", "-n", *job.split("/"), "--", "wget", "-qO-", "http://10.96.0.80")


def test_the_first_connections_of_new_pods_have_the_address_of_their_namespace(cluster):
    numbers = {f"billing/new-{count}": count % 2 + 1 for count in range(20)}
    seen = {name: cluster.first_sources(name, number, PARTNER) for name, number in numbers.items()}
    assert seen == {name: BILLING[number] for name, number in numbers.items()}
    assert cluster.first_sources("shop/new", 2, PARTNER) == tuple(cluster.addresses[2])


def test_the_floating_ip_moves_with_its_pod_without_help_from_the_router(cluster):
    for number in (2, 2, 1):
        cluster.delete_pod("mail/smtp-0")
        assert cluster.start_mail_pod(number) == FLOATING_IPS
        assert_mail_works(cluster, number)
        assert announced_by(cluster, 3 - number) == ""


def test_pods_that_have_come_and_gone_are_no_change_and_no_drift(cluster):
    assert "2 nodes: 2 unchanged" in cluster.play("site.yml").ok().stdout
    assert "2 nodes: 2 ok" in cluster.play("metal.nodenet.verify").ok().stdout


def test_the_next_pod_at_the_address_of_the_mail_pod_gets_nothing(cluster):
    addresses = cluster.addresses_of("mail/smtp-0")
    cluster.delete_pod("mail/smtp-0")
    wait_until(lambda: announced_by(cluster, 1) == "", "nobody answers for the floating IPs", 10)
    for position, address in enumerate(addresses):
        # The plugin host-local continues after the address in this file.
        cluster.nodes["node1"].write(f"/var/lib/cni/networks/lab/last_reserved_ip.{position}",
                                     str(ip_address(address) - 1))
    assert cluster.start_mail_pod(1, "shop/stranger") == tuple(cluster.addresses[1])
    wait_until(lambda: cluster.addresses_of("shop/stranger") == addresses, "the pod has the old addresses", 30)
    assert [cluster.reply(address, 25, 1) for address in FLOATING_IPS] == [None] * 2
    assert cluster.start_mail_pod(1) == FLOATING_IPS


def test_nothing_is_left_after_the_removal(cluster):
    cluster.play("metal.nodenet.remove").ok()
    assert_only_masquerading(cluster)
    for name, machine in cluster.nodes.items():
        assert machine.run("pgrep", "--full", "follow --pods$").returncode == 1
        assert "nodenet" not in cluster.exec(name, "nft", "list", "tables")
        assert FLOATING_IPS[0] not in cluster.exec(name, "sh", "-c", "ip neighbour show proxy; ip route").split()
