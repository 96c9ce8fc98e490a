# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real kube-proxy under the name of k3s, beside Cilium's interface, on a node without iptables and nft."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import process
from live import kube_proxy as proxies
from live.binaries import KUBERNETES, binary
from support.drivers.audits import alarms, audit_live
from support.fakes.cluster_api import cluster_api
from support.harness.node import node
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, service

ITEMS = [kubernetes_node("node1", None, [{"type": "InternalIP", "address": "192.0.2.11"}]), service(),
         endpoint_slice("10.244.1.5")]


def audit_without_commands(one):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(process, "_SBIN", "/nonexistent")
        patch.setenv("PATH", "/nonexistent")
        result = audit_live(one, ITEMS, families=["ipv4"])
    assert not result.get("failed"), result["msg"]
    return result


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_its_rules_are_compared_also_after_a_flush(tmp_path, monkeypatch, mode):
    (tmp_path / "k3s-agent").symlink_to(binary("kube-proxy", KUBERNETES))
    monkeypatch.setattr(proxies, "binary", lambda *_arguments: tmp_path / "k3s-agent")
    with node() as one, cluster_api(one, tmp_path / "pki") as api:
        one.add_interface("eth0", ["192.0.2.11/24"])
        one.add_interface("cilium_host", [])
        api.replace(ITEMS)
        with proxies.kube_proxy(one, proxies.Proxy(KUBERNETES, mode), tmp_path, "node1",
                                **{mode: {"syncPeriod": "1h"}}):
            wait_until(lambda: "10.244.1.5" in one.exec("nft", "list", "ruleset"), "kube-proxy has written its rules")
            healthy = audit_without_commands(one)
            assert (healthy["changed"], healthy.get("not_compared", "")) == (False, "")
            assert any("of k3s-agent, because this node has none" in note for note in healthy["notes"])
            one.exec("nft", "flush", "ruleset")
            flushed = audit_without_commands(one)
            assert flushed["changed"]
            assert alarms(flushed).keys() - alarms(healthy).keys()
