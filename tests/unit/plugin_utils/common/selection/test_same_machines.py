# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hosts of an inventory that can be the same machine, and those that only look alike."""

from __future__ import annotations

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.host_nodes import NodeIndex
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import as_template
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.destinations import read_destination
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.same_machines import (
    machines_in,
    same_machine_warnings,
    wrong_machines,
)

NETNS = "metal.nodenet.netns"


def nodes(count=3, network="192.0.2"):
    return NodeIndex({"kind": "Node", "metadata": {"name": f"node{number}"}, "status": {"addresses": [
        {"address": address} for address in (f"{network}.{number}", f"2001:db8::{number}", "10.0.2.15")]}}
        for number in range(1, count + 1))


def destination(host, variables):
    raw = {"inventory_hostname": host, **{name: as_template(value) for name, value in variables.items()}}
    return read_destination(raw, Templar(loader=DataLoader(), variables=raw))


def machines(hosts, index=None, cluster=""):
    known = {host: place for host, variables in hosts.items() if (place := destination(host, variables))}
    return machines_in(known, index or nodes(), cluster)


def warnings(hosts, reviewed=None, index=None):
    return same_machine_warnings(machines(hosts, index), reviewed or hosts)


def at(address, **variables):
    return {"ansible_host": address, **{f"ansible_{name}": value for name, value in variables.items()}}


@pytest.mark.parametrize(("first", "second"), [
    (at("10.0.0.1"), at("10.0.0.1", port="22", user="admin")),
    (at("fd00::a"), at("[FD00:0:0::000A]")),
    (at("10.0.0.1"), at("::ffff:10.0.0.1")),
    (at("Web.example.org."), at("web.example.org")),
    ({}, at("A")),
    (at("localhost", port=2222), at("127.0.0.1", ssh_port="2222")),
    (at("10.0.0.1"), at("10.0.0.2", ssh_host="10.0.0.1")),
    (at("10.0.0.1"), {**at("10.0.0.{{ number }}"), "number": 1}),
    (at("10.0.0.1", port=2222), at("10.0.0.1", ssh_extra_args="-p2222")),
    (at("10.0.0.1", port=2222), at("10.0.0.1", port=2222, ssh_common_args="-o Port=1")),
    (at("10.0.0.1"), at("other", ssh_common_args="-o HostName=10.0.0.1")),
    (at("10.0.0.1"), at("10.0.0.1", ssh_common_args="-i -J -o ProxyJump=none -o StrictHostKeyChecking=no")),
    (at("10.0.0.1", ssh_common_args="-J gate"), at("10.0.0.1", ssh_args="-C -o 'proxyjump gate'")),
    (at("10.0.0.1"), at("10.0.0.1", connection="ansible.builtin.paramiko_ssh")),
    (at("192.0.2.1"), at("2001:db8::1")),
    (at("192.0.2.1"), at("node1.example.org")),
    (at("one", connection=NETNS), at("two", connection=NETNS, netns_name="one")),
    (at("one", connection="community.docker.docker"), at("two", connection="docker", docker_host="one")),
    (at("one", connection="local"), at("two", connection="ansible.builtin.local")),
])
def test_one_machine_gets_one_warning(first, second):
    [(text, hosts)] = warnings({"a": first, "b": second, "c": at("10.9.9.9")}).items()
    assert hosts == ["a", "b"]
    assert text.startswith("several hosts can be the same machine")


@pytest.mark.parametrize(("first", "second"), [
    ({}, {}),
    (at("192.0.2.1"), at("192.0.2.2")),
    (at("127.0.0.1", port=2222), at("127.0.0.1", port=2200)),
    (at("127.0.0.1", port=2222), at("127.0.0.1", port=2222, ssh_port=2200)),
    (at("127.0.0.1", ssh_extra_args="-Cp 2222"), at("127.0.0.1", ssh_extra_args="-oPort=2200")),
    (at("192.0.2.1"), at("192.0.2.1", port=2202)),
    (at("192.0.2.1", ssh_common_args="-J east"), at("192.0.2.1", ssh_common_args="-J west")),
    (at("10.0.0.1"), at("10.0.0.1", ssh_args="-o ProxyJump=west")),
    (at("10.0.0.1", ssh_args="-F east.cfg"), at("10.0.0.1", ssh_args="-F west.cfg")),
    [at("gate", ssh_common_args='-o ProxyCommand="ssh -W {{ inventory_hostname }}:22 gate"')] * 2,
    [at("gate", ssh_common_args="-o HostName={{ inventory_hostname }}.example.org")] * 2,
    [at("{{ inventory_hostname }}.example.org")] * 2,
    [at("{{ not_known_yet }}")] * 2,
    [at("10.0.0.1", ssh_common_args="-J {{ not_known_yet }}")] * 2,
    [at("10.0.0.1", ssh_common_args="-o 'unclosed")] * 2,
    [at("192.0.2.1", connection=NETNS, netns_name="{{ inventory_hostname }}")] * 2,
    (at("one", connection=NETNS), at("ONE", connection=NETNS)),
    (at("one", connection=NETNS), at("one")),
    (at("one", connection="lxd", lxd_remote="east"), at("one", connection="lxd", lxd_remote="west")),
    [at("192.0.2.1", connection="podman_piped")] * 2,
    [{"ansible_connection": "local", "kube_nat_saves": {"ipv4": "saved"}}] * 2,
])
def test_different_and_unknown_machines_get_none(first, second):
    assert not warnings({"node1": first, "node2": second})


def test_the_warning_names_address_and_node_but_no_jump_host():
    copied = at("192.0.2.1", port=2222, ssh_common_args="-o 'ProxyCommand=sshpass -p secret ssh gate'")
    [text] = warnings({"node1": copied, "node2": copied})
    assert "node[1-2] connect to 192.0.2.1, port 2222 (Node node1)." in text
    assert "secret" not in repr(destination("node1", copied)) + text


@pytest.mark.parametrize(("hosts", "warns"), [
    ({"node2": at("192.0.2.1")}, True),
    ({"NODE2.example.org": at("2001:DB8:0::1")}, True),
    ({"node2": at("node1")}, True),
    ({"b": {**at("192.0.2.1"), "node_name": "node2"}}, True),
    ({"node1": at("10.1.1.1", port=2222), "node2": at("192.0.2.1", port=2222)}, True),
    ({"node1": at("10.1.1.1", ssh_args="-J east"), "node2": at("192.0.2.1", ssh_args="-J east")}, True),
    ({"node1": at("10.1.1.1", ssh_args="-J east"), "node2": at("192.0.2.1", ssh_args="-J west")}, False),
    ({"node2": at("192.0.2.1", port=2202)}, False),
    ({"node2": {**at("192.0.2.1"), "node_name": "node1"}}, False),
    ({"node2": {**at("192.0.2.1"), "node_name": "{{ ansible_hostname }}"}}, False),
    ({"b": at("192.0.2.1")}, False),
    ({"node2": at("10.0.2.15")}, False),
    ({"node2": at("192.0.2.1", connection=NETNS)}, False),
])
def test_the_address_of_another_node(hosts, warns):
    assert [("which belongs to the Node node1" in text, named) for text, named in warnings(hosts).items()] == (
        [(True, list(hosts)[-1:])] if warns else [])
    assert list(wrong_machines(machines(hosts), [hosts])) == (list(hosts)[-1:] if warns else [])


@pytest.mark.parametrize(("identities", "plays", "refused"), [
    ("xx", ["ab"], {"a", "b"}), ("xy", ["ab"], set()), (["", ""], ["ab"], set()), ("xx", ["a", "b"], set())])
def test_equal_destinations_are_refused_only_if_hosts_of_one_play_turn_out_as_one_machine(identities, plays, refused):
    both = machines({"a": at("gateway"), "b": at("gateway")})
    read = [machine._replace(identity=identity) for machine, identity in zip(both, identities)]
    assert wrong_machines(read, map(list, plays)).keys() == refused


def test_a_name_with_a_domain_is_its_node_unless_another_one_fits_as_well():
    assert warnings({"node1": at("192.0.2.1"), "node2": at("node1.example.org")})
    assert not warnings({"node1.east": {}, "node1.west": {}})


def test_a_warning_concerns_a_reviewed_host():
    hosts = {"node1": at("192.0.2.1"), "node2": at("192.0.2.1"), "node3": at("192.0.2.3")}
    assert list(warnings(hosts, ["node1"]).values()) == [["node1", "node2"]]
    assert not warnings(hosts, ["node3"])


def test_an_alias_without_the_role_is_no_mistake():
    node, alias = machines({"node1": at("192.0.2.1"), "etcd1": at("192.0.2.1")})
    assert not same_machine_warnings([node, alias._replace(has_role=False)], ["node1"])
    assert same_machine_warnings([node, alias._replace(has_role=False)], ["node1", "etcd1"])


def test_two_clusters_can_have_the_same_names():
    both = [*machines({"a": at("192.0.2.1")}, nodes(), "east"),
            *machines({"b": at("198.51.100.1")}, nodes(network="198.51.100"), "west")]
    assert not same_machine_warnings(both, ["a", "b"])


@pytest.mark.parametrize("address_of", [lambda number: number % 60 + 1, lambda number: (number + 1) // 2],
                         ids=["shifted", "pairs"])
def test_dozens_of_hosts_get_one_short_warning(address_of):
    hosts = {f"node{number}": at(f"192.0.2.{address_of(number)}") for number in range(1, 61)}
    [(text, named)] = warnings(hosts, index=nodes(60)).items()
    assert sorted(named) == sorted(hosts)
    assert len(text) < 400
