# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the versions that a cluster file omits, by its checksum: for the tasks of a run, and beside a snapshot."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.versions import STAMPED, Versions, pack, unpack, versions_of
from ....module_utils.stored.format import NewerFormatError, StateError
from ....module_utils.stored.formats import SNAPSHOT_VERSIONS
from ..command_state import STATE
from ..files import sha256_in_name, write_private


def note_versions(sha256: str, source: str, items: Sequence[Any]) -> None:
    """Keep the versions of unreduced objects, or those beside ``source`` if that is the path of a snapshot."""
    versions = _read(versions_path(source)) if sha256_in_name(source) else versions_of(items)
    STATE.object_versions.set(sha256, pack(versions))
    STATE.object_stamps.set(sha256, pack(versions, STAMPED))


def noted_versions(sha256: str) -> Versions:
    """Return the versions of all objects in a cluster file."""
    return unpack(STATE.object_versions.get(sha256) or "")


def noted_stamp(sha256: str) -> str:
    """Return the option ``cluster_versions`` for a cluster file; empty if its objects had no versions."""
    return STATE.object_stamps.get(sha256) or ""


def save_versions(snapshot: str, sha256: str) -> None:
    """Write the noted versions beside a snapshot. Raises ``OSError`` and ``ClusterFileError``."""
    path = versions_path(snapshot)
    if _read(path) == noted_versions(sha256):
        return
    content = SNAPSHOT_VERSIONS.stamp({"objects": STATE.object_versions.get(sha256) or ""})
    write_private(str(path), json.dumps(content).encode())


def versions_path(snapshot: str) -> Path:
    """Return the file with the versions of a snapshot."""
    return Path(snapshot).with_name(f"versions-{sha256_in_name(snapshot)}.json")


def _read(path: Path) -> Versions:
    try:
        return unpack(SNAPSHOT_VERSIONS.read(json.loads(path.read_bytes()), str(path))["objects"])
    except NewerFormatError as error:
        raise ClusterFileError(str(error)) from None
    except (OSError, ValueError, KeyError, StateError):
        return {}
