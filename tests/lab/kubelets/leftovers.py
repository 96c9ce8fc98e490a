# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that a cluster has left the real machine as it was.

Other tests may create cgroups, mounts and namespaces at the same time. So only those count whose names belong to this
cluster, or to a kubelet or containerd outside of the nodes and containers of other tests.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from lab.kubelets import cgroups

#: The settings that all namespaces share.
_SETTINGS = ("proc/sys/kernel/**/*", "proc/sys/vm/*", "proc/sys/fs/**/*", "proc/sys/net/core/*",
             "proc/sys/net/netfilter/nf_conntrack_*max", "sys/module/nf_conntrack/parameters/hashsize")
#: A counter, and a file that acts when it is read.
_NO_SETTINGS = ("ns_last_pid", "stat_refresh")
_KUBERNETES = re.compile(r"kubepods|kubelet|k8s\.io|containerd")
_TEST_NODES = re.compile(r"nodenet-test-|libpod")


@contextmanager
def machine_unchanged() -> Iterator[list[str]]:
    """Fail after the block, also after an exception, if settings differ or something is left.

    The block adds the names of its directories and network namespaces to the list.
    """
    names: list[str] = []
    settings, resources = _settings(), _resources()
    try:
        yield names
    finally:
        changed = [f"{path} was {settings[path]!r}, is {value!r}" for path, value in _settings().items()
                   if settings.get(path, value) != value]
        left = sorted(resource for resource in _resources() - resources if _is_from_cluster(resource, names))
        assert not changed + left, "The cluster has changed this machine:\n" + "\n".join(changed + left)


def _is_from_cluster(resource: str, names: list[str]) -> bool:
    if any(name in resource for name in names):
        return True
    return bool(_KUBERNETES.search(resource)) and not _TEST_NODES.search(resource)


def _settings() -> dict[Path, str]:
    values = {}
    for path in (path for pattern in _SETTINGS for path in Path("/").glob(pattern)):
        with suppress(OSError):  # some cannot be read
            if path.is_file() and path.stat().st_mode & stat.S_IWUSR and path.name not in _NO_SETTINGS:
                values[path] = path.read_text().strip()
    return values


def _resources() -> set[str]:
    """Return the cgroups, the mounts and the named network namespaces.

    All other namespaces end with their processes, and a cgroup can be removed only after those have ended.
    """
    mounts = Path("/proc/self/mounts").read_text().splitlines()
    return {*(f"cgroup {folder}" for folder, _children, _files in os.walk(cgroups.ROOT)),
            *(f"mount {mount}" for mount in mounts),
            *(f"namespace {path}" for path in Path("/run/netns").glob("*"))}
