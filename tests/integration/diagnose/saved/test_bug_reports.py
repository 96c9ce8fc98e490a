# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plain output of the real ``ip`` and ``bridge``, as bug reports and sosreports have it, shows real outages."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.saves import find_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.states import saved_state
from support.drivers.network_audits import alarms_of, audit_states
from support.generators.saved_forms import pack_files
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW, tunnel_cluster

PASTED = ("iptables-nft -S", "iptables-nft -t nat -S", "ip a", "ip r", "ip rule", "ip link", "ip neigh", "bridge fdb")
SOS = ("ip -o addr", "ip route show table all", "ip -6 route show table all", "ip -4 rule list", "ip -6 rule list",
       "ip -s -d link", "ip -d address", "ip -s -s neigh show", "bridge -s -s -d -t fdb show",
       *(f"iptables -t {table} -nvL" for table in ("raw", "mangle", "nat", "filter")))


def pasted(name, host):
    return {f"{name}_{command.replace(' ', '_')}.txt": f"root@{name}:~# {command}\n{host.exec(*command.split())}"
            .replace(" dev ", "\xa0dev\xa0") for command in PASTED}


def sosreport(name, host):
    files = {f"networking/{command.replace(' ', '_')}": host.exec(*command.replace("tables", "tables-nft").split())
             for command in (*SOS, "nft -a list ruleset")}
    files.update({"host/hostname": name, "kernel/sysctl_-a": host.exec("sysctl", "-a", "-r", "^net")})
    return {f"sosreport-{name}/sos_commands/{path}": text for path, text in files.items()}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("save", [pasted, sosreport])
@pytest.mark.parametrize(("cni", "fault", "code"), [
    (FLANNEL, "ip neigh flush dev flannel.1 nud permanent; ip neigh replace 192.0.2.9 lladdr 2:0:0:0:0:9 dev eth0",
     "tunnel-entry"),
    (CALICO, "ip link set vxlan.calico down", "link-down"), (HOST_GW, "ip route del 10.244.2.0/24", "no-peer-route")],
    ids=lambda text: text[:14])
def test_a_healthy_cluster_is_ok_and_an_outage_has_its_cause(tmp_path, save, cni, fault, code):
    def audited(folder):
        for name, host in cluster.nodes.items():
            pack_files(folder, save(name, host))
        return audit_states(cluster.items, {name: saved_state(find_node(str(folder), name)) for name in cluster.nodes},
                            folder)

    with tunnel_cluster(tmp_path, cni, count=2) as cluster:
        assert cluster.connects("client1", "10.96.0.2")
        alarms = alarms_of(audited(tmp_path / "healthy"))
        assert {code for _host, code in alarms} <= {"warning"}, alarms
        cluster.run("node1", fault)
        assert not cluster.connects("client1", "10.96.0.2", seconds=0.5)
        assert alarms_of(audited(tmp_path / "broken"))["node1", code].severity == "broken"


@pytest.mark.slow
def test_the_checks_that_need_an_unsaved_table_are_named(tmp_path):
    with tunnel_cluster(tmp_path, FLANNEL, count=2) as cluster:
        files = {name: text for name, text in pasted("node1", cluster.nodes["node1"]).items() if "nft_-S" not in name}
        pack_files(tmp_path / "saves", files)
        state = saved_state(find_node(str(tmp_path / "saves"), "node1"))
        audit = audit_states(cluster.items, {"node1": state}, tmp_path)
    notes = [finding.evidence for finding in audit.hosts["node1"].findings if finding.code == "not-diagnosed"]
    assert any("not checked without all ipv4 tables" in note and "outside" in note for note in notes), notes
