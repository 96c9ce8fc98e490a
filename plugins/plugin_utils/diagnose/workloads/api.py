# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads Pods, Namespaces and policies from the API. What cannot be read is a note, and no error."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

from ....module_utils.cluster.calico_groups import CalicoGroups
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.listing import Pager, Resource
from ...common.cluster.api import Forbidden, NotServed, list_resource
from ...common.cluster.time_limit import TimeLimit
from ...common.cluster.transport import connected
from ...common.cluster.workload_fields import reduce_workload
from .objects import read_marker


def read_workloads(api: Mapping[str, Any], resources: Mapping[str, Resource], notes: list[str],
                   limit: TimeLimit) -> list[Any]:
    """Return the reduced objects of each kind with a marker. ``api``: the option of ``cluster_snapshot``."""
    items: list[Any] = []
    forbidden: dict[str, None] = {}
    #: The kinds that were not read, by the reason.
    unread: dict[str, list[str]] = {}
    with connected(api, limit) as new_transport, closing(new_transport()) as transport:
        pager = Pager(transport, api["page_size"], api["timeout"])
        groups = CalicoGroups(pager)
        for kind, resource in resources.items():
            start = time.time()
            try:
                listing = list_resource(transport.server, pager, resource, _with_version, groups)
                items += [*listing.items, read_marker(kind, start)] if listing.path else ()
            except Forbidden:
                forbidden[resource.paths[0].rpartition("/")[2]] = None
            except NotServed:
                continue
            except ClusterFileError as error:
                unread.setdefault(f"api: {transport.server}: {limit.reason}" if limit.reason else str(error),
                                  []).append(kind)
                transport.close()
    notes += [f"objects of the kind{'s' if len(kinds) > 1 else ''} {', '.join(kinds)} are not checked: {reason}"
              for reason, kinds in unread.items()]
    if forbidden:
        notes.append(f"not checked without the verb list for these resources of the API: {', '.join(forbidden)}")
    return items


def _with_version(item: dict[str, Any]) -> dict[str, Any]:
    """Return the kept fields and the resourceVersion, which is needed only during this run."""
    reduced = reduce_workload(item)
    with suppress(KeyError, TypeError):
        reduced["metadata"]["resourceVersion"] = item["metadata"]["resourceVersion"]
    return reduced
