# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cgroups of a node, in which its kubelet and containerd create theirs. Only cgroup v1 is supported."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from support.harness.waiting import wait_until

ROOT = Path("/sys/fs/cgroup")


def has_version_1() -> bool:
    """Return whether the controllers of this machine are in hierarchies of cgroup v1."""
    return "memory" in hierarchies()


def hierarchies() -> dict[str, Path]:
    """Return the cgroups of this process by the controllers of their hierarchy, such as ``cpu,cpuacct``."""
    cgroups = {}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _number, controllers, path = line.split(":", 2)
        mount = ROOT / controllers.removeprefix("name=")
        if controllers and mount.is_dir():
            # A container may see its own cgroup as the root of the mount.
            own = mount / path.lstrip("/")
            cgroups[controllers] = own if own.is_dir() else mount
    return cgroups


@contextmanager
def child_cgroups(name: str) -> Iterator[list[Path]]:
    """Create a cgroup in each hierarchy. They are below those of this process, so that its limits still apply."""
    with ExitStack() as cleanup:
        cgroups = []
        for controllers, parent in hierarchies().items():
            cgroup = parent / name
            cleanup.callback(wait_until, partial(_remove, cgroup), f"{cgroup} has no processes")
            cgroup.mkdir()
            if "cpuset" in controllers.split(","):
                for setting in ("cpuset.cpus", "cpuset.mems"):
                    (cgroup / setting).write_text((parent / setting).read_text())
            cgroups.append(cgroup)
        yield cgroups


def _remove(cgroup: Path) -> bool:
    """Remove a cgroup with its children. Return False if one of them is still in use."""
    thaw([cgroup])
    try:
        for folder, _children, _files in os.walk(cgroup, topdown=False):
            os.rmdir(folder)
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


def thaw(cgroups: list[Path]) -> None:
    """Let frozen processes continue, because they cannot be killed. runc freezes a container to update it."""
    for cgroup in cgroups:
        for folder, _children, files in os.walk(cgroup):
            if "freezer.state" in files:
                with suppress(OSError):  # the container has ended
                    Path(folder, "freezer.state").write_text("THAWED")
