# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and follows a cluster of the real API server, with the documented permissions and no others."""

from __future__ import annotations

import base64
import json
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from cryptography.hazmat.primitives.asymmetric.ec import ECDSA, EllipticCurvePrivateKey
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, follower, write_options
from support.harness.node import Node, node
from support.harness.playbooks import PlaybookRun
from support.samples.builders import endpoint_slice, kubernetes_node, service

_TOP = Path(__file__).parents[2]
#: More than one page of a list.
_MANY = 510
_CALICO: dict[str, dict[str, Any]] = {
    "IPPool": {"cidr": "10.244.0.0/16", "natOutgoing": True},
    "BGPConfiguration": {"serviceClusterIPs": [{"cidr": "10.96.0.0/12"}]},
    "FelixConfiguration": {"natPortRange": "32768:65535"},
    "ClusterInformation": {"calicoVersion": "v3.32.1"},
}
_REFUSED = "Check the credentials in kubeconfig"


class Cluster:
    """The API server, its node and its files."""

    def __init__(self, one: Node, folder: Path, admin: ClusterAdmin) -> None:
        self.node, self.folder, self.admin = one, folder, admin

    def kubeconfig(self, name: str, user: dict[str, str]) -> str:
        """Write a kubeconfig with these credentials, and return its path."""
        config = json.loads((self.folder / "kubeconfig").read_text())
        config["users"][0]["user"] = user
        (self.folder / name).write_text(json.dumps(config))
        return str(self.folder / name)

    def account(self, name: str, rules: list[dict[str, Any]]) -> str:
        """Create a service account with these permissions, and return its token."""
        subject = {"kind": "ServiceAccount", "name": name, "namespace": "default"}
        self.admin.put({"apiVersion": "v1", "kind": "ServiceAccount",
                        "metadata": {"name": name, "namespace": "default"}})
        self.grant(name, rules, subject)
        return self.token(subject)

    def grant(self, name: str, rules: list[dict[str, Any]], subject: dict[str, str]) -> None:
        """Grant permissions in the whole cluster."""
        group = "rbac.authorization.k8s.io"
        self.admin.put(
            {"apiVersion": f"{group}/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules},
            {"apiVersion": f"{group}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": name},
             "subjects": [subject], "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": name}})

    def token(self, account: dict[str, str]) -> str:
        """Return a new token of a service account."""
        path = f"/api/v1/namespaces/{account['namespace']}/serviceaccounts/{account['name']}/token"
        return str(self.admin.request("POST", path, {"spec": {}})["status"]["token"])

    def expired(self, token: str) -> str:
        """Return a token that the server has signed, but whose time is over."""
        header, claims, _signature = token.split(".")
        values = json.loads(base64.urlsafe_b64decode(claims + "=="))
        values.update({name: values[name] - 100_000 for name in ("iat", "nbf", "exp")})
        text = f"{header}.{_encode(json.dumps(values).encode())}"
        key = load_pem_private_key((self.folder / "server.key").read_bytes(), None)
        assert isinstance(key, EllipticCurvePrivateKey)
        numbers = decode_dss_signature(key.sign(text.encode(), ECDSA(SHA256())))
        return f"{text}.{_encode(b''.join(number.to_bytes(32, 'big') for number in numbers))}"

    def run(self, *command: str) -> PlaybookRun:
        """Run a program of Ansible in the network namespace of the API server."""
        done = subprocess.run(["ip", "netns", "exec", self.node.name, *command], cwd=self.folder, text=True,
                              capture_output=True, check=False)
        return PlaybookRun(done.returncode, done.stdout, done.stderr)

    def snapshots(self, *kubeconfigs: str) -> tuple[list[dict[str, Any]], str]:
        """Create a snapshot with each kubeconfig. Return the results of the module, and the output."""
        tasks = [
            {"metal.nodenet.cluster_snapshot": {"api": {"kubeconfig": "{{ item }}"}, "dest": "{{ item }}.snapshots"},
             "loop": list(kubeconfigs), "ignore_errors": True, "register": "done"},
            {"ansible.builtin.copy": {"content": "{{ done.results | to_json }}", "dest": f"{self.folder}/results"}}]
        (self.folder / "playbook.yml").write_text(yaml.safe_dump(
            [{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
        run = self.run("ansible-playbook", "playbook.yml").ok()
        results: list[dict[str, Any]] = json.loads((self.folder / "results").read_text())
        return results, run.flat


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def _documented_rules() -> list[dict[str, Any]]:
    """Return the rules of the ClusterRole in the documentation, without those for optional kinds."""
    page = (_TOP / "docs/security.md").read_text(encoding="utf-8")
    found = re.search(r"```yaml\n([^`]*name: nodenet-reader\n.*?)```", page, re.DOTALL)
    assert found
    rules: list[dict[str, Any]] = yaml.safe_load(found[1])["rules"]
    return [rule for rule in rules if not {"pods", "networkpolicies", "workloadendpoints"} & {*rule["resources"]}]


def _repeat(action: Callable[[], None]) -> None:
    """Repeat an action until it succeeds. The server needs a moment to serve new kinds."""
    end = time.monotonic() + 30
    while True:
        try:
            action()
            return
        except AssertionError:
            if time.monotonic() > end:
                raise
            time.sleep(0.2)


def _create_calico_objects(admin: ClusterAdmin) -> None:
    """Create Calico's kinds without their schemas, and one object of each."""
    group = "crd.projectcalico.org"
    for kind, spec in _CALICO.items():
        plural = f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        admin.put({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                   "metadata": {"name": f"{plural}.{group}"},
                   "spec": {"group": group, "scope": "Cluster", "names": {"kind": kind, "plural": plural},
                            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
        item = {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "default"}, "spec": spec}
        _repeat(lambda item=item: admin.put(item))  # type: ignore[misc]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A cluster with Calico and more than one page of Nodes and Services."""
    folder = tmp_path_factory.mktemp("cluster")
    with node("nft") as one:
        one.add_interface("eth0", ["192.0.2.11/24"])
        with etcd(one, folder), kube_apiserver(one, folder) as admin:
            _create_calico_objects(admin)
            for number in range(_MANY):
                admin.put(kubernetes_node(f"node-{number}"),
                          service(name=f"s{number}", clusterIP=f"10.97.{number // 250}.{number % 250 + 1}"))
            admin.put(*(endpoint_slice("10.244.1.5", name=f"s{number}-a", service_name=f"s{number}")
                        for number in range(5)))
            yield Cluster(one, folder, admin)


def test_snapshots_need_only_the_documented_permissions(cluster: Cluster) -> None:
    rules = _documented_rules()
    cluster.grant("client", rules, {"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": "client"})
    results, output = cluster.snapshots(
        cluster.kubeconfig("token", {"token": cluster.account("reader", rules)}),
        cluster.kubeconfig("certificate", {"client-certificate": "client.crt", "client-key": "client.key"}))
    for result in results:
        assert not result.get("failed"), result["msg"]
        # The server itself creates the Service kubernetes.
        assert result["services"] == _MANY + 1
        assert result["counts"] == {"Node": _MANY, "Service": _MANY + 1, "EndpointSlice": 5, "ServiceCIDR": 1,
                                    **dict.fromkeys(_CALICO, 1)}
        assert result["calico"]
    assert "forbidden" not in output


def test_each_documented_permission_is_needed(cluster: Cluster) -> None:
    rules = _documented_rules()
    resources = [resource for rule in rules for resource in rule["resources"]]
    accounts = {resource: cluster.account(f"without-{resource}", [
        {**rule, "resources": [one for one in rule["resources"] if one != resource]} for rule in rules
        if rule["resources"] != [resource]]) for resource in resources}
    results, output = cluster.snapshots(*(cluster.kubeconfig(name, {"token": token})
                                          for name, token in accounts.items()))
    for resource in resources:
        assert f"Allow the verb list for the resource {resource}" in output
    failed = {resource for resource, result in zip(resources, results) if result.get("failed")}
    assert failed == {"nodes", "services", "endpointslices", "ippools", "bgpconfigurations", "felixconfigurations"}


def test_expired_and_missing_credentials_are_reported(cluster: Cluster) -> None:
    subprocess.run(["openssl", "x509", "-req", "-in", "client.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-days", "0",
                    "-out", "expired.crt"], cwd=cluster.folder, check=True, capture_output=True)
    time.sleep(1.1)
    token = cluster.expired(cluster.account("expired", _documented_rules()))
    results, output = cluster.snapshots(
        cluster.kubeconfig("old-token", {"token": token}),
        cluster.kubeconfig("old-certificate", {"client-certificate": "expired.crt", "client-key": "client.key"}),
        cluster.kubeconfig("anonymous", {}))
    for result in results:
        assert result["failed"]
        assert _REFUSED in result["msg"]
    assert token not in output


def test_the_inventory_needs_only_the_right_to_list_nodes(cluster: Cluster) -> None:
    token = cluster.account("inventory", [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["list"]}])
    source = cluster.folder / "test.nodenet.yml"
    source.write_text(yaml.safe_dump({"plugin": "metal.nodenet.cluster",
                                      "kubeconfig": cluster.kubeconfig("inventory", {"token": token})}))
    run = cluster.run("ansible-inventory", "-i", str(source), "--list").ok()
    assert len(json.loads(run.stdout)["nodes"]["hosts"]) == _MANY


def test_a_node_follows_the_cluster_with_the_documented_permissions(cluster: Cluster, tmp_path: Path) -> None:
    admin = cluster.admin
    admin.put(*yaml.safe_load((_TOP / "roles/follow/files/rbac.yml").read_text())["items"])
    token = cluster.token({"name": "nodenet-follow", "namespace": "kube-system"})
    agent = Agent(cluster.node, tmp_path)
    apply_cluster(agent, list(admin.objects.values()))
    write_options(agent, cluster.folder, token_file=str(tmp_path / "token"))
    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "default"},
            "spec": _CALICO["IPPool"]}
    (tmp_path / "pools.json").write_text(json.dumps({"kind": "List", "items": [pool]}))
    result = cluster.node.module(module=calico_masq, cluster=str(tmp_path / "pools.json"), remote_src=True,
                                 node_name="node-1", **agent.options)
    assert not result.get("failed"), result["msg"]
    (tmp_path / "token").write_text(cluster.expired(token))
    with follower(agent) as program:
        program.wait_for_log("401 Unauthorized")
        (tmp_path / "token").write_text(token)
        admin.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_until_current(admin)
        admin.put({**pool, "spec": {**pool["spec"], "cidr": "10.245.0.0/16"}})
        program.wait(lambda: "10.245.0.0/16" in cluster.node.exec("ipset", "save"))
        assert "403" not in program.log
