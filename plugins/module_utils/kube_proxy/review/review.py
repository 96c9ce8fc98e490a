# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Separates the change under review from the movement of endpoints.

It plans a second time, for a cluster in which each service port has one placeholder as its endpoint. The desired
state of that plan depends on everything except endpoints.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from typing import Any

from ...netfilter.model import IPV4, IPV6
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane, DataplanePlan
from ..modes import WRITABLE_MODES
from ..objects.cluster import Cluster
from ..objects.endpoint_slices import Endpoint
from .outline import changes_of, moved_services

_PLACEHOLDERS = {IPV4: ("192.0.2.0", "192.0.2.0:1"), IPV6: ("2001:db8::", "[2001:db8::]:1")}


def with_placeholders(cluster: Cluster, node_name: str) -> Cluster:
    """Return the cluster with one ready endpoint on this node for each service port."""
    endpoints = {
        family: {port.key: [Endpoint(ip, text, text, True, True, False, node_name, frozenset(), frozenset(), "")]
                 for port in cluster.ports[family]} for family, (ip, text) in _PLACEHOLDERS.items()}
    return cluster._replace(endpoints=endpoints, namespaces={})


def review_of(dataplane: Dataplane, context: RunContext, real: Sequence[DataplanePlan]) -> dict[str, Any]:
    """Return the changes, the service ports with other endpoints, and a hash of the desired state.

    ``dataplane``: for the cluster with placeholders. ``real``: the plans of the run; none for a cached result.
    """
    plan = dataplane.plan(context)
    outlines = list(WRITABLE_MODES[plan.name].outlines(plan, real[0] if real else None))
    if dataplane.replaces is not None:
        removal = dataplane.replaces.removal(context)
        outlines += WRITABLE_MODES[removal.name].outlines(removal, None)
    desired = dataplane.render(context.families()) if context.options.state == "present" else {}
    return {"changes": [list(change) for one in outlines for change in changes_of(one)] if any(real) else [],
            "moved": sorted({name for one in outlines for name in moved_services(one)}),
            "desired_sha256": hashlib.sha256(json.dumps(desired, sort_keys=True).encode()).hexdigest()}
