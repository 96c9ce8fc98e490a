# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico's migration to the definitions of ``projectcalico.org/v3``, on the real API server. A test does its steps."""

from __future__ import annotations

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from live.api_server import etcd, kube_apiserver
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import enter_namespace, node
from support.harness.waiting import wait_until
from support.samples.builders import kubernetes_node
from support.samples.calico_groups import NEW, OLD, PLURALS, information, pool, pools_in

_TOP = Path(__file__).parents[2]
_KINDS = ["IPPool", "BGPConfiguration", "FelixConfiguration", "ClusterInformation"]
_RBAC = "rbac.authorization.k8s.io"
_DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_API_SERVICE = "/apis/apiregistration.k8s.io/v1/apiservices/v3.projectcalico.org"


@pytest.fixture
def cluster(tmp_path):
    with node("nft") as host, ExitStack() as stack:
        host.add_interface("eth0", ["192.0.2.11/24"])
        stack.enter_context(etcd(host, tmp_path))
        yield host, stack.enter_context(kube_apiserver(host, tmp_path))


def _succeeds(action, *arguments):
    try:
        action(*arguments)
    except AssertionError:
        return False
    return True


def _define(admin, api_version):
    group, version = api_version.split("/")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    admin.put(*({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                 "metadata": {"name": f"{PLURALS[kind]}.{group}"},
                 "spec": {"group": group, "scope": "Cluster", "names": {"kind": kind, "plural": PLURALS[kind]},
                          "versions": [{"name": version, "served": True, "storage": True, "schema": schema}]}}
                for kind in _KINDS))


def _wait_until_served(admin, api_version, is_served=True):
    wait_until(lambda: all(_succeeds(admin.request, "GET", f"/apis/{api_version}/{PLURALS[kind]}") == is_served
                           for kind in _KINDS), f"{api_version} has changed")


def _grant(admin, folder, has_old_role):
    """Create the documented roles. Write the token of ``follow``."""
    [role] = re.findall(r"```yaml\n([^`]*name: nodenet-reader\n.*?)```", (_TOP / "docs/security.md").read_text(), re.S)
    roles = (_TOP / "roles/follow/files/rbac.yml").read_text()
    admin.put(yaml.safe_load(role), {
        "apiVersion": f"{_RBAC}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": "reader"},
        "subjects": [{"kind": "User", "apiGroup": _RBAC, "name": "reader"}],
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "nodenet-reader"}},
        *yaml.safe_load(roles.replace(", clusterinformations", "") if has_old_role else roles)["items"])
    (folder / "follow-token").write_text(admin.request(
        "POST", "/api/v1/namespaces/kube-system/serviceaccounts/nodenet-follow/token", {"spec": {}})["status"]["token"])


@pytest.mark.parametrize("has_old_role", [False, True])
def test_the_controller_and_follow_read_what_calico_reads(cluster, tmp_path, has_old_role):
    host, admin = cluster

    def read():
        warnings = []
        with ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(host.name,)) as inside:
            items = inside.submit(read_api, _KINDS, 500, 10, warnings, kubeconfig=str(tmp_path / "kubeconfig"),
                                  impersonate_user="reader").result()[1]
        return pools_in(items), " ".join(warnings)

    def has_pool(network):
        return network in host.exec("ipset", "save")

    _grant(admin, tmp_path, has_old_role)
    admin.put(kubernetes_node("node1"))
    wait_until(lambda: read() == ([], ""), "the role is in effect")
    admin.put({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
               "metadata": {"name": "v3.projectcalico.org"},
               "spec": {"group": "projectcalico.org", "version": "v3", "groupPriorityMinimum": 100,
                        "versionPriority": 100, "insecureSkipTLSVerify": True,
                        "service": {"namespace": "default", "name": "absent"}}})
    wait_until(lambda: "delete the left-over APIService" in read()[1], "the APIService is a warning")

    # Calico works while its API server is down.
    _define(admin, OLD)
    _wait_until_served(admin, OLD)
    admin.put(information(OLD, True), pool(OLD, "first"))
    assert read() == ([(OLD, "first")], "")
    agent = Agent(host, tmp_path)
    (tmp_path / "pools.json").write_text(json.dumps({"kind": "List", "items": [pool(OLD, "first")]}))
    result = host.module(module=calico_masq, cluster=str(tmp_path / "pools.json"), remote_src=True, node_name="node1",
                         **agent.options)
    assert not result.get("failed"), result["msg"]
    write_options(agent, tmp_path, token_file=str(tmp_path / "follow-token"))
    with follower(agent) as program:
        program.wait_for_update()
        _define(admin, NEW)
        admin.request("DELETE", _API_SERVICE)
        _wait_until_served(admin, NEW)
        admin.put(information(NEW, False), information(OLD, False))
        assert read() == ([(OLD, "first")], "")
        admin.put(pool(NEW, "first"), information(NEW, True), pool(NEW, "added"))
        assert read() == ([(NEW, "added"), (NEW, "first")], "")
        if has_old_role:
            program.wait(lambda: has_pool("10.245.0.0/16"), 120)
            assert "Allow the verb list for the resource clusterinformations" in program.log

        # This deletes the old objects one by one, while the node may still watch them.
        for kind in _KINDS:
            admin.request("DELETE", f"{_DEFINITIONS}/{PLURALS[kind]}.crd.projectcalico.org")
        _wait_until_served(admin, OLD, False)
        assert read() == ([(NEW, "added"), (NEW, "first")], "")
        admin.put(pool(NEW, "last"))

        def is_current():
            assert has_pool("10.244.0.0/16"), program.log
            return has_pool("10.246.0.0/16")

        program.wait(is_current)
        assert has_old_role or "warning" not in program.log
