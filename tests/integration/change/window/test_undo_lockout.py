# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The undo of a confirmed run is refused if it would lock Ansible out, and for nothing else."""

from __future__ import annotations

import re
import socket
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import rollback
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_input import forget_params
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import harms_in
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, ingress_filter, kube_nat_chains
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import Choice
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.undo_lockouts import check_lockouts
from support.harness.agent import Agent
from support.networks.own_pods import ROUTER, own_pods
from support.samples.builders import endpoint_slice, service

#: Ansible uses the second address of the node.
ADDRESS, OLD_BASTION = "192.0.2.31", "198.51.100.10"
CONNECTION = {"host": ADDRESS, "port": 22}
MAPPING = {"external": ADDRESS, "internal": "10.244.1.2"}


def git(*external_ips):
    return {"services": [service("git", externalIPs=list(external_ips), ports=[{"name": "http", "port": 22}])],
            "endpoint_slices": [endpoint_slice("10.244.1.2", name="git", service_name="git")]}


#: Options that lock Ansible out, those of the next run, and the name that accepts its undo.
EDITS = {
    "ingress": ({"module": ingress_filter, "entries": [{"ports": [22], "allow": [OLD_BASTION]}]},
                {"entries": [{"ports": [22], "allow": [OLD_BASTION, ROUTER]}]}, "ansible-port"),
    **{f"floating IP in {dataplane}": ({"module": floating_ip, "dataplane": dataplane, "mappings": [MAPPING]},
                                       {"mappings": []}, ADDRESS) for dataplane in ("iptables", "nftables")},
    "floating IP with ports": ({"module": floating_ip, "mappings": [{**MAPPING, "ports": [25]}]},
                               {"mappings": []}, ADDRESS),
    **{f"Service in {mode}": ({"mode": mode, **git(ADDRESS)}, git(), "default/git")
       for mode in ("iptables", "nftables")}}


@pytest.fixture
def stack(monkeypatch):
    monkeypatch.delenv("SSH_CONNECTION", raising=False)
    with ExitStack() as created:
        yield created


@pytest.fixture
def site(stack):
    created = stack.enter_context(own_pods(2))
    for machine in created.nodes.values():
        stack.enter_context(machine.listen("0.0.0.0", 22))
    return created


@pytest.fixture
def agent(site, stack, tmp_path):
    created = Agent(site.nodes[1], tmp_path)
    stack.callback(created.kill_timer)
    return created


def log_in(site, stack, address=ADDRESS):
    """Return whether the router can open a connection to port 22. It stays open, as that of Ansible does."""
    client = stack.enter_context(site.link.router.new_socket(socket.AF_INET, socket.SOCK_STREAM))
    client.settimeout(1)
    return client.connect_ex((address, 22)) == 0


def edit(agent, name, has_old_options=True):
    """Write the options that lock Ansible out, and arm the run that ends the lockout."""
    old, new, _subject = EDITS[name]
    common = {"state_dir": str(agent.folder), "families": ["ipv4"]}
    assert agent.node.module(**old, **common, remember=True)["changed"]
    if not has_old_options:
        for path in agent.folder.glob("applied/*"):
            path.unlink()
        agent.node.run_inside(lambda: forget_params(old.get("module", kube_nat_chains).__name__.rpartition(".")[2]))
    agent.armed("edit", timeout=3000)
    assert agent.node.module(**{**old, **new}, **common, remember=True, guard="edit")["changed"]


def undo(agent, *accepted, connection=CONNECTION):
    return agent.guard("rolled_back", "edit", undo_confirmed=True,
                       keep_reachable={"connection": connection, "accepted": list(accepted)})


def gathered(agent, connection=CONNECTION):
    return agent.guard("gathered", keep_reachable={"connection": connection, "run_id": ""})


@pytest.mark.slow
@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize("has_old_options", [True, False])
@pytest.mark.parametrize("name", EDITS)
def test_an_undo_that_locks_ansible_out_needs_its_name(site, stack, agent, name, has_old_options):
    edit(agent, name, has_old_options)
    agent.guard("confirmed", "edit")
    assert log_in(site, stack)
    [harm] = harms_in(gathered(agent))
    assert harm.is_certain and harm.subject.removesuffix(":22") == EDITS[name][2]
    assert not harms_in(gathered(agent, {"host": "192.0.2.11", "port": 2222}))
    assert f"-e nodenet_accept={harm.subject}" in undo(agent)["msg"] and log_in(site, stack)
    restored = undo(agent, harm.subject)["restored"]
    assert any(text.startswith("options of") for text in restored) == has_old_options and not log_in(site, stack)


def test_the_rollback_of_an_armed_run_is_never_refused(site, stack, agent):
    edit(agent, "floating IP in iptables")
    assert not harms_in(gathered(agent))
    assert undo(agent)["changed"] and not log_in(site, stack)


def test_an_unknown_lockout_is_only_a_warning(agent, monkeypatch):
    def fail(*_arguments, **_options):
        raise NetfilterError("nft has failed")

    edit(agent, "floating IP in iptables")
    agent.guard("confirmed", "edit")
    monkeypatch.setattr(rollback, "plan_undo", fail)
    assert check_lockouts({"node1": Choice(True, "edit", "")}, {"node1": gathered(agent)}, "newest", []) == [
        "Warning: on node1, the undo may lock out Ansible: nft has failed."]


@pytest.mark.slow
def test_one_lockout_stops_the_playbook_on_all_nodes(site, stack, tmp_path):
    def write(*allowed):
        fleet.run("site.yml", node_ingress=[{"ports": [22], "allow": list(allowed)}]).ok()

    # An accepted name of the inventory is meant for the write.
    fleet = site.fleet(tmp_path, calico_nat_floating_ip_mappings=[], node_egress=[], node_accept=["*"])
    write(OLD_BASTION)
    write(OLD_BASTION, ROUTER)
    assert log_in(site, stack)
    for options in (["--check"], []):
        refused = fleet.playbook("rollback", *options).failed(
            f"on node1, the ingress entry 22/tcp would lock out Ansible, which connects from {ROUTER}",
            "To undo it only on node2", "1 refused")
    assert log_in(site, stack) and ROUTER in site.nodes[2].exec("nft", "list", "table", "ip", "nodenet")
    name = re.search(r"nodenet_accept=(ansible-port@\w+@node1)", refused.stdout)[1]
    fleet.playbook("rollback", nodenet_accept=name).ok()
    assert not log_in(site, stack) and not log_in(site, stack, "192.0.2.12")
