# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hosts that can be one machine get a warning, or a refusal if that is certain. A script takes the place of ssh."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import Fleet, cluster, make_nodes
from support.samples.user_repository import write_files

pytestmark = pytest.mark.slow

NAMES = ("node1", "node2", "node3", "node4")
SAME = "node[1-2] connect to 198.51.100.1"
OTHER = "node3 has 192.0.2.4, which belongs to the Node node4"


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    """The line of node2 is a copy of that of node1, and node3 has the address of a Node without a host."""
    nodes = make_nodes(NAMES[:1])
    try:
        fleet = DrivenFleet(tmp_path, dict.fromkeys(NAMES[:3], nodes["node1"]), ansible_connection="ssh",
                            ansible_ssh_executable=str(tmp_path / "ssh"), ansible_ssh_transfer_method="piped",
                            ansible_ssh_args="", ansible_become=False, node_cluster="cluster.json",
                            node_name="{{ inventory_hostname }}", node_prerequisites=False, node_persistence=False)
        objects = cluster(["10.244.1.5"], nodes=NAMES)
        for number, item in enumerate(objects["items"][:len(NAMES)], 1):
            item["status"] = {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{number}"}]}
        fleet.write("cluster.json", objects)
        write_files(tmp_path, {
            "ssh": f'#!/bin/sh\nfor last; do :; done\nexec {shutil.which("ip")} netns exec {nodes["node1"].name} '
                   'sh -c "$last"\n',
            "host_vars/node1.yml": {"ansible_host": "198.51.100.1"},
            "host_vars/node2.yml": {"ansible_host": "{{ hostvars.node1.ansible_host }}"},
            "host_vars/node3.yml": {"ansible_host": "192.0.2.4"}})
        (tmp_path / "ssh").chmod(0o755)
        yield fleet
    finally:
        nodes["node1"].close()


def test_the_review_of_several_plays_warns_once_in_each_format(fleet: Fleet) -> None:
    plays = [{"hosts": hosts, "gather_facts": False, "roles": ["metal.nodenet.node"]}
             for hosts in ("node1", "node2")]
    run = fleet.run(str(fleet.write("site.yml", plays)), "--check", nodenet_dir=str(fleet.folder / "review")).ok()
    markdown, page = ((fleet.folder / f"review/review.{suffix}").read_text() for suffix in ("md", "html"))
    for text in (run.flat, markdown.replace("\\", ""), page):
        assert text.count(SAME) == 1
    assert fleet.read("review/review.json")["warnings"][0]["hosts"] == ["node1", "node2"]


def test_no_host_is_written_if_one_has_the_address_of_another_node(fleet: Fleet) -> None:
    before = fleet.saves()
    fleet.role("node", "--limit=node1,node3").failed(OTHER)
    assert fleet.saves() == before


def test_no_host_is_written_if_two_turn_out_as_one_machine(fleet: Fleet) -> None:
    before, error = fleet.saves(), "node[1-2] are the same machine"
    assert f"a write will be refused: {error}" in fleet.role("node", "--limit=node1,node2", "--check").ok().flat
    fleet.role("node", "--limit=node1,node2").failed(error)
    assert fleet.saves() == before


def test_a_real_run_with_a_verdict_warns_and_writes(fleet: Fleet) -> None:
    assert fleet.role("node", "--limit=node2", node_refuse=["losses"]).ok().flat.count(SAME) == 1
    assert "KUBE-SERVICES" in fleet.saves()["node2"]["ipv4"]


def test_an_unreachable_host_counts_and_one_without_the_role_does_not(fleet: Fleet) -> None:
    write_files(fleet.folder, {"host_vars/node3.yml": {"ansible_host": "198.51.100.1"}})
    tasks = [{"ping": None, "vars": {"ansible_ssh_executable": "/bin/false"}, "when": "inventory_hostname == 'node2'"},
             {"include_role": {"name": "metal.nodenet.node"}, "when": "inventory_hostname != 'node3'"}]
    play = fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": tasks}])
    assert fleet.run(str(play), "--check").flat.count(SAME) == 1


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("command", [["plan"], ["apply", "--check"]], ids=" ".join)
def test_a_playbook_compares_with_the_hosts_beyond_the_limit(fleet: Fleet, command: list[str]) -> None:
    output = fleet.playbook(*command, "--limit=node2,node3").failed(OTHER).flat
    assert output.count(SAME) == 1
