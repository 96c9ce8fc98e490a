# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The changes of a cluster since a snapshot. The controller records them, and sends them to the nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

#: How a change was learned. A list can miss states between two of its results, a watch cannot.
WATCH, LIST = "watch", "list"
SERVICE_KINDS = ("Service", "EndpointSlice")
_SERVICE_LABEL = "kubernetes.io/service-name"

#: Kind, namespace and name.
Key = tuple[str, ...]


class LogEntry(NamedTuple):
    """A change of one object. In the log of the controller, an entry without a key is a confirmation."""

    #: By the monotonic clock of the controller, so the clocks of nodes and of the API server do not matter.
    time: float
    kind: str
    how: str
    key: Key = ()
    #: The reduced object, None after its deletion. Of a confirmation: why no later one is to be expected.
    value: Any = None


class Changes(NamedTuple):
    """What is known about the changes of a cluster."""

    #: That of the cluster file with the objects before the changes. Empty if changes are not recorded.
    sha256: str = ""
    entries: Sequence[LogEntry] = ()
    #: Why changes may be missing.
    problem: str = ""


def entries_from_json(rows: Iterable[Any]) -> list[LogEntry]:
    """Convert entries that JSON has turned into lists. Raises ``ValueError`` and ``TypeError``."""
    return [LogEntry(at, kind, how, tuple(key), value) for at, kind, how, key, value in rows]


def key_of(item: Mapping[str, Any]) -> Key:
    """Return what identifies an object."""
    return item["kind"], item["metadata"].get("namespace") or "", item["metadata"]["name"]


def service_of(item: Mapping[str, Any]) -> str:
    """Return the service that an object belongs to, as ``namespace/name``; empty for objects of other kinds."""
    kind, namespace, name = key_of(item)
    if kind not in SERVICE_KINDS:
        return ""
    if kind != "Service":
        name = (item["metadata"].get("labels") or {}).get(_SERVICE_LABEL, "")
    return f"{namespace or 'default'}/{name}"


def services_in(names: Iterable[str]) -> set[str]:
    """Return the services among the names of service ports, chains and sets."""
    return {name.partition(":")[0] for name in names if "/" in name}
