# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The names of pods by address, for people who read results. Nodes do not need them, so cluster files omit them."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.messages import printable
from ....module_utils.stored.format import NewerFormatError, StateError
from ....module_utils.stored.formats import POD_NAMES
from ..files import write_private


def pod_names(items: Iterable[Any]) -> dict[str, str]:
    """Return the names of the pods that are endpoints."""
    return {address: endpoint["targetRef"]["name"]
            for item in items if isinstance(item, dict) and item.get("kind") == "EndpointSlice"
            for endpoint in item.get("endpoints") or () if _has_pod(endpoint)
            for address in endpoint.get("addresses") or () if isinstance(address, str)}


def _has_pod(endpoint: Any) -> bool:
    target = endpoint.get("targetRef") if isinstance(endpoint, dict) else None
    return isinstance(target, dict) and target.get("kind") == "Pod" and isinstance(target.get("name"), str)


def write_pod_names(path: str, names: Mapping[str, str], sha256: str) -> None:
    """Write the names that belong to the cluster file with this checksum.

    Names of pods that have disappeared since the file was last written are kept, because a plan may remove them. Raises
    ``OSError``.
    """
    last = _read(path)
    removed = last["removed"] if last["sha256"] == sha256 else last["names"]
    content = {"sha256": sha256, "names": names,
               "removed": {address: name for address, name in removed.items() if address not in names}}
    write_private(path, json.dumps(POD_NAMES.stamp(content)).encode())


def read_pod_names(path: str, sha256: str) -> dict[str, str]:
    """Return the names that belong to a cluster file; none if they are not known."""
    content = _read(path)
    return {**content["removed"], **content["names"]} if content["sha256"] == sha256 else {}


def _read(path: str) -> dict[str, Any]:
    try:
        with open(path, encoding="utf-8") as file:
            content = POD_NAMES.read(json.load(file), path)
        return {"sha256": str(content["sha256"]), "names": dict(content["names"]), "removed": dict(content["removed"])}
    except NewerFormatError as error:
        raise ClusterFileError(str(error)) from None
    except (OSError, ValueError, KeyError, TypeError, StateError):
        # The names only make results easier to read.
        return {"sha256": "", "names": {}, "removed": {}}


def beside_snapshot(path: str) -> str:
    """Return the path of the file with the names for the last snapshot in a directory."""
    return os.path.join(os.path.dirname(path), "pods.json")


def name_endpoints(traffic: dict[str, Any], names: Mapping[str, str]) -> None:
    """Add the names of pods to the field ``traffic`` of a module's result."""
    for change in traffic["changes"]:
        found = {}
        for outcome in (*change["before"], *change["after"]):
            endpoint = outcome["endpoint"]
            name = printable(names.get(endpoint.rpartition(":")[0].strip("[]"), ""))
            if name:
                outcome["pod"] = name
                found[endpoint] = f"{name} {endpoint}"
        change["text"] = " ".join(_with_name(word, found) for word in change["text"].split(" "))


def _with_name(word: str, names: Mapping[str, str]) -> str:
    endpoint = word.rstrip(",")
    return names.get(endpoint, endpoint) + word[len(endpoint):]
