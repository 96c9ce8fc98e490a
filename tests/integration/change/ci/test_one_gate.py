# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role, a user's own tasks and Molecule's review of these tasks give one edit the same verdict."""

from __future__ import annotations

import contextlib
import copy
import random

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_review import TaskChange
from fuzz.budget import sample_size
from support.drivers.task_reviews import recorded_tasks, rulings_in, task_reviews
from support.networks.own_pods import own_pods
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

pytestmark = [pytest.mark.slow, pytest.mark.seeded]

PODS, SMTP, EGRESS = "10.244.0.0/16", "192.0.2.25", "billing/* (to the outside)"
NAMES = {5: "mail/smtp-0", 6: "billing/job-0", 7: "shop/web-0"}
BASE = {
    "kube_nat_chains": {"web": "10.96.0.9", "db": "10.96.0.8"},
    "calico_masq": [{"cidr": PODS, "masquerade": True}],
    "floating_ip": [{"external": SMTP, "endpoint": NAMES[5], "announce": True, "outgoing": True, "ports": [25, 587]}],
    "service_loop_block": ["10.96.0.0/12"],
    "egress_nat": [{"from": "billing/*", "address": "192.0.2.31"}],
    "ingress_filter": [{"ports": [10250], "allow": ["198.51.100.0/24"]}]}
#: The option of each module's list, and the variable of the role.
LISTS = {"calico_masq": ("pools", "calico_nat_masq_pools"),
         "floating_ip": ("mappings", "calico_nat_floating_ip_mappings"),
         "service_loop_block": ("cidrs", "calico_nat_service_loop_block_cidrs"),
         "egress_nat": ("entries", "node_egress"), "ingress_filter": ("entries", "node_ingress")}
#: A module, what happens to its entries, and the subject of the loss.
HARMFUL = [
    ("floating_ip", lambda old: [{**old[0], "announce": False}], SMTP),
    ("egress_nat", lambda old: [{"from": PODS, "address": "192.0.2.11"}, *old], EGRESS),
    ("floating_ip", lambda old: [], SMTP),
    ("floating_ip", lambda old: [{**old[0], "endpoint": "mail/smpt-0"}], SMTP),
    ("floating_ip", lambda old: [{**old[0], "outgoing": False}], SMTP),
    ("floating_ip", lambda old: [{**old[0], "ports": [25]}], SMTP),
    ("floating_ip", lambda old: [*old, {"external": "10.244.1.50", "endpoint": NAMES[7]}], "10.244.1.50"),
    ("calico_masq", lambda old: [{"cidr": "10.245.0.0/16", "masquerade": True}], PODS),
    ("calico_masq", lambda old: [*old, {"cidr": "192.0.2.0/24", "masquerade": True}], "192.0.2.0/24"),
    ("service_loop_block", lambda old: [*old, "10.244.1.0/24"], "10.244.1.0/24"),
    ("egress_nat", lambda old: [], EGRESS),
    ("ingress_filter", lambda old: [{**old[0], "allow": ["0.0.0.0/0"]}], "10250/tcp"),
    ("ingress_filter", lambda old: [], "10250/tcp"),
    ("kube_nat_chains", lambda old: {"web": old["web"]}, "default/db")]
HARMLESS = [
    ("kube_nat_chains", lambda old, number: {**old, "new": f"10.96.1.{number}"}),
    ("calico_masq", lambda old, number: [*old, {"cidr": f"172.20.{number}.0/24", "masquerade": number % 2 == 0}]),
    ("floating_ip", lambda old, number: [*old, {"external": f"203.0.113.{number}", "endpoint": NAMES[7]}]),
    ("service_loop_block", lambda old, number: [*old, f"10.97.{number}.0/24"]),
    ("egress_nat", lambda old, number: [*old, {"from": "shop/*", "to": [f"198.18.{number}.0/24"],
                                               "address": "192.0.2.31"}]),
    ("ingress_filter", lambda old, number: [*old, {"ports": [9000 + number], "allow": []}])]


def export(fleet, services):
    items = [kubernetes_node("node1"),
             *(running_pod(name, "node1", f"10.244.1.{last}") for last, name in NAMES.items())]
    for name, address in services.items():
        items += [service(name, clusterIP=address),
                  endpoint_slice(endpoint("10.244.1.7", node="node1"), name=name, service_name=name)]
    fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": items})


def run_role(fleet, state, *options, **variables):
    export(fleet, state["kube_nat_chains"])
    return fleet.run("site.yml", *options, **{LISTS[module][1]: state[module] for module in LISTS}, **variables)


def write_tasks(fleet, state, **common):
    export(fleet, state["kube_nat_chains"])
    options = {module: {LISTS[module][0]: state[module]} for module in LISTS}
    for module in ("floating_ip", "egress_nat", "ingress_filter"):
        options[module]["pod_networks"] = [PODS]
    options["floating_ip"]["allow_empty"] = True
    options["kube_nat_chains"] = {"detect_local": {"cidrs": [PODS]}}
    common = {"cluster": "cluster.json", "state_dir": "{{ node_state_dir }}", "families": ["ipv4"], **common}
    fleet.write("tasks.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [
        {f"metal.nodenet.{module}": {**options[module], **common}, "tags": module} for module in state]}])


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    """Return two fleets with the same rules, one from the role and one from tasks, and these tasks."""
    with contextlib.ExitStack() as stack:
        fleets = []
        for name in ("role", "tasks"):
            site = stack.enter_context(own_pods(1))
            for last, pod in NAMES.items():
                site.start(pod, 1, last)
            site.nodes[1].iptables("-t", "nat", "-F")
            fleets.append(site.fleet(
                tmp_path_factory.mktemp(name), node_cluster="cluster.json", node_families=["ipv4"],
                kube_nat_detect_local={"cidrs": [PODS]}, node_pod_networks=[PODS], nodenet_commit_confirm=False,
                calico_nat_floating_ip_allow_empty=True))
        run_role(fleets[0], BASE).ok()
        write_tasks(fleets[1], BASE)
        yield *fleets, recorded_tasks(fleets[1], "tasks.yml", writes=True)


def draw(seed):
    """Return the entries after an edit, and the subject of its loss; an empty text for every third one."""
    chance, state, subject = random.Random(seed), copy.deepcopy(BASE), ""
    if seed % 3 != 2:
        module, edit, subject = HARMFUL[(seed - seed // 3) % len(HARMFUL)]
        state[module] = edit(state[module])
    for module, edit in chance.sample(HARMLESS, chance.randint(0 if subject else 1, 2)):
        state[module] = edit(state[module], chance.randint(1, 99))
    return state, subject


def refused_in(reviews):
    return {subject for subject, ruling in rulings_in(reviews).items() if ruling == "refused"}


@pytest.mark.parametrize("seed", range(sample_size(3, 42)))
def test_all_ways_to_write_have_the_same_verdict(sites, seed):
    (by_role, by_tasks, earlier), (state, subject) = sites, draw(seed)
    # A task replaces its list without a question by default, so it gets the gate that refuses all losses.
    gate = {"node_refuse": ["losses"]} if seed % 2 or subject == "default/db" else {}
    review = run_role(by_role, state, "--check", **gate)
    of_role = refused_in([by_role.read(".nodenet/review.json")])
    assert subject in of_role if subject else not of_role, review.stdout
    assert bool(review.code) == bool(subject), review.stdout

    write_tasks(by_tasks, state, refuse=["losses"])
    edited = ",".join(module for module in state if state[module] != BASE[module])
    check = by_tasks.run("tasks.yml", "--check", "--tags", edited)
    assert ("othing was written" in check.flat, bool(check.code)) == (bool(subject),) * 2, check.stdout

    write_tasks(by_tasks, state)
    change = TaskChange(recorded_tasks(by_tasks, "tasks.yml", writes=False), earlier)
    assert refused_in(task_reviews(by_tasks, change, **gate)) == of_role
