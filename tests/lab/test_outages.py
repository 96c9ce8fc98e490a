# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Outages beside real kube-proxies whose own rules are right, while endpoints change."""

from __future__ import annotations

import json

from lab.objects import SERVERS


def test_causes_are_named_on_a_busy_cluster(lab):
    old_table = lab.exec("node3", "nft", "list", "table", "ip", "kube-proxy").replace(SERVERS[1], "10.244.2.99")
    lab.exec("node1", "nft", "-f", "-", text=old_table)
    lab.exec("node2", "sysctl", "net.bridge.bridge-nf-call-iptables=0")
    lab.exec("node3", "iptables", "-w", "-P", "FORWARD", "DROP")
    try:
        assert [lab.probe(pod, "10.96.0.82", 80) for pod in ("pod1", "pod2", "pod3")] == [None] * 3
        with lab.churn(20, 30):
            lab.playbook("verify").failed("Broken: node[2-3]. Drift on: node1")
        for number, code in ((1, "old-rules"), (2, "bridge-netfilter-off"), (3, "blocked")):
            lab.playbook("explain", source=f"10.244.{number}.20", destination="default/web2").failed(
                f"Cause: node{number}:", f"({code})")
    finally:
        lab.exec("node1", "nft", "delete", "table", "ip", "kube-proxy")
        lab.exec("node2", "sysctl", "net.bridge.bridge-nf-call-iptables=1")
        lab.exec("node3", "iptables", "-w", "-P", "FORWARD", "ACCEPT")
    findings = json.loads((lab.home / ".nodenet/verify.json").read_text())["findings"]
    assert {one["code"]: one["nodes"] for one in findings if "default/web2:main" in one["subject"]} == {
        "old-rules": ["node1"], "bridge-netfilter-off": ["node2"], "blocked": ["node3"]}
