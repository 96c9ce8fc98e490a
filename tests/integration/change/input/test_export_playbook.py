# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook ``export``, with a simulated API server and with files."""

from __future__ import annotations

import json
import os

import pytest
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.source import read_server
from ansible_collections.metal.nodenet.plugins.plugin_utils.export.target import ExportTarget, export_text
from support.drivers.proposals import manifest
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, tls_api_server
from support.samples.builders import endpoint_slice, kubernetes_node, service

SECRET = "marked-secret"
POD = manifest("Pod", "web", metadata={"namespace": "default"},
               spec={"containers": [{"name": "main", "env": [{"name": "WORD", "value": SECRET}]}]})
INGRESSES, POLICIES = "/apis/networking.k8s.io/v1/ingresses", "/apis/networking.k8s.io/v1/networkpolicies"


@pytest.fixture(name="api")
def _api(tmp_path):
    config = manifest("ConfigMap", "kube-proxy", metadata={"namespace": "kube-system"},
                      data={"config.conf": "mode: nftables", "kubeconfig.conf": SECRET})
    with tls_api_server({
            "/api/v1/nodes": ("v1", "Node", [kubernetes_node("node1")]), "/api/v1/pods": ("v1", "Pod", [POD]),
            "/api/v1/services": ("v1", "Service", [service()]),
            "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap", [config]),
            "/apis/discovery.k8s.io/v1/endpointslices": ("discovery.k8s.io/v1", "EndpointSlice",
                                                         [endpoint_slice("10.244.1.5")]),
            INGRESSES: ("networking.k8s.io/v1", "Ingress", [{"metadata": {"name": "web"}}]),
            POLICIES: ("networking.k8s.io/v1", "NetworkPolicy", [])}) as api:
        (tmp_path / "kubeconfig").write_text(yaml.safe_dump({
            "current-context": "test", "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": api.cluster}],
            "users": [{"name": "test", "user": {"token": TOKEN}}]}))
        yield api


def export(folder, *options, inventory="localhost,", kubeconfig="kubeconfig"):
    run = drive(folder, "metal.nodenet.export", *options, inventory=inventory,
                environment={"HOME": str(folder), "KUBECONFIG": str(folder / kubeconfig)})
    assert SECRET not in run.text
    return run


@pytest.mark.slow
def test_the_file_follows_the_cluster(api, tmp_path):
    path = tmp_path / "cluster.json"
    assert export(tmp_path, "--check").ok().changed() and not path.exists()
    assert export(tmp_path).ok().changed()
    first = path.read_text()
    assert SECRET not in first and "mode: nftables" in first and '"Ingress"' in first
    api.put(service(annotations={"token": SECRET}), kubernetes_node("node1"))
    assert not export(tmp_path).ok().changed() and path.read_text() == first
    api.put(endpoint_slice("10.244.1.6"))
    api.errors["/api/v1/pods"] = 500
    export(tmp_path).failed("500")
    assert path.read_text() == first
    api.errors.clear()
    # The inventory of the other playbooks names the target.
    (tmp_path / "inventory.yml").write_text("all: {hosts: {node1: }, vars: {nodenet_cluster_file: cluster.json}}")
    assert '+ "10.244.1.6"' in export(tmp_path, "--diff", inventory="inventory.yml").ok().flat
    assert "10.244.1.6" in path.read_text()


@pytest.mark.slow
def test_the_connection_of_the_inventory_counts(api, tmp_path):
    (tmp_path / "other").write_text("{}")
    (tmp_path / "cluster.nodenet.yml").write_text("{plugin: metal.nodenet.cluster, kubeconfig: kubeconfig}")
    assert api.host in export(tmp_path, inventory="cluster.nodenet.yml", kubeconfig="other").ok().flat
    export(tmp_path, "-e", '{"nodenet_cluster_api": {"contxt": "test"}}').failed("nodenet_cluster_api", "contxt")


@pytest.mark.slow
def test_a_file_is_reduced_in_place_and_stays_encrypted(tmp_path):
    path, raw = tmp_path / "cluster.json", json.dumps({"kind": "List", "items": [POD, service()]})
    in_place = ("-e", "nodenet_cluster_file=cluster.json", "-e", "nodenet_export_file=cluster.json", "--diff")
    path.write_text(raw)
    path.chmod(0o640)
    assert export(tmp_path, *in_place).ok().changed()
    reduced = path.read_text()
    assert SECRET not in reduced and os.stat(path).st_mode & 0o777 == 0o640

    vault = VaultLib([("production", VaultSecret(b"word"))])
    encrypted = vault.encrypt(raw, vault_id="production")
    path.write_bytes(encrypted)
    export(tmp_path, *in_place).failed("no vault password")
    assert path.read_bytes() == encrypted
    (tmp_path / "password").write_text("word")
    run = export(tmp_path, *in_place, "--vault-password-file=password").ok()
    assert run.changed() and "10.96.0.10" not in run.text
    assert path.read_text().startswith("$ANSIBLE_VAULT;1.2;AES256;production")
    assert vault.decrypt(path.read_bytes()).decode() == reduced
    assert not export(tmp_path, *in_place, "--vault-password-file=password").ok().changed()


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("resource", ["/api/v1/pods", INGRESSES, POLICIES])
def test_a_lost_permission_replaces_no_export(api, tmp_path, resource):
    path, options = str(tmp_path / "cluster.json"), {"kubeconfig": str(tmp_path / "kubeconfig")}
    ExportTarget(path).write(export_text(read_server(options)))
    assert ClusterWorkloads(load_cluster([path])).all.kinds == ["NetworkPolicy", "Pod"]
    api.errors[resource] = 403
    with pytest.raises(ClusterFileError, match="has kinds that were not read"):
        ExportTarget(path).check_complete(read_server(options))
    # The cluster no longer has the kind.
    api.errors = {INGRESSES: 404}
    ExportTarget(path).check_complete(read_server(options))
