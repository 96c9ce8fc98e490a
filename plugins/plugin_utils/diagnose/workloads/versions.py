# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells by their resourceVersion which Pods, Namespaces and policies have changed since they were read."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils.cluster.workloads import NAMESPACE, POD, Workloads
from ...common.cluster.workload_fields import kind_of


def versions_of(items: Iterable[Any]) -> dict[str, str]:
    """Return the version of each object that has one."""
    versions = {}
    for item in filter(kind_of, items):
        meta = item.get("metadata")
        if isinstance(meta, dict) and meta.get("resourceVersion"):
            key = _key(kind_of(item), meta.get("namespace") or "", meta.get("name") or "")
            versions[key] = str(meta["resourceVersion"])
    return versions


def without_changed(workloads: Workloads, before: Mapping[str, str], after: Mapping[str, str]) -> Workloads:
    """Return the workloads of a node without the labels and policies that may be out of date.

    A pod that has changed stays, but is no longer settled. ``before``, ``after``: results of :func:`versions_of`.
    """
    def is_same(kind: str, namespace: str, name: str) -> bool:
        key = _key(kind, namespace, name)
        return before.get(key) == after.get(key)

    return workloads._replace(
        pods=[pod if is_same(POD, pod.namespace, pod.name) else pod._replace(is_settled=False)
              for pod in workloads.pods],
        namespaces={name: labels for name, labels in workloads.namespaces.items() if is_same(NAMESPACE, "", name)},
        policies=[policy for policy in workloads.policies if is_same(policy.kind, policy.namespace, policy.name)])


def _key(kind: str, namespace: str, name: str) -> str:
    return f"{kind}/{namespace}/{name}"
