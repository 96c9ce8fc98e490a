# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure runs without changes beside a ping: ``python tests/bench/daily_run.py [COMMIT [ROUNDS]]`` (as root).

Three network namespaces have the rules of all five modules for 100 services. ``site.yml`` has the role node with its
prerequisites and persistence. The figures are medians of the CPU time of controller and nodes together.
Each playbook runs with and without pipelining. With a commit, that version and this checkout run in turn, each on its
own nodes. The last row changes the pod of one floating IP on each node.
"""

from __future__ import annotations

import itertools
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

from support.harness.commits import export_collection
from support.harness.fleet import Fleet, cluster
from support.harness.node import node

_HOSTS = ("node1", "node2", "node3")
#: The arguments of each run, and the run with which it is compared.
_RUNS = {"ping": (["ping.yml"], "ping"), "site.yml --check --diff": (["site.yml", "--check", "--diff"], "ping"),
         "with 20 expectations": (["site.yml", "--check", "--diff", "-e", "@expect.json"], "ping"),
         "site.yml": (["site.yml"], "ping"), "apply": (["metal.nodenet.apply"], "ping"),
         "four pings": (["pings.yml"], "four pings"), "four modules as tasks": (["tasks.yml"], "four pings"),
         "site.yml, one change": (["site.yml"], "ping")}
_CHANGING = "site.yml, one change"
_ROW = "{:<10} {:<11} {:<24} {:>7} {:>6}"


def main(commit: str = "", rounds: str = "3") -> None:
    with ExitStack() as cleanup:
        sites = {version or "checkout": Site(cleanup, version) for version in dict.fromkeys((commit, ""))}
        seconds: dict[tuple[str, bool, str], list[float]] = {}
        for _round, pipelining, name, version in itertools.product(range(int(rounds)), (True, False), _RUNS, sites):
            seconds.setdefault((version, pipelining, name), []).append(
                sites[version].measure(_RUNS[name][0], pipelining, changes=int(name == _CHANGING)))
    print(_ROW.format("version", "pipelining", "playbook", "CPU, s", "/ping"))
    for version, pipelining, name in itertools.product(sites, (True, False), _RUNS):
        cpu, ping = (statistics.median(seconds[version, pipelining, run]) for run in (name, _RUNS[name][1]))
        print(_ROW.format(version, str(pipelining), name, f"{cpu:.2f}", f"{cpu / ping:.1f}"))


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
            host.ip("route", "add", "default", "via", "192.0.2.1")
        fleet = Fleet(
            folder, nodes, node_cluster=str(folder / "cluster.json"), node_name="{{ inventory_hostname }}",
            node_calico_nat=True, calico_nat_service_loop_block_cidrs=["10.96.0.0/12"],
            calico_nat_floating_ip_mappings=[
                {"external": "198.51.100.1{{ node_name[-1] }}", "internal": "10.244.{{ node_name[-1] }}.{{ pod }}"}],
            pod=5,
            persistence_units="never", prerequisites_install=False, prerequisites_br_netfilter=False,
            prerequisites_sysctl_file=f"{folder}/{{{{ node_name }}}}.conf", nodenet_commit_confirm_timeout=900)
        fleet.write("cluster.json", cluster(["10.244.1.5", "10.244.2.5"], 100, _HOSTS))
        targets = ["outside", "10.50.0.10:5432", *(f"default/web{number}" for number in range(0, 90, 5))]
        fleet.write("expect.json", {"node_expect": [{"from": "pods", "to": target} for target in targets]})
        play = {"hosts": "nodes", "gather_facts": False}
        fleet.write("ping.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}]}])
        fleet.write("site.yml", [{**play, "roles": ["metal.nodenet.node"]}])
        fleet.write("pings.yml", [{**play, "tasks": [{"ansible.builtin.ping": None}] * 4}])
        shared = {"state_dir": "{{ node_state_dir }}", "node_name": "{{ node_name }}"}
        fleet.write("tasks.yml", [{**play, "module_defaults": {"group/metal.nodenet.nodenet": shared}, "tasks": [
            {"metal.nodenet.kube_nat_chains": {"cluster": "cluster.json"}},
            {"metal.nodenet.calico_masq": {"cluster": "cluster.json"}},
            {"metal.nodenet.floating_ip": {"mappings": "{{ calico_nat_floating_ip_mappings }}"}},
            {"metal.nodenet.service_loop_block": {"cidrs": "{{ calico_nat_service_loop_block_cidrs }}"}}]}])
        self._pod = 5
        # The second run finds that nothing changes, and caches that.
        for _run in range(2):
            self._run(["site.yml"])

    def measure(self, arguments: list[str], pipelining: bool, changes: int) -> float:
        """Return the CPU seconds of a playbook. ``changes``: 1 gives the floating IPs other pods, 0 changes nothing."""
        self._pod += changes
        self._environment["ANSIBLE_PIPELINING"] = str(pipelining)
        before = _cpu()
        output = self._run([*arguments, "-e", f"pod={self._pod}"])
        assert re.findall(r" changed=(\d+)", output) == [str(changes)] * len(_HOSTS), output[-5000:]
        assert " expectations: " not in output or "20 expectations: 20 met" in output, output[-5000:]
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
