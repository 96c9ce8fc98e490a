# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure runs without changes beside a ping: ``python tests/bench/daily_run.py [COMMIT [ROUNDS]]`` (as root).

Three network namespaces have the rules of all five modules for 100 services. ``site.yml`` has the role node with its
prerequisites and persistence. The figures are medians of the CPU time of controller and nodes together.
Ansible uses pipelining. With a commit, that version and this checkout run in turn, each on its own nodes.
"""

from __future__ import annotations

import os
import re
import resource
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.commits import export_collection
from support.fleet import Fleet, cluster
from support.node import node

_HOSTS = ("node1", "node2", "node3")
_RUNS = {"ping": ["ping.yml"], "site.yml --check --diff": ["site.yml", "--check", "--diff"],
         "apply": ["metal.nodenet.apply"]}
_ROW = "{:<10} {:<24} {:>7} {:>6}"


def main(commit: str = "", rounds: str = "3") -> None:
    with ExitStack() as cleanup:
        sites = {version or "checkout": Site(cleanup, version) for version in dict.fromkeys((commit, ""))}
        seconds: dict[tuple[str, str], list[float]] = {}
        for _round in range(int(rounds)):
            for name, arguments in _RUNS.items():
                for version, site in sites.items():
                    seconds.setdefault((version, name), []).append(site.measure(arguments))
    print(_ROW.format("version", "playbook", "CPU, s", "/ping"))
    for version in sites:
        for name in _RUNS:
            cpu, ping = (statistics.median(seconds[version, run]) for run in (name, "ping"))
            print(_ROW.format(version, name, f"{cpu:.2f}", f"{cpu / ping:.1f}"))


class Site:
    """Three nodes to which one version of the collection has applied its rules."""

    def __init__(self, cleanup: ExitStack, commit: str) -> None:
        self._folder = folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self._environment = {**os.environ, "ANSIBLE_PIPELINING": "True"}
        if commit:
            export_collection(commit, folder / "collections")
            self._environment["ANSIBLE_COLLECTIONS_PATH"] = os.pathsep.join(
                [str(folder / "collections"), os.environ["ANSIBLE_COLLECTIONS_PATH"]])
        nodes = {host: cleanup.enter_context(node()) for host in _HOSTS}
        for number, host in enumerate(nodes.values(), 11):
            host.add_interface("eth0", [f"192.0.2.{number}/24"])
        fleet = Fleet(
            folder, nodes, node_cluster=str(folder / "cluster.json"), node_name="{{ inventory_hostname }}",
            node_calico_nat=True, calico_nat_service_loop_block_cidrs=["10.96.0.0/12"],
            calico_nat_floating_ip_mappings=[
                {"external": "198.51.100.1{{ node_name[-1] }}", "internal": "10.244.{{ node_name[-1] }}.5"}],
            persistence_units="never", prerequisites_install=False, prerequisites_br_netfilter=False,
            prerequisites_sysctl_file=f"{folder}/{{{{ node_name }}}}.conf", nodenet_commit_confirm_timeout=900)
        fleet.write("cluster.json", cluster(["10.244.1.5", "10.244.2.5"], 100, _HOSTS))
        play = {"hosts": "nodes", "gather_facts": False}
        fleet.write("ping.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}]}])
        fleet.write("site.yml", [{**play, "roles": ["metal.nodenet.node"]}])
        # The second run finds that nothing changes, and caches that.
        for _run in range(2):
            self._run(["site.yml"])

    def measure(self, arguments: list[str]) -> float:
        """Return the CPU seconds of a playbook, which must change nothing."""
        before = _cpu()
        output = self._run(arguments)
        assert re.findall(r" changed=(\d+)", output) == ["0"] * len(_HOSTS), output[-5000:]
        return _cpu() - before

    def _run(self, arguments: list[str]) -> str:
        done = subprocess.run(["ansible-playbook", "-i", "inventory.yml", *arguments], cwd=self._folder, text=True,
                              env=self._environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=900, check=False)
        assert done.returncode == 0, done.stdout[-5000:]
        return done.stdout


def _cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main(*sys.argv[1:])
