# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Molecule's review of the modules' own tasks. Network namespaces stand for its containers."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.containers import ContainerReview
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_review import TaskChange
from support.drivers.task_reviews import recorded_tasks, rulings_in, task_reviews
from support.networks.own_pods import own_pods
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

pytestmark = pytest.mark.slow

PODS, SMTP, WEB, EGRESS = "10.244.0.0/16", "192.0.2.25", "192.0.2.26", "billing/* (to the outside)"
SERVICES = {"cluster": "cluster.json", "detect_local": {"cidrs": [PODS]}}
TASKS = [
    {"kube_nat_chains": SERVICES},
    {"calico_masq": {"pools": [{"cidr": PODS, "masquerade": True}]}},
    {"floating_ip": {"mappings": [{"external": SMTP, "endpoint": "mail/smtp-0"}], "cluster": "cluster.json",
                     "exclusive": False}},
    {"floating_ip": {"mappings": [{"external": WEB, "internal": "10.244.1.7"}], "exclusive": False}},
    {"service_loop_block": {"cidrs": ["10.96.0.0/12"]}},
    {"egress_nat": {"entries": [{"from": "billing/*", "address": "192.0.2.31"}], "pod_networks": [PODS]}},
    {"ingress_filter": {"entries": [{"ports": [10250], "allow": ["203.0.113.0/24"]}], "pod_networks": [PODS]}}]


def export(fleet, *items):
    fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": [
        *map(kubernetes_node, fleet.nodes), running_pod("mail/smtp-0", "node1", "10.244.1.5"), *items]})


def served(name, address, pod="10.244.1.7", **spec):
    return [service(name, clusterIP=address, **spec),
            endpoint_slice(endpoint(pod, node="node1"), name=name, service_name=name)]


def tasks_of(fleet, tasks, writes=False):
    fleet.write("site.yml", [{
        "hosts": "nodes", "gather_facts": False, "collections": ["metal.nodenet"], "tasks": tasks,
        "module_defaults": {"group/metal.nodenet.nodenet": {"state_dir": "{{ node_state_dir }}"}}}])
    return recorded_tasks(fleet, "site.yml", writes)


def edited(task, **options):
    return task._replace(options={**task.options, **options})


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    """Return a fleet, and the tasks of all six modules that have written its rules."""
    with own_pods(1) as site:
        for last, name in enumerate(("mail/smtp-0", "billing/job-0", "shop/web-0"), 5):
            site.start(name, 1, last)
        site.nodes[1].iptables("-t", "nat", "-F")
        fleet = site.fleet(tmp_path_factory.mktemp("tasks"))
        export(fleet, *served("web", "10.96.0.9"))
        yield fleet, tasks_of(fleet, TASKS, writes=True)


def test_tasks_that_only_move_change_nothing(base):
    fleet, tasks = base
    [review] = task_reviews(fleet, TaskChange(tasks[::-1], tasks))
    assert not review["verdict"]["harms"] and not any(group["changed"] for group in review["groups"])


@pytest.mark.parametrize(("accepted", "ruling"), [([], "refused"), (["node1"], "accepted")])
def test_deleted_tasks_remove_their_entries(base, accepted, ruling):
    fleet, tasks = base
    reviews = task_reviews(fleet, TaskChange([], tasks, accepted))
    assert rulings_in(reviews) == dict.fromkeys(["default/web", PODS, SMTP, WEB, EGRESS, "10250/tcp"], ruling)
    assert "blocked range 10.96.0.0/12 is removed from node1" in [change["text"] for change in reviews[0]["changes"]]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("accepted", "variables", "rulings"), [
    (["30081/tcp", "node1"], {}, ("refused", "refused")), ([SMTP, "10250/tcp"], {}, ("accepted", "accepted")),
    ([], {"node_refuse": [], "node_accept": [SMTP]}, ("accepted", "reported"))])
def test_one_of_two_tasks_and_an_opened_port_pass_the_gate_of_the_role(base, accepted, variables, rulings):
    fleet, tasks = base
    opened = edited(tasks[6], entries=[{"ports": [10250], "allow": ["203.0.112.0/23"]}], refuse=[])
    reviews = task_reviews(fleet, TaskChange([*tasks[:2], *tasks[3:6], opened], tasks, accepted), **variables)
    assert rulings_in(reviews) == dict(zip([SMTP, "10250/tcp"], rulings))


def test_a_misspelled_pod_of_an_egress_entry_is_a_loss_with_both_names(base):
    fleet, tasks = base
    misspelled = edited(tasks[5], entries=[{"from": "biling/*", "address": "192.0.2.31"}])
    [review] = task_reviews(fleet, TaskChange([misspelled], tasks[5:6]))
    assert rulings_in([review]) == {EGRESS: "refused"}
    assert {"egress entry biling/* (to the outside)", f"egress entry {EGRESS}"} <= {
        entry["title"] for entry in review["entries"]}


def test_the_name_of_a_module_accepts_a_loss_that_has_no_name(base):
    fleet, tasks = base
    blocking = edited(tasks[4], cidrs=["10.96.0.0/12", "10.244.1.7/32"])
    reviews = task_reviews(fleet, TaskChange([blocking], tasks[4:5], ["service_loop_block"]))
    assert rulings_in(reviews) == {"10.96.0.9 in the blocked range 10.96.0.0/12": "accepted", "10.244.1.7": "refused",
                                   WEB: "refused"}


def test_a_floating_ip_that_gets_a_made_up_pod_is_a_loss_with_both_names(base):
    fleet, tasks = base
    mapping = edited(tasks[2], mappings=[{"external": SMTP, "endpoint": "shop/web-0"}], cluster=None)
    about = ContainerReview([], True, [], {}, {"node1": {SMTP: ["mail/smtp-0", "shop/web-0", True]}})
    [review] = task_reviews(fleet, TaskChange([mapping, tasks[3]], tasks[2:4]), about)
    [loss] = [entry for entry in review["entries"] if entry["loss"]]
    assert rulings_in([review]) == {SMTP: "refused"}
    assert loss["change"] == "pod mail/smtp-0 on node1 → shop/web-0 on node1"


def test_a_closed_port_is_found_behind_many_moved_endpoints(tmp_path):
    def renew(pod):
        export(fleet, *(item for last in range(1, 211) for item in served(f"s{last}", f"10.96.0.{last}", pod)),
               *served("web", "10.96.0.250", type="NodePort",
                       ports=[{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}]))

    with own_pods(1) as site:
        fleet = site.fleet(tmp_path)
        renew("10.244.1.10")
        [task] = tasks_of(fleet, [{"kube_nat_chains": SERVICES}], writes=True)
        renew("10.244.1.20")
        reviews = task_reviews(fleet, TaskChange([edited(task, nodeport_addresses=["192.0.2.11/32"])], [task]))
    assert rulings_in(reviews) == {"default/web": "refused"}


def test_a_floating_ip_that_moves_to_the_task_of_another_host_is_no_loss(tmp_path):
    def on(number):
        return [{"floating_ip": {"mappings": [{"external": "203.0.113.25", "internal": f"10.244.{number}.2"}]},
                 "when": f"inventory_hostname == 'node{number}'"}]

    with own_pods(2) as site:
        fleet = site.fleet(tmp_path)
        earlier = tasks_of(fleet, on(1), writes=True)
        [review] = task_reviews(fleet, TaskChange(tasks_of(fleet, on(2)), earlier))
    assert not review["verdict"]["harms"] and review["entries"][0]["change"] == "node1 → node2, pod 10.244.2.2"
