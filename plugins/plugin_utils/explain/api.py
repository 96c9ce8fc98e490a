# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the API only the objects that one question needs."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import closing
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES, Pager
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.api import Forbidden, list_resource
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.transport import connected
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import SERVICE_LABEL, Names


def read_objects(names: Names, api: Mapping[str, Any]) -> tuple[list[Any], list[str]]:
    """Return objects and notes. ``api``: the option of ``cluster_snapshot``. Raises ``ClusterFileError``."""
    notes = []
    with connected(api) as new_transport, closing(new_transport()) as transport:
        def select(kind: str, namespace: str = "", label_selector: str = "", field_selector: str = "") -> list[Any]:
            resource = RESOURCES[kind]._replace(label_selector=label_selector, field_selector=field_selector)
            pager = Pager(transport, api["page_size"], api["timeout"])
            return list_resource(transport.server, pager, resource.in_namespace(namespace)).items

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
