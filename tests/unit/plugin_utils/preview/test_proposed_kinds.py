# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Proposed objects of the kinds other than Service."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from support.drivers.proposals import BASE, manifest, named, proposed

V1, V3 = "crd.projectcalico.org/v1", "projectcalico.org/v3"
CALICO = [*BASE, manifest("ClusterInformation", "default", V1)]


def pool(version=V3, **spec):
    return manifest("IPPool", "pods", version, spec={"cidr": "10.244.0.0/16", **spec})


def test_both_groups_of_calico_name_the_same_pool(tmp_path):
    cluster = proposed(tmp_path, CALICO, pool(natOutgoing=True)).after
    changed = named(proposed(tmp_path, cluster, pool()).after, "pods", "IPPool")
    assert (changed["apiVersion"], changed["spec"]) == (V1, {"cidr": "10.244.0.0/16"})
    for wider in (pool(cidr="10.0.0.0/8"), pool(V1, cidr="10.0.0.0/8")):
        with pytest.raises(ClusterFileError, match="spec.cidr: cannot change"):
            proposed(tmp_path, cluster, wider)


def test_a_pool_without_calico_is_not_evaluated(tmp_path):
    proposal = proposed(tmp_path, BASE, pool())
    assert (proposal.after, proposal.changes, len(proposal.not_evaluated)) == (BASE, [], 1)


def test_a_node_keeps_its_other_labels_and_its_status(tmp_path):
    labelled = manifest("Node", "node1", metadata={"labels": {"rack": "r1"}}, status={})
    node = named(proposed(tmp_path, BASE, labelled).after, "node1", "Node")
    assert node["metadata"]["labels"] == {"topology.kubernetes.io/zone": "a", "rack": "r1"}
    assert node["status"] == BASE[0]["status"]


def test_a_new_pod_with_a_floating_ip_gets_a_placeholder_and_keeps_no_secret(tmp_path):
    pod = manifest("Pod", "vm", metadata={"annotations": {"cni.projectcalico.org/floatingIPs": '["192.0.2.9"]'}},
                   spec={"nodeName": "node1", "containers": [{"env": [{"name": "WORD", "value": "hunter2"}]}]})
    proposal = proposed(tmp_path, [*CALICO, pool(V1)], pod)
    assert proposal.placeholders == {"10.244.255.254": "the address of the pod default/vm"}
    assert "hunter2" not in repr(proposal)


def test_the_configuration_of_kube_proxy_needs_a_restart(tmp_path):
    old, new = (manifest("ConfigMap", "kube-proxy", metadata={"namespace": "kube-system"},
                         data={"config.conf": f"mode: {mode}"}) for mode in ("iptables", "nftables"))
    proposal = proposed(tmp_path, [*BASE, old], new)
    assert named(proposal.after, "kube-proxy", "ConfigMap")["data"] == new["data"]
    assert ["restarts" in note for note in proposal.notes] == [True]


def test_an_endpoint_slice_gets_defaults_and_checks(tmp_path):
    own = manifest("EndpointSlice", "db-1", "discovery.k8s.io/v1", {"labels": {"kubernetes.io/service-name": "db"}},
                   addressType="IPv4", ports=[{"port": 5432}], endpoints=[{"addresses": ["192.0.2.5"]}])
    proposal = proposed(tmp_path, BASE, own)
    assert named(proposal.after, "db-1", "EndpointSlice")["ports"] == [{"name": "", "port": 5432, "protocol": "TCP"}]
    assert proposal.changes[0].services == ("default/db",)
    with pytest.raises(ClusterFileError, match=r"endpoints\[0\].addresses\[0\]: .* addressType IPv6"):
        proposed(tmp_path, BASE, {**own, "addressType": "IPv6"})
