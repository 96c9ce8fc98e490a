# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lab does what other tests rely on."""

from __future__ import annotations

from pathlib import Path

import pytest
from lab.cluster import Lab
from lab.machine import boot
from lab.waiting import wait_until
from support.node import node


def _modes_with_rules(lab: Lab, name: str) -> list[str]:
    found = [mode for mode in ("nft", "legacy") if "KUBE-SVC-" in lab.exec(name, f"iptables-{mode}-save")]
    return found + (["nftables"] if "table ip kube-proxy" in lab.exec(name, "nft", "list", "tables") else [])


def test_each_node_has_another_mode(lab: Lab) -> None:
    assert [_modes_with_rules(lab, name) for name in lab.nodes] == [["nft"], ["legacy"], ["nftables"]]


def test_permissions_are_enforced(lab: Lab) -> None:
    account = "--as=system:serviceaccount:kube-system:kube-proxy"
    assert "web1" in lab.kubectl("get", "services", account)
    assert "Forbidden" in lab.ctl.run("kubectl", "get", "pods", account).stderr


def test_frozen_and_stopped_proxies_miss_changes(lab: Lab) -> None:
    dns = ("10.96.0.10", 53, "udp")
    lab.proxies["node1"].freeze()
    lab.proxies["node2"].stop()
    try:
        lab.set_endpoints("dns", "10.244.3.10")
        lab.wait_for_reply("server3", "pod3", *dns)
        assert [lab.probe(pod, *dns) for pod in ("pod1", "pod2")] == ["server2", "server2"]
    finally:
        lab.proxies["node1"].thaw()
        lab.proxies["node2"].start()
    for pod in ("pod1", "pod2"):
        lab.wait_for_reply("server3", pod, *dns)


def test_a_proxy_starts_with_another_mode_version_and_hostname(lab: Lab) -> None:
    proxy = lab.proxies["node1"]
    try:
        proxy.start("nftables", "1.33.4", hostname="node2", nodePortAddresses=["192.0.2.0/24"])
        assert _modes_with_rules(lab, "node1") == ["nftables"]
        assert 'git_version="v1.33.4' in proxy.metrics()
        # It takes the endpoint on node2 for its local one.
        table = lab.exec("node1", "nft", "list", "table", "ip", "kube-proxy")
        assert "10.244.2.10" in table.partition("chain local-")[2].partition("}")[0]
    finally:
        proxy.start()


@pytest.mark.parametrize("rate", [2, 20])
def test_churn_changes_endpoints_and_restores_them(lab: Lab, rate: int) -> None:
    before = lab.api.objects
    with lab.churn(rate, services=5) as churn:
        wait_until(lambda: churn.changes >= 3 * rate, "the changes of three seconds are made")
    print(churn)
    assert churn.changes <= rate * churn.seconds
    changed = {key: item for key, item in lab.api.objects.items() if item != before[key]}
    assert {name for _kind, _namespace, name in changed} <= {f"app10{number}" for number in range(5)}
    assert all(item["endpoints"] == before[key]["endpoints"] for key, item in changed.items())
    writes = sum(item["metadata"]["generation"] - before[key]["metadata"]["generation"]
                 for key, item in changed.items())
    assert writes == churn.changes + len(changed)


def test_a_machine_leaves_no_process_and_no_file(tmp_path: Path) -> None:
    with node() as network:
        with boot("one", network, tmp_path) as machine:
            machine.write(f"/etc/{network.name}", "")
            machine.exec("kill", "-STOP", machine.start("sleep", "sleep", "600"))
            pids = network.ip("netns", "pids", network.name).split()
        assert pids and not [pid for pid in pids if Path("/proc", pid).exists()]
        assert not Path("/etc", network.name).exists()
