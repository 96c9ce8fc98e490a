# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A Yes needs replies that reach the node, and packets that pass on the link on which they really arrive."""

from __future__ import annotations

import pytest
from support.drivers.seen import Seen, everywhere
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW
from support.packets.connections import LONG

POD, GATEWAY, BRIEFLY = "10.244.1.20", "192.0.2.254", 0.2
STRICT, LOOSE = (f"sysctl -qw net.ipv4.conf.all.rp_filter={mode}" for mode in (1, 2))


def check(cluster, client, address, word, code=""):
    """Compare a real connection with the answer, and return the alarms of an audit."""
    assert cluster.connects(client, address, 8080, LONG if word == "yes" else BRIEFLY) == (word == "yes")
    seen = Seen(cluster)
    answer = seen.explain(POD if client == "client1" else client, f"{address}:8080")
    assert answer.word == word, answer.details
    assert not code or answer.paths[0].problem.cause.code.name == code, answer.details
    return set(seen.alarms)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("source", "word", "code"), [
    ("192.0.2.12", "no", "reply-not-translated"), ("192.0.2.77", "unknown", "uncertain"),
    ("203.0.113.7", "unknown", "uncertain"), ("10.244.1.0", "unknown", "uncertain"),
    ("192.0.2.11", "yes", ""), ("192.0.2.99", "yes", "")])
def test_replies_to_a_translated_source(start_cluster, source, word, code):
    cluster = start_cluster(CALICO, count=2)
    cluster.servers.listen(cluster.hosts["outside"], GATEWAY, [8080])
    cluster.run("node1", "ip addr add 192.0.2.99/32 dev lo;"
                         f"iptables -t nat -A POSTROUTING -o eth0 -p tcp -j SNAT --to-source {source}")
    for client in ("client1", "node1"):
        assert check(cluster, client, GATEWAY, word, code) == ({("node1", code)} if word == "no" else set())


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
@pytest.mark.parametrize(("host", "script", "code"), [
    ("node1", STRICT, "rp-filter"), ("node2", STRICT, "rp-filter"), ("node2", LOOSE, ""),
    ("node1", "iptables -t raw -A PREROUTING -i eth0 -s 10.0.0.0/8 -j DROP", "blocked")])
def test_a_tunnel_without_an_address(start_cluster, cni, host, script, code):
    cluster = start_cluster(cni, count=2)
    cluster.run("node1", f"ip addr del 10.244.1.0/32 dev {cluster.tunnel};"
                         f"ip neigh replace 10.244.2.0 dev {cluster.tunnel} lladdr {cluster.mac(2)};"
                         f"ip route replace {cluster.network(2)} via 10.244.2.0 dev {cluster.tunnel} onlink")
    cluster.run(host, script)
    alarms = check(cluster, "node1", "10.244.2.10", "no" if code else "yes", code)
    if (host, code) == ("node1", "rp-filter"):
        assert alarms == {(host, code)}
    assert code or not alarms


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("host", ["node1", "node2"])
def test_a_node_answers_a_pod_through_the_tunnel(start_cluster, host):
    cluster = start_cluster(CALICO, count=2)
    cluster.servers.listen(cluster.hosts["node2"], "192.0.2.12", [8080])
    check(cluster, "client1", "192.0.2.12", "yes")
    cluster.run(host, STRICT)
    check(cluster, "client1", "192.0.2.12", "no", "rp-filter")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("host", ["node1", "node2"])
def test_each_direction_uses_another_network(start_cluster, host):
    cluster = start_cluster(HOST_GW, count=2, vpn=True)
    cluster.run("node1", "ip route replace 10.244.2.0/24 via 198.51.100.12")
    check(cluster, "client1", "10.244.2.10", "yes")
    cluster.run(host, STRICT)
    check(cluster, "client1", "10.244.2.10", "no", "rp-filter")


@pytest.mark.slow
def test_a_tunnel_has_the_address_of_an_earlier_pod_cidr(start_cluster):
    cluster = start_cluster(count=2)
    everywhere(cluster, STRICT)
    assert not check(cluster, "node1", "10.244.2.10", "yes")
    cluster.run("node1", "ip addr add 10.244.7.0/32 dev flannel.1; ip addr del 10.244.1.0/32 dev flannel.1")
    assert check(cluster, "node1", "10.244.2.10", "no", "wrong-node-address") == {("node1", "wrong-node-address")}
