# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Formats of cluster files: JSON lines, the output of a watch, and output that has no objects."""

from __future__ import annotations

import json
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError, parse_items
from support.samples.builders import service


def versioned(name: str, version: int, **spec: Any) -> dict[str, Any]:
    """Return a Service as the API server returns it."""
    item = service(name, **spec)
    item["metadata"]["resourceVersion"] = str(version)
    return item


def event(what: str, item: dict[str, Any]) -> dict[str, Any]:
    return {"type": what, "object": item}


def read(*documents: Any, separator: str = "\n", indent: int | None = None) -> list[Any]:
    return parse_items("c.json", separator.join(json.dumps(one, indent=indent) for one in documents).encode())


@pytest.mark.parametrize(("separator", "indent"), [("\n", None), ("\n", 4), ("", None), ("\r\n\r\n", None)])
def test_documents_follow_each_other(separator: str, indent: int | None) -> None:
    listed = {"kind": "List", "items": [service("c")]}
    found = read(service("a"), service("b"), listed, separator=separator, indent=indent)
    assert sorted(item["metadata"]["name"] for item in found) == ["a", "b", "c"]


def test_the_last_state_of_a_watched_object_counts() -> None:
    last = versioned("a", 3, clusterIP="10.96.0.3")
    other = versioned("b", 1)
    assert read(versioned("a", 1), other, versioned("a", 2), last) == [last, other]
    assert read({"kind": "List", "items": [versioned("a", 1), other]}, last) == [other, last]
    assert read(versioned("a", 1), {"kind": "List", "items": [last]}) == [last]


def test_a_deleted_object_is_not_there() -> None:
    events = [event("ADDED", versioned("a", 1)), event("ADDED", versioned("b", 2)), event("DELETED", versioned("a", 3)),
              event("BOOKMARK", {"kind": "Service", "metadata": {"resourceVersion": "4"}})]
    assert read(*events) == [versioned("b", 2)]
    assert read(*events, event("ADDED", versioned("a", 5))) == [versioned("a", 5), versioned("b", 2)]
    assert read({"kind": "ServiceList", "items": [versioned("a", 1)]}, events[2]) == []


def test_a_hand_written_object_that_is_there_twice_is_not_a_watched_one() -> None:
    twice = [service("a"), service("a", clusterIP="10.96.0.3")]
    assert read(*twice) == twice


def test_a_watch_that_ended_with_an_error_is_refused() -> None:
    status = {"kind": "Status", "message": "too old resource version", "code": 410}
    with pytest.raises(ClusterFileError, match="the watch ended with an error: too old resource version. Start it"):
        read(event("ADDED", versioned("a", 1)), event("ERROR", status))


@pytest.mark.parametrize("text", [
    "NAME                 TYPE           CLUSTER-IP   PORT(S)\nkubernetes   ClusterIP   10.96.0.1    443/TCP\n",
    "NAMESPACE     NAME       TYPE\ndefault       kubernetes ClusterIP\n",
    "NAME             STATUS   ROLES\nnode/worker-1    Ready    <none>\n\nNAMESPACE  NAME  TYPE\n",
])
def test_a_table_is_recognised(text: str) -> None:
    with pytest.raises(ClusterFileError, match="c.yml is a table, as kubectl get prints it by default. Add -o yaml"):
        parse_items("c.yml", text.encode())


@pytest.mark.parametrize("data", [b"", b" \n\t\n"])
def test_an_empty_file_is_refused(data: bytes) -> None:
    with pytest.raises(ClusterFileError, match="is empty. The command that wrote it has probably failed"):
        parse_items("c.json", data)


@pytest.mark.parametrize("text", ['{"kind": "Service"} {', '{"kind": "Service"}, {}', '{"kind": "Service"} x'])
def test_an_incomplete_last_document_is_refused(text: str) -> None:
    with pytest.raises(ClusterFileError, match="is not valid JSON"):
        parse_items("c.json", text.encode())
