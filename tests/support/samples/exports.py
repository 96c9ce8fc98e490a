# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Small exports for the tests of reading a cluster."""

from __future__ import annotations

import json
from typing import Any

from support.samples.builders import endpoint_slice, service

OBJECTS = [
    {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"},
     "spec": {"podCIDRs": ["10.244.1.0/24", "fd00:10:244:1::/64"]}},
    service(),
    endpoint_slice("10.244.1.5", "10.244.2.5"),
]
CLUSTER = {"apiVersion": "v1", "kind": "List", "items": OBJECTS}


def services(count: int, start: int = 0) -> list[dict[str, Any]]:
    return [service(f"web-{number}", clusterIP=f"10.96.{number >> 8 & 255}.{number & 255}")
            for number in range(start, start + count)]


def listed(*items: Any) -> bytes:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode()


def exported(count: int, *items: Any) -> bytes:
    """Return a file with this number of services, and with an EndpointSlice, which every cluster has."""
    return listed(*services(count), endpoint_slice("10.244.1.5"), *items)
