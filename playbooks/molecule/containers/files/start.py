# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts the containers of a scenario, and builds their image if it does not exist: start.py REQUEST.

REQUEST is JSON, with the arguments of ``start``. network.py connects the containers, so podman creates no network.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from steps import check_steps

_OPTIONS = (
    "--detach", "--network=none",
    # systemd and the network namespaces of pods need SYS_ADMIN.
    "--cap-add=NET_ADMIN", "--cap-add=NET_RAW", "--cap-add=SYS_ADMIN",
    # podman's AppArmor profile denies each mount, but "ip netns exec" and the image's unit own-proc-sys-net mount.
    # SELinux also keeps systemd from writing to its cgroups, unless the machine sets container_manage_cgroup.
    "--security-opt=apparmor=unconfined", "--security-opt=label=disable")
#: systemd 257 starts on a host with cgroup v1 only with this variable.
_INIT = ("/sbin/init", "SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1")


def output(argv: Sequence[str]) -> str:
    """Run a command whose messages the user sees as they come."""
    done = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"[ERROR]: {' '.join(argv[:2])} has failed with the exit code {done.returncode}")
    return done.stdout


def start(scenario: str, release: str, label: str, containers: Mapping[str, Sequence[str | bool]],
          volumes: Sequence[str] = ()) -> None:
    """``containers``: by host name, what podman calls each, and whether it runs systemd."""
    check_steps(Path(scenario))
    packages = [str(path) for path in Path(scenario).glob("packages")]
    image, settings = output([str(Path(__file__).parents[1] / "image/build.sh"), release, *packages]).splitlines()
    if settings:
        os.environ["CONTAINERS_CONF"] = settings

    def run(host: str) -> None:
        name, has_init = containers[host]
        # With cgroup v2, --systemd gives systemd a writable /sys/fs/cgroup. No volume is needed for that.
        output(["podman", "run", *_OPTIONS, f"--name={name}", f"--hostname={host}", f"--label=metal.nodenet={label}",
                f"--systemd={'always' if has_init else 'false'}", *(f"--volume={volume}" for volume in volumes),
                image, *(_INIT if has_init else ("sleep", "infinity"))])

    with ThreadPoolExecutor() as pool:
        list(pool.map(run, containers))


if __name__ == "__main__":
    start(**json.loads(sys.argv[1]))
