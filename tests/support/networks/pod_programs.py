# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the pods of a ``TunnelCluster`` Pod objects and processes, and asks ``explain`` with the inside of pods."""

from __future__ import annotations

import uuid
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up

from support.drivers.explain import follow, read_state
from support.drivers.probes import explain_with_packets
from support.harness.waiting import wait_until
from support.samples.workloads import pod


def add_pod(cluster, name, address):
    """Add a Pod to the objects, and return its UID."""
    uid = str(uuid.uuid4())
    cluster.items.append(pod(name, address, node=f"node{address.split('.')[2]}", metadata={"uid": uid}))
    return uid


def run_program(cluster, host, uid="", **files):
    """Start a process in a namespace, in the cgroup of a Pod. ``files``: ``resolv`` and ``hosts`` of its /etc."""
    steps, folder = [], cluster.folder / uuid.uuid4().hex
    if uid:
        cgroup = own_cgroup() / f"pod{uid}"
        cgroup.mkdir()
        cluster.stack.callback(cgroup.rmdir)
    if files:
        folder.mkdir()
        (folder / "resolv.conf").write_text(files["resolv"])
        (folder / "hosts").write_text(files.get("hosts", ""))
        # ip netns exec has made a private mount namespace.
        steps.append(f"mount --bind {folder} /etc")
    process = cluster.start(host, "sh", "-ec", "; ".join([*steps, "exec sleep 3600"]))
    wait_until(lambda: Path(f"/proc/{process.pid}/comm").read_text() == "sleep\n", "the program runs")
    if uid:
        (cgroup / "cgroup.procs").write_text(str(process.pid))
    return folder


def own_cgroup():
    """Return the directory of this process in cgroup v2."""
    root = next(line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if " cgroup2 " in line)
    return Path(root + Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip())


def ask(cluster, destination="default/web2", source="10.244.1.20", with_packets=True):
    """Return the word of the answer, and all its lines."""
    question = look_up(parse_names(source, destination), cluster.items)
    if with_packets:
        answer = explain_with_packets(question, cluster.nodes)
    else:
        answer = answer_of(follow(question, lambda name: read_state(cluster.nodes[name], question)))
    return answer.word, "\n".join(format_answer(answer, 1000))
