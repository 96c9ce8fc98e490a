# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces the objects of a cluster to what the modules read, so that less data is sent to nodes."""

from __future__ import annotations

import gzip
import io
import json
import re
from collections.abc import Iterable
from typing import Any

from ..messages import short_repr
from ..stored.formats import CLUSTER_SNAPSHOT
from .kept_fields import FLOATING_IPS_ANNOTATION, KEPT_FIELDS, PROXY_CONFIG_KEY
from .lenient import mapping_in, mappings_among

PROXY_CONFIG_KIND = "KubeProxyConfiguration"
KUBEADM_KIND = "ClusterConfiguration"
_names_kind = re.compile(rf"""kind["']?\s*:\s*["']?{PROXY_CONFIG_KIND}""").search
_OF_SERVER = ("uid", "resourceVersion")
#: Higher levels take several times as long and save a few percent.
_GZIP_LEVEL = 6
#: Other networks also have a kind IPPool, in another API.
_CALICO_KINDS = ("ClusterInformation", "FelixConfiguration", "IPPool")


def reduce_items(items: Iterable[Any]) -> list[Any]:
    """Return the objects that modules read, with the fields that they read, sorted by kind, namespace and name.

    Values stay as they are. Invalid items also stay, so that the modules report them.
    """
    reduced = []
    for item in items:
        kept = reduce_item(item) if isinstance(item, dict) and isinstance(item.get("kind"), str) else item
        if kept is not None:
            reduced.append(kept)
    return sorted(reduced, key=sort_key)


def reduce_item(item: dict[str, Any]) -> dict[str, Any] | None:
    """Return the fields of an object that modules read; None if they ignore the object."""
    fields = KEPT_FIELDS.get(item["kind"])
    if fields is None or _is_ignored_pod(item) or (item["kind"] == "ConfigMap" and not is_proxy_config(item)):
        return None
    if item["kind"] == "ConfigMap" and (text := proxy_config_text(item)) is not None:
        item = {**item, "data": {PROXY_CONFIG_KEY: text}}
    if item["kind"] == "EndpointSlice" and any(is_unchecked_port(item, port)
                                               for port in mappings_among(item.get("ports"))):
        fields = {**fields, "metadata": {**fields["metadata"], **dict.fromkeys(_OF_SERVER, True)}}
    return {key: keep_fields(item[key], part) for key, part in fields.items() if key in item}


def is_unchecked_port(endpoint_slice: Any, port: Any) -> bool:
    """Return whether an API server has stored a port number that is out of range. It does not check these."""
    number = port.get("port")
    return isinstance(number, int) and not 0 <= number <= 0xFFFF and any(
        key in mapping_in(endpoint_slice, "metadata") for key in _OF_SERVER)


def compress_items(items: list[Any]) -> bytes:
    """Return a ``v1`` List of the items as JSON with gzip. Equal items give equal bytes."""
    document = CLUSTER_SNAPSHOT.stamp({"apiVersion": "v1", "kind": "List", "items": items})
    compressed = io.BytesIO()
    # The header that gzip.compress writes depends on the platform and on the version of Python.
    with gzip.GzipFile(fileobj=compressed, mode="wb", compresslevel=_GZIP_LEVEL, mtime=0) as file:
        file.write(json.dumps(document, separators=(",", ":"), sort_keys=True, allow_nan=False).encode())
    return compressed.getvalue()


def is_proxy_config(item: Any) -> bool:
    """Return whether the item is the ConfigMap with kube-proxy's configuration."""
    if not isinstance(item, dict) or item.get("kind") != "ConfigMap":
        return False
    meta = mapping_in(item, "metadata")
    return (meta.get("namespace"), meta.get("name")) == ("kube-system", "kube-proxy")


def proxy_config_text(config_map: Any) -> Any:
    """Return kube-proxy's configuration in a ConfigMap, under the usual key or any other; None if it has none."""
    data = mapping_in(config_map, "data")
    return data.get(PROXY_CONFIG_KEY) or next(map(data.get, proxy_config_keys(config_map)), data.get(PROXY_CONFIG_KEY))


def proxy_config_keys(config_map: Any) -> list[str]:
    """Return the keys whose texts name the kind of kube-proxy's configuration."""
    return [key for key, text in mapping_in(config_map, "data").items() if isinstance(text, str) and _names_kind(text)]


def with_proxy_config(items: list[Any]) -> list[Any]:
    """Return the items with the first KubeProxyConfiguration as a ConfigMap, unless that has a configuration.

    As in kubeadm, the ``podSubnet`` of a ClusterConfiguration is the default of its ``clusterCIDR``.
    """
    own = next((item for item in items if isinstance(item, dict) and item.get("kind") == PROXY_CONFIG_KIND), None)
    pod_subnet = _pod_subnet(items)
    if not (own or pod_subnet) or any(map(proxy_config_text, filter(is_proxy_config, items))):
        return items
    configuration = own or {"kind": KUBEADM_KIND}
    if pod_subnet and not configuration.get("clusterCIDR"):
        configuration = {**configuration, "clusterCIDR": pod_subnet}
    return [*(item for item in items if item != own and not is_proxy_config(item)),
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
             "data": {PROXY_CONFIG_KEY: json.dumps(configuration, default=str)}}]


def _pod_subnet(items: list[Any]) -> Any:
    """Return the networks of pods in the first configuration of kubeadm; None if it has none."""
    for item in mappings_among(items):
        if item.get("kind") == KUBEADM_KIND and str(item.get("apiVersion")).startswith("kubeadm.k8s.io/"):
            return mapping_in(item, "networking").get("podSubnet")
    return None


def has_calico(items: Iterable[Any]) -> bool:
    """Return whether one of the objects exists only in clusters with Calico."""
    return any(isinstance(item, dict) and item.get("kind") in _CALICO_KINDS
               and "projectcalico.org/" in str(item.get("apiVersion")) for item in items)


def _is_ignored_pod(item: dict[str, Any]) -> bool:
    """Return whether the item is a Pod without floating IPs. Pods with invalid annotations are not ignored."""
    if item.get("kind") != "Pod":
        return False
    annotations = mapping_in(item, "metadata").get("annotations") or {}
    return isinstance(annotations, dict) and not annotations.get(FLOATING_IPS_ANNOTATION)


def sort_key(item: Any) -> tuple[str, str, str]:
    """Return kind, namespace and name."""
    if not isinstance(item, dict):
        return "", "", ""
    meta = mapping_in(item, "metadata")
    return _text(item.get("kind")), _text(meta.get("namespace") or "default"), _text(meta.get("name"))


def _text(value: Any) -> str:
    """Return a string to sort by, also for an invalid name."""
    return value if isinstance(value, str) else short_repr(value)


def keep_fields(value: Any, fields: Any) -> Any:
    """Return the part of a value that ``fields`` names; see :data:`KEPT_FIELDS`."""
    if fields is True:
        return value
    if isinstance(fields, list):
        return [keep_fields(item, fields[0]) for item in value] if isinstance(value, list) else value
    if not isinstance(value, dict):
        return value
    return {key: keep_fields(value[key], part) for key, part in fields.items() if key in value}
