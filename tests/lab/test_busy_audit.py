# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits beside three real kube-proxies while endpoints change. ``NODENET_AUDITS=20`` repeats each audit."""

from __future__ import annotations

import json
import math
import os
import re
from contextlib import contextmanager

import pytest
from lab.objects import SERVERS
from support.harness.waiting import wait_until

AUDITS = int(os.environ.get("NODENET_AUDITS", "2"))
NODES = ["node1", "node2", "node3"]


def nodes_with(lab, code):
    findings = json.loads((lab.home / ".nodenet/verify.json").read_text())["findings"]
    return sorted({node for one in findings if one["code"] == code for node in one["nodes"]})


@contextmanager
def frozen(lab, churn, seconds):
    try:
        for proxy in lab.proxies.values():
            proxy.freeze()
        end = churn.seconds + seconds
        wait_until(lambda: churn.seconds >= end, f"the cluster has changed for {seconds} seconds")
        yield
    finally:
        for proxy in lab.proxies.values():
            proxy.thaw()


@pytest.mark.timeout(900 + 60 * AUDITS)
@pytest.mark.parametrize(("rate", "services"), [(2, 3), (20, 60)])
def test_only_a_frozen_kube_proxy_differs(lab, rate, services):
    with lab.churn(rate, services) as churn:
        for _audit in range(AUDITS):
            assert "\n3 nodes: 3 ok\n" in lab.playbook("verify").ok().stdout
            assert nodes_with(lab, "not-judged") == []
        for _audit in range(math.ceil(AUDITS / 10)):
            with frozen(lab, churn, 30):
                run = lab.playbook("verify").failed("3 nodes: 3 differ")
                assert nodes_with(lab, "stale") == NODES, run.text
            lab.playbook("verify").ok()
    print(f"{churn.changes} changes in {churn.seconds:.0f} seconds")
    for node in NODES:
        assert lab.nodes[node].run("find", "/var/lib/nodenet", "/run/nodenet", "/tmp", "/home/admin/.ansible",
                                   "-type", "f").stdout == ""
    wait_until(lambda: lab.ctl.run("pgrep", "-f", "background.server").returncode == 1, "the recorder has ended")


def test_without_the_right_to_watch_services_that_keep_changing_are_named(lab):
    lab.kubectl("create", "serviceaccount", "lister")
    lab.kubectl("create", "clusterrole", "lister", "--verb=list", "--resource=*.*")
    lab.kubectl("create", "clusterrolebinding", "lister", "--clusterrole=lister", "--serviceaccount=default:lister")
    config = json.loads(lab.kubectl("config", "view", "--raw", "--flatten", "-o", "json"))
    config["users"][0]["user"] = {"token": lab.kubectl("create", "token", "lister").strip()}
    lab.ctl.write("/run/lister.conf", json.dumps(config))
    variables = {"nodenet_cluster_api": {"kubeconfig": "/run/lister.conf"}, "nodenet_recheck_delay": 5}
    with lab.churn(20, 3) as churn:
        # By chance, the lists can contain the very states that the nodes have. Then everything is judged.
        runs = (lab.playbook("verify", **variables).ok() for _attempt in range(3))
        assert any("not judged (changed between two lists of the cluster): default/app10" in run.flat for run in runs)
        with frozen(lab, churn, 1):
            lab.playbook("verify", **variables).failed("3 nodes: 3 differ")
            assert nodes_with(lab, "stale") == NODES


def test_causes_are_named_among_the_changes(lab):
    cut = ("OUTPUT", "-p", "tcp", "--dport", "6443", "-j", "DROP")
    lab.proxies["node1"].start(hostname="other")
    lab.exec("node2", "iptables", "-w", "-I", *cut)
    lab.exec("node3", "nft", "delete element ip kube-proxy service-ips { 10.96.0.81 . tcp . 80 }")
    try:
        lab.set_endpoints("app159", SERVERS[0])
        with lab.churn(20, 30):
            run = lab.playbook("verify", nodenet_recheck_delay=5).failed(
                "node1 kube-proxy runs as node 'other' (--hostname-override), but this node is 'node1'",
                "node2 stale (kube-proxy last updated its rules")
        assert re.search(r"node3\n +missing: default/web1:main\n", run.stdout), run.text
    finally:
        lab.exec("node2", "iptables", "-w", "-D", *cut)
        lab.set_endpoints("app159", *SERVERS)
        for proxy in lab.proxies.values():
            proxy.start()


def test_a_collected_archive_gives_the_same_findings(lab):
    def findings():
        return [(one["code"], one["nodes"], one["subject"])
                for one in json.loads((lab.home / ".nodenet/verify.json").read_text())["findings"]]

    lab.exec("node3", "nft", "delete element ip kube-proxy service-ips { 10.96.0.81 . tcp . 80 }")
    with lab.churn(20, 30):
        assert "3 nodes: 2 ok, 1 differ" in lab.playbook("collect", nodenet_recheck_delay=5).ok().stdout
    expected, path = findings(), ".nodenet/collected.tar.gz"
    lab.proxies["node3"].start()
    lab.playbook("verify", nodenet_saves=path, nodenet_cluster_file=path).failed("3 nodes: 2 ok, 1 differ")
    assert findings() == expected
