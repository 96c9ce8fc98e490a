# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells an export, which the cluster can give again, from a file whose content would be lost if it were replaced."""

from __future__ import annotations

import re
from typing import Any

from ...module_utils.cluster.file import ClusterFileError, decompress, list_items, read_file
from ...module_utils.cluster.heartbeats import HEARTBEATS
from ...module_utils.cluster.kept_fields import KEPT_FIELDS, MARKER_KIND
from ...module_utils.cluster.lenient import mappings_among, value_at
from ...module_utils.stored.formats import CLUSTER_EXPORT
from ..common.cluster.file import parse_documents

#: How the playbook and kubectl begin a List, in JSON and in YAML. A file that was cut off still has this.
_BEGINNING = re.compile(rf"""\s*\{{?\s*"?apiVersion"?:\s*"?v1"?,?\s*"?({HEARTBEATS}|items)"?:""".encode())
#: How the playbook ends its file. A conflict of git in the first lines leaves this.
_END = re.compile(rf'"{CLUSTER_EXPORT.key}":\s*\d+\s*\}}\s*(>{{7}}.*\s*)?\Z'.encode())


def is_export(path: str) -> bool:
    """Return whether a file is empty, or is an export of the playbook or of kubectl, also a damaged one.

    Manifests and a kubeconfig are Kubernetes objects, too. But they are no Lists, and have no versions of a server.
    Raises ``ClusterFileError`` if the file cannot be read.
    """
    data = read_file(path)
    if not data.strip() or _END.search(data[-200:]):
        return True
    try:
        documents = parse_documents(path, decompress(path, data, []))
        items = mappings_among(list_items(path, documents))
    except ClusterFileError:
        return _BEGINNING.match(data) is not None
    if not items:
        return bool(documents) and all(map(_is_list, documents))
    is_of_cluster = any(str(item.get("kind")) in (*KEPT_FIELDS, MARKER_KIND) for item in items)
    return is_of_cluster and (all(map(_is_list, documents)) or all(map(_is_from_server, items)))


def _is_list(document: Any) -> bool:
    return str(value_at(document, "kind")).endswith("List")


def _is_from_server(item: dict[str, Any]) -> bool:
    return item.get("kind") == MARKER_KIND or bool(value_at(item, "metadata", "resourceVersion"))
