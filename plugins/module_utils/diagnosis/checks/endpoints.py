# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds services that no pod serves. For a single connection, the judge reports that."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import Finding
from ..check import Check
from ..intent import NO_ENDPOINTS, usable_endpoints
from ..view import NodeView


def _of_family(view: NodeView) -> Iterator[Finding]:
    names = [port.name for port, endpoints in zip(view.services.ports, view.services.endpoints)
             if not usable_endpoints(endpoints) and not view.is_changing(port)]
    if names:
        yield NO_ENDPOINTS.finding("no endpoints", names)


CHECK = Check("endpoints", of_family=_of_family, needs_pod_routes=False)
