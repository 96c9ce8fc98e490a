# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds small clusters, and proposes manifests on them."""

from __future__ import annotations

import copy

import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.proposal.proposal import propose, read_manifests


def manifest(kind, name, version="v1", metadata=None, **fields):
    """Return an object."""
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def shop(name="shop", metadata=None, **spec):
    """Return the manifest of a Service. A field with the value ``...`` is left out."""
    spec = {"selector": {"app": "shop"}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}], **spec}
    return manifest("Service", name, metadata=metadata,
                    spec={field: value for field, value in spec.items() if value is not ...})


def running_pod(name, app, address, node="node1", ready=True, port=8080, **metadata):
    """Return a Pod with the named port ``http``."""
    return manifest("Pod", name, metadata={"namespace": "default", "labels": {"app": app}, **metadata},
                    spec={"nodeName": node, "containers": [{"ports": [{"name": "http", "containerPort": port}]}]},
                    status={"phase": "Running", "podIPs": [{"ip": address}],
                            "conditions": [{"type": "Ready", "status": str(ready)}]})


def worker(name, zone):
    """Return a ready Node."""
    return manifest("Node", name, metadata={"labels": {"topology.kubernetes.io/zone": zone}},
                    status={"allocatable": {"cpu": "2"}, "conditions": [{"type": "Ready", "status": "True"}]})


BASE = [worker("node1", "a"), worker("node2", "b"),
        manifest("ServiceCIDR", "kubernetes", "networking.k8s.io/v1", spec={"cidrs": ["10.96.0.0/16"]}),
        running_pod("shop-1", "shop", "10.244.1.10"), running_pod("shop-2", "shop", "10.244.2.10", "node2"),
        running_pod("next-1", "next", "10.244.1.11", port=9090)]


def proposed(folder, items, *applied, deleted=()):
    """Return the proposal for manifests, and check that it has not modified the cluster's objects."""
    paths = []
    for name, documents in (("applied.yml", applied), ("deleted.yml", deleted)):
        (folder / name).write_text(yaml.dump_all(documents, Dumper=yaml.CSafeDumper))
        paths.append([str(folder / name)] if documents else [])
    original = copy.deepcopy(items)
    proposal = propose(items, read_manifests(*paths))
    assert items == original
    return proposal


def compared(folder, items, base, head, **options):
    """Return the proposal for the change from one list of manifests to another."""
    for name, documents in (("base.yml", base), ("head.yml", head)):
        (folder / name).write_text(yaml.dump_all(documents, Dumper=yaml.CSafeDumper))
    return propose(items, read_manifests([str(folder / "head.yml")], [], base=[str(folder / "base.yml")], **options))


def named(items, name="shop", kind="Service"):
    """Return the one object with this kind and name."""
    (item,) = [item for item in items if (item["kind"], item["metadata"]["name"]) == (kind, name)]
    return item


def targets(items):
    """Return the address and port of all ready endpoints."""
    return sorted(f"{endpoint['addresses'][0]}:{port['port']}" for item in items if item["kind"] == "EndpointSlice"
                  for endpoint in item["endpoints"] if endpoint["conditions"].get("ready", True)
                  for port in item["ports"])
