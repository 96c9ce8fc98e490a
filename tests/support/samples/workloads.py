# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pods as the API returns them."""

from __future__ import annotations

from datetime import datetime, timezone

LONG_AGO = "2020-01-01T00:00:00Z"
SECRET = "secret-of-the-pod"


def now():
    """Return the present time as the API writes it."""
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def pod(name, *addresses, node="node1", labels=None, ports=(), ready=True, started=LONG_AGO, state=None,
        namespace="default", metadata=None, **spec):
    """Return a Pod with one container. Each field that can hold a secret has ``SECRET``."""
    container = {"name": "main", "image": SECRET, "command": [SECRET], "args": [SECRET], "ports": list(ports),
                 "env": [{"name": "KEY", "value": SECRET}],
                 "readinessProbe": {"httpGet": {"path": f"/{SECRET}", "port": 8080}}}
    return {
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace, "labels": {"app": name} if labels is None else labels,
                     "creationTimestamp": started, "annotations": {"last-applied": SECRET}, **(metadata or {})},
        "spec": {"nodeName": node, "containers": [container], "volumes": [{"name": SECRET}], **spec},
        "status": {"phase": "Running", "podIPs": [{"ip": address} for address in addresses], "message": SECRET,
                   "conditions": [{"type": "Ready", "status": str(ready), "message": SECRET}],
                   "containerStatuses": [{"name": "main", "ready": ready,
                                          "state": state or {"running": {"startedAt": started}}}]}}
