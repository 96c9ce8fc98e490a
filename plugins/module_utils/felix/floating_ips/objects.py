# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Input of the floating IP manager: mappings, WorkloadEndpoint objects, or Pod objects with an annotation."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ...cluster.calico_fields import read_address, read_objects
from ...cluster.fields import FieldReader, KubernetesObject, ObjectError, flatten_lists, is_name
from ...cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ...cluster.kinds import follows_pod
from ...messages import one_line
from ...netfilter.rules.addresses import Address, parse_address, parse_network
from ...own_table.floating_ip import FloatingIP
from ...own_table.mapping_keys import MappingKeys, read_keys
from ...pods.addresses import internal_addresses
from ...pods.selection import ANY_POD, SelectedPod
from ..options import MAPPING_KEYS

_OPENSTACK = "openstack"
_PRIVATE_NETWORKS = [parse_network(text) for text in (
    "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")]
_FLOATING_IPS = f"metadata.annotations[{FLOATING_IPS_ANNOTATION}]"


class NamedMapping(NamedTuple):
    """A mapping without ``internal``."""

    external: Address
    #: NAMESPACE/NAME.
    pod: str
    #: For messages, such as ``mappings[2]``.
    place: str
    keys: MappingKeys = MappingKeys()
    #: For the entry of an earlier task: the pod as its objects had it on this node, if they did. Otherwise None.
    exported: Sequence[SelectedPod] | None = None


def read_mappings(raws: Iterable[object]) -> tuple[list[FloatingIP], list[str]]:
    """Return the floating IPs in a list of ``{external: ADDRESS, internal: ADDRESS, endpoint: NAME}``, and warnings.

    Those without ``internal`` are left to :func:`named_mappings`. Raises :class:`ObjectError`.
    """
    warnings: list[str] = []
    found = []
    for place, raw in flatten_lists("mappings", raws):
        item = FieldReader(place, raw, warnings)
        # Only the entries that a node records have the last three keys.
        item.reject_unknown_keys(("external", "internal", "endpoint", *MAPPING_KEYS, "is_named", "uid", "inside"))
        if follows_pod(raw):
            continue
        external = read_address(item, "external", raw.get("external"))
        if raw.get("internal") is None:
            raise item.error("internal", None, "is not an IP address. Give one, or name the pod in endpoint")
        internal = read_address(item, "internal", raw["internal"])
        _check_family(item, "external", external, internal)
        if external == internal:
            item.warn("external", external.text, "is the same as internal. It must be the address that clients use")
        elif _is_private(external) and not _is_private(internal):
            item.warn("external", external.text, f"is a private address, and internal ({internal.text}) is not. Are "
                      "they swapped? internal is the address of the pod")
        found.append(FloatingIP(external, internal, item.text(raw, "endpoint", "endpoint") or place,
                                keys=read_keys(item, raw)))
    return found, warnings


def split_bare_addresses(raws: Iterable[Any]) -> tuple[list[Address], list[Any]]:
    """Return the addresses of the mappings that have only ``external``, and the other mappings. For a removal."""
    addresses, others = [], []
    for place, raw in flatten_lists("mappings", raws):
        if raw.get("internal") is None and raw.get("endpoint") is None:
            addresses.append(read_address(FieldReader(place, raw, []), "external", raw.get("external")))
        else:
            others.append(raw)
    return addresses, others


def named_mappings(raws: Iterable[object], warnings: list[str]) -> Iterator[NamedMapping]:
    """Yield the mappings that only name their pod. Raises :class:`ObjectError`."""
    for place, raw in flatten_lists("mappings", raws):
        if follows_pod(raw):
            item = FieldReader(place, raw, warnings)
            namespace, _slash, name = item.text(raw, "endpoint", "endpoint").partition("/")
            if name.endswith(ANY_POD):
                raise item.error("endpoint", raw["endpoint"], "can select several pods, but a floating IP leads to one")
            if not (is_name(namespace) and is_name(name)):
                raise item.error("endpoint", raw["endpoint"], "is not NAMESPACE/NAME of a pod, and internal is missing")
            exported: list[SelectedPod] | None = [] if raw.get("is_named") else None
            if raw.get("internal"):
                exported = [SelectedPod(raw["endpoint"], "", [raw["internal"]], raw.get("uid", ""))]
            yield NamedMapping(read_address(item, "external", raw.get("external")), raw["endpoint"], place,
                               read_keys(item, raw), exported)


def external_addresses(raws: Iterable[object]) -> Iterator[tuple[str, str]]:
    """Yield the place and the value of each key ``external``. Raises :class:`ObjectError`."""
    for place, raw in flatten_lists("mappings", raws):
        yield f"{place}: external", read_address(FieldReader(place, raw, []), "external", raw.get("external")).text


def mapped_addresses(raws: Iterable[object] | None) -> set[str]:
    """Return the floating IPs of all mappings, whether or not their pods run. Raises :class:`ObjectError`."""
    return {address for _place, address in external_addresses(split_bare_addresses(raws or ())[1])}


def check_keys(raws: Iterable[object]) -> None:
    """Raise :class:`ObjectError` if two mappings have one address, and one of them has a key that goes beyond Felix."""
    first: dict[str, tuple[str, Any]] = {}
    for place, raw in flatten_lists("mappings", raws):
        item = FieldReader(place, raw, [])
        external, keys = read_address(item, "external", raw.get("external")), read_keys(item, raw)
        content = keys, raw.get("internal") or raw.get("endpoint")
        other_place, other = first.setdefault(external.text, (place, content))
        if other != content and (keys.are_set or other[0].are_set):
            raise item.error("external", external.text, f"is also in {other_place}. An address with announce, outgoing "
                             "or ports can have only one mapping")


def read_endpoints(raws: Iterable[object], node_name: str) -> tuple[list[FloatingIP], list[str]]:
    """Return the floating IPs of the WorkloadEndpoint and Pod objects on one node, and warnings.

    Other kinds are ignored. Raises :class:`ObjectError`, and ``ValueError`` if ``node_name`` is empty.
    """
    if not node_name:
        raise ValueError("node_name: '' is not the name of a node")
    warnings: list[str] = []
    found: list[FloatingIP] = []
    for item in read_objects("objects", raws, ("WorkloadEndpoint", "Pod"), warnings, namespaced=True):
        try:
            found += _of_endpoint(item, node_name) if item.kind == "WorkloadEndpoint" else _of_pod(item, node_name)
        except ObjectError as error:
            # The API server accepts any text in an annotation, from anybody who can create a pod.
            if not (error.field.startswith("metadata.annotations[") and isinstance(error.value, str)):
                raise
            warnings.append(f"{error}, so this pod gets no floating IPs")
    return found, list(dict.fromkeys(warnings))


def node_address_warnings(floating_ips: Iterable[FloatingIP], addresses: Collection[str]) -> list[str]:
    """Return a warning for each floating IP that is one of the node's addresses."""
    return [f"{one_line(floating.endpoint)}: external: {floating.external.text!r} is an address of this node. All new "
            f"connections to it, also SSH, go to {floating.internal.text}. Use an address that the node does not need"
            for floating in floating_ips if floating.external.text in addresses]


def _is_private(address: Address) -> bool:
    return any(network.contains(address) for network in _PRIVATE_NETWORKS)


def _check_family(item: FieldReader, field: str, external: Address, internal: Address) -> None:
    if external.family != internal.family:
        raise item.error(field, external.text, f"is not of the same family as {internal.text}")


def _of_endpoint(item: KubernetesObject, node_name: str) -> list[FloatingIP]:
    spec = item.mapping(item.raw, "spec", "spec")
    if item.text(spec, "node", "spec.node") != node_name or not item.texts(spec, "ipNetworks", "spec.ipNetworks"):
        return []
    openstack = item.text(spec, "orchestrator", "spec.orchestrator") == _OPENSTACK
    found = []
    for index, nat in enumerate(item.mappings(spec, "ipNATs", "spec.ipNATs")):
        field = f"spec.ipNATs[{index}]"
        external = _address_or_none(item, f"{field}.externalIP", item.text(nat, "externalIP", f"{field}.externalIP"))
        internal = _address_or_none(item, f"{field}.internalIP", item.text(nat, "internalIP", f"{field}.internalIP"))
        if external and internal:
            _check_family(item, f"{field}.externalIP", external, internal)
            found.append(FloatingIP(external, internal, f"{item.namespace}/{item.name}", openstack))
    return found


def _address_or_none(item: KubernetesObject, field: str, text: str) -> Address | None:
    """Return an address, or None with a warning for anything else: Calico ignores it, too."""
    try:
        parse_address(text)
    except ValueError:
        item.warn(field, text, "is ignored, because it is not an IP address without prefix length")
        return None
    return read_address(item, field, text)


def _of_pod(item: KubernetesObject, node_name: str) -> list[FloatingIP]:
    text = item.text(item.annotations, FLOATING_IPS_ANNOTATION, _FLOATING_IPS)
    spec = item.mapping(item.raw, "spec", "spec")
    if not text or item.text(spec, "nodeName", "spec.nodeName") != node_name:
        return []
    internals = internal_addresses(item)
    if internals is None:
        return []
    found = []
    for index, entry in enumerate(_parse_annotation(item, text)):
        field = f"{_FLOATING_IPS}[{index}]"
        external = _address_or_none(item, field, entry)
        if external is None:
            continue
        if external.family in internals:
            found.append(FloatingIP(external, internals[external.family], f"{item.namespace}/{item.name}"))
        else:
            item.warn(field, entry, f"is ignored, because the pod has no {external.family} address")
    return found


def _parse_annotation(item: KubernetesObject, text: str) -> list[str]:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        value = None
    if not isinstance(value, list) or not all(isinstance(entry, str) for entry in value):
        raise item.error(_FLOATING_IPS, text, "is not a JSON list of strings")
    return value
