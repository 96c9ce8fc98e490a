# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review names the loss when two things claim one address, and none for ipMode Proxy."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import NodePlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

ADDRESSES = {
    "ipv4": {"shared": "203.0.113.53", "node": "192.0.2.11", "services": "10.96.0.", "pods": "10.244.1.",
             "pool": "10.244.0.0/16"},
    "ipv6": {"shared": "2001:db8:5::53", "node": "2001:db8::11", "services": "fd00:96::", "pods": "fd00:244::",
             "pool": "fd00:244::/64"}}
#: Each dataplane and each family once.
SETUPS = [("iptables", "ipv4"), ("nftables", "ipv6")]
PORT = 30080


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        created.ip("route", "add", "default", "via", "192.0.2.1")
        yield created


def modules(setup, claims, address="shared", pool=None):
    """Return the options. ``claims``: the kind of claim to the address for the Services a and z, and for fip."""
    (mode, family), services, slices = setup, [], []
    known = ADDRESSES[family]
    address = known[address]
    for number, name in enumerate("az", 1):
        kind = claims.get(name)
        spec = {"clusterIP": f"{known['services']}{number}", "ports": [{"name": "http", "port": PORT}]}
        with_node_port = {"type": "LoadBalancer", "ports": [{"name": "http", "port": PORT, "nodePort": PORT}]}
        proxy = {"lb": [{"ip": address, "ipMode": "Proxy"}]}
        spec.update({None: {}, "cluster IP": {"clusterIP": address}, "external IP": {"externalIPs": [address]},
                     "balancer": {"lb": [address]}, "node port": with_node_port, "lone proxy": proxy,
                     "VIP": {**with_node_port, "lb": [address]}, "proxy": {**with_node_port, **proxy}}[kind])
        services.append(service(name, **spec))
        slices.append(endpoint_slice(f"{known['pods']}{number}", name=name, service_name=name, port=PORT,
                                     address_type=family.replace("ip", "IP")))
    usual = {"families": [family], "state_dir": "/nonexistent/plan"}
    mappings = [{"external": address, "internal": f"{known['pods']}{claims['fip']}"}] if "fip" in claims else []
    options = {"kube_nat_chains": {**usual, "node_name": "node1", "mode": mode, "services": services,
                                   "endpoint_slices": slices, "nodeport_addresses": [f"{known['node']}/24"]},
               "floating_ip": {**usual, "dataplane": mode, "mappings": mappings}}
    if pool is not None:
        options["calico_masq"] = {**usual, "dataplane": mode, "pools": [{"cidr": known["pool"], "masquerade": pool}]}
    return options


def review(host, folder, old, new):
    """Return whether a change is refused, and its summary."""
    ForkedModules(host, old).results(check=False)
    changed = {name: options for name, options in new.items() if options != old.get(name)}
    record_plan(ForkedModules(host, changed).plan(), folder, "node1", Gate(["losses"]))
    fleet = read_fleet(folder, ["node1"], {})
    words = [word for line, _is_red in terminal_lines(fleet.entries) for word in line.split()]
    return bool(fleet.verdict.refused), " ".join(words)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("setup", SETUPS, ids="-".join)
@pytest.mark.parametrize(("kind", "taker", "address"), [
    ("balancer", {"fip": 9}, "shared"), ("cluster IP", {"fip": 9}, "shared"), ("node port", {"fip": 9}, "node"),
    ("balancer", {"a": "external IP"}, "shared"), ("cluster IP", {"a": "balancer"}, "shared"),
    ("node port", {"a": "external IP"}, "node")])
def test_a_service_loses_its_clients_to_a_second_claim(host, tmp_path, setup, kind, taker, address):
    is_refused, text = review(host, tmp_path, modules(setup, {"z": kind}, address),
                              modules(setup, {"z": kind, **taker}, address))
    assert is_refused, text
    assert "belong to the Service default/z, which no longer gets the connections" in text


@pytest.mark.parametrize(("setup", "is_lost"), list(zip(SETUPS, [False, True])))
def test_a_service_can_take_a_floating_ip_only_if_its_table_can_come_first(host, tmp_path, setup, is_lost):
    is_refused, text = review(host, tmp_path, modules(setup, {"fip": 9}), modules(setup, {"fip": 9, "a": "balancer"}))
    assert (is_refused, "belong to a floating IP" in text) == (is_lost, is_lost), text


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("setup", SETUPS, ids="-".join)
@pytest.mark.parametrize("claims", [{"fip": 9}, {"a": "balancer"}, {"z": "balancer", "fip": 2}], ids=str)
def test_an_address_that_is_given_up_or_keeps_its_pod_is_no_loss(host, tmp_path, setup, claims):
    is_refused, text = review(host, tmp_path, modules(setup, {"z": "balancer"}), modules(setup, claims))
    assert not is_refused, text


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("setup", SETUPS, ids="-".join)
@pytest.mark.parametrize(("kind", "pool", "is_lost", "words"), [
    ("proxy", None, False, "which uses the node port"), ("proxy", True, False, "which uses the node port"),
    ("proxy", False, True, "no route back"), ("lone proxy", None, True, "removed; clients fail")])
def test_a_balancer_that_becomes_a_proxy_serves_its_clients(host, tmp_path, setup, kind, pool, is_lost, words):
    is_refused, text = review(host, tmp_path, modules(setup, {"z": "VIP"}, pool=pool),
                              modules(setup, {"z": kind}, pool=pool))
    assert (is_refused, words in text) == (is_lost, True), text


def test_the_repair_of_a_floating_ip_takes_nothing(host, tmp_path):
    options = {name: {**its_options, "state_dir": str(tmp_path / "state")}
               for name, its_options in modules(SETUPS[0], {"z": "balancer", "fip": 9}).items()}
    ForkedModules(host, options).results(check=False)
    host.iptables("-t", "nat", "-F", "cali-fip-dnat")
    traffic = ForkedModules(host, options).results(check=True)["floating_ip"]["traffic"]
    assert traffic["count"]
    assert not traffic["losses"]


def test_a_new_floating_ip_cuts_off_the_node_that_has_its_address(host, tmp_path):
    ForkedModules(host, modules(SETUPS[0], {})).results(check=False)
    new = {"floating_ip": modules(SETUPS[0], {"fip": 9})["floating_ip"]}
    plan = ForkedModules(host, new).plan()
    record_plan(plan, tmp_path, "node1", Gate(["losses"]))
    outlook = {**plan.outlook, "after": plan.outlook["before"], "addresses": [ADDRESSES["ipv4"]["shared"]]}
    record_plan(NodePlan({"floating_ip": {"changed": False}}, outlook), tmp_path, "node2", Gate(["losses"]))
    [harm] = read_fleet(tmp_path, ["node1", "node2"], {}).verdict.refused
    assert (harm.hosts, harm.reason) == (("node1",), "connections to node2 at this address get to its pod instead")
