# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the ``ClusterPods`` of an export beside its cluster file, which omits most Pods."""

from __future__ import annotations

import json
from pathlib import Path

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.pods.cluster_pods import ClusterPods
from ....module_utils.stored.format import NewerFormatError, StateError
from ....module_utils.stored.formats import CLUSTER_PODS
from ..command_state import STATE
from ..files import sha256_in_name, write_private


def index_path(cluster_file: str) -> Path:
    """Return the file with the pods of a snapshot, or of a temporary cluster file."""
    path = Path(cluster_file)
    return path.with_name(f"pods-{sha256_in_name(cluster_file) or path.name}.json")


def save_cluster_pods(cluster_file: str, index: ClusterPods) -> None:
    """Write the pods that were read with a cluster file. Raises ``OSError``."""
    if index != ClusterPods():
        write_private(str(index_path(cluster_file)), json.dumps(CLUSTER_PODS.stamp(index._asdict())).encode())
    else:
        index_path(cluster_file).unlink(missing_ok=True)


def saved_cluster_pods(cluster_file: str) -> ClusterPods:
    """Return them. Without a valid file, all pods are unknown. Raises ``ClusterFileError``."""
    path = index_path(cluster_file)
    try:
        content = CLUSTER_PODS.read(json.loads(path.read_bytes()), str(path))
        return ClusterPods(*(content[field] for field in ClusterPods._fields))
    except NewerFormatError as error:
        raise ClusterFileError(str(error)) from None
    except (OSError, ValueError, KeyError, StateError):
        return ClusterPods()


def note_cluster_file(sha256: str, cluster_file: str) -> None:
    """Let later tasks of this run find the pods of a cluster file by its checksum."""
    STATE.files_by_checksum.set(sha256, cluster_file)


def noted_cluster_pods(sha256: str) -> ClusterPods:
    """Return the pods of the cluster file with a checksum. They are unknown if this run has not read it."""
    cluster_file = STATE.files_by_checksum.get(sha256)
    return saved_cluster_pods(cluster_file) if cluster_file else ClusterPods()
