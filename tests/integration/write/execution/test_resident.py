# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The process that keeps the imported code on a node during a write, and its client."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import zipfile
from pathlib import Path

import ansible
import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.code_archive import MAY_STAY, REQUEST, RESIDENT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive
from support.harness.fleet import TOP, Fleet, cluster
from support.harness.node import node
from support.harness.waiting import wait_until

#: Does what Ansible's wrapper does: it imports Ansible from a zip file, which it deletes at the end.
START = """import os, sys, time
path, speed = sys.argv[1], float(sys.argv[2])
sys.path[:0] = [path, os.environ["ANSIBLE_COLLECTIONS_PATH"].partition(":")[0]]
time.monotonic = lambda now=time.monotonic: now() * speed
from ansible.module_utils import basic
basic._ANSIBLE_ARGS, basic._ANSIBLE_PROFILE = sys.stdin.buffer.read(), "legacy"
from ansible_collections.metal.nodenet.plugins.modules import _run_code
try:
    _run_code.main()
finally:
    os.unlink(path)"""


class Site:
    """A node with a /run of its own. Each command has a new mount namespace."""

    def __init__(self, folder, host):
        self.folder, self.host, self.kept = folder, host, folder / "run/nodenet-code"
        archive, self.sha256 = agent_archive()
        self.kept.mkdir(parents=True, mode=0o700)
        (self.kept / f"{self.sha256}.pyz").write_bytes(archive)
        source = Path(ansible.__path__[0])
        with zipfile.ZipFile(folder / "ansible.zip", "w") as packed:
            packed.writestr("ansible/__init__.py", "")
            for path in (source / "module_utils").rglob("*.py"):
                packed.write(path, path.relative_to(source.parent))

    def arguments(self, port, writes=False, **request):
        options = {"entries": [{"ports": [port], "allow": []}], "state_dir": str(self.folder / "state"), "refuse": []}
        return {"steps": [{"name": "ingress_filter", "module": "ingress_filter", "options": options}], "writes": writes,
                REQUEST: {"name": "metal.nodenet.steps", "entry": "module_utils.commands.steps", "kept": "keep",
                          "sha256": self.sha256, **request}}

    def python(self, words, text, prefix=()):
        process = subprocess.Popen(["ip", "netns", "exec", self.host.name, "sh", "-ec",
                                    'mount --bind "$0" /run; exec "$@"', self.folder / "run", *prefix, sys.executable,
                                    *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        process.stdin.write(text)
        process.stdin.close()
        return process

    def start(self, arguments, speed=1.0, prefix=()):
        """Return the result of an execution that may leave a resident process. ``speed``: that of its clock."""
        shutil.copy(self.folder / "ansible.zip", self.folder / "payload.zip")
        return result_of(self.python(["-c", START, self.folder / "payload.zip", str(speed)],
                                     json.dumps({"ANSIBLE_MODULE_ARGS": {**arguments, MAY_STAY: True}}), prefix))

    def ask(self, arguments, prefix=()):
        source = (TOP / "plugins/modules/_ask_resident.py").read_text()
        return self.python([], source.replace("<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>", json.dumps(arguments)), prefix)

    def closes(self, port):
        return str(port) in self.host.exec("nft", "list", "ruleset")


def result_of(process):
    with process:
        return json.loads(process.stdout.read())


def processes_in(host):
    return set(subprocess.run(["ip", "netns", "pids", host.name], capture_output=True, check=True).stdout.split())


def has_ended(pid):
    return not Path(f"/proc/{pid}/exe").exists()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with node() as host:
        created = Site(tmp_path_factory.mktemp("resident"), host)
        yield created
        shutil.rmtree(created.kept, ignore_errors=True)


@pytest.fixture(scope="module")
def socket(site):
    return site.start(site.arguments(9000), speed=0.1)[RESIDENT]


def test_a_fork_writes_and_the_next_one_sees_the_new_rules(site, socket):
    results = [result_of(site.ask(site.arguments(9001, writes=True, socket=socket))) for _turn in range(2)]
    assert [result["step_results"]["ingress_filter"]["changed"] for result in results] == [True, False]
    assert site.closes(9001)
    assert (site.kept / Path(socket).name).stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(("prefix", "request_"), [
    (["unshare", "--net"], {}), (["nice"], {}), (["prlimit", "--nofile=500"], {}),
    (["setpriv", "--bounding-set=-net_admin"], {}), ([], {"sha256": "0" * 64})],
    ids=["namespace", "priority", "limit", "capability", "code"])
def test_a_client_that_differs_is_refused_before_anything_runs(site, socket, prefix, request_):
    arguments = site.arguments(9002, writes=True, socket=socket, **request_)
    assert result_of(site.ask(arguments, prefix)) == {"nodenet_not_begun": "refused"}
    assert not site.closes(9002)


@pytest.mark.parametrize(("victim", "number"), [("client", signal.SIGKILL), ("client", signal.SIGINT),
                                                ("fork", signal.SIGKILL)])
def test_client_and_fork_end_together_and_the_step_counts_as_begun(site, socket, tmp_path, victim, number):
    """The fork finds this nft only in the environment of its client."""
    started = tmp_path / "started"
    (tmp_path / "nft").write_text(f"#!/bin/sh\necho $PPID >{started}.new; mv {started}.new {started}\n"
                                  "while [ -e /proc/$PPID/exe ]; do sleep 0.05; done\n")
    (tmp_path / "nft").chmod(0o755)
    with site.ask(site.arguments(9003, writes=True, socket=socket),
                  ["env", "--default-signal=INT", f"PATH={tmp_path}:{os.environ['PATH']}"]) as client:
        wait_until(started.exists, "the fork runs nft")
        fork = int(started.read_text())
        assert fork != client.pid
        os.kill(fork if victim == "fork" else client.pid, number)
        assert (client.stdout.read(), client.wait() != 0) == ("", True)
    wait_until(lambda: has_ended(fork), "the fork has ended")
    assert not site.closes(9003)


def test_a_check_and_a_run_without_changes_leave_no_process(site, socket):
    result_of(site.ask(site.arguments(9004, writes=True, socket=socket)))
    sockets = set(site.kept.glob("*.socket"))
    assert RESIDENT not in site.start(site.arguments(9004))
    assert RESIDENT not in site.start({**site.arguments(9005), "_ansible_check_mode": True})
    assert set(site.kept.glob("*.socket")) == sockets


def test_the_memory_of_the_program_that_starts_the_module_does_not_count(site):
    large = [sys.executable, "-c", "import os, sys; kept = b'x' * 250_000_000; os.execv(sys.argv[1], sys.argv[1:])"]
    assert RESIDENT in site.start(site.arguments(9007), speed=10, prefix=large)


@pytest.mark.parametrize("cause", ["idle", "removal"])
def test_the_process_ends_by_itself(site, cause):
    before = processes_in(site.host)
    socket = site.start(site.arguments(9006), speed=10 if cause == "idle" else 1)[RESIDENT]
    if cause == "removal":
        (site.kept / Path(socket).name).unlink()
    wait_until(lambda: processes_in(site.host) <= before, "the process has ended", 20)
    assert not (site.kept / Path(socket).name).exists()
    assert result_of(site.ask(site.arguments(9006, socket=socket))) == {"nodenet_not_begun": "absent"}


@pytest.mark.play
def test_the_role_packs_a_module_only_for_the_look(tmp_path):
    with node() as host:
        fleet = Fleet(tmp_path, {"node1": host}, node_name="node1", node_cluster=str(tmp_path / "cluster.json"),
                      persistence_units="never", ansible_pipelining=False, ansible_become=True,
                      ansible_become_method="su", nodenet_commit_confirm=True)
        fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
        files = re.findall(r"Using module file \S+/(_\w+)\.py", fleet.role("node", "-vvv").ok().stdout)
        assert re.fullmatch(r"(_run_code )+(_ask_resident ){2,}", " ".join([*files, ""])), files
        assert "KUBE-SVC" in host.save("ipv4")
