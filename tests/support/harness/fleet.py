# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Several network namespaces as the hosts of an inventory, to test playbooks and roles."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from support.harness.node import Node
from support.harness.playbooks import PlaybookRun, run_playbook, state_dir, write_inventory
from support.samples.builders import endpoint_slice, service

TOP = Path(__file__).resolve().parents[3]
SETTINGS = {"ANSIBLE_PIPELINING": "True", "ANSIBLE_CALLBACK_RESULT_FORMAT": "yaml"}


class Fleet:
    """An inventory of nodes. ``folder`` holds the inventory, the cluster files and the nodes' state directories."""

    def __init__(self, folder: Path, nodes: Mapping[str, Node], **variables: Any) -> None:
        self.folder = folder
        self.nodes = dict(nodes)
        self.set_variables(**variables)

    def set_variables(self, **variables: Any) -> None:
        """Write the inventory with these variables for all hosts."""
        write_inventory(self.folder, self.nodes, **variables)

    def state_dir(self, host: str) -> Path:
        """Return the state directory of a host."""
        return state_dir(self.folder, host)

    def write(self, name: str, content: Any) -> Path:
        """Write a JSON file to the folder."""
        path = self.folder / name
        path.write_text(json.dumps(content))
        return path

    def read(self, name: str) -> Any:
        """Read a JSON file from the folder."""
        return json.loads((self.folder / name).read_text())

    def saves(self) -> dict[str, dict[str, str]]:
        """Return the rules of all hosts as iptables-save and ip6tables-save print them."""
        return {name: one.saves() for name, one in self.nodes.items()}

    def playbook(self, name: str, *options: str, **variables: Any) -> PlaybookRun:
        """Run a playbook of the collection."""
        return self.run(f"metal.nodenet.{name}", *options, **variables)

    def role(self, name: str, *options: str, tasks_from: str = "main", **variables: Any) -> PlaybookRun:
        """Run a role of the collection on all hosts."""
        task = {"ansible.builtin.include_role": {"name": f"metal.nodenet.{name}", "tasks_from": tasks_from}}
        if name in ("kube_nat", "calico_nat"):
            # The default is a directory of this machine.
            task["vars"] = {f"{name}_state_dir": f"{self.folder}/role-state/{{{{ inventory_hostname }}}}"}
        play = self.folder / f"{name}.yml"
        play.write_text(yaml.safe_dump([{"hosts": "nodes", "gather_facts": False, "tasks": [task]}]))
        return self.run(str(play), *options, **variables)

    def run(self, playbook: str, *options: str, **variables: Any) -> PlaybookRun:
        """Run any playbook."""
        return run_playbook(self.folder, playbook, "--forks=20", *options, environment=SETTINGS, **variables)


def make_nodes(names: Sequence[str], backend: str = "nft") -> dict[str, Node]:
    """Create a network namespace for each host."""
    return {name: Node(backend) for name in names}


def cluster(endpoints: Sequence[Any], services: int = 1, nodes: Sequence[str] = ("node1", "node2")) -> dict[str, Any]:
    """Return a List with nodes, an IP pool, and services ``web0``, ``web1``, ... that all have these endpoints."""
    items: list[dict[str, Any]] = [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {"podCIDRs": [f"10.244.{at}.0/24"]}}
        for at, name in enumerate(nodes, 1)]
    for at in range(services):
        items += [service(f"web{at}", clusterIP=f"10.96.{at // 250}.{at % 250 + 1}"),
                  endpoint_slice(*endpoints, name=f"web{at}-a", service_name=f"web{at}")]
    items += [{"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "pods"},
               "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}]
    return {"apiVersion": "v1", "kind": "List", "items": items}
