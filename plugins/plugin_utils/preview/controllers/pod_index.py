# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Pods of a selector without looking at all Pods for each Service."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, labels_of


class PodIndex:
    """Pods by namespace, and by the values of the labels that selectors have asked for."""

    def __init__(self, pods: dict[ObjectKey, ApiObject]) -> None:
        self._by_namespace: dict[str, list[ApiObject]] = defaultdict(list)
        for key, pod in pods.items():
            self._by_namespace[key.namespace].append(pod)
        self._by_label: dict[tuple[str, str], dict[str, list[ApiObject]]] = {}

    def in_namespace(self, namespace: str) -> list[ApiObject]:
        """Return all Pods of a namespace."""
        return self._by_namespace[namespace]

    def matching(self, namespace: str, selector: dict[str, Any]) -> list[ApiObject]:
        """Return the Pods with the labels of a selector; none if it is empty."""
        candidates = min((self._by_value(namespace, label).get(str(value), []) for label, value in selector.items()),
                         key=len, default=[])
        return [pod for pod in candidates if selector.items() <= labels_of(pod).items()]

    def _by_value(self, namespace: str, label: str) -> dict[str, list[ApiObject]]:
        if (namespace, label) not in self._by_label:
            by_value = self._by_label[namespace, label] = defaultdict(list)
            for pod in self.in_namespace(namespace):
                by_value[str(labels_of(pod).get(label))].append(pod)
        return self._by_label[namespace, label]
