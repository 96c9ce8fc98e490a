# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the README's example and docs/guide/first-write.md, while clients connect to a Service through each node.

kube-proxy is in iptables mode on node1 (nft) and node2 (legacy), and in nftables mode on node3. The CNI masquerades by
itself: the plugin bridge on node1, and flannel on the others. Each test continues the one before it, as the sections of
the page do. The lab has neither a kubelet nor systemd, so the tests take their place.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from textwrap import indent

import pytest
from lab import readme
from lab.cluster import Lab
from lab.cni import LabCni
from lab.example import SITE, move_web1, replace_pod, save_files, start_clients, start_old_pod
from lab.network import NUMBERS, node_address
from lab.objects import SERVER_PORT
from lab.pages import follow_blocks, section_of, type_commands
from lab.readme_site import FOLLOW
from support.harness.manual_page import PageBlock, blocks_of
from support.harness.waiting import wait_until
from support.packets.traffic import run_server

pytestmark = pytest.mark.spoils_lab

_STATE = "/var/lib/nodenet"
_FLOATING_IP, _SECOND_FLOATING_IP = "192.0.2.25", "198.51.100.11"
_TIMEOUT = "net.netfilter.nf_conntrack_tcp_timeout_established"


def _section(heading: str) -> list[PageBlock]:
    return blocks_of(section_of("guide/first-write.md", heading))


@contextmanager
def _edited(lab: Lab, old: str, new: str) -> Iterator[None]:
    """Change the inventory during a block."""
    path = f"{SITE}/inventory.yml"
    inventory = lab.exec("ctl", "cat", path)
    assert old in inventory
    lab.ctl.write(path, inventory.replace(old, new))
    try:
        yield
    finally:
        lab.ctl.write(path, inventory)


@contextmanager
def _without_lost_connections(lab: Lab) -> Iterator[None]:
    with ExitStack() as cleanup:
        clients = start_clients(lab, cleanup)
        yield
        results = [client.stop() for client in clients]
    print(results)
    assert all(succeeded and not failed for succeeded, failed, _errors in results), results


def _start_smtp(lab: Lab, number: int) -> None:
    """Create the pod of the floating IP on a node. That node's server answers for it."""
    for other in NUMBERS:
        lab.exec(f"server{other}", "ip", "address", "flush", "to", f"10.244.{other}.30/32")
    lab.exec(f"server{number}", "ip", "address", "add", f"10.244.{number}.30/32", "dev", "eth0")
    lab.run_pod("mail", "smtp-0", f"10.244.{number}.30")
    lab.show_pod("mail/smtp-0", f"server{number}", f"10.244.{number}.30")


def _wait_for_smtp(lab: Lab, number: int) -> None:
    lab.wait_for_reply(f"server{number}", "client", _FLOATING_IP, 25)
    wait_until(lambda: _nodes_with_rule(lab, _FLOATING_IP) == [f"node{number}"], "no other node has the floating IP")


def _nodes_with_rule(lab: Lab, text: str) -> list[str]:
    return [name for name, rules in _rules(lab, "cali").items()
            if text in "".join(rules) + lab.nodes[name].run("nft", "list table ip nodenet").stdout]


def _rules(lab: Lab, word: str) -> dict[str, list[str]]:
    """Return the rules of iptables that have a word, by node."""
    return {name: re.findall(rf"(?m)^-A .*{word}.*", node.exec("sh", "-ec", "iptables-save; ip6tables-save"))
            for name, node in lab.nodes.items()}


def _proxy_rules(lab: Lab) -> object:
    return _rules(lab, "KUBE-"), lab.exec("node3", "nft", "--stateless", "list", "table", "ip", "kube-proxy")


def _assert_masquerading(cni: LabCni) -> None:
    assert [cni.source_seen(f"pod{number}") for number in NUMBERS] == list(map(node_address, NUMBERS))


def _stop_follower(lab: Lab, name: str, followers: dict[str, str]) -> None:
    pid = followers.pop(name)
    lab.exec(name, "kill", pid)
    wait_until(lambda: not lab.nodes[name].is_running(pid), f"the follower of {name} has ended")


@pytest.fixture(scope="module")
def followers() -> dict[str, str]:
    """The process ids of the running followers, by node. They end with the lab."""
    return {}


@pytest.fixture(scope="module")
def cni(lab: Lab) -> Iterator[LabCni]:
    with ExitStack() as cleanup:
        # The server of the page's expectation.
        cleanup.enter_context(run_server(lab.network["client"], "outside", SERVER_PORT))
        for number in NUMBERS:
            cleanup.enter_context(run_server(lab.network[f"server{number}"], f"server{number}", 25))
        yield LabCni(lab, {1: "bridge", 2: "flannel", 3: "flannel"}, cleanup)


@pytest.mark.usefixtures("cni")
def test_the_example_of_the_readme(lab: Lab) -> None:
    lab.wait_until_delivering()
    lab.kubectl("create", "namespace", "mail")
    wait_until(lambda: lab.kubectl("-n", "mail", "get", "serviceaccounts", "-o", "name"), "pods can be created")
    for number in NUMBERS:
        lab.run_pod("mail", f"client-{number}", f"10.244.{number}.20")
        for pod in (f"pod{number}", f"server{number}"):
            lab.nodes[f"node{number}"].add_pod(lab.network[pod])
    _start_smtp(lab, 1)
    directory, site, inventory, check, output, write, undo = readme.EXAMPLE
    save_files(lab, directory.text, {block.argument: block.text for block in (site, inventory)})
    with _without_lost_connections(lab):
        follow_blocks(lab, [check, output])
        assert not lab.probe("client", _FLOATING_IP, 25)
        follow_blocks(lab, [write])
        _wait_for_smtp(lab, 1)
        assert not lab.probe("client", _FLOATING_IP, SERVER_PORT)
        follow_blocks(lab, [undo])
    assert not lab.probe("client", _FLOATING_IP, 25)


def test_review_and_write(lab: Lab, cni: LabCni) -> None:
    with _without_lost_connections(lab):
        _exported, _reviewed, written = follow_blocks(lab, _section("Review and write"))
    _wait_for_smtp(lab, 1)
    _assert_masquerading(cni)
    assert _nodes_with_rule(lab, "cali-cidr-block -d 10.96.0.0/12") == list(lab.nodes)
    assert "1 expectation: 1 works" in written.flat and "metal.nodenet.rollback" in written.flat


def test_a_run_after_pods_have_moved_and_kube_proxy_has_restarted(lab: Lab) -> None:
    with ExitStack() as old_server:
        start_old_pod(lab, old_server)
        with _without_lost_connections(lab):
            for proxy in lab.proxies.values():
                proxy.start()
            replace_pod(lab, old_server)
            _start_smtp(lab, 3)
            follow_blocks(lab, _section("Run again"))
    _wait_for_smtp(lab, 3)


def test_new_pods_and_a_restart_of_the_cni_fail_no_audit_and_need_no_repair(lab: Lab, cni: LabCni) -> None:
    with _without_lost_connections(lab):
        cni.restart()
        for number in NUMBERS:
            cni.add_pod(f"new{number}", number, 77, {8443: SERVER_PORT})
        rules = _rules(lab, "")
        [audited] = follow_blocks(lab, _section("Audit"))
        follow_blocks(lab, _section("Run again"))
    assert "3 nodes: 3 ok" in audited.stdout
    assert _rules(lab, "") == rules
    for number in NUMBERS:
        assert cni.source_seen(f"new{number}") == node_address(number)
        cni.remove_pod(f"new{number}")
    _wait_for_smtp(lab, 3)


def test_a_harmful_edit_fails_a_run(lab: Lab) -> None:
    [again] = _section("Run again")
    rules = _rules(lab, "cali")
    with _without_lost_connections(lab), _edited(lab, "[10.96.0.0/12]", "[10.96.0.0/12, 10.244.0.0/16]"):
        type_commands(lab, again.text).failed("LOSS", "blocked range 10.244.0.0/16")
    assert _rules(lab, "cali") == rules


def test_after_a_flush_the_audit_fails_until_kube_proxy_is_restarted(lab: Lab, cni: LabCni) -> None:
    [audit], [restart] = _section("Audit"), _section("After a flush")
    flushed = {"node1": 1, "node3": 3}
    for name, number in flushed.items():
        # It could notice the flush before the audit does.
        lab.proxies[name].freeze()
        lab.exec(name, "nft", "flush", "ruleset")
        lab.exec(name, "python3", f"{_STATE}/agent/nodenet.pyz", "heal")
        assert lab.probe(f"pod{number}", "10.96.0.81", 80) is None
    _wait_for_smtp(lab, 3)
    # The CNI has lost its rules, so this is the work of Calico's.
    _assert_masquerading(cni)
    failed = type_commands(lab, audit.text)

    for name, number in flushed.items():
        type_commands(lab, restart.text.replace("node1", name)).ok()
        lab.proxies[name].start()
        cni.restart(number)
        cni.recreate_pods(number)
    _start_smtp(lab, 3)
    move_web1(lab, 1)
    lab.wait_until_delivering()
    with _without_lost_connections(lab):
        [passed] = follow_blocks(lab, [audit])
    assert "3 nodes: 3 ok" in passed.stdout
    failed.failed("3 nodes: 1 ok", "Restart kube-proxy")


def test_the_floating_ip_follows_its_pod_without_a_run(lab: Lab) -> None:
    for number in (1, 3):
        _start_smtp(lab, number)
        _wait_for_smtp(lab, number)


def test_the_follower_moves_the_floating_ip_and_leaves_the_rest_to_kube_proxy(
        lab: Lab, followers: dict[str, str]) -> None:
    with _without_lost_connections(lab):
        installed = type_commands(lab, FOLLOW).ok()
        command = re.findall(r"Start or restart: (/.* follow)", installed.stdout)[0].split()
        for name, node in lab.nodes.items():
            # As if kube-proxy's configuration had this value.
            node.exec("sysctl", f"{_TIMEOUT}=7200")
            followers[name] = node.start("follow", *command)
        for number in (2, 1):
            _start_smtp(lab, number)
            _wait_for_smtp(lab, number)
        logs = "".join((lab.ctl.folder / f"{name}-follow.log").read_text() for name in lab.nodes)
        print(logs)
        timeouts = [node.exec("sysctl", "-n", _TIMEOUT) for node in lab.nodes.values()]
        for proxy in lab.proxies.values():
            proxy.start()
        move_web1(lab, 2)
    assert timeouts == ["7200\n"] * 3
    assert "keeps the Services" in logs and "warning: kube-proxy" not in logs


def test_the_undo_takes_back_an_edit_but_not_a_move(lab: Lab) -> None:
    first = f"- {{external: {_FLOATING_IP},"
    with _without_lost_connections(lab):
        with _edited(lab, first, f"- {{external: {_SECOND_FLOATING_IP}, endpoint: mail/smtp-0}}\n      {first}"):
            follow_blocks(lab, _section("Run again"))
        assert _nodes_with_rule(lab, _SECOND_FLOATING_IP) == ["node1"]
        _start_smtp(lab, 2)
        _wait_for_smtp(lab, 2)
        move_web1(lab, 3)
        rules = _proxy_rules(lab)
        follow_blocks(lab, _section("Undo"))
    assert not _nodes_with_rule(lab, _SECOND_FLOATING_IP)
    _wait_for_smtp(lab, 2)
    assert _proxy_rules(lab) == rules


def test_the_audit_warns_only_about_the_follower_that_has_stopped(lab: Lab, followers: dict[str, str]) -> None:
    _stop_follower(lab, "node1", followers)
    with _without_lost_connections(lab):
        [audited] = follow_blocks(lab, _section("Audit"))
    assert "3 nodes: 3 ok" in audited.stdout
    assert "the service that follows the pods does not run" in audited.flat
    report = json.loads(lab.exec("ctl", "cat", f"{SITE}/.nodenet/verify.json"))
    assert [(finding["code"], finding["nodes"]) for finding in report["findings"]
            if finding["severity"] == "warning"] == [("pods-not-followed", ["node1"])]


def test_remove_leaves_the_services(lab: Lab, cni: LabCni, followers: dict[str, str]) -> None:
    for name in list(followers):
        _stop_follower(lab, name, followers)
    rules = _proxy_rules(lab)
    with _without_lost_connections(lab):
        [removal] = _section("Remove")
        listed = type_commands(lab, f"{removal.text.strip()} --check").ok()
        follow_blocks(lab, [removal])
        assert _proxy_rules(lab) == rules
        move_web1(lab, 1)
    assert "LOSS" in listed.stdout and "default/web1" not in listed.stdout
    assert not _nodes_with_rule(lab, "cali")
    _assert_masquerading(cni)
    assert all(node.run("test", "-e", _STATE).returncode for node in lab.nodes.values())


def test_the_task_of_the_readme_does_the_same_as_its_role(lab: Lab) -> None:
    lab.ctl.write(f"{SITE}/site.yml", f"- hosts: nodes\n  become: true\n  tasks:\n{indent(readme.TASKS, '    ')}")
    with _without_lost_connections(lab):
        follow_blocks(lab, _section("Run again"))
    _wait_for_smtp(lab, 2)
    assert not lab.probe("client", _FLOATING_IP, SERVER_PORT)
