# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a cluster while the real API server restarts, etcd is compacted, and connections are cut.

After each fault, the rules are those that a new run would write.
"""

from __future__ import annotations

import random
import signal
from contextlib import ExitStack
from pathlib import Path

import pytest
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from live.changes import NODE
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, follower, write_options
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

_CHANGES = 10


def _changes(pick: random.Random, admin: ClusterAdmin) -> None:
    """Create, change and delete Services and their endpoints."""
    for _change in range(_CHANGES):
        number = pick.randrange(10)
        name = f"s{number}"
        if ("Service", "default", name) in admin.objects and pick.random() < 0.2:
            admin.delete("Service", "default", name)
        else:
            pods = [f"10.244.1.{pod}" for pod in pick.sample(range(1, 9), pick.randint(0, 4))]
            admin.put(service(name=name, clusterIP=f"10.96.1.{number + 1}"),
                      endpoint_slice(*pods, name=f"{name}-a", service_name=name))


@pytest.mark.parametrize("streams_lists", [True, False])
def test_rules_are_current_after_faults(streams_lists: bool, tmp_path: Path) -> None:
    pick = random.Random(1)
    pki = tmp_path / "pki"
    options = [] if streams_lists else ["--feature-gates=WatchList=false"]
    with node("nft") as one, ExitStack() as servers:
        one.add_interface("eth0", ["192.0.2.11/24"])
        servers.enter_context(etcd(one, tmp_path))
        running = servers.enter_context(ExitStack())
        admin = running.enter_context(kube_apiserver(one, pki, *options))
        admin.put(kubernetes_node(NODE), service(), endpoint_slice("10.244.1.5"))
        agent = Agent(one, tmp_path)
        apply_cluster(agent, list(admin.objects.values()))
        write_options(agent, pki)
        with follower(agent) as program:
            _changes(pick, admin)
            program.wait_until_current(admin)

            before = one.saves()
            running.close()
            program.wait_for_log("Connection refused")
            assert one.saves() == before
            admin = running.enter_context(kube_apiserver(one, pki, *options))
            _changes(pick, admin)
            program.wait_until_current(admin)

            # The program misses changes, and the server no longer has them when it continues.
            old_version = admin.version
            program.process.send_signal(signal.SIGSTOP)
            _changes(pick, admin)
            admin.compact()
            running.close()
            admin = running.enter_context(kube_apiserver(one, pki, *options))
            assert admin.has_expired(old_version)
            program.process.send_signal(signal.SIGCONT)
            program.wait_until_current(admin)

            for _cut in range(5):
                one.exec("ss", "--kill", "dst", "127.0.0.1", "dport", "=", "6443")
                _changes(pick, admin)
                program.wait_until_current(admin)
