# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A task and a role do not announce an address for which another machine keeps answering."""

from __future__ import annotations

import json
import threading
from contextlib import ExitStack, closing

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.announcements.link_answers import ask_links
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.drivers.role import DrivenFleet
from support.fakes.kubelet import Kubelet
from support.harness.agent import Agent
from support.packets.segment import segment

ADDRESSES = ["192.0.2.25", "2001:db8::25"]
NAMED = [{"external": address, "endpoint": "mail/smtp-0", "announce": True} for address in ADDRESSES]


@pytest.fixture
def link():
    """The third machine is no node."""
    with segment(3) as created, ExitStack() as stack:
        created.kubelets = [stack.enter_context(closing(Kubelet(machine))) for machine in created.machines[:2]]
        yield created


def place_pod(link, folder, pod_on):
    """Start the pod on a node that shows no names, and export it."""
    nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
              "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2)]
    addresses = [f"10.244.{pod_on}.25", f"fd00:{pod_on}::25"]
    for kubelet in link.kubelets:
        kubelet.close()
    link.kubelets[pod_on - 1].start("mail/smtp-0", *addresses, shown=False)
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "mail", "name": "smtp-0"},
           "spec": {"nodeName": f"node{pod_on}"},
           "status": {"phase": "Running", "podIP": addresses[0], "podIPs": [{"ip": text} for text in addresses]}}
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*nodes, pod]}))


def task(link, number, folder, check=False, **options):
    return link.machines[number - 1].module(check, floating_ip, node_name=f"node{number}",
                                            cluster=str(folder / "cluster.json"), **{"mappings": NAMED, **options})


def hold(machine, address):
    machine.ip("addr", "add", f"{address}/{64 if ':' in address else 24}", "dev", "eth0",
               *(["nodad"] if ":" in address else []))


def answering(link):
    return [number for number, machine in enumerate(link.machines, 1) if machine.ip("neigh", "show", "proxy")]


@pytest.mark.parametrize(("address", "check"), [(ADDRESSES[1], True),
                                                pytest.param(ADDRESSES[0], False, marks=pytest.mark.slow)])
def test_a_task_refuses_the_address_of_another_machine(link, tmp_path, address, check):
    place_pod(link, tmp_path, pod_on=1)
    hold(link.machines[2], address)
    result = task(link, 1, tmp_path, check)
    assert f"{address} cannot be announced, because {link.mac(link.machines[2])} already answers" in result["msg"]
    assert link.machines[0].exec("nft", "list", "ruleset") == "" and answering(link) == []
    assert task(link, 1, tmp_path, refuse=[])["changed"] and answering(link) == [1]


@pytest.mark.slow
def test_a_task_waits_for_the_old_node_and_warns_if_that_is_left_out(link, tmp_path):
    place_pod(link, tmp_path, pod_on=1)
    assert task(link, 1, tmp_path)["changed"]
    place_pod(link, tmp_path, pod_on=2)
    assert "the Node node1 still answers for 192.0.2.25" in " ".join(task(link, 2, tmp_path, True)["warnings"])
    withdrawal = threading.Timer(1.5, task, (link, 1, tmp_path))
    withdrawal.start()
    result = task(link, 2, tmp_path)
    withdrawal.join()
    assert result["changed"] and not [text for text in result["warnings"] if "still answers" in text]
    assert answering(link) == [2]


@pytest.mark.slow
def test_an_announced_address_is_no_loss_and_needs_no_answer_outside_the_subnet(link, tmp_path):
    place_pod(link, tmp_path, pod_on=1)
    node = link.machines[0]
    node.ip("route", "add", "default", "via", "192.0.2.1")
    options = {"mappings": [NAMED[1], {**NAMED[0], "external": "203.0.113.10"}], "refuse": []}
    assert task(link, 1, tmp_path, True, **options)["traffic"]["losses"] == 0
    assert task(link, 1, tmp_path, **options)["changed"]

    def give_up():
        asked = {answer.address: answer.others for answer in ask_links(KernelState(), (), ())}
        assert asked == {ADDRESSES[1]: [], "203.0.113.10": None}

    node.run_inside(give_up)


@pytest.mark.slow
def test_healing_announces_only_when_the_other_machine_has_stopped(link, tmp_path):
    place_pod(link, tmp_path, pod_on=1)
    node, agent = link.machines[0], Agent(link.machines[0], tmp_path)
    assert task(link, 1, tmp_path, **agent.options)["changed"]
    node.ip("neigh", "del", "proxy", ADDRESSES[0], "dev", "eth0")
    hold(link.machines[2], ADDRESSES[0])

    def is_announced_after_healing():
        agent.ok("heal")
        return ADDRESSES[0] in node.ip("neigh", "show", "proxy")

    assert not is_announced_after_healing()
    link.machines[2].ip("addr", "del", f"{ADDRESSES[0]}/24", "dev", "eth0")
    assert is_announced_after_healing()


def fleet_on(link, folder):
    for machine in link.machines[:2]:
        machine.ip("route", "add", "default", "via", "192.0.2.1")
        machine.ip("route", "add", "default", "via", "2001:db8::1")
    fleet = DrivenFleet(folder, {"node1": link.machines[0], "node2": link.machines[1]}, node_cluster="cluster.json",
                        node_name="{{ inventory_hostname }}", node_kube_nat=False, node_calico_nat=True,
                        node_prerequisites=False, persistence_units="never", nodenet_dir="reports",
                        ansible_become=False, calico_nat_masq=False, calico_nat_service_loop_block=False,
                        calico_nat_floating_ip_mappings=NAMED)
    for name, keywords in (("site.yml", {}), ("serial.yml", {"serial": 1})):
        fleet.write(name, [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"], **keywords}])
    return fleet


@pytest.mark.slow
def test_a_role_refuses_the_address_of_another_machine(link, tmp_path):
    place_pod(link, tmp_path, pod_on=1)
    hold(link.machines[2], ADDRESSES[1])
    fleet_on(link, tmp_path).run("site.yml").failed(f"{link.mac(link.machines[2])} already answers for it")
    assert link.machines[0].exec("nft", "list", "ruleset") == "" and answering(link) == []


@pytest.mark.slow
def test_a_role_moves_an_address_only_if_it_also_writes_the_old_node(link, tmp_path):
    place_pod(link, tmp_path, pod_on=2)
    assert task(link, 2, tmp_path)["changed"]
    place_pod(link, tmp_path, pod_on=1)
    fleet = fleet_on(link, tmp_path)
    fleet.run("site.yml", "--check", "--limit", "node1").failed("Include node2 in the run")
    # The new node comes first.
    fleet.run("serial.yml").ok()
    assert answering(link) == [1]
    assert [link.resolve(address) for address in ADDRESSES] == [link.mac(link.machines[0])] * 2
