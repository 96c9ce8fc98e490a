# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the objects of an export that are older than those of another export.

Cluster files have no versions, so that equal objects have equal checksums. Instead, a node keeps a *stamp* of its
export: the objects of each kind that have changed last. An older export lacks exactly these changes, and the stamp
does not grow with the cluster.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ..messages import first_names
from .file import object_identity
from .kinds import CALICO_KINDS, PROXY_KINDS, WORKLOAD_KINDS
from .lenient import mapping_in
from .reduce import reduce_item

#: The number of objects of each kind in a stamp.
STAMPED = 64
#: The kinds that a module reads, unless these are Nodes and ``CALICO_KINDS``.
_KINDS = {"kube_nat_chains": (*PROXY_KINDS, "ServiceCIDR", "ConfigMap"),
          "floating_ip": (*CALICO_KINDS, *WORKLOAD_KINDS)}
_is_number = re.compile(r"[0-9]{1,30}").fullmatch
_is_time = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ").fullmatch


class ObjectVersion(NamedTuple):
    """One state of an object. A field is 0 or empty if it is unknown."""

    #: A hash of the uid.
    uid: str
    resource_version: int
    generation: int
    created: str
    #: A hash of the fields that modules read.
    content: str

    def is_before(self, other: ObjectVersion) -> bool:
        """Return whether this state is certainly earlier than another one with the same name."""
        if self.uid != other.uid:
            # An object that is created again has a new generation, and a new cluster has new resourceVersions.
            return bool(self.created) and self.created < other.created
        pairs = ((self.resource_version, other.resource_version), (self.generation, other.generation))
        steps = [theirs - own for own, theirs in pairs if own and theirs and own != theirs]
        # After a restore of etcd, the two numbers can contradict each other.
        return bool(steps) and min(steps) > 0


class KindVersions(NamedTuple):
    """The objects of one kind that have versions."""

    #: A hash of the contents of all of them.
    content: str
    #: By namespace and name, the last changed one first.
    objects: Mapping[str, ObjectVersion]


Versions = Mapping[str, KindVersions]


def versions_of(items: Iterable[Any]) -> Versions:
    """Return the versions of the unreduced objects that modules read, by kind."""
    by_kind: dict[str, dict[str, ObjectVersion]] = {}
    for item in items:
        identity = object_identity(item)
        if identity and (version := _version_of(item)):
            _api, kind, namespace, name = identity
            by_kind.setdefault(kind, {})[f"{namespace}/{name}".lstrip("/")] = version
    return {kind: KindVersions(digest(sorted(version.content for version in objects.values())),
                               dict(sorted(objects.items(), key=lambda pair: (-pair[1].resource_version, pair[0]))))
            for kind, objects in sorted(by_kind.items())}


def _version_of(item: dict[str, Any]) -> ObjectVersion | None:
    meta = item["metadata"]
    resource_version, generation = _number(meta.get("resourceVersion")), _number(meta.get("generation"))
    fields = reduce_item(item) if resource_version or generation else None
    if fields is None:
        return None
    if item["kind"] == "Node":
        # Conditions change often, and no rule depends on them.
        fields["status"] = mapping_in(fields, "status").get("addresses")
    created = str(meta.get("creationTimestamp"))
    try:
        return ObjectVersion(digest(meta.get("uid")), resource_version, generation,
                             created if _is_time(created) else "", digest(fields))
    except (TypeError, ValueError, RecursionError):
        # The code that reads the object reports a value that JSON does not support.
        return None


def _number(value: object) -> int:
    return int(str(value)) if _is_number(str(value)) else 0


def digest(value: object) -> str:
    """Return a short hash of a value of JSON."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:12]


def pack(versions: Versions, limit: int | None = None) -> str:
    """Return versions as a short text, which is empty if there are none. With ``STAMPED``, that is their stamp."""
    kinds = {kind: [content, list(objects.items())[:limit]] for kind, (content, objects) in versions.items()}
    return base64.b64encode(zlib.compress(json.dumps(kinds).encode())).decode() if kinds else ""


def unpack(text: str) -> Versions:
    """Return the versions in a result of :func:`pack`; none if it is damaged."""
    try:
        return {kind: KindVersions(content, {name: ObjectVersion(*fields) for name, fields in objects})
                for kind, (content, objects) in json.loads(zlib.decompress(base64.b64decode(text))).items()}
    except (ValueError, TypeError, AttributeError, zlib.error):
        return {}


def older_objects(module: str, export: Versions, stamp: Versions) -> dict[str, str]:
    """Return what an export takes back on a node with this stamp. Objects that differ only in versions do not count.

    The keys are titles. A value is a hash that changes when the node gets other objects, or the export goes back to
    another state.
    """
    older = {}
    kinds = [kind for kind in _KINDS.get(module, ("Node", *CALICO_KINDS))
             if kind in export and kind in stamp and export[kind].content != stamp[kind].content]
    for kind in kinds:
        given, last = export[kind], stamp[kind]
        names = [name for name, own, other in _pairs(given, last)
                 if own.is_before(other) and own.content != other.content]
        if kind == "EndpointSlice":
            names += _deleted_slices(export, stamp)
        for name in names:
            older[f"{kind} {name}"] = digest([last.content, given.objects[name].content])
        if not names and _is_earlier_export(export, stamp):
            older[f"the list of {kind}s"] = digest([last.content, given.content])
    return older


def _pairs(given: KindVersions, last: KindVersions) -> Iterator[tuple[str, ObjectVersion, ObjectVersion]]:
    return ((name, given.objects[name], version) for name, version in last.objects.items() if name in given.objects)


def _last_change(kind: KindVersions) -> int:
    return max((version.resource_version for version in kind.objects.values()), default=0)


def _is_earlier_export(export: Versions, stamp: Versions) -> bool:
    """Return whether one object of any kind is earlier than in the stamp, and none is later.

    A lower highest version alone proves nothing: the object that had the highest one may have been deleted.
    """
    kinds = export.keys() & stamp.keys()
    pairs = [(own, other) for kind in kinds for _name, own, other in _pairs(export[kind], stamp[kind])]
    if not any(own.is_before(other) for own, other in pairs) or any(other.is_before(own) for own, other in pairs):
        return False
    return max(_last_change(export[kind]) for kind in kinds) <= max(_last_change(stamp[kind]) for kind in kinds)


def _deleted_slices(export: Versions, stamp: Versions) -> list[str]:
    """Return the EndpointSlices that the stamp would have if they had still existed."""
    # With other Services, the node's export may have been another selection, or from another cluster.
    if "Service" not in export.keys() & stamp.keys() or export["Service"].content != stamp["Service"].content:
        return []
    if any(own.uid != other.uid for _name, own, other in _pairs(export["Service"], stamp["Service"])):
        return []
    stamped = stamp["EndpointSlice"].objects
    numbers = [version.resource_version for version in stamped.values()]
    first, last = min(numbers) if len(numbers) >= STAMPED else 0, max(numbers)
    return [name for name, version in export["EndpointSlice"].objects.items()
            if name not in stamped and first < version.resource_version < last]


def older_warning(titles: Iterable[str]) -> str:
    """Return what to tell users about a result of :func:`older_objects`."""
    return (f"these objects are older than those of the node's last run: {first_names(sorted(titles))}. "
            "Export the cluster again, unless you want to go back or etcd was restored")
