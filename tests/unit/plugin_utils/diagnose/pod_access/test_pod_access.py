# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The pods of ``nodenet_access``, for sizes and faults that ``tests/lab/test_pod_access.py`` cannot have."""

from __future__ import annotations

import json
from collections import Counter
from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.module_utils import runtime_files
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_error import ApiError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.time_limit import TimeLimit
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access import pods as pods_module
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.model import (
    Output,
    PodError,
    Refusal,
    Settings,
    Target,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.pods import Pods
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.variables import (
    api_of,
    of_other_hosts,
    settings_of,
    target_of,
)


def in_state(**state):
    return {"containerStatuses": [{"name": "nodenet", "state": state}]}


class Api:
    """A transport to a cluster whose pods run at once, unless ``statuses`` has their node."""

    server = "https://api.example"

    def __init__(self, nodes=2, not_ready=()):
        self.nodes = [{"metadata": {"name": f"n{number}"}, "status": {
            "addresses": [{"address": f"address-{number}"}, {"address": "shared"}],
            "conditions": [{"type": "Ready", "status": str(f"n{number}" not in not_ready), "message": "no CNI"}]}}
            for number in range(nodes)]
        self.pods, self.statuses, self.requests = [], {}, []
        self.limit = TimeLimit({"timeout": 60}, is_for_process=True)
        self.refusal = lambda _method, _resource, _body: None

    def get(self, path, _query, _timeout):
        self.requests.append(("list", path.rpartition("/")[2]))
        pods = [{**pod, "status": self.statuses.get(pod["spec"]["nodeName"], in_state(running={}))}
                for pod in self.pods]
        kind, items = ("NodeList", self.nodes) if path.endswith("/nodes") else ("PodList", pods)
        yield json.dumps({"kind": kind, "items": items}).encode()

    def send(self, method, path, body, query=None):
        resource = "jobs" if "/jobs" in path else path.rpartition("/")[2]
        self.requests.append((method, resource))
        if error := self.refusal(method, resource, body):
            raise error
        if (method, resource) == ("post", "pods") and not query:
            self.pods.append(body)
        return {"metadata": {"uid": "of-the-job"}, "status": {"allowed": True}}


@pytest.fixture(autouse=True)
def without_waiting(monkeypatch):
    for name in ("_PAUSE", "_PAUSE_PER_POD", "_PATIENCE", "_PATIENCE_IF_NOT_READY"):
        monkeypatch.setattr(pods_module, name, 0)
    monkeypatch.setattr(pods_module, "run_command", lambda _transport, path, *_others: Output(0, path.encode(), b""))


def target(name, address=""):
    return Target((name,), address, "python:3")


def started(api):
    pods = Pods(lambda: api, Settings("audit", 60))
    pods.start([target(node["metadata"]["name"]) for node in api.nodes])
    return pods


def test_a_node_costs_one_request_and_all_are_deleted_with_one():
    api = Api(1000)
    assert started(api).delete() == []
    assert Counter(api.requests) == {
        ("post", "pods"): 1000, ("list", "nodes"): 1, ("list", "pods"): 1, ("post", "selfsubjectaccessreviews"): 5,
        ("post", "jobs"): 1, ("delete", "pods"): 1, ("delete", "jobs"): 1}


def test_a_pod_has_no_token_and_nothing_that_evicts_others():
    api = Api(1)
    started(api)
    spec = api.pods[0]["spec"]
    assert spec["automountServiceAccountToken"] is False and spec["tolerations"] == [{"operator": "Exists"}]
    assert not {"priorityClassName", "volumes", "resources"} & {*spec, *spec["containers"][0]}


@pytest.mark.parametrize(("status", "not_ready", "message"), [
    ({"phase": "Failed", "reason": "OutOfpods", "message": "full"}, (), r"kubelet has refused .*OutOfpods: full"),
    (in_state(terminated={"reason": "StartError"}), (), r"nodenet_pod_image has python3 \(StartError\)"),
    (in_state(waiting={"reason": "ImagePullBackOff"}), (), "cannot pull the image python:3"),
    (in_state(waiting={"reason": "ContainerCreating"}), (), "has not started within"),
    ({"phase": "Pending"}, ("n0", "n1"), r"NotReady, and the pod has not started \(no CNI\)")])
def test_a_pod_that_does_not_start_fails_only_its_node(status, not_ready, message):
    api = Api(not_ready=not_ready)
    api.statuses["n0"] = status
    pods = started(api)
    assert pods.run(target("n1"), "true", b"").stdout.endswith(b"-1")
    with pytest.raises(PodError, match=message):
        pods.run(target("n0"), "true", b"")


def test_a_quota_that_suffices_for_some_nodes_is_not_taken_for_pod_security():
    api = Api()
    api.refusal = lambda _method, resource, body: (
        resource == "pods" and body["spec"].get("nodeName") != "n0" and ApiError(403, "403 no"))
    pods = started(api)
    assert pods.run(target("n0"), "true", b"").exit_code == 0
    with pytest.raises(PodError, match=r"^a quota, .*403 no"):
        pods.run(target("n1"), "true", b"")


@pytest.mark.parametrize(("status", "message"), [
    (400, "a quota, an admission webhook"), (403, "Pod Security"), (404, "audit does not exist"),
    (503, "could not be created")])
def test_a_refusal_of_all_pods_ends_the_run(status, message):
    api = Api()
    api.refusal = lambda _method, resource, body: (
        resource == "pods" and body["spec"].get("hostPID") and ApiError(status, "no"))
    with pytest.raises(Refusal, match=message):
        started(api)


def test_a_missing_job_and_a_failed_deletion_are_warnings():
    api = Api()
    api.refusal = lambda method, resource, _body: (resource == "jobs" or method == "delete") and ApiError(403, "no")
    pods = started(api)
    without_job, not_deleted = pods.delete()
    assert "Job could not be created" in without_job and not api.pods[0]["metadata"]["ownerReferences"]
    assert not_deleted.endswith(f"kubectl delete pods --namespace=audit --selector={pods.manifests.selector}")


def test_hosts_of_one_node_share_its_pod_and_none_is_made_after_the_end():
    api = Api()
    pods = Pods(lambda: api, Settings("audit", 60))
    assert pods.run(target("other", "address-1"), "true", b"") == pods.run(target("n1"), "true", b"")
    with pytest.raises(PodError, match="has no Node other"):
        pods.run(target("other", "shared"), "true", b"")
    pods.delete()
    with pytest.raises(PodError, match="has ended"):
        pods.run(target("n0"), "true", b"")
    assert [pod["spec"]["nodeName"] for pod in api.pods] == ["n1"]


def test_a_pod_reads_the_runtime_files_of_its_node(tmp_path, monkeypatch):
    monkeypatch.setattr(runtime_files, "_FOLDER", str(tmp_path / "node"))
    runtime_files.write_runtime_file("explicit", {"options": ["mode"]})
    monkeypatch.setattr(runtime_files, "_FOLDER", str(tmp_path / "pod"))
    monkeypatch.setattr(runtime_files, "node_path", lambda path: path.replace(f"{tmp_path}/pod", f"{tmp_path}/node"))
    assert runtime_files.read_runtime_file("explicit") == {"options": ["mode"]}


def variables(**values):
    return SimpleNamespace(get=values.get, raw={"ansible_play_hosts_all": ["a", "b"], **values})


@pytest.mark.parametrize(("name", "value"), [
    ("nodenet_access", "pods"), ("nodenet_access", True), ("nodenet_access", ""), ("nodenet_pod_image", ""),
    ("nodenet_pod_image", ["python"]), ("nodenet_pod_namespace", "a/b"), ("nodenet_pod_namespace", ""),
    ("nodenet_pod_deadline", 0), ("nodenet_pod_deadline", "10m"), ("nodenet_pod_deadline", 10**6)])
def test_a_wrong_value_is_an_error(name, value):
    given = variables(inventory_hostname="a", **{name: value})
    with pytest.raises(AnsibleActionFail) as error:
        wants_pod(given.get)
        target_of(given.get)
        settings_of(given)
    assert f"{name}: {value!r} is " in str(error.value)


def test_pods_need_an_api_even_if_the_objects_are_in_a_file():
    file = {"file": ["cluster.yml"]}
    assert api_of(variables(fleet_source=file, nodenet_inventory_cluster={"api": {"context": "a"}}))["context"] == "a"
    with pytest.raises(AnsibleActionFail, match="Set nodenet_cluster_api"):
        api_of(variables(fleet_source=file))


def test_a_variable_of_the_first_host_is_not_that_of_others():
    def access_of_second(first):
        given = variables(inventory_hostname="a", hostvars={"a": first, "b": {}}, nodenet_access="pod")
        return of_other_hosts(given)("b")("nodenet_access")

    assert access_of_second({"nodenet_access": "pod"}) is None
    assert access_of_second({}) == "pod", "the play has set it"
