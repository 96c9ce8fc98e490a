# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the example and the audit of the README over SSH, with the collection installed from its archive."""

from __future__ import annotations

import json
import re

import pytest
from lab import readme
from lab.cluster import Lab
from lab.controller import HOME
from lab.example import SITE
from lab.network import NUMBERS, node_address
from lab.objects import SERVER_PORT
from lab.pages import follow_blocks, type_commands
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


def test_the_floating_ip_works_beside_kube_proxy(lab: Lab) -> None:
    directory, inventory, site, check, output, write = readme.EXAMPLE
    lab.exec("server1", "ip", "address", "add", "10.244.1.30/32", "dev", "eth0")
    lab.show_pod("mail/smtp-0", "server1", "10.244.1.30")
    lab.exec("ctl", "bash", "-ec", directory.text)
    # The nodes have no DNS names.
    for number in NUMBERS:
        lab.ctl.write(f"{SITE}/host_vars/node{number}.yml", f"ansible_host: {node_address(number)}")
    follow_blocks(lab, [inventory, site, check, output])
    assert lab.probe("client", "192.0.2.25", SERVER_PORT) is None
    follow_blocks(lab, [write])
    lab.wait_for_reply("server1", "client", "192.0.2.25", SERVER_PORT)
    lab.wait_until_delivering()
    assert not type_commands(lab, write.text).ok().changed()
    assert "\n3 nodes: 3 ok\n" in lab.playbook("verify").ok().stdout
