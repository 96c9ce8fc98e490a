# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The modules' own tasks find the pods of their node, and so do the service, healing and the restore at boot."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from support.drivers.own_tasks import drive_plays
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, own_pods

MAIL, BILLING = "mail/smtp-0", {"from": "billing/invoice-*", "address": "192.0.2.31"}


@pytest.fixture
def site():
    with own_pods() as created:
        created.start(MAIL, 1, 25)
        yield created


@pytest.fixture
def agent(site, tmp_path):
    """That of the first node, which has stored both entries. No service follows its pods."""
    created = Agent(site.nodes[1], tmp_path)
    for module, options in ((floating_ip, {"mappings": [MAPPING]}), (egress_nat, {"entries": [BILLING]})):
        result = created.node.module(module=module, **created.options, **options)
        assert not result.get("failed"), result["msg"]
    assert created.node.pod_followers() == []
    return created


def replace_mail_by_stranger(site):
    site.end(MAIL)
    site.start("hr/payroll", 1, 25)


@pytest.mark.guarantee(14)
def test_healing_follows_the_pods_without_the_service(site, agent):
    assert (site.reached(), site.source_of(MAIL)) == (MAIL, FLOATING_IP)
    replace_mail_by_stranger(site)
    site.start("billing/invoice-a", 1, 30)
    agent.ok("heal")
    assert site.holders() == [] and site.source_of("hr/payroll") == "192.0.2.11"
    assert site.source_of("billing/invoice-a") == BILLING["address"]
    site.start(MAIL, 1, 26)
    agent.ok("heal")
    assert site.reached() == MAIL


@pytest.mark.slow
def test_the_service_follows_the_pods_while_a_guard_is_armed(site, agent):
    agent.armed()
    with subprocess.Popen(agent.command("follow", "--pods")) as service:
        try:
            site.start("billing/invoice-a", 1, 30)
            site.wait_for_source("billing/invoice-a", BILLING["address"])
            replace_mail_by_stranger(site)
            site.start(MAIL, 1, 26)
            site.wait_until_reached(MAIL)
            assert not agent.guard("rolled_back", "run-1").get("failed")
            assert (site.reached(), site.source_of("hr/payroll")) == (MAIL, "192.0.2.11")
        finally:
            service.terminate()


@pytest.mark.slow
def test_a_missing_service_is_a_change_that_a_write_makes(site, agent):
    agent.install()
    options = {"module": floating_ip, "mappings": [MAPPING], **agent.options}
    assert agent.node.module(check=True, **options)["changed"] and agent.node.pod_followers() == []
    assert agent.node.module(**options)["changed"] and len(agent.node.pod_followers()) == 1
    assert not agent.node.module(check=True, **options)["changed"]


@pytest.mark.slow
def test_healing_starts_a_service_that_is_gone(agent):
    agent.install()
    assert "was started" in agent.ok("heal") and len(agent.node.pod_followers()) == 1


@pytest.mark.slow
def test_the_agent_stays_while_entries_name_pods(agent):
    assert "name pods" in agent.install(state="absent")["msg"] and agent.folder.exists()


@pytest.mark.slow
def test_a_stranger_gets_nothing_after_a_reboot(site, agent):
    replace_mail_by_stranger(site)
    agent.node.exec("sh", "-c", "nft flush ruleset; ip neigh flush proxy")
    agent.ok("restore")
    assert site.holders() == [] and "10.244.1.25" not in agent.node.exec("nft", "list", "ruleset")
    site.start(MAIL, 1, 26)
    site.wait_until_reached(MAIL)


@pytest.mark.slow
def test_a_task_starts_the_service_and_the_last_entry_ends_it(site, tmp_path):
    node = site.nodes[1]

    def play(mappings, *options, **more):
        tasks = [{"metal.nodenet.floating_ip": {"mappings": mappings, **more}}]
        return drive_plays(tmp_path, [{"hosts": "nodes", "tasks": tasks}], {"node1": node}, *options).ok()

    assert play([MAPPING], "--check").changed() and node.pod_followers() == []
    play([MAPPING], exclusive=False)
    replace_mail_by_stranger(site)
    site.start(MAIL, 1, 26)
    site.wait_until_reached(MAIL)
    os.kill(*node.pod_followers(), signal.SIGKILL)
    wait_until(lambda: not node.pod_followers(), "the service is gone", 30)
    assert play([MAPPING], exclusive=False).changed() and len(node.pod_followers()) == 1
    play([MAPPING], exclusive=False, state="absent")
    wait_until(lambda: not node.pod_followers(), "the service has ended", 30)


@pytest.mark.slow
def test_a_floating_ip_names_one_pod(site):
    result = site.nodes[1].module(module=floating_ip, mappings=[{**MAPPING, "endpoint": "mail/smtp-*"}])
    assert "mail/smtp-*" in result["msg"] and site.holders() == []


_READER = """
import os, sys
from ansible_collections.metal.nodenet.plugins.module_utils.pods import local
os.makedirs("/var/log/pods/mail_smtp-0_" + sys.argv[1].replace("_", "-"))
os.makedirs("/var/log/pods/mail_ended_11111111-2222-3333-4444-555555555555")
print([(pod.name, *pod.addresses) for pod in local.PodReader().read() if pod.name.startswith("mail/")])
"""


@pytest.mark.slow
@pytest.mark.parametrize(("uid", "cgroup"), [
    ("0f3c7a52_9d1e_4b6a_8c21_5e7d9a3b1c40", "0::/kubepods.slice/kubepods-pod{}.slice/a"),
    ("5d41402abc4b2a76b9719d911017c592", "4:memory:/kubepods/besteffort/pod{}/a")], ids=["cgroup v2", "static pod"])
def test_the_folder_of_the_logs_names_a_pod_without_the_cache(site, tmp_path, uid, cgroup):
    site.end(MAIL)
    pod = site.start(MAIL, 1, 25, shown=False)
    (tmp_path / "cgroup").write_text(cgroup.format(uid) + "\n")
    with subprocess.Popen(["ip", "netns", "exec", pod.name, "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as pause:
        pause.stdout.readline()
        # ip gives the command its own mounts.
        script = f'mount -t tmpfs none /var/log && mount --bind {tmp_path}/cgroup /proc/$0/cgroup && exec "$@"'
        pods = site.nodes[1].exec("sh", "-c", script, str(pause.pid), sys.executable, "-c",
                                  f"import sys; sys.path = {sys.path!r}{_READER}", uid)
    assert pods.strip() == str([(MAIL, "10.244.1.25")])


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{}, {"ports": [25]}], ids=["all ports", "one port"])
def test_the_rule_that_the_cni_appends_for_a_new_pod_is_no_change(site, keys):
    node, options = site.nodes[1], {"module": floating_ip, "mappings": [{**MAPPING, **keys}]}
    assert node.module(**options)["changed"]
    site.start("hr/payroll", 1, 30)
    node.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.244.1.30", "-j", "MASQUERADE")
    result = node.module(**options)
    assert not result.get("failed") and not result["changed"], result
