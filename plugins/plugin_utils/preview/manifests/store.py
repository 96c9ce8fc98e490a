# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An index of a cluster's objects, in which they can be replaced without copying the others."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from ....module_utils.cluster.kept_fields import SERVICE_LABEL
from ...common.cluster.object_key import ObjectKey
from .objects import ApiObject, key_of, labels_of


class ObjectStore:
    """The objects of a cluster. It never modifies one of them."""

    def __init__(self, items: list[Any]) -> None:
        self._items = items
        self._keys = [key_of(item) for item in items]
        self._original: dict[str, dict[ObjectKey, ApiObject]] = defaultdict(dict)
        for key, item in zip(self._keys, items):
            if key:
                self._original[key.kind][key] = item
        self._by_namespace: dict[str, dict[str, dict[ObjectKey, ApiObject]]] = {}
        #: None stands for a deleted object.
        self.replaced: dict[ObjectKey, ApiObject | None] = {}

    def original(self, kind: str) -> dict[ObjectKey, ApiObject]:
        """Return the objects of a kind as the cluster has them."""
        return self._original[kind]

    def in_namespace(self, kind: str, namespace: object) -> dict[ObjectKey, ApiObject]:
        """Return the same for one namespace. None stands for all."""
        if kind not in self._by_namespace:
            self._by_namespace[kind] = defaultdict(dict)
            for key, item in self._original[kind].items():
                self._by_namespace[kind][key.namespace][key] = item
        return self._original[kind] if namespace is None else self._by_namespace[kind][str(namespace)]

    def current(self, kind: str) -> dict[ObjectKey, ApiObject]:
        """Return the objects of a kind with the replacements."""
        objects = {**self._original[kind], **{key: item for key, item in self.replaced.items() if key.kind == kind}}
        return {key: item for key, item in objects.items() if item is not None}

    def get(self, key: ObjectKey) -> ApiObject | None:
        """Return the current state of an object; None if it does not exist."""
        return self.replaced[key] if key in self.replaced else self._original[key.kind].get(key)

    def with_replacements(self, replaced: dict[ObjectKey, ApiObject | None]) -> list[Any]:
        """Return the items of the cluster that are not replaced, and then the replacements."""
        kept = [item for key, item in zip(self._keys, self._items) if key not in replaced]
        return kept + [item for item in replaced.values() if item is not None]


def service_of(key: ObjectKey, endpoint_slice: ApiObject | None) -> ObjectKey | None:
    """Return the Service that the label of an EndpointSlice names."""
    name = labels_of(endpoint_slice).get(SERVICE_LABEL)
    return ObjectKey("Service", key.namespace, str(name)) if name else None


def slices_by_service(slices: Mapping[ObjectKey, ApiObject | None]) -> dict[ObjectKey, dict[ObjectKey, ApiObject]]:
    """Return EndpointSlices by their Service."""
    by_service: dict[ObjectKey, dict[ObjectKey, ApiObject]] = {}
    for key, item in slices.items():
        if item and (service := service_of(key, item)):
            by_service.setdefault(service, {})[key] = item
    return by_service
