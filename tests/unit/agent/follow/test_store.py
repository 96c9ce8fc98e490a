# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects that the API server sends."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.store import Collection, Store
from support.samples.builders import endpoint_slice, kubernetes_node, service

TRIGGER = "endpoints.kubernetes.io/last-change-trigger-time"


def _reduced(one: Collection, *items: dict[str, Any]) -> list[dict[str, Any]]:
    return [one.reduce(item) for item in items]


@pytest.fixture
def store() -> Store:
    return Store(50, lambda _text: None)


def test_a_heartbeat_of_a_node_is_no_change(store: Store) -> None:
    nodes, node = store.add("Node", []), kubernetes_node("node2", ready="True")
    nodes.replace(_reduced(nodes, node))
    store.take()
    node["metadata"]["resourceVersion"] = "2"
    node["status"]["conditions"][0]["lastHeartbeatTime"] = "2026-12-17T10:00:09Z"
    nodes.update(nodes.reduce(node))
    assert store.queued is None


def test_changes_that_modules_do_not_read_are_ignored(store: Store) -> None:
    slices = store.add("EndpointSlice", [])
    one = endpoint_slice("10.0.0.1")
    one["metadata"]["annotations"] = {TRIGGER: "2026-12-17T10:00:00.5Z"}
    slices.replace([])
    slices.update(slices.reduce(one))
    objects, times = store.take()
    (item,) = objects["EndpointSlice"]["default"]
    assert item["metadata"]["name"] == "web-a"
    assert times == [("IPv4", 1797501600.5)]
    one["metadata"]["annotations"] = {TRIGGER: "2026-12-17T10:00:09Z"}
    slices.update(slices.reduce(one))
    slices.delete(slices.reduce(endpoint_slice(name="other")))
    assert store.queued is None
    # Unchanged objects stay identical, so that their rules are not computed again.
    assert store.take()[0]["EndpointSlice"]["default"][0] is item
    slices.replace(_reduced(slices, one))
    assert slices.items()[0] is item


def test_pods_without_floating_ips_are_not_kept(store: Store) -> None:
    pods = store.add("Pod", [])
    pod = {"kind": "Pod", "metadata": {"name": "a", "namespace": "b", "annotations": {
        "cni.projectcalico.org/floatingIPs": "[]"}}}
    pods.update(pods.reduce(pod))
    assert len(pods.items()) == 1
    pods.update(pods.reduce({"kind": "Pod", "metadata": {"name": "a", "namespace": "b"}}))
    assert store.take()[0] == {"Pod": {}}


@pytest.mark.parametrize(("kind", "missing", "accepted"), [
    ("Service", 5, True), ("Service", 6, False), ("Service", 10, False), ("EndpointSlice", 9, True),
    ("EndpointSlice", 10, False), ("Pod", 10, True)])
def test_a_list_that_lacks_too_much_is_refused(store: Store, kind: str, missing: int, accepted: bool) -> None:
    items = [{**service(name=f"s{number}"), "kind": kind} for number in range(10)]
    one = store.add(kind, items)
    if accepted:
        one.replace(items[missing:])
        assert len(one.items()) == 10 - missing
    else:
        with pytest.raises(ValueError, match=f"lacks {missing} of 10 known objects"):
            one.replace(items[missing:])
        assert not one.complete
        assert len(one.items()) == 10
