# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit finds a node-local DNS cache that does not answer. ``tests/vm`` has it together with IPVS and Calico."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack, unpack
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from support.drivers.calico_audits import findings_in, request_for
from support.networks.tunnel_cluster import CALICO, FLANNEL, TunnelCluster
from support.networks.wired_node import run_ip

pytestmark = pytest.mark.slow
CACHE = "169.254.25.10"
POD = {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1", "hostNetwork": True, "containers": []},
       "metadata": {"name": "cache", "namespace": "kube-system", "labels": {"k8s-app": "node-local-dns"}},
       "status": {"phase": "Running", "podIP": "192.0.2.11"}}


@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
def test_a_cache_that_does_not_answer(tmp_path, cni):
    with ExitStack() as stack:
        cluster = TunnelCluster(stack, tmp_path, cni, count=1)
        host = cluster.nodes["node1"]

        def audit(*pods):
            request = request_for([*cluster.items, *pods], ["kube_nat_chains"], node_name="node1")
            findings = findings_in(unpack(host.run_module(node_audit, {"request": pack(request)})["response"]))
            return [finding["severity"] for finding in findings if finding["code"] == "dns-cache"]

        def answers(seconds):
            return bool(cluster.servers.connect(cluster.hosts["client1"], "udp", ("", 0), (CACHE, 53), seconds))

        assert audit(POD) == []
        run_ip(host, ["link add nodelocaldns type bridge", f"addr add {CACHE}/32 dev nodelocaldns"])
        # Without a pod, the interface can be left over.
        assert (answers(0.1), audit(POD), audit()) == (False, ["warning"], ["note"])
        cluster.servers.listen(host, CACHE, [53])
        assert (answers(20), audit(POD)) == (True, [])
        host.iptables("-P", "INPUT", "DROP")
        assert (answers(0.1), audit(POD)) == (False, ["warning"])
        host.iptables("-A", "INPUT", "-p", "udp", "-d", CACHE, "--dport", "53", "-j", "ACCEPT")
        assert (answers(20), audit(POD)) == (True, [])
