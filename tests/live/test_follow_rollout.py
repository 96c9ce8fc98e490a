# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Followed nodes keep following during all kinds of runs, with real packets, the real unit and a real systemd.

node1 is handed over from kube-proxy, and node2 is upgraded and changed. Each is the other's untouched node. The
controller has only the objects from before the rolling update. ``pytest -s`` shows the table of the steps.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from live.binaries import binary
from live.rollout import Connection, Observer, Rollout
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, cluster_api
from support.harness.ansible_cli import run_ansible
from support.harness.commits import PREVIOUS_RELEASE, cached_collections
from support.harness.node import node
from support.harness.playbooks import PlaybookRun, run_playbook
from support.harness.systemd_machine import SITE, SystemdMachine, systemd_machine
from support.harness.waiting import wait_until

pytestmark = pytest.mark.slow

NODES = ["node1", "node2"]
UNIT, ENDED = "nodenet-follow.service", "stopped. The rules stay"
#: Seconds by which a port may seem closed for longer than systemd has measured: the checks are samples.
TOLERANCE = 0.5
#: Keeps the guard armed until the test writes the probe's exit code.
PROBE = 'touch "$0/probing"; until [ -s "$0/verdict" ]; do sleep 0.1; done; exit "$(cat "$0/verdict")"'


class Step(NamedTuple):
    """What the clients have seen during a step."""

    name: str
    seconds: float
    connections: list[Connection]
    untouched: list[Connection]
    #: The statuses of the node's health checks, and the longest time for which one of the ports was closed.
    statuses: set[int]
    closed: float
    #: The time from the end of the follower until systemd saw the next one ready. 0 without a restart.
    restart: float

    def row(self) -> str:
        """Return the line of the table."""
        counts = "".join(f"{len(seen):>13}{sum(one.is_lost for one in seen):>6}"
                         for seen in (self.connections, self.untouched))
        return f"{self.name:<18}{self.seconds:>8.1f}{counts}{self.closed:>12.2f}{self.restart:>11.2f}"


class Site:
    """The cluster, its nodes and the controller."""

    def __init__(self, cleanup: ExitStack, folder: Path) -> None:
        self.folder = folder
        self.rollout = Rollout(cleanup, NODES)
        self.machines: dict[str, SystemdMachine] = {}
        self.observers: dict[str, Observer] = {}
        self.steps: list[Step] = []
        for name in NODES:
            network = cleanup.enter_context(node())
            self.observers[name] = Observer(cleanup, network, self.rollout)
            cleanup.enter_context(cluster_api(network, folder / "pki", self.rollout.api))
            self.machines[name] = cleanup.enter_context(systemd_machine(name, network, folder))
        (folder / "cluster.json").write_text(json.dumps(self.rollout.export))
        (folder / "inventory.yml").write_text(json.dumps({"nodes": {
            "hosts": {name: machine.host_variables() for name, machine in self.machines.items()},
            "vars": {"ansible_pipelining": True, "nodenet_cluster_file": str(folder / "cluster.json"),
                     "node_prerequisites": False, "kube_nat_layout": "1.34", "follow_token": TOKEN,
                     "follow_kubeconfig": str(folder / "pki/kubeconfig"), "follow_check_credentials": False}}}))

    def playbook(self, name: str, host: str, **variables: Any) -> PlaybookRun:
        """Run a playbook of this checkout."""
        return run_playbook(self.folder, f"metal.nodenet.{name}", f"--limit={host}", **variables)

    def install_old_release(self, host: str) -> None:
        """Let the old release write the rules and install its follower."""
        for name in ("apply", "follow"):
            done = run_ansible("ansible-playbook", "-i", "inventory.yml", f"metal.nodenet.{name}", f"--limit={host}",
                               folder=self.folder, collections=str(cached_collections(PREVIOUS_RELEASE)))
            PlaybookRun(done.returncode, done.stdout, done.stderr).ok()

    def apply(self, host: str, under_guard: Callable[[], None], probe_code: int = 0, **variables: Any) -> PlaybookRun:
        """Run ``apply`` with a probe that lasts as long as ``under_guard``."""
        probing, verdict = self.folder / "probing", self.folder / "verdict"
        for path in (probing, verdict):
            path.unlink(missing_ok=True)
        probe = {"name": "the verdict of the test", "command": ["sh", "-c", PROBE, str(self.folder)], "retries": 0}
        with ThreadPoolExecutor(1) as pool:
            run = pool.submit(self.playbook, "apply", host, nodenet_probes=[probe], **variables)
            try:
                wait_until(lambda: probing.exists() or run.done(), "the probe runs")
                assert probing.exists(), run.result().text
                assert self.is_armed(host)
                under_guard()
            finally:
                verdict.write_text(str(probe_code))
            return run.result()

    def is_armed(self, host: str) -> bool:
        """Return whether a node has a guard."""
        return (self.machines[host].root / "var/lib/nodenet/guard/armed.json").exists()

    def agent(self, host: str) -> bytes:
        """Return the node agent that is installed."""
        return (self.machines[host].root / "var/lib/nodenet/agent/nodenet.pyz").read_bytes()

    def wait_for_new_pods(self, host: str) -> None:
        """Wait until a node has sent connections to two pods that do not exist yet."""
        wanted = self.rollout.newest + 2
        wait_until(lambda: self.observers[host].newest >= wanted, f"{host} follows the cluster", 20)

    def expect(self, host: str, mode: str, masquerades: bool) -> None:
        """Check that a node follows the cluster with these options, and only with these."""
        start = time.monotonic()
        self.wait_for_new_pods(host)
        seen = self.observers[host].between(start, time.monotonic())
        assert {one.is_masqueraded for one in seen if one.pod is not None} == {masquerades}
        network = self.machines[host].network
        has_rules = {"iptables": "KUBE-SVC-" in network.save("ipv4"),
                     "nftables": "table ip kube-proxy" in network.exec("nft", "list", "tables")}
        assert [name for name, found in has_rules.items() if found] == [mode]

    @contextmanager
    def step(self, name: str, host: str) -> Iterator[None]:
        """Add what happens during the block to ``steps``."""
        start = time.monotonic()
        try:
            yield
            assert not self.is_armed(host)
        finally:
            end, observer = time.monotonic(), self.observers[host]
            [untouched] = (other for other in self.observers.values() if other is not observer)
            stopped, ready = self.machines[host].last_restart(UNIT)
            self.steps.append(Step(name, end - start, observer.between(start, end), untouched.between(start, end),
                                   observer.statuses(start, end), observer.longest_closed(start, end),
                                   ready - stopped if stopped > start else 0))


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    """node1 runs kube-proxy, and node2 the follower of the old release. Clients connect through both."""
    if not shutil.which("micromamba"):
        pytest.skip("micromamba is needed to install kube-proxy")
    if subprocess.call(["git", "-C", SITE, "cat-file", "-e", PREVIOUS_RELEASE], stderr=subprocess.DEVNULL):
        pytest.skip(f"this clone lacks the commit {PREVIOUS_RELEASE}")
    with ExitStack() as cleanup:
        site = Site(cleanup, tmp_path)
        shutil.copy(binary("kube-proxy"), tmp_path / "kube-proxy")
        cleanup.callback((tmp_path / "kube-proxy").unlink)
        site.machines["node1"].exec(
            "systemd-run", "--unit=kube-proxy", f"{tmp_path}/kube-proxy", f"--kubeconfig={tmp_path}/pki/kubeconfig",
            "--kube-api-content-type=application/json", "--conntrack-max-per-core=0", "--oom-score-adj=0")
        site.install_old_release("node2")
        for observer in site.observers.values():
            observer.start(cleanup)
        for host in NODES:
            site.wait_for_new_pods(host)
        yield site


def hand_over(site: Site) -> None:
    with site.step("handover", "node1"):
        site.playbook("follow", "node1").ok()
        site.apply("node1", lambda: site.expect("node1", "iptables", False)).ok()
        site.machines["node1"].exec("systemctl", "stop", "kube-proxy")
        site.expect("node1", "iptables", False)


def upgrade(site: Site) -> None:
    assert site.agent("node2") != site.agent("node1")
    ends = site.machines["node2"].log.count(ENDED)
    with site.step("upgrade: follow", "node2"):
        site.playbook("follow", "node2").ok()
        assert site.agent("node2") == site.agent("node1")
        site.expect("node2", "iptables", False)
    with site.step("upgrade: apply", "node2"):
        site.playbook("apply", "node2").ok()
        site.expect("node2", "iptables", False)
    assert site.machines["node2"].log.count(ENDED) == ends + 1


def change_and_roll_back(site: Site) -> None:
    def expect(mode: str, masquerades: bool) -> None:
        site.expect("node2", mode, masquerades)

    def apply(mode: str, masquerades: bool, then: Callable[[], None] = lambda: None, **variables: Any) -> PlaybookRun:
        def under_guard() -> None:
            expect(mode, masquerades)
            then()

        # In nftables mode, the node port closes on the address of the bridge.
        variables["nodenet_accept"] = "default/ingress"
        return site.apply("node2", under_guard, kube_nat_mode=mode, kube_nat_masquerade_all=masquerades, **variables)

    def wait_for_timer() -> None:
        wait_until(lambda: not site.is_armed("node2"), "the timer has rolled back", 60)
        expect("iptables", True)

    with site.step("option", "node2"):
        apply("iptables", True).ok()
        expect("iptables", True)
    with site.step("failed probe", "node2"):
        apply("iptables", False, probe_code=1).failed("the verdict of the test")
        expect("iptables", True)
    with site.step("expiring guard", "node2"):
        apply("nftables", False, wait_for_timer, nodenet_commit_confirm_timeout=20).failed("not confirmed until")
        expect("iptables", True)
    with site.step("mode", "node2"):
        apply("nftables", False).ok()
        expect("nftables", False)
    with site.step("rollback", "node2"):
        site.playbook("rollback", "node2").ok()
        expect("iptables", True)


@pytest.mark.play
def test_no_run_sends_a_connection_to_an_endpoint_that_the_node_has_left(site: Site) -> None:
    try:
        hand_over(site)
        upgrade(site)
        change_and_roll_back(site)
    except AssertionError:
        print(*(f"--- {name}\n{machine.log[-6000:]}" for name, machine in site.machines.items()), sep="\n")
        raise
    finally:
        print(f"\n{'step':<18} seconds  connections  lost    untouched  lost  closed (s)  restart (s)",
              *(step.row() for step in site.steps), sep="\n")

    seen = [(step.name, one) for step in site.steps for one in step.connections + step.untouched]
    assert Counter(name for name, one in seen if one.is_to_left_pod) == {}, "connections to pods that were left"
    assert Counter(name for name, one in seen if one.pod is None) == {}, "connections to no pod"
    handover = site.steps[0]
    assert sum(one.is_lost for one in handover.connections) <= sum(one.is_lost for one in handover.untouched)
    for step in site.steps[1:]:
        assert step.closed <= step.restart + TOLERANCE, step.name
        assert step.statuses - {0} == {200}, step.name


@pytest.mark.play
def test_followers_restart_one_after_the_other_for_a_version_an_option_and_a_state_directory(tmp_path: Path) -> None:
    with ExitStack() as cleanup:
        site = Site(cleanup, tmp_path)
        for name in ("apply", "follow"):
            drive(tmp_path, f"metal.nodenet.{name}", nodenet_commit_confirm=False).ok()
        for machine in site.machines.values():
            # With another checksum, it counts as another version.
            machine.exec("sh", "-ec", "cd /var/lib/nodenet/agent; old=$(readlink nodenet.pyz); "
                                      "{ cat $old; echo; } >old.pyz; ln -sf old.pyz nodenet.pyz")
            machine.exec("systemctl", "restart", UNIT)
        for variables in ({}, {"follow_sync_period": 17}):
            start = time.monotonic()
            site.playbook("follow", "nodes", **variables).ok()
            first, second = sorted(machine.last_restart(UNIT) for machine in site.machines.values())
            assert start < first[0] < first[1] < second[0] < second[1]
        drive(tmp_path, "metal.nodenet.follow", "--limit=node1", follow_state_dir="/var/lib/other").ok()
        pid = site.machines["node1"].exec("systemctl", "show", "--value", "--property=MainPID", UNIT).strip()
        assert "/var/lib/other" in site.machines["node1"].exec("cat", f"/proc/{pid}/cmdline")
