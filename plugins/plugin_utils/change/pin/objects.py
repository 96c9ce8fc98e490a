# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The part of a cluster that a review fixes.

Nodes and Pods are not part of it. Where they affect rules, the comparison of each node shows that.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ....module_utils.cluster.kept_fields import POOL_RULE_FIELDS, PROXY_CONFIG_KEY, SERVICE_LABEL
from ....module_utils.cluster.kinds import CALICO_KINDS
from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ....module_utils.kube_proxy.versions import PROXY_NAME_LABEL
from ...common.report.values import changed_fields

_PROXY_KINDS = ("Service", "ServiceCIDR", "ConfigMap")


def fixed_part(items: Sequence[Any], modules: Sequence[str]) -> dict[str, Any]:
    """Return the objects of a snapshot that these modules read, and the ports of the endpoints of each Service."""
    kinds = {kind for name in modules for kind in (_PROXY_KINDS if name == "kube_nat_chains" else CALICO_KINDS)}
    objects = {_title(item["kind"], item["metadata"]): _fields(item) for item in items
               if item["kind"] in kinds and _has_rules(item)}
    ports: dict[str, list[int]] = {}
    for item in (item for item in items if item["kind"] == "EndpointSlice"):
        meta = item["metadata"]
        service = _title("Service", {**meta, "name": mapping_in(meta, "labels").get(SERVICE_LABEL)})
        for port in mappings_among(item.get("ports")) if service in objects else ():
            if isinstance(port.get("port"), int):
                name = f"{service}:{port['name']}" if port.get("name") else service
                ports[name] = sorted({*ports.get(name, ()), port["port"]})
    return {"objects": objects, "target_ports": ports}


def unreviewed_objects(reviewed: Mapping[str, Any], current: Mapping[str, Any]) -> Iterator[str]:
    """Yield the differences between two results of :func:`fixed_part`."""
    old, new = reviewed["objects"], current["objects"]
    for name in sorted({*old, *new}):
        if name not in old or name not in new:
            yield f"{name} {'is new' if name in new else 'was deleted'}"
        elif old[name] != new[name]:
            yield from (f"{name}: {text}" for text in changed_fields("", old[name], new[name]))
    for name, ports in current["target_ports"].items():
        # The EndpointSlice of a Service without pods has no ports.
        known = reviewed["target_ports"].get(name, ports)
        if not set(ports) <= set(known):
            yield f"{name}: targetPort was {', '.join(map(str, known))}, is {', '.join(map(str, ports))}"


def other_objects(reviewed: Sequence[Any], current: Sequence[Any]) -> Iterator[str]:
    """Yield each object that differs between two snapshots, if no fixed part does. That is mostly endpoints."""
    old, new = ({(item["kind"], item["metadata"].get("namespace") or "", item["metadata"].get("name") or ""): item
                 for item in items} for items in (reviewed, current))
    for key in sorted(key for key in {*old, *new} if old.get(key) != new.get(key)):
        kind, namespace, name = key
        meta = (new.get(key) or old[key])["metadata"]
        if kind == "EndpointSlice" and (service := mapping_in(meta, "labels").get(SERVICE_LABEL)):
            yield f"{_title('Service', {**meta, 'name': service})} has other endpoints"
        else:
            change = "is new" if key not in old else "has changed" if key in new else "was deleted"
            yield f"{kind} {namespace}{namespace and '/'}{name} {change}"


def _title(kind: str, meta: Mapping[str, Any]) -> str:
    namespace = f"{meta.get('namespace') or 'default'}/" if kind in ("Service", "ConfigMap") else ""
    return f"{kind} {namespace}{meta['name']}"


def _has_rules(item: Mapping[str, Any]) -> bool:
    spec = mapping_in(item, "spec")
    return spec.get("clusterIP") != "None" and spec.get("type") != "ExternalName"


def _fields(item: Mapping[str, Any]) -> dict[str, Any]:
    fields = {key: item[key] for key in ("spec", "status", "data") if item.get(key)}
    with suppress(KeyError, TypeError, ValueError):
        fields["data"] = {PROXY_CONFIG_KEY: json.loads(item["data"][PROXY_CONFIG_KEY])}
    if item["kind"] == "IPPool" and isinstance(fields.get("spec"), dict):
        fields["spec"] = {key: value for key, value in fields["spec"].items() if key in POOL_RULE_FIELDS}
    if item["kind"] == "Service":
        # Other labels change with each release of an application, and affect no rule.
        labels = mapping_in(item["metadata"], "labels")
        fields["metadata"] = {"annotations": item["metadata"].get("annotations") or {},
                              "labels": {key: value for key, value in labels.items() if key == PROXY_NAME_LABEL}}
    return fields
