# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A complete floating IP and ``node_egress`` on real pods, with both families, beside kube-proxy and two CNIs.

The tests build on each other. ``tests/bench/floating_ip_move.py`` measures the move.
"""

from __future__ import annotations

import json
from contextlib import ExitStack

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


def assert_only_masquerading(cluster):
    for number, addresses in cluster.addresses.items():
        assert cluster.seen(f"billing/job-{number}", PARTNER) == tuple(addresses)
        assert cluster.seen(f"shop/app-{number}", OFFICE) == tuple(addresses)
    assert [cluster.reply(address, 25, 1) for address in FLOATING_IPS] == [None] * 2


def test_each_entry_has_its_effect(cluster):
    assert_only_masquerading(cluster)
    cluster.play("site.yml").ok()
    assert_mail_works(cluster, 1)
    for number, addresses in cluster.addresses.items():
        job, app = f"billing/job-{number}", f"shop/app-{number}"
        assert cluster.seen(job, PARTNER) == BILLING[number]
        assert cluster.seen(job, ELSEWHERE) == cluster.seen(app, PARTNER) == tuple(addresses)
        assert cluster.seen(app, OFFICE) == cluster.addresses_of(app)
        assert "web-" in cluster.kubectl("exec", "-n", *job.split("/"), "--", "wget", "-qO-", "http://10.96.0.80")


def test_a_second_run_changes_nothing_and_the_audit_passes(cluster):
    assert "2 nodes: 2 unchanged" in cluster.play("site.yml").ok().stdout
    assert "2 nodes: 2 ok" in cluster.play("metal.nodenet.verify").ok().stdout


def test_the_follower_moves_the_address_without_help_from_the_router(cluster):
    cluster.start_followers()
    for number in (2, 1):
        print(cluster.move_mail_pod(number))
        assert_mail_works(cluster, number)
        other = cluster.network.hosts[f"node{3 - number}"]
        assert not other.ip("-4", "neighbour", "show", "proxy") + other.ip("-6", "neighbour", "show", "proxy")


def test_the_follower_gives_a_new_pod_the_address_of_its_namespace(cluster):
    cluster.create_pod("billing/late", 2)
    cluster.kubectl("wait", "-n", "billing", "pod/late", "--for=condition=Ready", "--timeout=2m")
    wait_until(lambda: cluster.seen("billing/late", PARTNER) == BILLING[2], "the new pod has the address", 30)


def test_nothing_is_left_after_the_removal(cluster):
    cluster.stop_followers()
    cluster.play("metal.nodenet.remove").ok()
    assert_only_masquerading(cluster)
    for name in cluster.nodes:
        assert "nodenet" not in cluster.exec(name, "nft", "list", "tables")
        assert FLOATING_IPS[0] not in cluster.exec(name, "sh", "-c", "ip neighbour show proxy; ip route").split()
