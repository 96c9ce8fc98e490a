# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The manual's first files in the lab, and clients of the Service web1 that connect while its pod is replaced."""

from __future__ import annotations

import json
from contextlib import ExitStack

from lab import readme
from lab.cluster import Lab
from lab.network import NUMBERS, node_address
from support.harness.waiting import wait_until
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import endpoint_slice, service

#: The directory that the README creates.
SITE = "../nodes"


def save_readme_files(lab: Lab) -> None:
    """Export the cluster and save the files, as the manual does without kube-proxy, for three nodes."""
    save_files(lab, readme.COMMANDS[0], readme.FILES)


def save_files(lab: Lab, commands: str, files: dict[str, str]) -> None:
    """Run the commands that make the directory, and save the files of a page for three nodes."""
    dns = [service("kube-dns", clusterIP="10.96.0.53"), endpoint_slice("10.244.2.10", service_name="kube-dns")]
    lab.api.put(*({**item, "metadata": {**item["metadata"], "namespace": "kube-system"}} for item in dns))
    lab.exec("ctl", "bash", "-ec", commands)
    # The nodes have no DNS names and no systemd, and cannot install packages.
    of_lab = {"group_vars/all.yml": "{follow_service_manager: none, node_prerequisites: false, "
                                    "ansible_pipelining: true, ansible_host: '192.0.2.1{{ inventory_hostname[-1] }}'}"}
    for name, text in {**files, **of_lab}.items():
        lab.ctl.write(f"{SITE}/{name}", text.replace("node2: }", "node2: , node3: }"))


def start_old_pod(lab: Lab, old_server: ExitStack) -> None:
    """Give web1 a pod that ends with ``old_server``, and wait until all nodes use it."""
    old_server.enter_context(run_server(lab.network["pod1"], "old", 8080))
    lab.set_endpoints("web1", "10.244.1.20")
    [link] = json.loads(lab.exec("pod1", "ip", "-json", "link", "show", "eth0"))
    [port] = [port["ifname"] for port in json.loads(lab.exec("node1", "ip", "-json", "link"))
              if port["ifindex"] == link["link_index"]]
    lab.exec("node1", "ip", "link", "set", port, "type", "bridge_slave", "hairpin", "on")
    for number in NUMBERS:
        lab.wait_for_reply("old", f"pod{number}", "10.96.0.81", 80)


def start_clients(lab: Lab, cleanup: ExitStack) -> list[ContinuousClient]:
    """Keep connecting to web1 through each node: from a pod to its cluster IP, and from outside to its node port."""
    return [cleanup.enter_context(ContinuousClient(lab.network[host], address, port, 0.1, seconds=9))
            for number in NUMBERS for host, address, port in (
                (f"pod{number}", "10.96.0.81", 80), ("client", node_address(number), 30081))]


def move_web1(lab: Lab, server: int) -> None:
    """Give web1 another server, and wait until all nodes use it."""
    lab.set_endpoints("web1", f"10.244.{server}.10")
    for number in NUMBERS:
        lab.wait_for_reply(f"server{server}", f"pod{number}", "10.96.0.81", 80)


def replace_pod(lab: Lab, old_server: ExitStack) -> None:
    """End the pod of web1 once no node uses it. Rules that do not follow the cluster would lose its clients."""
    move_web1(lab, 2)
    # Requests that have begun may finish.
    wait_until(lambda: not lab.exec("pod1", "ss", "-Htn", "state", "established", "sport", "8080"), "the pod is idle")
    old_server.close()
