# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The defaults of a user's own task: it keeps Ansible's connection, the pods, and the other items of its loop."""

from __future__ import annotations

import json
import socket

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.drivers.own_tasks import drive_plays
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

DATAPLANES = pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
#: What the action plugin adds to a task without ``refuse``.
OWN_TASK = {"default_refusal": {"connection": {"host": "192.0.2.11", "port": 22}}}
SSH = {"services": [service("git", clusterIP="10.96.0.22", externalIPs=["192.0.2.11"],
                            ports=[{"name": "http", "port": 22}])],
       "endpoint_slices": [endpoint_slice("10.244.1.10", name="git", service_name="git")]}


@pytest.fixture
def host():
    """A node with sshd, one pod with a route, and a bridge for more. 203.0.113.9 is an address of a load balancer."""
    with node() as created, created.new_socket(socket.AF_INET6, socket.SOCK_STREAM) as server:
        created.add_interface("eth0", ["192.0.2.11/24", "203.0.113.9/32", "2001:db8::11/64"])
        for command in ("link add cali1 up type veth peer name pod", "link add cni0 up type bridge",
                        "link set pod master cni0 up", "address add 10.88.0.1/24 dev cni0",
                        "route add 10.244.1.10 dev cali1", "route add fd00:244::10 dev cali1",
                        "route add default via 192.0.2.1", "route add 10.96.0.0/12 via 192.0.2.1"):
            created.ip(*command.split())
        server.bind(("::", 22))
        server.listen()
        yield created


def mapping(external, internal="10.244.1.10"):
    return {"external": external, "internal": internal}


def ruleset(host):
    return host.exec("nft", "--stateless", "list", "ruleset")


def assert_refused(host, reason, **options):
    before = ruleset(host)
    for check in (True, False):
        message = host.module(check, **OWN_TASK, **options).get("msg", "")
        assert reason in message
        assert message.endswith("give the task refuse: []")
    assert ruleset(host) == before
    assert host.module(**options)["changed"]
    assert not host.module(**OWN_TASK, **options).get("failed")


@pytest.mark.seeded(cases=3)
@DATAPLANES
@pytest.mark.parametrize(("cidr", "reason"), [
    ("10.0.0.0/8", "the pod 10.244.1.10"), ("fd00::/16", "the pod fd00:244::10"),
    ("10.245.2.0/24", "the endpoint 10.245.2.5"), ("10.246.7.0/24", "the pool 10.246.0.0/16"),
    ("10.88.0.0/16", "10.88.0.0 of a bridge"), ("192.0.2.0/24", "the gateway 192.0.2.1")])
def test_a_range_that_blocks_pods_is_refused(host, dataplane, cidr, reason):
    host.module(mode=dataplane, services=[service()], endpoint_slices=[endpoint_slice("10.245.2.5")])
    host.module(module=calico_masq, dataplane=dataplane, pools=[{"cidr": "10.246.0.0/16", "masquerade": True}])
    assert_refused(host, reason, module=service_loop_block, dataplane=dataplane, cidrs=["10.96.0.0/12", cidr])


@DATAPLANES
def test_ranges_of_services_and_the_replacement_of_a_list_are_written(host, dataplane):
    pools = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "198.51.100.0/24", "masquerade": False}]
    # Felix gives a floating IP a route to its pod.
    host.ip("route", "add", "203.0.113.1", "dev", "cali1")
    for module, options in ((calico_masq, {"pools": pools}), (floating_ip, {"mappings": [mapping("203.0.113.1")]}),
                            (service_loop_block, {"cidrs": ["10.96.0.0/12", "203.0.113.0/24", "192.0.2.240/28",
                                                            "198.51.100.0/24"]}),
                            (floating_ip, {"mappings": [mapping("203.0.113.2")]}), (calico_masq, {"pools": pools[1:]})):
        result = host.module(module=module, dataplane=dataplane, **OWN_TASK, **options)
        assert result["changed"], result["msg"]


@pytest.mark.slow
def test_a_service_cidr_over_the_pods_is_refused_in_nftables_mode(host, tmp_path):
    service_cidr = {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
                    "spec": {"cidrs": ["10.0.0.0/8"]}}
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": [service(), endpoint_slice("10.244.1.10"), service_cidr]}))
    options = {"cluster": [str(path)], "remote_src": True}
    assert host.module(**OWN_TASK, **options)["changed"]
    assert_refused(host, "the range 10.0.0.0/8 would block the pods", mode="nftables", **options)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@DATAPLANES
@pytest.mark.parametrize(("entry", "reason"), [(mapping("192.0.2.11"), "192.0.2.11 takes over port 22"),
                                               (mapping("10.244.1.10", "203.0.113.1"), "would block the pod")])
def test_a_floating_ip_takes_neither_ansible_nor_a_pod(host, dataplane, entry, reason):
    assert_refused(host, reason, module=floating_ip, dataplane=dataplane, mappings=[entry])


@DATAPLANES
@pytest.mark.slow
def test_a_service_does_not_take_the_port_of_ansible(host, dataplane):
    assert_refused(host, "default/git takes over port 22", mode=dataplane, **SSH)


def task(module, must_fail="", keywords=None, **options):
    result = {f"metal.nodenet.{module}": options, "register": "result", **(keywords or {})}
    return {**result, "failed_when": f"'{must_fail}' not in result.msg | default('')"} if must_fail else result


@pytest.mark.slow
def test_a_task_refuses_by_default_and_an_explicit_list_replaces_that(host, tmp_path):
    tasks = [task("floating_ip", "takes over port 22", mappings=[mapping("192.0.2.11")]),
             task("kube_nat_chains", "takes over port 22", {"delegate_to": "node1", "check_mode": True}, **SSH),
             task("service_loop_block", "would block the pods", cidrs=["10.0.0.0/8"]),
             task("service_loop_block", cidrs=["10.0.0.0/8"], refuse=[])]
    drive_plays(tmp_path, [{"hosts": "all", "tasks": tasks}], {"node1": host}).ok()
    assert "10.0.0.0/8" in ruleset(host)
    assert "192.0.2.11" not in ruleset(host)


def blocked(host):
    return [rule.split()[3] for rule in host.exec("iptables", "-S", "cali-cidr-block").splitlines()[1:]]


@pytest.mark.slow
def test_the_items_of_a_loop_keep_each_other(host, tmp_path):
    ranges = [f"10.{number}.0.0/16" for number in range(1, 7)]
    (tmp_path / "included.json").write_text(json.dumps([
        {"ansible.builtin.set_fact": {"range": "{{ item }}"}}, task("service_loop_block", cidrs=["{{ range }}"]),
        task("service_loop_block", cidrs=ranges[4:5])]))
    tasks = [task("service_loop_block", keywords={"with_items": ranges[:2]}, cidrs=["{{ item }}"]),
             {"ansible.builtin.include_tasks": str(tmp_path / "included.json"), "loop": ranges[2:4]},
             task("service_loop_block", keywords={"loop": ranges[5:]}, cidrs=["{{ item }}"], state="absent")]
    host.module(module=service_loop_block, cidrs=ranges[5:])
    plays = [{"hosts": "all", "tasks": tasks}]
    assert drive_plays(tmp_path, plays, {"node1": host}).ok().changed()
    assert blocked(host) == ranges[:5]
    assert not drive_plays(tmp_path, plays, {"node1": host}).ok().changed()


@pytest.mark.slow
@pytest.mark.parametrize("options", [
    {"keywords": {"loop": ["10.2.0.0/16", "10.1.0.0/16"]}, "cidrs": ["{{ item }}"], "exclusive": True},
    {"keywords": {"loop": ["node1"], "delegate_to": "{{ item }}"}, "cidrs": ["10.{{ item[-1] }}.0.0/16"]},
    {"keywords": {"loop": ["ipv4", "ipv6"]}, "cidrs": ["10.1.0.0/16"], "families": ["{{ item }}"]}])
def test_a_loop_that_adds_no_entries_replaces_the_list(host, tmp_path, options):
    host.module(module=service_loop_block, cidrs=["10.3.0.0/16"])
    drive_plays(tmp_path, [{"hosts": "all", "tasks": [task("service_loop_block", **options)]}], {"node1": host}).ok()
    assert blocked(host) == ["10.1.0.0/16"]


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--check"]])
def test_a_task_does_not_silently_replace_all_entries_of_an_earlier_one(host, tmp_path, options):
    def ranges(*numbers, keywords=None, **more):
        cidrs = [f"10.{number}.0.0/16" for number in numbers]
        return task("service_loop_block", keywords={"ignore_errors": True, **(keywords or {})}, cidrs=cidrs, **more)

    tasks = [ranges(1), ranges(2), ranges(2, exclusive=False), ranges(3), ranges(2, 3), ranges(4, exclusive=True),
             ranges(4, exclusive=False, state="absent"), ranges(5)]
    if not options:
        tasks.append(ranges(6, keywords={"check_mode": True}))
    run = drive_plays(tmp_path, [{"hosts": "all", "tasks": tasks}], {"node1": host}, *options).ok()
    assert run.count("ignored") == {"node1": 2} and "has written: 10.1.0.0/16, 10.2.0.0/16." in run.flat
    assert "Set exclusive: false to keep them, or exclusive: true to replace them" in run.flat
    assert options or blocked(host) == ["10.5.0.0/16"]


@pytest.mark.slow
def test_a_loop_over_services_fails_before_it_removes_any(host, tmp_path):
    services = [service("one", clusterIP="10.96.0.1"), service("two", clusterIP="10.96.0.2")]
    host.module(services=services, endpoint_slices=[])
    before = ruleset(host)
    (tmp_path / "included.json").write_text(json.dumps([
        task("kube_nat_chains", keywords={"loop": [1]}, services=["{{ entry }}"], endpoint_slices=[])]))
    include = {"ansible.builtin.include_tasks": str(tmp_path / "included.json"), "loop": services,
               "loop_control": {"loop_var": "entry"}}
    run = drive_plays(tmp_path, [{"hosts": "all", "tasks": [include]}], {"node1": host})
    run.failed("Put all entries into one task")
    assert ruleset(host) == before
