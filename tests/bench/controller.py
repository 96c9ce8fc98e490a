"""Measure the CPU time of the controller for verify over SSH: ``python tests/bench/controller.py`` (as root).

The lab has a real API server, and three nodes with kube-proxy: iptables with both backends, and nftables. Each playbook
runs with few and with many hosts, which share these nodes. The difference gives the cost of one more host. The rest is
the fixed cost of a run: starting Ansible, reading the cluster, building the module and writing the reports.
With ``--against COMMIT``, that version and this checkout take turns, so both meet the same changes of the machine's
speed. So does ping, in each round.

Ansible uses pipelining, and the hosts of a node share its SSH connection. A handshake or a file transfer for each host
would add the same time to ping and to verify, and so lower their ratio.

While it waits for a node, Ansible's main process polls thousands of times a second. So its CPU time grows with the time
of the nodes, which here share the processors of one machine. ``--limit-polling`` leaves that out: it allows 20 polls a
second, also for ping. The last line of the output has what the polling costs without this limit.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from ipaddress import IPv4Address
from itertools import product
from pathlib import Path
from statistics import median
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from lab import objects, readme
from lab.cluster import Lab
from lab.controller import HOME
from lab.network import NUMBERS, node_address
from support.harness.commits import export_collection
from support.harness.waiting import wait_until
from support.samples.builders import service

_CHANGES_PER_SECOND = 2
_ROW = "{:<14} {:<9} {:>6} {:>9} {:>6} {:>6} {:>8} {:>6} {:>8} {:>6} {:>5}  {}"
_COLUMNS = ("playbook", "version", "fixed", "per host", "/ping", "main", "workers", "rest", "elapsed", "node", "runs",
            "per host in each round")
_PLAY = {"hosts": "all", "gather_facts": False, "become": True}
_VERIFY = "metal.nodenet.verify"
_WAIT_SECONDS = 10
_SLOW_POLLING = ("python", "-c", """
import sys, time
sleep = time.sleep
time.sleep = lambda seconds: sleep(max(seconds, 0.05))
from ansible.cli.playbook import main
main(["ansible-playbook", *sys.argv[1:]])
""")
#: Runs a command, and waits also for the processes that outlive it: SSH connections and the recorder of changes.
_TIME = """
import ctypes, os, resource, subprocess, sys, time
PR_SET_CHILD_SUBREAPER = 36
assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
start, process = time.monotonic(), subprocess.Popen(sys.argv[1:])
os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
seconds, fields = time.monotonic() - start, open(f"/proc/{process.pid}/stat").read().rpartition(")")[2].split()
main, workers = (sum(map(int, fields[at:at + 2])) / os.sysconf("SC_CLK_TCK") for at in (11, 13))
status = process.wait()
try:
    while True:
        os.wait()
except ChildProcessError:
    print(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]), main, workers, seconds)
sys.exit(status)
"""


class Cost(NamedTuple):
    """CPU seconds of the controller and of all nodes, and how often a module was run."""

    controller: float
    #: Parts of ``controller``.
    main: float
    workers: float
    #: Elapsed time.
    seconds: float
    nodes: float
    module_runs: float


def main(services: int, few: int, many: int, against: str | None, rounds: int, limit_polling: bool,
         quiet_only: bool) -> None:
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        lab = Lab(Path(folder), cleanup)
        add_services(lab, services)
        print(f"{services} services, {few} and {many} hosts. busy: {_CHANGES_PER_SECOND} changes per second")
        print("fixed, per host: CPU seconds of ansible-playbook and all its processes. The time per host has these")
        print("  parts: its main process, its workers with ssh, and the rest: SSH connections and recorder of changes")
        print("Also per host: elapsed seconds, CPU seconds of sshd and its processes on the node, runs of a module\n")
        print(_ROW.format(*_COLUMNS))
        versions = {"checkout": _SLOW_POLLING if limit_polling else ("ansible-playbook",)}
        if against:
            export_collection(against, lab.home / "other")
            path = f"ANSIBLE_COLLECTIONS_PATH={HOME}/other:{HOME}/.ansible/collections"
            versions[against] = ("env", path, *versions["checkout"])
        # Python compiles the files of Ansible and of the collection in their first run.
        for version, command in versions.items():
            _measure(lab, _VERIFY, 1, version, command)
        compare(lab, "quiet", versions, few, many, rounds)
        if not quiet_only:
            with lab.churn(_CHANGES_PER_SECOND) as churn:
                compare(lab, "busy", versions, few, many, rounds)
            assert churn.changes >= 0.9 * _CHANGES_PER_SECOND * churn.seconds, "the cluster changed too slowly"
        print_polling(lab)


def add_services(lab: Lab, total: int) -> None:
    """Add Services with three endpoints until there are ``total``, and wait until all kube-proxies have them."""
    present = len(lab.api.request("GET", "/api/v1/services")["items"])
    # They would write their rules many times meanwhile.
    for proxy in lab.proxies.values():
        proxy.stop()
    for number in range(present, total):
        name, port = f"svc{number}", {"name": "main", "port": 80, "targetPort": objects.SERVER_PORT, "protocol": "TCP"}
        addresses = [f"10.244.{node}.{30 + number % 200}" for node in NUMBERS]
        lab.api.put(service(name, ports=[port], clusterIP=str(IPv4Address("10.97.0.0") + number)),
                    objects.endpoints(name, addresses))
    for proxy in lab.proxies.values():
        proxy.start()


def compare(lab: Lab, cluster: str, versions: Mapping[str, Sequence[str]], few: int, many: int, rounds: int) -> None:
    """Print one line for ping and for each version. ``versions``: the command that runs a playbook with each."""
    lab.ctl.write("ping.yml", json.dumps([{**_PLAY, "tasks": [{"ansible.builtin.ping": None}]}]))
    rows = [("ping.yml", "checkout"), *((_VERIFY, version) for version in versions)]
    costs: dict[tuple[str, str, int], list[Cost]] = defaultdict(list)
    for number in range(rounds):
        for hosts, (playbook, version) in product((few, many), reversed(rows) if number % 2 else rows):
            costs[playbook, version, hosts].append(_measure(lab, playbook, hosts, version, versions[version]))
    ping = 0.0
    for playbook, version in rows:
        pairs = list(zip(costs[playbook, version, few], costs[playbook, version, many]))
        per_host = [Cost(*((more - less) / (many - few) for less, more in zip(*pair))) for pair in pairs]
        host = Cost(*map(median, zip(*per_host)))
        fixed = median(small.controller for small, _large in pairs) - few * host.controller
        ping = ping or host.controller
        print(_ROW.format(
            f"{'verify' if playbook == _VERIFY else 'ping'}, {cluster}", version, f"{fixed:.1f}",
            f"{host.controller:.3f}", f"{host.controller / ping:.1f}", f"{host.main:.3f}", f"{host.workers:.3f}",
            f"{host.controller - host.main - host.workers:.3f}", f"{host.seconds:.2f}", f"{host.nodes:.2f}",
            f"{host.module_runs:.2f}", " ".join(f"{cost.controller:.3f}" for cost in per_host)), flush=True)


def print_polling(lab: Lab) -> None:
    """Print what Ansible's main process needs while all its forks are busy."""
    costs = []
    for seconds in (0, _WAIT_SECONDS):
        sleep = f"sleep {{{{ {seconds} if inventory_hostname == 'host0' else 0 }}}}"
        lab.ctl.write("wait.yml", json.dumps([{**_PLAY, "tasks": [{"ansible.builtin.command": sleep}]}]))
        costs.append(_measure(lab, "wait.yml", 2, "checkout", ("ansible-playbook", "--forks=1")).main)
    print(f"\npolling without the limit: {(costs[1] - costs[0]) / _WAIT_SECONDS:.3f} CPU seconds per elapsed second")


def _measure(lab: Lab, playbook: str, hosts: int, version: str, command: Sequence[str]) -> Cost:
    lab.ctl.write("hosts.json", json.dumps({"all": {
        "hosts": {f"host{number}": {"ansible_host": node_address(NUMBERS[number % len(NUMBERS)])}
                  for number in range(hosts)},
        "vars": {"ansible_user": readme.USER, "ansible_pipelining": True,
                 "ansible_python_interpreter": "/usr/bin/python3",
                 "nodenet_cluster_api": {"kubeconfig": "~/.kube/config"}}}}))
    for node in lab.nodes.values():
        node.write("/etc/sudoers.d/log", "Defaults logfile=/run/sudo.log\n")
        node.write("/run/sudo.log", "")
    before = _node_seconds(lab)
    times = _run(lab, playbook, hosts, version, command)
    node_seconds = _node_seconds(lab) - before
    module_runs = sum(node.exec("cat", "/run/sudo.log").count("COMMAND=") for node in lab.nodes.values())
    return Cost(*times, node_seconds, module_runs)


def _run(lab: Lab, playbook: str, hosts: int, version: str, command: Sequence[str]) -> list[float]:
    """Return the first fields of ``Cost``. Each version has its own reports and SSH connections."""
    # These are the default arguments of ssh, except that idle connections end sooner.
    run = lab.ctl.run("env", "ANSIBLE_SSH_ARGS=-C -o ControlMaster=auto -o ControlPersist=5s",
                      f"ANSIBLE_SSH_CONTROL_PATH_DIR={HOME}/ssh-{version}", "python", "-c", _TIME,
                      *command, "-i", "hosts.json", playbook, "-e", f"nodenet_dir=reports-{version}")
    assert run.returncode == 0, run.stdout[-5000:] + run.stderr[-5000:]
    if not playbook.endswith(".yml"):
        report = json.loads((lab.home / f"reports-{version}/verify.json").read_text())
        assert report["counts"]["ok"] == hosts, report["counts"]
        assert not {"not-diagnosed", "not-judged"} & {finding["code"] for finding in report["findings"]}
    return list(map(float, run.stdout.splitlines()[-1].split()))


def _node_seconds(lab: Lab) -> float:
    """Return the CPU time of all SSH sessions that have ended. sshd or process 1 has waited for their processes."""
    ticks = 0
    for node in lab.nodes.values():
        wait_until(lambda node=node: node.exec("pgrep", "--count", "sshd") == "1\n", "all SSH sessions have ended")
        for pid in ("1", node.exec("pgrep", "sshd").strip()):
            ticks += sum(map(int, node.exec("cat", f"/proc/{pid}/stat").rpartition(")")[2].split()[13:15]))
    return ticks / int(lab.ctl.exec("getconf", "CLK_TCK"))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for argument, default in (("services", 3000), ("few", 6), ("many", 66)):
        parser.add_argument(argument, type=int, nargs="?", default=default)
    parser.add_argument("--against", metavar="COMMIT")
    parser.add_argument("--rounds", type=int, default=1, help="print the medians of so many runs")
    parser.add_argument("--limit-polling", action="store_true", help="let Ansible poll only 20 times a second")
    parser.add_argument("--quiet-only", action="store_true", help="leave out the busy cluster")
    main(**vars(parser.parse_args()))
