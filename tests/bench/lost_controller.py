# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure the outage if the controller is lost: ``python tests/bench/lost_controller.py [RUNS [CASE...]]`` (as root).

A node with systemd and sshd has the manual's variables, and the default time for its guard. The role gives a Service an
endpoint that drops all packets, and a pod keeps connecting to it. Each figure is the time from the first connection
that fails to the next one that works. There are five runs of each case by default:

    killed   all processes of the controller are killed: in the first run as soon as a connection has failed, in each
             further run a second later
    frozen   they are stopped at the same times
    lockout  the write also gives a node port the port of sshd, which the operator has accepted
"""

from __future__ import annotations

import os
import shutil
import socket
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.waiting import wait_until
from support.networks.remote_node import SSH_PORT, frozen_controller, running_controller, start_sshd
from support.networks.tried_site import CLUSTER_IP, DEAD, SiteService, TriedSite, pods

CASES = ("killed", "frozen", "lockout")
_TIMEOUT = 0.3


def connects(site):
    with site.hosts["pod1"].new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(_TIMEOUT)
        return not client.connect_ex((CLUSTER_IP[4].format(11), 5432))


def prepare(stack, case):
    site = TriedSite(stack, Path(stack.enter_context(tempfile.TemporaryDirectory())))
    over_ssh = start_sshd(stack, site, 1)
    # These are Ansible's defaults.
    over_ssh["ansible_ssh_args"] += f" -C -o ControlMaster=auto -o ControlPersist=60s -S {site.fleet.folder}/ssh"
    for version, address in DEAD.items():
        site.hosts["router"].iptables("-A", "INPUT", "-d", address, "-j", "DROP", family=f"ipv{version}")
    site.services["db"].endpoints = list(DEAD.values())
    if case == "lockout":
        site.services["git"] = SiteService(22, 8080, pods(3), node_port=SSH_PORT)
    site.set([{"from": "pods", "to": "shop/db"}], {"node1": over_ssh}, node_refuse=["losses"],
             nodenet_accept=["shop/git"] if case == "lockout" else [])
    return site


def outage(site, case, delay):
    """Return the seconds for which the pod cannot connect."""
    log = site.fleet.folder / "output"
    # A new connection can get the port of one that has failed in the last run, and with it the dead endpoint.
    site.hosts["node1"].exec("conntrack", "--flush")
    with log.open("w") as output, running_controller(site, "--limit", "node1", output=output) as controller, \
            ExitStack() as stack:
        wait_until(lambda: not connects(site) or controller.poll() is not None, "the write", 300, 0.05)
        start = time.monotonic() - _TIMEOUT
        assert controller.poll() is None and site.has_guards(), log.read_text()[-5000:]
        time.sleep(delay)
        if case == "killed":
            controller.kill()
        elif case == "frozen":
            stack.enter_context(frozen_controller(site))
        wait_until(lambda: connects(site), "the rollback", 300, 0.02)
        seconds = time.monotonic() - start
        wait_until(lambda: not site.has_guards(), "the guard has ended")
    assert "worked before the write" in site.fleet.read("state/node1/guard/runs.json")["runs"][-1]["reason"], (
        log.read_text())
    shutil.rmtree(site.fleet.folder / "reports", ignore_errors=True)
    return seconds


def main(runs=5, *cases):
    for case in cases or CASES:
        with ExitStack() as stack:
            site = prepare(stack, case)
            for run in range(int(runs)):
                print(f"{case}: {outage(site, case, run % 5):.1f} s, load {os.getloadavg()[0]:.1f} on "
                      f"{os.cpu_count()} cores", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
