# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The roles end with the summary of a plan, and refuse losses on its decision."""

from __future__ import annotations

import re
from contextlib import ExitStack
from itertools import dropwhile

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import misspelled
from support.drivers.role import drive
from support.harness.fleet import TOP
from support.networks.change_window import FLOATING, POOL, Window

pytestmark = pytest.mark.slow
MOVES = f"floating IP {FLOATING}: node1 → node2, pod 10.244.2.10"
LEFT_TO_PROXY = "! Services: the collection leaves them to kube-proxy"
NEW_POOL = {"cidr": "10.245.0.0/16", "masquerade": True}
SUMMARY = r"(?m)^\n((?:(?!TASK|PLAY).+\n)*\n(?:(?:\d+ edit|changes of the host|another writer).*\n)?\d+ nodes?: .*)"
REFUSES = {"node_refuse": ["losses"]}


@pytest.fixture
def window(tmp_path):
    with ExitStack() as stack:
        yield Window(stack, tmp_path, "iptables")


@pytest.fixture(scope="module")
def unwritten(tmp_path_factory):
    """The same for the tests that change no node."""
    with ExitStack() as stack:
        yield Window(stack, tmp_path_factory.mktemp("window"), "iptables")


def site(fleet, *options, play=None, **variables):
    play = {"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"], **(play or {})}
    return drive(fleet.folder, str(fleet.write("site.yml", [play])), *options, environment={
        "ANSIBLE_PIPELINING": "True", "ANSIBLE_SHOW_CUSTOM_STATS": "True"}, **variables)


def summaries(run):
    """Return the lines of each summary: the entries, failures and warnings, and the number of nodes."""
    return [[" ".join(line.split()) for line in text.splitlines()] for text in re.findall(SUMMARY, run.stdout)]


def diff_lines(run):
    """Return the lines that the diffs add and remove, with their headers. Hosts answer in any order."""
    return sorted(re.findall(r"(?m)^[-+].*", re.split(SUMMARY, run.stdout)[0]))


def set_host(fleet, host, **variables):
    inventory = yaml.safe_load((fleet.folder / "inventory.yml").read_text())
    inventory["all"]["children"]["nodes"]["hosts"][host].update(variables)
    fleet.write("inventory.yml", inventory)


def set_window(window, floating_hosts, **variables):
    window.set(floating_hosts, node_cluster="cluster.json", **variables)


def test_the_role_and_plan_print_the_same_summary_and_diffs(unwritten):
    set_window(unwritten, ["node2"], calico_nat_masq_pools=[POOL, NEW_POOL],
               calico_nat_service_loop_block_cidrs=["10.96.0.0/12", "203.0.113.0/24"])
    run = site(unwritten.fleet, "--check", "--diff", nodenet_dir="saved", **REFUSES)
    run.failed("Losses are refused: blocked range 203.0.113.0/24")
    [summary] = summaries(run)
    planned = unwritten.fleet.playbook("plan", "--diff").failed("Losses are refused: blocked range 203.0.113.0/24")
    assert (summaries(planned), diff_lines(planned)) == ([summary], diff_lines(run))
    assert "What changes for connections" not in run.stdout
    assert any(line.startswith("+-A cali-cidr-block") for line in diff_lines(run))
    saved = unwritten.fleet.folder / "saved"
    assert sorted(path.name for path in saved.iterdir()) == [".gitignore", "review.html", "review.json", "review.md",
                                                             "review.xml", "snapshots"]
    assert unwritten.fleet.read("saved/review.json")["entries"] == unwritten.fleet.read(".nodenet/plan.json")["entries"]
    counts = dict(re.findall(r'"(nodenet_review_\w+)": (\d+)', run.stdout.partition("CUSTOM STATS")[2]))
    assert counts == {"nodenet_review_changes": "4", "nodenet_review_losses": "1", "nodenet_review_changed_hosts": "3",
                      "nodenet_review_failed_hosts": "0"}
    # AWX passes them to later jobs as variables.
    assert not list(misspelled(counts))


def test_a_real_run_refuses_losses_as_the_summary_does(window):
    fleet = window.fleet
    before = fleet.saves()
    set_window(window, [], calico_nat_masq_pools=[POOL, NEW_POOL], node_prerequisites=True,
               prerequisites_sysctl_file=str(fleet.folder / "sysctl.conf"), prerequisites_install=False,
               prerequisites_br_netfilter=False)
    set_host(fleet, "node1", **REFUSES)
    run = site(fleet).failed(f"Losses are refused: floating IP {FLOATING} (red in the summary)")
    assert run.count("failed") == dict.fromkeys(fleet.nodes, 1)
    assert (run.changed(), fleet.saves(), (fleet.folder / "sysctl.conf").exists()) == (False, before, False)
    # Alone, node1 loses the floating IP. The host that takes it over refuses nothing.
    set_window(window, ["node2"])
    set_host(fleet, "node1", **REFUSES)
    run = site(fleet).ok()
    assert run.count("changed") == {"node1": 1, "node2": 1, "node3": 0}
    assert summaries(run)[0][0] == f"~ {MOVES}"
    assert [FLOATING in host.save("ipv4") for host in fleet.nodes.values()] == [False, True, False]


def test_all_batches_have_one_summary_that_names_the_failed_hosts(unwritten):
    set_window(unwritten, ["node2"], **REFUSES)
    set_host(unwritten.fleet, "node1", kube_nat_masquerade_bit=99)
    include = {"ansible.builtin.include_role": {"name": "metal.nodenet.node"}}
    run = site(unwritten.fleet, "--check", play={"serial": 2, "roles": [], "tasks": [include]}).failed()
    [summary] = summaries(run)
    assert summary[0] == f"+ floating IP {FLOATING}: pod 10.244.2.10 node2"
    assert re.search(r"node1 +FAILED +kube_nat_chains: .*kube_nat_masquerade_bit", "\n".join(summary))
    assert summary[-1] == "3 nodes: 1 to change, 1 unchanged, 1 failed"
    assert '"nodenet_review_failed_hosts": 1' in run.stdout


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("keywords", [{"serial": 1}, {"strategy": "free"}], ids=["serial", "free"])
def test_a_floating_ip_moves_across_batches(window, keywords):
    fleet, warning = window.fleet, "cannot judge the losses of all hosts before its first write"
    set_window(window, ["node2"], node_kube_nat=False, **REFUSES)
    [summary] = summaries(site(fleet, "--check", "--limit=node1,node2", play=keywords).ok())
    assert summary[0].startswith(LEFT_TO_PROXY) and f"~ {MOVES}" in summary
    if "serial" in keywords:
        refused = site(fleet, "--limit=node1,node2", play=keywords)
        refused.failed(f"With serial, this run {warning}", "tasks_from: review")
    play = {"hosts": "nodes", "gather_facts": False}
    review = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}
    plays = [{**play, "tasks": [review]}, {**play, **keywords, "roles": ["metal.nodenet.node"]}]
    run = fleet.run(str(fleet.write("both.yml", plays))).ok()
    assert warning not in run.flat
    assert run.count("changed") == {"node1": 1, "node2": 1, "node3": 0}
    assert [FLOATING in host.save("ipv4") for host in fleet.nodes.values()] == [False, True, False]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("typo", "error"), [
    ({"calico_nat_floating_ip": "ture"}, "calico_nat_floating_ip: 'ture' is neither true nor false"),
    ({"node_refues": ["losses"]}, "node_refues")], ids=["value", "name"])
def test_a_first_play_never_passes_a_host_with_a_typo(unwritten, typo, error):
    set_window(unwritten, [], node_kube_nat=False)
    set_host(unwritten.fleet, "node1", **typo)
    review = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}
    run = site(unwritten.fleet, "--limit=node1,node2", play={"roles": [], "tasks": [review]}).failed(error)
    assert summaries(run)[0][-1] == "2 nodes: 0 to change, 1 unchanged, 1 failed"


def test_a_first_play_accepts_a_loss_by_name(window):
    set_window(window, [], node_kube_nat=False, **REFUSES)
    review = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}
    play = {"hosts": "node1", "gather_facts": False}
    both = [{**play, "tasks": [review]}, {**play, "roles": ["metal.nodenet.node"]}]
    plays = str(window.fleet.write("both.yml", both))
    window.fleet.run(plays, node_accept=["198.51.100.99"]).failed(f"_accept={FLOATING}", "'198.51.100.99' is accepted")
    assert FLOATING in window.fleet.nodes["node1"].save("ipv4")
    run = window.fleet.run(plays, node_accept=[FLOATING]).ok()
    assert any(line.startswith(f"LOSS (accepted) - floating IP {FLOATING}") for line in summaries(run)[0])
    assert FLOATING not in window.fleet.nodes["node1"].save("ipv4")


def test_a_run_that_starts_at_a_task_writes_no_refused_loss(unwritten):
    set_window(unwritten, [], kube_nat_refuse=["losses"])
    tasks = yaml.safe_load((TOP / "roles/node/tasks/main.yml").read_text())
    look, *later = dropwhile(lambda task: "metal.nodenet._change_step" not in task, tasks)
    site(unwritten.fleet, "--limit=node1", f"--start-at-task={look['name']}").failed("Losses are refused")
    site(unwritten.fleet, "--limit=node1", f"--start-at-task={later[0]['name']}").failed()
    assert FLOATING in unwritten.fleet.nodes["node1"].save("ipv4")


def test_a_last_batch_that_never_reaches_the_role_hides_no_loss(unwritten):
    set_window(unwritten, [], node_kube_nat=False, **REFUSES)
    end = {"ansible.builtin.meta": "end_host", "when": "inventory_hostname != 'node1'"}
    run = site(unwritten.fleet, "--check", play={"pre_tasks": [end]}).failed("Losses are refused")
    assert summaries(run)[0][-1] == "1 node: 1 to change, 0 unchanged"
    unwritten.fleet.write("site.yml", [{**unwritten.fleet.read("site.yml")[0], "serial": 1}])
    run = unwritten.fleet.run("site.yml", "--check").failed("Losses are refused")
    assert (run.code, summaries(run)[0][-1]) == (2, "1 node: 1 to change, 0 unchanged")


def test_a_role_alone_has_a_summary_also_if_the_first_host_skips_it(unwritten):
    set_window(unwritten, ["node3"], calico_nat_refuse=["losses"], calico_nat_families=["ipv4"],
               calico_nat_state_dir="{{ node_state_dir }}")
    set_host(unwritten.fleet, "node2", calico_nat_masq_pools=[{**POOL, "masquerade": False}])
    role = {"role": "metal.nodenet.calico_nat", "when": "inventory_hostname != 'node1'"}
    run = site(unwritten.fleet, "--check", play={"roles": [role]}).failed("Losses are refused: pool 10.244.0.0/16 (red")
    [summary] = summaries(run)
    assert summary[-1] == "2 nodes: 2 to change, 0 unchanged"
    assert run.count("failed") == {"node1": 0, "node2": 1, "node3": 1}


def test_the_summary_has_only_the_modules_that_tags_select_and_an_empty_diff_has_a_reason(unwritten):
    set_window(unwritten, ["node2"], node_persistence=True, persistence_units="never", **REFUSES)
    run = site(unwritten.fleet, "--check", "--diff", "--skip-tags=calico_nat", "--limit=node1").ok()
    assert summaries(run) == [["~ node agent: this version is installed node1",
                               "the stored configuration changes on node1", "", "changes of the host",
                               "1 node: 1 to change, 0 unchanged"]]
    assert "# The last-applied configuration changes" in run.stdout
    assert "the node agent of this version is installed" in run.stdout


def test_module_defaults_reach_modules_that_were_checked_ahead(unwritten):
    set_window(unwritten, ["node1"])
    defaults = {"metal.nodenet.calico_masq": {"nat_port_range": "40000:41000"}}
    run = site(unwritten.fleet, "--check", "--diff", "--limit=node1", play={"module_defaults": defaults}).ok()
    assert "40000-41000" in run.stdout


def test_a_variable_of_an_own_role_is_accepted_while_the_playbook_uses_it(unwritten):
    set_window(unwritten, ["node2"], nodenat_probe_tasks="own.yml")
    (unwritten.fleet.folder / "roles/nodenat/tasks").mkdir(parents=True)
    unwritten.fleet.write("roles/nodenat/tasks/main.yml", [{"debug": {"msg": "{{ nodenat_probe_tasks }}"}}])
    run = site(unwritten.fleet, "--check", "-lnode2", play={"post_tasks": [{"include_role": {"name": "nodenat"}}]})
    assert "is not a variable" not in run.ok().flat
    run = site(unwritten.fleet, "--check", "-lnode2")
    run.failed("nodenat_probe_tasks is not a variable")
