# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""node2 hangs, or its SSH session freezes. The playbooks end, and report node1."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
import yaml
from fuzz.budget import sample
from support.drivers.role import drive
from support.harness.fleet import cluster
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.small_fleet import SmallFleet
from support.samples.reports import junit_outcomes

#: Each healthy step must end within this limit on a busy machine.
LIMIT = 10
MESSAGE = (f"no answer within {LIMIT} seconds: a program or the connection hangs. If the host is only slow, raise "
           "nodenet_node_timeout")


@pytest.fixture
def fleet(tmp_path):
    with node() as healthy, node() as stuck:
        created = SmallFleet(tmp_path, {"node1": healthy, "node2": stuck}, nodenet_cluster_file="cluster.json",
                             node_name="{{ inventory_hostname }}", node_prerequisites=False, persistence_units="never",
                             node_families=["ipv4"])
        created.write("cluster.json", cluster(["10.244.1.5"]))
        yield created
        for pid in hung(created):
            if is_running(pid):
                os.kill(pid, signal.SIGKILL)


def set_stuck_variables(fleet, **variables):
    inventory = yaml.safe_load((fleet.folder / "inventory.yml").read_text())
    inventory["all"]["children"]["nodes"]["hosts"]["node2"].update(variables)
    fleet.write("inventory.yml", inventory)


def hang(fleet, condition="true", command="echo $$ >>$HUNG; exec sleep 900"):
    """Give node2 a Python that runs ``command`` whenever the shell's ``condition`` is true."""
    python = fleet.folder / "python"
    python.write_text(f'#!/bin/sh\nHUNG={fleet.folder}/hung\nif {condition}; then {command}; fi\n'
                      f'exec {sys.executable} "$@"\n')
    python.chmod(0o755)
    set_stuck_variables(fleet, ansible_python_interpreter=str(python))


def hang_in_write(fleet):
    """Let the execution that arms the guard of node2 never end."""
    hang(fleet, command=f'{sys.executable} "$@"; test -d {fleet.state_dir("node2")}/guard || exit 0; '
                        "echo $$ >>$HUNG; exec sleep 900")


def freeze_ssh(fleet):
    """Connect to node2 with SSH, and stop its sshd when a module starts. Return a function that lists our ssh."""
    folder = fleet.folder
    for name in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name], check=True)
    (folder / "sshd_config").write_text(f"HostKey {folder}/host\nAuthorizedKeysFile {folder}/user.pub\nStrictModes no\n"
                                        "PasswordAuthentication no\nSubsystem sftp internal-sftp\n")
    sshd = shutil.which("sshd", path=f"{os.environ['PATH']}:/usr/sbin")
    (folder / "known_hosts").write_text(f"node2 {(folder / 'host.pub').read_text()}")
    # sshd talks over pipes. ip gives it a mount namespace of its own.
    (folder / "ssh_config").write_text(
        f"ProxyCommand ip netns exec {fleet.nodes['node2'].name} sh -c 'mount -t tmpfs none /run && mkdir /run/sshd && "
        f"exec {sshd} -i -f {folder}/sshd_config'\nIdentityFile {folder}/user\n"
        f"UserKnownHostsFile {folder}/known_hosts\n")
    hang(fleet, command="p=$$; until grep -q ^sshd /proc/$p/comm; do p=$(cut -d' ' -f4 /proc/$p/stat); done; "
                        "kill -STOP $p; echo $p >>$HUNG; exit")
    # The path of a socket must be short.
    socket = f"/tmp/nodenet-ssh-{fleet.nodes['node2'].name}"
    # Without pipelining, Ansible has a temporary directory to remove over the frozen connection.
    set_stuck_variables(fleet, ansible_connection="ssh", ansible_pipelining=False, ansible_become=False,
                        ansible_ssh_retries=2, ansible_remote_tmp=str(folder / "remote"),
                        ansible_ssh_args=f"-F {folder}/ssh_config -o ControlMaster=auto -o ControlPersist=900 "
                                         f"-o ControlPath={socket}")
    return lambda: [pid for pid in filter(str.isdecimal, os.listdir("/proc")) if socket.encode() in command_line(pid)]


def command_line(pid):
    with suppress(OSError):
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    return b""


def is_running(pid):
    return bool(command_line(pid))


def hung(fleet):
    path = fleet.folder / "hung"
    return list(map(int, path.read_text().split())) if path.exists() else []


def junit(fleet, name):
    return (fleet.folder / ".nodenet" / f"{name}.xml").read_bytes()


def has_services(fleet, host):
    return "KUBE-SVC-" in fleet.nodes[host].save("ipv4")


@pytest.mark.slow
def test_verify_reports_a_frozen_ssh_session_and_leaves_no_ssh(fleet):
    clients = freeze_ssh(fleet)
    fleet.playbook("verify", nodenet_node_timeout=LIMIT).failed(MESSAGE, "Drift on: node1")
    assert junit_outcomes(junit(fleet, "verify")) == {"node1": "failure", "node2": "error"}
    assert MESSAGE.encode() in junit(fleet, "verify")
    assert len(hung(fleet)) == 1
    wait_until(lambda: not clients(), "ssh has ended", 30)


@pytest.mark.slow
def test_plan_waits_only_for_the_first_module_and_kills_it(fleet):
    hang(fleet)
    fleet.playbook("plan", nodenet_node_timeout=LIMIT, node_calico_nat=True,
                   calico_nat_floating_ip_mappings=[]).failed(MESSAGE, "node2: no plan")
    assert junit_outcomes(junit(fleet, "plan")) == {"node1": "passed", "node2": "error"}
    [module] = hung(fleet)
    assert not is_running(module)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("playbook", "variables"), [
    ("collect", {}), ("nftables_readiness", {}), ("rollback", {}), ("remove", {}), ("ipvs_cleanup", {}),
    ("follow", {"follow_state": "absent"}), ("explain", {"source": "node2", "destination": "default/web0"})])
def test_each_playbook_has_the_limit(fleet, playbook, variables):
    hang(fleet)
    fleet.playbook(playbook, "--limit=node2", "--check", nodenet_node_timeout=2, **variables).failed(
        "no answer within 2 seconds", "raise nodenet_node_timeout")
    assert len(hung(fleet)) <= 1


@pytest.mark.slow
def test_the_limit_covers_the_discovery_of_the_interpreter_and_prepare(fleet):
    hang(fleet)
    set_stuck_variables(fleet, ansible_python_interpreter="auto", ansible_netns_ip_executable=f"{fleet.folder}/python")
    for playbook in ("verify", "prepare"):
        fleet.playbook(playbook, "--limit=node2", "--check", nodenet_node_timeout=2, node_prerequisites=True).failed(
            "no answer within 2 seconds")
    assert len(hung(fleet)) <= 2


@pytest.mark.slow
def test_the_plays_of_the_user_have_no_limit(fleet):
    plays = [{"ansible.builtin.import_playbook": "metal.nodenet.verify"},
             {"hosts": "all", "gather_facts": False, "tasks": [{"ansible.builtin.command": "sleep 2"}]}]
    fleet.run(str(fleet.write("own.yml", plays)), "--limit=node1", nodenet_node_timeout=1,
              nodenet_fail_on=["broken"]).ok()


@pytest.mark.slow
def test_an_invalid_limit_stops_apply_before_it_writes(fleet):
    fleet.playbook("apply", nodenet_node_timeout="5m").failed("nodenet_node_timeout: '5m' is not a whole number")
    assert not has_services(fleet, "node1")


@pytest.mark.slow
def test_apply_fails_a_node_that_hangs_after_its_write_and_confirms_the_other(fleet):
    hang(fleet, "iptables-save | grep -q KUBE-SVC-")
    run = fleet.playbook("apply", nodenet_serial=2, nodenet_node_timeout=LIMIT, nodenet_commit_confirm_timeout=600)
    run.failed(f"{MESSAGE}. Unless the node has got its confirmation",
               "2 nodes: 1 changed, 1 failed", "node2: the guard of run")
    assert len(hung(fleet)) == 1
    assert has_services(fleet, "node1") and has_services(fleet, "node2")
    hang(fleet, "false")
    fleet.playbook("rollback").ok()


@pytest.mark.play
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("place", ["probe task", *sample(["write", "probe"], 1)])
def test_with_the_default_limit_a_node_that_hangs_fails_before_the_guards_of_its_batch_expire(fleet, place):
    hangs_on_node2 = ["sh", "-c", "{{ 'sleep 900' if inventory_hostname == 'node2' else 'true' }}"]
    variables = {"nodenet_probes": [{"name": "slow", "command": hangs_on_node2}]} if place == "probe" else {}
    if place == "write":
        hang_in_write(fleet)
    if place == "probe task":
        tasks = fleet.write("probes.yml", [{"ansible.builtin.command": {"argv": hangs_on_node2}}])
        variables = {"nodenet_probe_tasks": str(tasks)}
    run = fleet.play("metal.nodenet.apply", nodenet_serial=2, nodenet_commit_confirm_timeout=60, **variables)
    run.failed("while the guard of node1 was running", "node2 has failed in the same batch", "1 rolled back, 1 failed")
    assert not has_services(fleet, "node1")
    assert not (fleet.state_dir("node1") / "guard/armed.json").exists()
    wait_until(lambda: not (fleet.state_dir("node2") / "guard/armed.json").exists(), "the guard has expired", 90)
    wait_until(lambda: not has_services(fleet, "node2"), "node2 has rolled back")


@pytest.mark.slow
def test_another_playbook_on_the_command_line_takes_neither_limit_nor_report_away(fleet):
    first = fleet.write("first.yml", [{"hosts": "all", "gather_facts": False, "tasks": [{"debug": None}]}])
    hang(fleet)
    run = drive(fleet.folder, str(first), "metal.nodenet.apply", nodenet_serial=2, nodenet_node_timeout=20)
    run.failed("no answer within 20 seconds", "waiting for node2")
    assert "2 nodes: 1 refused, 1 failed" in run.stdout.partition("PLAY RECAP")[2].partition("PLAY RECAP")[2]


@pytest.mark.slow
def test_apply_says_why_the_guard_of_a_healthy_node_has_expired(fleet):
    hang_in_write(fleet)
    run = fleet.playbook("apply", nodenet_serial=2, nodenet_node_timeout=LIMIT, nodenet_commit_confirm_timeout=8)
    run.failed("Its guard kept running while the batch waited for node2", "2 nodes: 1 rolled back, 1 failed")
    assert not has_services(fleet, "node1") and not has_services(fleet, "node2")


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize(("name", "stop", "outcome"), [("verify", signal.SIGINT, "failure"),
                                                       ("plan", signal.SIGTERM, "passed")])
def test_an_interrupted_playbook_reports_the_finished_nodes(fleet, name, stop, outcome):
    if name == "plan":
        # A node without rules is not finished before the others have told it their options.
        fleet.playbook("apply", "--limit", "node1").ok()
    clients, output = freeze_ssh(fleet), fleet.folder / "output"
    with output.open("w") as file, subprocess.Popen(
            ["env", "--default-signal=INT", "ansible-playbook", "-i", "inventory.yml", f"metal.nodenet.{name}"],
            cwd=fleet.folder, stdout=file, stdin=subprocess.DEVNULL, stderr=file, start_new_session=True) as playbook:
        try:
            wait_until(lambda: hung(fleet) and "1 of 2 nodes, waiting for node2" in output.read_text(), "node1 is done")
        finally:
            os.killpg(playbook.pid, stop)
    assert playbook.returncode
    assert junit_outcomes(junit(fleet, name)) == {"node1": outcome, "node2": "error"}, output.read_text()
    for report in (output.read_text(), json.dumps(fleet.read(f".nodenet/{name}.json"))):
        assert "before this node was finished" in " ".join(report.split())
    wait_until(lambda: not clients(), "ssh has ended", 30)
