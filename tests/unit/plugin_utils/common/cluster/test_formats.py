# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All formats of a cluster file give the nodes the same objects, and a damaged file gives them none."""

from __future__ import annotations

import gzip
import json
import re
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from support.samples.builders import service
from support.samples.exports import CLUSTER, OBJECTS


def as_json(objects: dict[str, Any]) -> bytes:
    return json.dumps(objects).encode()


def as_documents(objects: dict[str, Any]) -> bytes:
    return yaml.safe_dump_all(objects["items"], explicit_start=True).encode()


def as_yaml(objects: dict[str, Any]) -> bytes:
    return yaml.safe_dump(objects).encode()


def as_typed_lists(objects: dict[str, Any]) -> bytes:
    """Return one List for each kind, with items that have no kind, like the output of kubectl for one resource."""
    lists = [{"kind": item["kind"] + "List", "items": [{key: value for key, value in item.items() if key != "kind"}]}
             for item in objects["items"]]
    return yaml.safe_dump_all(lists).encode()


def as_json_lines(objects: dict[str, Any]) -> bytes:
    """Return one line for each object, like ``jq -c .items[]``."""
    return b"\n".join(as_json(item) for item in objects["items"])


def as_watch(objects: dict[str, Any]) -> bytes:
    """Return the events of a watch during which another Service was created and deleted."""
    other = service("other", clusterIP="10.96.0.99")
    events = [("ADDED", other), *(("ADDED", item) for item in objects["items"]), ("DELETED", other)]
    return b"\n".join(as_json({"type": event, "object": item}) for event, item in events)


@pytest.mark.parametrize("pack", [bytes, gzip.compress], ids=["plain", "gzip"])
@pytest.mark.parametrize("form", [as_json, as_yaml, as_documents, as_typed_lists, as_json_lines, as_watch])
def test_all_formats_have_the_same_objects(tmp_path, form, pack):
    (tmp_path / "cluster").write_bytes(pack(form(CLUSTER)))
    reduced = reduce_objects(load_cluster([str(tmp_path / "cluster")]))
    assert len(reduced) == len(OBJECTS)
    assert reduced == reduce_objects(json.loads(json.dumps(OBJECTS)))


BROKEN = {
    "empty": (b"", "is empty"),
    "truncated JSON": (as_json(CLUSTER)[:-40], "is not valid JSON"),
    "truncated gzip": (gzip.compress(as_json(CLUSTER))[:-30], "cannot be read"),
    "truncated YAML": (b"kind: List\nitems: [{kind: Service, metadata: {name: a", "is not valid YAML"),
    "duplicate key in YAML": (b"kind: List\nitems: []\nitems: []\n", "'items' appears twice"),
    "duplicate key in JSON": (b'{"kind": "List", "items": [], "items": []}', "'items' appears twice"),
    "not a List": (b'{"hello": "world"}', "is not a List of Kubernetes objects"),
    "no items": (b'{"kind": "List"}', "has no list of items"),
}


@pytest.mark.parametrize("kind", BROKEN)
def test_a_damaged_file_is_refused(tmp_path, kind):
    content, expected = BROKEN[kind]
    (tmp_path / "cluster").write_bytes(content)
    with pytest.raises(ClusterFileError, match=re.escape(expected)):
        load_cluster([str(tmp_path / "cluster")])
