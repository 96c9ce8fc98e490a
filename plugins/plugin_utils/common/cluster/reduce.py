# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces cluster files to the fields that modules read, once per Ansible run for all hosts, tasks and forks."""

from __future__ import annotations

import hashlib
import json
import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import yaml

from ....module_utils.cluster.corrections import correction_items
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kept_fields import PROXY_CONFIG_KEY
from ....module_utils.cluster.kinds import kinds_read, with_markers
from ....module_utils.cluster.mistakes import find_mistakes
from ....module_utils.cluster.reduce import compress_items, is_proxy_config, proxy_config_text, reduce_items
from ....module_utils.felix.options import PARAMETERS
from ....module_utils.messages import one_line
from ....module_utils.pods.cluster_pods import ClusterPods
from ..files import sha256_in_name, sha256_of, write_private
from ..run_store import once_per_run
from ..runtime.vault import decrypted_path
from ..terminal import show_warning
from .export_versions import note_versions
from .file import no_garbage_collection
from .pod_names import beside_snapshot, pod_names, read_pod_names, write_pod_names
from .saved_pods import note_cluster_file, save_cluster_pods, saved_cluster_pods
from .sources import find_files, load_cluster
from .yaml_documents import parse_yaml

#: Follows the path of a reduced file.
_NAMES = ".pods"


class ReducedFile(NamedTuple):
    """A reduced cluster file on the controller. Ansible deletes it at the end of the run."""

    path: str
    sha256: str

    @property
    def pod_names(self) -> dict[str, str]:
        """The names of pods by address."""
        return read_pod_names(self.path + _NAMES, self.sha256)


def reduce_files(sources: Sequence[str], folder: str, log: Callable[[str], None]) -> ReducedFile:
    """Return a cluster file with the reduced objects of files and directories; see ``load_cluster``.

    ``folder``: see ``once_per_run``. Raises ``ClusterFileError``.
    """
    return once_per_run("reduced", find_files(sources),
                        lambda name: ReducedFile(f"{name}.json.gz", _create(sources, f"{name}.json.gz", log)), folder)


def reduce_objects(items: list[Any]) -> list[Any]:
    """Return the objects and fields that modules read, with kube-proxy's configuration as JSON.

    Nodes cannot read YAML. An invalid configuration stays as it is, and modules ignore it.
    """
    reduced = reduce_items(items)
    for item in filter(is_proxy_config, reduced):
        data = item.get("data")
        text = data.get(PROXY_CONFIG_KEY) if isinstance(data, dict) else None
        with suppress(yaml.YAMLError, ValueError, TypeError, IndexError, RecursionError):
            if isinstance(text, str):
                data[PROXY_CONFIG_KEY] = json.dumps(parse_yaml(text.encode())[0], sort_keys=True)
    return reduced


def without_secrets(item: dict[str, Any]) -> dict[str, Any]:
    """Return a reduced object without annotations that no module reads. Only one kind still has any."""
    if item["kind"] != "FelixConfiguration":
        return item
    meta = item["metadata"]
    return {**item, "metadata": {**meta, "annotations": {
        key: value for key, value in (meta.get("annotations") or {}).items()
        if key.rpartition("/")[2].lower() in PARAMETERS}}}


def proxy_configuration(config_map: dict[str, Any]) -> dict[str, Any] | None:
    """Return the configuration in kube-proxy's ConfigMap; None if it is missing or invalid."""
    try:
        configuration = parse_yaml(proxy_config_text(config_map).encode(), True)[0]
    except (yaml.YAMLError, ValueError, TypeError, AttributeError, IndexError, RecursionError):
        return None
    return configuration if isinstance(configuration, dict) else None


def compress(source: str, items: list[Any]) -> bytes:
    """Return reduced objects as a compressed cluster file. Raises ``ClusterFileError``."""
    try:
        return compress_items(items)
    except (TypeError, ValueError, RecursionError) as error:
        raise ClusterFileError(f"{source} contains a value that JSON does not support: {one_line(error)}") from None


def _create(sources: Sequence[str], target: str, log: Callable[[str], None]) -> str:
    """Write the reduced file and return its SHA-256."""
    source = ", ".join(sources)
    expected = sha256_in_name(source) if len(sources) == 1 else None
    if expected is not None:  # A snapshot is already reduced.
        snapshot = decrypted_path(source)
        sha256 = sha256_of(snapshot)
        if sha256 != expected:
            raise ClusterFileError(f"cluster: the snapshot {source} was modified: its SHA-256 is {sha256}")
        shutil.copyfile(snapshot, target)
        write_pod_names(target + _NAMES, read_pod_names(beside_snapshot(source), sha256), sha256)
        note_versions(sha256, source, ())
        save_cluster_pods(target, saved_cluster_pods(source))
        note_cluster_file(sha256, target)
        return sha256
    log(f"nodenet: reducing {source}")
    with no_garbage_collection():
        items = load_cluster(sources)
        for warning in find_mistakes(items):
            show_warning(f"cluster: {source}: {warning}")
        reduced = [*reduce_objects(items), *correction_items(items)]
        data = compress(f"cluster: {source}", with_markers(reduced, kinds_read(items)))
    write_private(target, data)
    sha256 = hashlib.sha256(data).hexdigest()
    write_pod_names(target + _NAMES, pod_names(items), sha256)
    save_cluster_pods(target, ClusterPods.of(items))
    note_cluster_file(sha256, target)
    note_versions(sha256, source, items)
    return sha256
