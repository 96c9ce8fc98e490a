# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A task without root says that it needs ``become``. Tasks that need no root keep working."""

from __future__ import annotations

import importlib
import json
import re
import shutil
import tempfile
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import packet_trace
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster

NOBODY = 65534
NEEDS_ROOT = f"this task needs root, but runs as user {NOBODY}. Set become: true"
AS_NOBODY = f"--reuid={NOBODY} --regid={NOBODY} --clear-groups"
WITH_NET_ADMIN = f"{AS_NOBODY} --inh-caps=+net_admin,+net_raw --ambient-caps=+net_admin,+net_raw"
EXPORT = "cluster.json"


@pytest.fixture
def folder(monkeypatch):
    """A directory that all users can read, unlike pytest's. It has the export, and a state directory of root."""
    with tempfile.TemporaryDirectory(prefix="nodenet-test-", dir="/tmp") as name:
        path = Path(name)
        path.chmod(0o755)
        (path / EXPORT).write_text(json.dumps(cluster(["10.244.1.5"], nodes=["node1"])))
        (path / "state/node1").mkdir(0o700, parents=True)
        monkeypatch.chdir(path)
        yield path


@pytest.mark.slow
@pytest.mark.seeded(cases=12)
@pytest.mark.parametrize(("name", "arguments"), [
    ("kube_nat_chains", {"cluster": EXPORT, "node_name": "node1"}), ("kube_nat_chains", {"state": "gathered"}),
    ("calico_masq", {"cluster": EXPORT}), ("calico_host_ips", {"state": "absent"}),
    ("floating_ip", {"state": "absent"}),
    ("service_loop_block", {"cidrs": ["10.96.0.0/12"]}), ("nftables_readiness", {"cluster": EXPORT}),
    ("commit_guard", {"state": "gathered"}), ("node_agent", {"state": "forgotten"}), ("ipvs_cleanup", {}),
    ("packet_trace", {"destination": "10.96.0.1"}),
    ("connection_probe", {"source": "192.0.2.99", "destination": "192.0.2.11", "port": 80})])
@pytest.mark.parametrize("check", [False, True])
def test_each_module_names_become(nft_node, folder, name, arguments, check):
    module = importlib.import_module(f"ansible_collections.metal.nodenet.plugins.modules.{name}")
    if name not in ("ipvs_cleanup", "packet_trace", "connection_probe"):
        arguments = {**arguments, "state_dir": str(folder / "state/node1")}
    assert nft_node.run_module(module, arguments, check, user=NOBODY)["msg"].startswith(NEEDS_ROOT)


@pytest.mark.slow
def test_saved_files_and_rendering_need_no_root(nft_node, folder):
    arguments = {"destination": "10.96.0.1", "saves": str(folder / "node1")}
    assert "become" not in nft_node.run_module(packet_trace, arguments, user=NOBODY)["msg"]
    assert "become" not in nft_node.module(state="rendered", cluster="missing.json", user=NOBODY)["msg"]
    nft_node.module(cluster=EXPORT, node_name="node1", backend="nft")
    (folder / "node1.iptables-save").write_text(nft_node.exec("iptables-nft-save"))
    assert not nft_node.run_module(packet_trace, arguments, user=NOBODY).get("failed")


def fleet_with(privileges, node, folder):
    """Return a fleet whose modules run with these options of setpriv."""
    python = folder / "python"
    python.write_text(f'#!/bin/sh\nexec setpriv {privileges} /usr/bin/python3 "$@"\n')
    python.chmod(0o755)
    return DrivenFleet(folder, {"node1": node}, ansible_python_interpreter=str(python), ansible_become=False,
                       nodenet_cluster_file=EXPORT, node_name="node1", node_calico_nat=False,
                       prerequisites_install=False, prerequisites_br_netfilter=False, persistence_units="never",
                       prerequisites_sysctl_file=str(folder / "sysctl.conf"),
                       prerequisites_modules_file=str(folder / "modules.conf"))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("playbook", "variables"), [
    ("apply", {}), ("verify", {}), ("collect", {}), ("explain", {"source": "node1", "destination": "default/web0"}),
    ("plan", {}), ("prepare", {}), ("nftables_readiness", {}), ("rollback", {}), ("remove", {}), ("ipvs_cleanup", {})])
def test_each_playbook_names_become(nft_node, folder, playbook, variables):
    run = fleet_with(AS_NOBODY, nft_node, folder).playbook(playbook, **variables)
    assert re.search(rf"this task needs .*? user {NOBODY}( has)?\. Set become: true", run.flat), run.text


@pytest.mark.slow
def test_root_without_the_capability_is_not_told_to_become_root(nft_node, folder):
    run = fleet_with("--bounding-set=-net_admin", nft_node, folder).playbook("verify")
    assert "become" not in run.failed("runs as root, but without the capability NET_ADMIN").flat


@pytest.mark.slow
def test_a_user_with_the_capability_needs_only_a_state_directory(nft_node, folder):
    fleet = fleet_with(WITH_NET_ADMIN, nft_node, folder)
    task = {"metal.nodenet.service_loop_block": {"cidrs": ["10.96.0.0/12"], "state_dir": "{{ node_state_dir }}"}}
    play = str(fleet.write("play.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [task]}]))
    fleet.run(play).failed(f"this task needs more rights than user {NOBODY} has. Set become: true")
    shutil.chown(fleet.state_dir("node1"), NOBODY)
    fleet.run(play).ok()
    assert "10.96.0.0/12" in nft_node.save("ipv4")
