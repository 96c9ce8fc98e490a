# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the audit of the README over SSH, with the collection installed from its archive."""

from __future__ import annotations

import json
import re

import pytest
from lab.cluster import Lab
from lab.controller import HOME
from support.samples.builders import sep_chain

pytestmark = pytest.mark.spoils_lab


def test_the_controller_has_only_the_installed_collection(lab: Lab) -> None:
    listed = json.loads(lab.exec("ctl", "ansible-galaxy", "collection", "list", "metal.nodenet", "--format=json"))
    assert list(listed) == [f"{HOME}/.ansible/collections/ansible_collections"]
    for machine in (lab.ctl, *lab.nodes.values()):
        assert "ModuleNotFoundError" in machine.run("python3", "-c", "import ansible_collections.metal").stderr


def test_three_healthy_nodes_are_ok(lab: Lab) -> None:
    run = lab.playbook("verify").ok()
    assert "\n3 nodes: 3 ok\n" in run.stdout, run.text
    assert (lab.home / ".nodenet/verify.html").is_file()


def test_a_damaged_node_is_found(lab: Lab) -> None:
    # kube-proxy keeps running. It does not write the chains of an unchanged Service in its regular syncs.
    lab.exec("node2", "iptables", "-w", "-t", "nat", "-R", sep_chain("10.244.1.10:8080", "default/web1:main"), "2",
             "-p", "tcp", "-j", "DNAT", "--to-destination", "10.244.3.10:8080")
    try:
        assert lab.probe("pod2", "10.96.0.81", 80) == "server3"
        run = lab.playbook("verify").failed("3 nodes: 2 ok, 1 differ", "Drift on: node2.")
        assert re.search(r"^differs .* node2\n +changed: default/web1:main$", run.stdout, re.MULTILINE), run.text
        assert lab.probe("pod2", "10.96.0.81", 80) == "server3", "the audit must not repair the node"
    finally:
        lab.proxies["node2"].start()
