# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit and ``explain`` name a rule that keeps packets from kube-proxy's masquerading, and blame no other."""

from __future__ import annotations

import pytest
from support.drivers.seen import Seen
from support.networks.tunnel_cluster import CALICO, FLANNEL

NAT = "iptables -t nat"
OVERLAY = (f"{NAT} -N OVERLAY; {NAT} -A OVERLAY -d 10.244.0.0/16 -j ACCEPT; {NAT} -A OVERLAY -j MASQUERADE;"
           f"{NAT} {{}} POSTROUTING -s 10.244.0.0/16 -j OVERLAY")
OTHER_BITS = "iptables -t mangle -A POSTROUTING -j MARK --set-xmark 0x10000/0x10000"
TO_ITSELF = {"source": "10.244.1.10", "destination": "default/web1"}


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
@pytest.mark.parametrize(("script", "culprit"), [
    (OVERLAY.format("-I"), "chain OVERLAY"), (f"{NAT} -I POSTROUTING -s 10.244.1.10 -j RETURN", "-j RETURN"),
    (f"iptables -t mangle -A FORWARD -j MARK --set-mark 0; {OTHER_BITS}; {OVERLAY.format('-A')}", "0x0/0xffffffff")])
def test_a_pod_does_not_reach_its_own_service(start_cluster, cni, script, culprit):
    cluster = start_cluster(cni, count=2)
    cluster.run("node1", script)
    assert cluster.connects("client1", "10.96.0.1") and not cluster.connects("server1", "10.96.0.1", seconds=0.3)
    assert Seen(cluster).check("node1", "unmasqueraded", culprit, **TO_ITSELF).subject == ("default/web1:http",)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
@pytest.mark.parametrize("script", [
    f"{OVERLAY.format('-A')}; {OTHER_BITS}",
    f"{NAT} -I POSTROUTING -o eth0 -j ACCEPT; {NAT} -I POSTROUTING -s 10.244.1.10 -d 10.244.1.10 -j MASQUERADE"])
def test_rules_that_leave_the_masquerading_alone_are_no_alarm(start_cluster, cni, script):
    cluster = start_cluster(cni, count=2)
    cluster.run("node1", script)
    assert cluster.connects("server1", "10.96.0.1")
    seen = Seen(cluster)
    assert not seen.alarms and seen.explain(**TO_ITSELF).word == "yes"
