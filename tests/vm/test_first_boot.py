# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Apply and rollback on Debian's kernel, before any module of netfilter is loaded. This file must run first."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import pytest
from support.harness.fleet import Fleet, cluster
from support.harness.node import node
from support.networks.wired_node import run_ip
from support.packets.connections import Servers


@pytest.mark.timeout(3600)
def test_apply_and_rollback_load_the_modules(tmp_path):
    assert "nf_" not in Path("/proc/modules").read_text()
    with node() as one, node() as pod, ExitStack() as stack:
        one.ip("link", "add", "pod", "up", "type", "veth", "peer", "name", "eth0", "netns", pod.name)
        run_ip(pod, ["addr add 10.244.1.5/24 dev eth0", "link set eth0 up"])
        run_ip(one, ["addr add 10.244.1.1/24 dev pod", "route add default via 10.244.1.5"])
        servers = Servers(stack)
        servers.listen(pod, "10.244.1.5", [8080])
        # Each task takes about a minute in the emulator. Masquerading is enough to load the modules of ipset.
        fleet = Fleet(tmp_path, {"node1": one}, nodenet_cluster_file="cluster.json", node_name="node1",
                      node_persistence=False, node_calico_nat=True, calico_nat_floating_ip=False,
                      calico_nat_service_loop_block=False, calico_nat_host_ips=False,
                      nodenet_commit_confirm_timeout=1500)
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        [address] = [item["spec"]["clusterIP"] for item in fleet.read("cluster.json")["items"]
                     if item["kind"] == "Service"]
        fleet.playbook("apply").ok()
        assert "cali40masq-ipam-pools" in one.exec("ipset", "save")
        assert servers.connect(one, "tcp", ("", 0), (address, 80), 20)
        fleet.playbook("rollback").ok()
        assert "-A " not in one.save("ipv4") + one.save("ipv6")
        assert one.exec("ipset", "save") == ""
