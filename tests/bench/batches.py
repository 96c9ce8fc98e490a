# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find the best number of chains per restore: ``python tests/bench/batches.py [SERVICES [DIRECTORY …]]`` (as root).

This writes the same chains in batches of different sizes, and then reads them with iptables-save. It uses the iptables
tools of this machine, or those of Debian systems in the given directories. Create such a directory with
``debootstrap --variant=minbase --include=iptables``.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan, plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from bench.clusters import cluster
from support.harness.node import Node, node

#: Chains per restore. 0 stands for a single restore.
_SIZES = {"nft": (100, 200, 300, 500, 1000, 2000, 0), "legacy": (300, 1000, 5000, 0)}
#: Sizes that take minutes for more than this number of services, and are then skipped.
_MANY_SERVICES = 2000
_SLOW_SIZES = {"nft": (2000, 0), "legacy": (300,)}


def main(services: int = 10_000, *roots: str) -> None:
    layout = PROXY_VERSIONS["1.36"]
    options = ProxyOptions(version=layout, node_name="node1", detect_local="cluster_cidr", cidrs=("10.128.0.0/9",))
    plan = plan_family({}, desired_state(read_cluster(cluster(services, 5), layout), options, IPV4)[0])
    print("Seconds to write all chains of the table nat in batches (0: all at once), and to read them\n")
    print(f"{'iptables':>8} {'backend':>8} {'services':>9} {'batch':>6} {'restores':>9} {'write':>7} {'read':>6}")
    for root in roots or ("/",):
        for backend, sizes in _SIZES.items():
            for size in sizes:
                if services <= _MANY_SERVICES or size not in _SLOW_SIZES[backend]:
                    _print_row(plan, services, root, backend, size)


def _print_row(plan: FamilyPlan, services: int, root: str, backend: str, size: int) -> None:
    with tempfile.TemporaryDirectory() as folder, node(backend) as one:
        file = Path(folder) / "file"
        version = one.exec("chroot", root, f"iptables-{backend}", "--version").split()[1].lstrip("v")
        tool = Iptables(IPV4, backend, ("", "", None), tuple(map(int, version.split("."))), 1)
        inputs = restore_inputs(plan, size or None, tool.needs_descending_names)
        write = 0.0
        for text in inputs:
            file.write_text(text)
            write += _seconds(one, root, f"iptables-{backend}-restore --noflush", file, "<")
        read = _seconds(one, root, f"iptables-{backend}-save", file, ">")
    print(f"{version:>8} {backend:>8} {services:>9} {size:>6} {len(inputs):>9} {write:>7.2f} {read:>6.2f}", flush=True)


def _seconds(one: Node, root: str, command: str, file: Path, direction: str) -> float:
    """Return the run time of a command of another system. ``file`` is its input or output, outside of that system."""
    started = time.monotonic()
    subprocess.run(["ip", "netns", "exec", one.name, "sh", "-c", f'exec chroot "$0" {command} {direction}"$1"', root,
                    str(file)], check=True)
    return time.monotonic() - started


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 10_000, *sys.argv[2:])
