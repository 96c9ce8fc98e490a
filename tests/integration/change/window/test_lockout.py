# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""To take over the port of a process on the node is a loss. That of Ansible's connection is always refused."""

from __future__ import annotations

import re
import socket
import subprocess
import sys
from itertools import product

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_input import forget_params
from ansible_collections.metal.nodenet.plugins.module_utils.detectors import lockout
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from fuzz.budget import sample
from support.harness.fleet import TOP
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

ADDRESSES = ("192.0.2.11", "2001:db8::11")


def git(address, *endpoints, port=22, target=2222):
    family, cluster_ip = ("IPv6", "fd00:96::22") if ":" in address else ("IPv4", "10.96.0.22")
    return [service("git", clusterIP=cluster_ip, externalIPs=[address], ports=[{"name": "http", "port": port}]),
            endpoint_slice(*endpoints, name="git", service_name="git", port=target, address_type=family)]


def inline(objects):
    return {"services": objects[:1], "endpoint_slices": objects[1:]}


@pytest.fixture
def host():
    with node() as created, created.new_socket(socket.AF_INET6, socket.SOCK_STREAM) as server:
        created.add_interface("eth0", ["192.0.2.11/24", "192.0.2.99/24", "2001:db8::11/64"])
        server.bind(("::", 22))
        server.listen()
        yield created


def answers(host, address, seconds=0.5):
    with host.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(seconds)
        return client.connect_ex((address, 22)) == 0


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize(("objects", "is_lost"), [
    (git(ADDRESSES[0], "10.244.1.10"), True), (git(ADDRESSES[1], "fd00:244::10"), True), (git(ADDRESSES[0]), True),
    (git(ADDRESSES[0], ADDRESSES[0]), True), (git(ADDRESSES[0], "192.0.2.99", target=22), False),
    (git(ADDRESSES[0], "10.244.1.10", port=23), False), (git("192.0.2.50", "10.244.1.10"), False)])
def test_a_service_is_a_loss_if_the_listener_no_longer_answers(host, mode, objects, is_lost):
    options = {"mode": mode, **inline(objects)}
    changes = host.module(check=True, **options)["traffic"]["changes"]
    assert any(change["loss"] and change["host_ports"] == ["22/tcp"] for change in changes) == is_lost
    result = host.module(keep_reachable={"host": "node1", "port": 22}, **options)
    assert ("default/git takes over port 22" in result.get("msg", "")) == is_lost
    assert all(answers(host, address) for address in ADDRESSES)
    assert not host.module(**options).get("failed")
    assert all(answers(host, address) for address in ADDRESSES) != is_lost


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_only_the_address_and_port_of_ansible_stop_a_floating_ip(host, dataplane):
    options = {"module": floating_ip, "dataplane": dataplane,
               "mappings": [{"external": "192.0.2.99", "internal": "10.244.1.10"}]}
    assert host.module(check=True, keep_reachable={"host": "192.0.2.99", "port": 23}, **options)["traffic"]["losses"]
    assert "192.0.2.99 takes over" in host.module(keep_reachable={"host": "192.0.2.99", "port": 22}, **options)["msg"]
    assert host.module(keep_reachable={"host": "192.0.2.11", "port": 22}, **options)["changed"]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cause", "dataplane"),
                         sample(product(["service", "no endpoints", "floating IP"], ["iptables", "nftables"]), 4))
def test_the_recipe_of_the_guide_gets_a_node_back(host, dataplane, cause):
    with node() as controller:
        host.ip("link", "add", "uplink", "up", "type", "veth", "peer", "name", "eth0", "netns", controller.name)
        host.ip("route", "add", "192.0.2.1/32", "dev", "uplink")
        controller.ip("address", "add", "192.0.2.1/24", "dev", "eth0")
        controller.ip("link", "set", "eth0", "up")
        assert answers(controller, ADDRESSES[0], seconds=10)
        if cause == "floating IP":
            host.module(module=floating_ip, dataplane=dataplane,
                        mappings=[{"external": ADDRESSES[0], "internal": "10.244.1.10"}])
        else:
            host.module(mode=dataplane, **inline(git(ADDRESSES[0], *["10.244.1.10"] if cause == "service" else [])))
        assert not answers(controller, ADDRESSES[0])
        for command in re.findall(r"(?m)^iptables .*", (TOP / "docs/guide/recipes.md").read_text(encoding="utf-8")):
            host.exec(*command.split())
        assert answers(controller, ADDRESSES[0], seconds=10)


def taken_ports(host, **options):
    return {port for change in host.module(check=True, **options)["traffic"]["changes"] if change["loss"]
            for port in change.get("host_ports", ["another loss"])}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("mode", "pod"), sample(product(["iptables", "nftables"], ["10.244.1.10", "10.244.1.11"]), 2))
def test_to_restore_the_last_run_takes_no_port_but_a_new_address_does(host, mode, pod):
    """As with kube-vip, the second address of the node belongs to a Service."""
    host.module(mode=mode, **inline(git("192.0.2.99", "10.244.1.10")))
    host.exec("nft", "flush", "ruleset")
    assert taken_ports(host, mode=mode, **inline(git(ADDRESSES[0], pod))) == {"22/tcp"}
    options = {"mode": mode, "refuse": ["losses"], **inline(git("192.0.2.99", pod))}
    assert "takes over port 22" in host.module(keep_reachable={"host": "192.0.2.99", "port": 22}, **options)["msg"]
    assert host.module(keep_reachable={"host": "node1", "port": 22}, **options)["changed"]
    assert answers(host, ADDRESSES[0]) and not answers(host, "192.0.2.99")


@pytest.mark.slow
def test_an_address_that_the_last_run_has_left_out_is_not_restored(host):
    options = inline(git("192.0.2.99", "10.244.1.10"))
    host.module(allowed_external_ips=["203.0.113.0/24"], **options)
    host.exec("nft", "flush", "ruleset")
    assert taken_ports(host, allowed_external_ips=["192.0.2.0/24"], **options) == {"22/tcp"}


@pytest.mark.slow
def test_a_floating_ip_on_the_node_is_restored_from_its_stored_configuration(host, tmp_path):
    options = {"module": floating_ip, "mappings": [{"external": "192.0.2.99", "internal": "10.244.1.10"}],
               "remember": True, "state_dir": str(tmp_path / "state")}
    assert "22/tcp" in taken_ports(host, **options)
    host.module(**options)
    host.exec("nft", "flush", "ruleset")
    host.run_inside(lambda: forget_params("floating_ip"))
    assert host.module(refuse=["losses"], **options)["changed"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("address", ["192.0.2.99", "192.0.2.11"])
def test_a_known_floating_ip_follows_an_added_address_unless_ansible_uses_that(host, address):
    options = {"module": floating_ip, "mappings": [{"external": address, "internal": "10.244.1.10"}]}
    host.module(**options, enabled=False)
    is_added = address == "192.0.2.99"
    assert ("22/tcp" in taken_ports(host, **options)) != is_added
    assert "takes over port 22" in host.module(keep_reachable={"host": address, "port": 22}, **options)["msg"]
    assert bool(host.module(keep_reachable={"host": "node1", "port": 22}, **options).get("failed")) != is_added


@pytest.mark.slow
def test_a_gate_passes_an_ingress_on_the_host_network_and_a_dns_cache(host):
    host.add_interface("dns", ["10.96.0.10/32"])
    for chain in ("PREROUTING", "OUTPUT"):
        host.iptables("-t", "raw", "-A", chain, "-d", "10.96.0.10", "-p", "tcp", "--dport", "53", "-j", "NOTRACK")
    ingress = git("192.0.2.99", ADDRESSES[0], "192.0.2.12", port=80, target=80)
    options = {"services": [ingress[0], service(ports=[{"name": "http", "port": 53}])], "refuse": ["losses"],
               "endpoint_slices": [ingress[1], endpoint_slice("10.244.1.10", port=53)]}
    with host.listen("", 80), host.listen("10.96.0.10", 53):
        for _first_write_and_repair in range(2):
            result = host.module(**options)
            assert result["changed"], result["msg"]
            host.exec("nft", "flush", "ruleset")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("source", ["inventory", "session"])
@pytest.mark.parametrize(("port", "is_refused"), [(2222, True), (2223, False)])
def test_the_port_of_ansible_counts_before_a_redirect(host, source, port, is_refused, monkeypatch):
    for chain, action in (("PREROUTING", "REDIRECT --to-ports 22"), ("OUTPUT", f"DNAT --to {ADDRESSES[0]}:22")):
        host.iptables(*f"-t nat -A {chain} -p tcp --dport 2222 -j {action}".split())
    with host.connect(ADDRESSES[0], 2222) as session:
        if source == "session":
            ends = session.getsockname(), (ADDRESSES[0], 22)
            monkeypatch.setattr(lockout, "ssh_session", lambda: lockout.SshSession(
                ends[0][0], ends[1][0], lockout._before_translation(*ends)))
        result = host.module(keep_reachable={"host": ADDRESSES[0], "port": 2222 if source == "inventory" else 22},
                             **inline(git(ADDRESSES[0], "10.244.1.10", port=port)))
    assert ("takes over port 2222" in result.get("msg", ""), result["changed"]) == (is_refused, not is_refused)


def add_rate_limits(host):
    """Give SSH more conditions than a comparison can evaluate."""
    for rate in range(100, 1000, 100):
        host.iptables(*f"-t mangle -A PREROUTING -p tcp --dport 22 -m hashlimit --hashlimit-above {rate}/sec "
                       f"--hashlimit-name ssh{rate} -j DROP".split())


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_an_unknown_effect_on_the_port_stops_only_a_change_that_can_concern_it(host, mode):
    add_rate_limits(host)
    host.module(mode=mode, **inline(git("192.0.2.50", "10.244.1.10")))
    options = {"mode": mode, "keep_reachable": {"host": ADDRESSES[0], "port": 22}}
    assert host.module(**options, **inline(git("192.0.2.51", "10.244.1.11")))["changed"]
    result = host.module(**options, **inline(git(ADDRESSES[0], "10.244.1.10")))
    assert answers(host, ADDRESSES[0])
    assert "may take over port 22" in result["msg"]
    assert "add ansible-port to nodenet_accept" in result["msg"]


def test_the_ssh_session_is_found_although_sudo_has_removed_its_variable():
    script = f"from {lockout.__name__} import ssh_session; print(*ssh_session().used)"
    output = subprocess.check_output(["/bin/sh", "-c", 'env -i "$0" -c "$1"; true', sys.executable, script], text=True,
                                     env={"SSH_CONNECTION": "192.0.2.1 40000 192.0.2.11 2200"})
    assert output == "192.0.2.11 2200\n"


@pytest.fixture
def site(request, make_site, stack):
    """Its export has a new Service that takes over the SSH port of node1."""
    created = make_site(*request.param)
    stack.enter_context(created.fleet.nodes["node1"].listen("", 22))
    cluster = created.fleet.read("cluster.json")
    created.fleet.write("cluster.json", {**cluster, "items": cluster["items"] + git(ADDRESSES[0], "10.244.1.10")})
    return created


@pytest.mark.slow
@pytest.mark.parametrize("site", [("role", 2)], ids=["role"], indirect=True)
def test_a_lockout_stops_its_batch_without_a_gate_until_it_is_accepted(site):
    site.review().failed("LOSS + Service default/git", "a process of the node loses port 22/tcp")
    assert site.is_refused("port 22", nodenet_serial=2)
    site.write(*site.printed_option()).ok()
    assert not answers(site.fleet.nodes["node1"], ADDRESSES[0])


@pytest.mark.slow
@pytest.mark.parametrize("site", [("apply", 1)], ids=["apply"], indirect=True)
def test_an_unknown_effect_on_the_port_is_refused_until_it_is_accepted(site):
    add_rate_limits(site.fleet.nodes["node1"])
    site.review().failed("may take over port 22", "nodenet_accept=ansible-port")
    assert site.fleet.read(site.plan)["verdict"]["result"] == "unknown"
    assert site.is_refused("may take over port 22")
    site.write(*site.printed_option()).ok()
    assert not answers(site.fleet.nodes["node1"], ADDRESSES[0])
