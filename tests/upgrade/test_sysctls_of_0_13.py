# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run repairs the sysctl route_localnet of 0.13.0, and leaves its IPv6 forwarding."""

from __future__ import annotations

import pytest
from support.harness.commits import run_release
from support.harness.fleet import Fleet, cluster
from support.harness.node import node

pytestmark = [pytest.mark.slow, pytest.mark.play]

RELEASE = "55fe9483"
LOCALNET, FORWARDING = "net.ipv4.conf.all.route_localnet", "net.ipv6.conf.all.forwarding"


@pytest.mark.parametrize(("old", "new"), [
    pytest.param(["prepare"], "prepare", marks=pytest.mark.ci), (["apply"], "apply"), (["apply"], "remove"),
    (["apply", "remove"], "apply")], ids=str)
def test_a_run_closes_the_loopback_addresses(tmp_path, old, new):
    with node() as host:
        host.exec("sysctl", "-qw", f"{LOCALNET}=0", f"{FORWARDING}=0")
        saved = tmp_path / "sysctl.conf"
        fleet = Fleet(tmp_path, {"node1": host}, node_cluster="cluster.json", node_name="node1", ansible_become=False,
                      persistence_units="never", prerequisites_install=False, prerequisites_br_netfilter=False,
                      prerequisites_sysctl_file=str(saved), prerequisites_modules_file=str(tmp_path / "modules.conf"))
        fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
        for playbook in old:
            run_release(RELEASE, tmp_path, f"metal.nodenet.{playbook}").ok()
        assert host.exec("sysctl", "-n", LOCALNET, FORWARDING).split() == ["1", "1"]
        assert f"{LOCALNET}: 1 → 0" in fleet.playbook(new).ok().flat or new == "prepare"
        assert host.exec("sysctl", "-n", LOCALNET, FORWARDING).split() == ["0", "1"]
        assert not saved.exists() or LOCALNET not in saved.read_text()
