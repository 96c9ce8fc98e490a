# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the two places in which a node shows the names of its pods. Both keep pods that have ended.

- The container runtime calls the CNI through a library that caches each result. The file has namespace, name and UID
  of the pod, the path of its network namespace, and its addresses. It exists before the pod has any process. That
  matters with CRI-O, which starts no pause container. The path has a random name, so no later pod gets it.
- The kubelet creates the directory ``NAMESPACE_NAME_UID`` for the logs before it asks for the sandbox, and the cgroup
  of each process has that UID. If ``podLogsDir`` names another place, only the first source is left.
"""

from __future__ import annotations

import json
import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ..netfilter.kernel.programs import is_in_pod, node_path
from ..netfilter.rules.addresses import parse_address

LOG_FOLDER = "/var/log/pods"
#: The second one is that of cri-dockerd.
CACHE_FOLDERS = ("/var/lib/cni/results", "/var/lib/cni/cache/results")
#: Each kubelet creates this folder. Podman also has the cache of the CNI.
_KUBELET_FOLDER = "/var/log/containers"
#: All runtimes give this name to the link of a pod in the cluster's network.
POD_LINK = "eth0"


class PodName(NamedTuple):
    """What one of the sources says about a pod."""

    #: NAMESPACE/NAME.
    name: str
    uid: str
    #: When the source was written, in nanoseconds.
    created: int
    #: Those that the CNI has given to ``POD_LINK``; none if they are unknown.
    addresses: Sequence[str] = ()
    #: Where this process finds its network namespace; empty if that is unknown.
    path: str = ""


class _CniResult(NamedTuple):
    pod: PodName
    sandbox_id: str
    #: Empty if the file does not tell. Another file of the same sandbox may.
    namespace_path: str


def has_kubelet() -> bool:
    """Return whether a kubelet has run on this node."""
    return any(os.path.isdir(node_path(folder)) for folder in (LOG_FOLDER, _KUBELET_FOLDER))


def names_in_logs(uids: Collection[str]) -> dict[str, PodName]:
    """Return the names of those of some pods that have a directory for logs, by UID."""
    names = {}
    for entry in _entries(LOG_FOLDER) if uids else ():
        # No name has an underscore.
        namespace, _separator, rest = entry.name.partition("_")
        name, _separator, uid = rest.partition("_")
        with suppress(OSError):
            if uid in uids:
                names[uid] = PodName(f"{namespace}/{name}", uid, entry.stat().st_mtime_ns)
    return names


class CniCache:
    """Reads each file only once. Some runtimes leave one behind for each pod."""

    def __init__(self) -> None:
        #: By path. None stands for a sandbox that has ended.
        self._results: dict[str, _CniResult | None] = {}

    def names(self) -> dict[int, PodName]:
        """Return the pods whose network namespace exists, by its inode."""
        self._read_new_files()
        results = {path: result for path, result in self._results.items() if result}
        addresses = {result.sandbox_id: result.pod.addresses for result in results.values() if result.pod.addresses}
        namespaces, names, ended = os.stat("/proc/self/ns/net").st_dev, {}, set()
        is_pod = is_in_pod()
        for pod, sandbox_id, namespace_path in (result for result in results.values() if result.namespace_path):
            path = node_path(namespace_path) if is_pod else namespace_path
            try:
                mount = os.stat(path)
            except OSError:
                ended.add(sandbox_id)
                continue
            if mount.st_dev == namespaces:
                names[mount.st_ino] = pod._replace(addresses=addresses.get(sandbox_id, ()), path=path)
        self._results.update({path: None for path, result in results.items() if result.sandbox_id in ended})
        return names

    def _read_new_files(self) -> None:
        known, self._results = self._results, {}
        for entry in (entry for folder in CACHE_FOLDERS for entry in _entries(folder)):
            # The file is not written atomically, and podman has files without a pod here.
            with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
                self._results[entry.path] = known[entry.path] if entry.path in known else _read_result(entry)


def _read_result(entry: os.DirEntry[str]) -> _CniResult:
    with open(entry.path, "rb") as file:
        cached = json.load(file)
    arguments, result = dict(cached["cniArgs"]), cached.get("result") or {}
    ips = (result.get("ips") or ()) if cached["ifName"] == POD_LINK else ()
    pod = PodName(f"{arguments['K8S_POD_NAMESPACE']}/{arguments['K8S_POD_NAME']}", arguments.get("K8S_POD_UID", ""),
                  entry.stat().st_mtime_ns, [parse_address(ip["address"].partition("/")[0]).text for ip in ips])
    # Only newer libraries write the first field. Another process can get the number in a path below /proc.
    paths = [cached.get("netns"), *(link.get("sandbox") for link in result.get("interfaces") or ())]
    return _CniResult(pod, cached["containerId"],
                      next((path for path in paths if path and path.startswith("/") and "/proc/" not in path), ""))


def _entries(folder: str) -> Iterator[os.DirEntry[str]]:
    with suppress(OSError), os.scandir(node_path(folder)) as entries:
        yield from entries
