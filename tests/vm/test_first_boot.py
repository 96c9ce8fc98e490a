# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What happens on Debian's kernel before any module of netfilter is loaded. This file must run first."""

from __future__ import annotations

import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from support.harness.agent import Agent
from support.harness.fleet import Fleet, cluster
from support.harness.follower import write_options
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.wired_node import run_ip
from support.packets.connections import Servers

SIZE, TIMEOUT = (Path(f"/proc/sys/net/netfilter/nf_conntrack_{name}") for name in ("max", "udp_timeout"))


@pytest.mark.timeout(600)
def test_the_follower_raises_the_table_once_it_exists_and_never_lowers_it(tmp_path):
    with node() as one:
        agent = Agent(one, tmp_path)
        write_options(agent, tmp_path, conntrack={}, sync_period=1, conntrack_timeouts={"udp": 45})
        # Without a node's namespace, this is the machine itself.
        command = agent.command("follow")
        command = command[command.index(one.name) + 1:]
        with open(tmp_path / "log", "wb") as log, subprocess.Popen(command, stderr=log) as process:
            try:
                wait_until(lambda: "nothing to follow" in (tmp_path / "log").read_text(), "the follower runs", 300)
                subprocess.run(["modprobe", "nf_conntrack"], check=True)
                wait_until(lambda: int(SIZE.read_text()) == 131072, "the table is raised", 120)
                SIZE.write_text("500000")
                for _check in range(2):
                    TIMEOUT.write_text("30")
                    wait_until(lambda: int(TIMEOUT.read_text()) == 45, "the follower has made another check", 120)
            finally:
                process.kill()
    assert int(SIZE.read_text()) == 500000
    assert int(Path("/sys/module/nf_conntrack/parameters/hashsize").read_text()) >= 131072 // 4
    subprocess.run(["modprobe", "-r", "nf_conntrack"], check=True)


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
