# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the archive of the playbook ``collect``: ``cluster.json.gz`` and one file for each node."""

from __future__ import annotations

import io
import os
import tarfile
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import quote

from ....module_utils.cluster.file import object_identity
from ....module_utils.cluster.kept_fields import MARKER_KIND
from ....module_utils.cluster.reduce import compress_items
from ....module_utils.node_state.saved_names import COLLECTED
from ...common.cluster.reduce import without_secrets
from ...common.cluster.workload_fields import kind_of, reduce_workload
from ...common.files import file_errors, make_report_folder, write_private
from ...common.report.results import results_folder
from .collected import Collected


def keep_node(host: str, node: str, collected: Collected) -> None:
    """Store the file of a node until the run ends. Raises ``ClusterFileError``."""
    with file_errors("collect"):
        _folder(host).mkdir(mode=0o700, parents=True, exist_ok=True)
        write_private(str(_folder(host) / f"{quote(node, safe='')}.{COLLECTED}.json.gz"), collected.to_bytes())


def _folder(host: str) -> Path:
    return results_folder("collected") / f"host-{quote(host, safe='')}"


def write_archive(path: str, objects: Iterable[Any], hosts: Sequence[str]) -> list[str]:
    """Write the archive, for the current user only. Return the hosts that it lacks. Raises ``OSError``."""
    files = {host: sorted(_folder(host).glob("*.gz")) for host in hosts}
    make_report_folder(os.path.dirname(path))
    with tempfile.TemporaryDirectory(prefix=".nodenet-", dir=os.path.dirname(path)) as folder:
        temporary = os.path.join(folder, "archive")
        with tarfile.open(temporary, "w:gz", compresslevel=1) as archive:
            _add(archive, "cluster.json.gz", compress_items(list(objects)))
            for file in (one for found in files.values() for one in found):
                _add(archive, file.name, file.read_bytes())
        os.chmod(temporary, 0o600)
        os.replace(temporary, path)
    return [host for host, found in files.items() if not found]


def _add(archive: tarfile.TarFile, name: str, data: bytes) -> None:
    entry = tarfile.TarInfo(f"nodenet/{name}")
    entry.size, entry.mtime, entry.mode = len(data), int(time.time()), 0o600
    archive.addfile(entry, io.BytesIO(data))


def objects_to_collect(snapshot: Sequence[Any], names: Mapping[str, str], others: Sequence[Any]) -> Iterator[Any]:
    """Yield the objects of a snapshot, with ``names`` of pods and with the workloads among ``others``."""
    markers = [item for item in others if item["kind"] == MARKER_KIND and item not in snapshot]
    # These have all fields of a snapshot, too. So no Pod loses its floating IPs.
    workloads = {object_identity(item): reduce_workload(item) for item in others if kind_of(item)}
    for item in snapshot:
        for endpoint in item.get("endpoints") or ():
            for address in names.keys() & (endpoint.get("addresses") or ()):
                endpoint["targetRef"] = {"kind": "Pod", "name": names[address]}
        yield workloads.pop(object_identity(item), None) or without_secrets(item)
    yield from (*workloads.values(), *markers)
