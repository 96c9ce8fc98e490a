# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Remembers which pods of the node had the endpoints of its Services, so that later runs can tell which have ended.

The objects do not show that: an export is as old as the last run. A runtime file has the pods of the moment at which
the node got these objects, and a snapshot restores it with the rules.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..expectations.layout import ClusterLayout
from ..netfilter.errors import NetfilterError
from ..pods.local import PodReader
from ..reconcile.owner import SERVICE_MODULE
from ..runtime_files import read_runtime_file, write_runtime_file
from .earlier_runs import ENDPOINTS
from .last_applied import Configuration
from .last_input import items_in

_FILE = f"{ENDPOINTS}-{SERVICE_MODULE}"


def read_endpoint_pods() -> Mapping[str, Any]:
    """Return the content of the file."""
    return read_runtime_file(_FILE)


def note_endpoint_pods(configuration: Configuration) -> None:
    """Note the pods after a run that has written Services. The same export again makes no endpoint valid."""
    sha256 = configuration.cluster_sha256
    if not sha256 or read_endpoint_pods().get("cluster_sha256") != sha256:
        pods = {}
        with suppress(NetfilterError):
            pods = _present_pods()
        write_runtime_file(_FILE, {"cluster_sha256": sha256, "pods": pods})


def dead_endpoints(configuration: Configuration, noted: Mapping[str, Any]) -> list[str]:
    """Return a text for each endpoint of a configuration whose pod was on this node and has ended.

    ``noted``: the content of the file for its objects. Raises ``NetfilterError`` and ``ValueError``.
    """
    pods = _present_pods() if noted.get("pods") else {}
    ended = {address for address, pod in noted.get("pods", {}).items() if pods.get(address) != pod}
    if not ended or configuration.params is None:
        return []
    layout = ClusterLayout(items_in(configuration.params), {})
    return [f"{service} leads to {address}, {'which another pod has now' if address in pods else 'whose pod has ended'}"
            for service in sorted(layout.services)
            for address in sorted(ended & {*layout.remaining_endpoints(service)})]


def reused_addresses(cluster_sha256: str | None) -> set[str]:
    """Return the addresses that other pods have than when the node got this cluster file."""
    noted = read_endpoint_pods()
    with suppress(NetfilterError):
        if cluster_sha256 and noted.get("cluster_sha256") == cluster_sha256:
            return {address for address, pod in _present_pods().items() if noted["pods"].get(address, pod) != pod}
    return set()


def _present_pods() -> dict[str, str]:
    return {address: pod.name or pod.uid or str(pod.cookie) for pod in PodReader().read() for address in pod.addresses}
