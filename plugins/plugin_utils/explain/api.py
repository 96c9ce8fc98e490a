# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the API only the objects that one question needs."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import markers
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.api import (
    Forbidden,
    connected,
    list_kind,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import SERVICE_LABEL, Names


def read_objects(names: Names, api: Mapping[str, Any]) -> tuple[list[Any], list[str]]:
    """Return objects and notes. ``api``: the option of ``cluster_snapshot``. Raises ``ClusterFileError``."""
    connection = {name: value for name, value in api.items() if name not in ("kinds", "page_size", "timeout")}
    notes = []
    with connected(connection, api["timeout"]) as (server, get):
        def select(kind: str, namespace: str = "", **selectors: str) -> list[Any]:
            def get_selected(path: str, query: dict[str, Any]) -> Iterator[bytes]:
                group, _slash, resource = path.rpartition("/")
                return get(f"{group}/namespaces/{namespace}/{resource}" if namespace else path, {**query, **selectors})
            return list_kind(server, get_selected, kind, api["page_size"]).items

        try:
            items = [*select("Node"),
                     *select("Service", names.namespace, field_selector=f"metadata.name={names.service}"),
                     *select("EndpointSlice", names.namespace, label_selector=f"{SERVICE_LABEL}={names.service}")]
            try:
                if not names.node:
                    items += select("Pod", names.pod_namespace, field_selector=(
                        f"metadata.name={names.pod}" if names.pod else f"status.podIP={names.address}"))
            except Forbidden:
                notes.append("Pods could not be read. Allow the verb list for the resource pods")
                known = {one["metadata"]["uid"] for one in items}
                items += [one for one in select("EndpointSlice", names.pod_namespace)
                          if one["metadata"]["uid"] not in known]
        except Forbidden as error:
            raise ClusterFileError(f"{error}. Allow the verb list for this resource") from None
    return [*items, *markers(["EndpointSlice"])], notes
