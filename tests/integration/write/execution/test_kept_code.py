# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The archive of the code reaches a node once, and no fault of the kept copy changes a result."""

from __future__ import annotations

import json
import marshal
import os
import shutil
import subprocess
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils import kept_code
from ansible_collections.metal.nodenet.plugins.module_utils.code_archive import NEEDS_ARCHIVE, REQUEST, CodeArchive
from ansible_collections.metal.nodenet.plugins.modules import _run_code
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import (
    agent_archive,
    archive_as_text,
    archive_sha256,
)
from live.binaries import binary
from support.drivers.role import DrivenFleet
from support.harness.agent import read_only
from support.harness.fleet import TOP, cluster
from support.harness.node import node


@pytest.fixture
def host():
    with node() as created:
        yield created


@pytest.fixture
def folder(tmp_path, monkeypatch):
    (tmp_path / "run").mkdir()
    monkeypatch.setattr(kept_code, "FOLDER", str(tmp_path / "run/nodenet-code"))
    return tmp_path / "run/nodenet-code"


def run(host, sends=False):
    """Return whether a module has run. It is small, and its result shows that it has got its arguments."""
    request = {"name": "metal.nodenet.node_agent", "entry": "modules.node_agent", "sha256": archive_sha256(),
               "kept": kept_code.KEEP, **({"archive": archive_as_text()} if sends else {})}
    result = host.run_module(_run_code, {REQUEST: request, "state_dir": "/nonexistent/kept",
                                        "agent_sha256": archive_sha256()}, check=True)
    assert result.get(NEEDS_ARCHIVE) or result["path"] == "/nonexistent/kept/agent/nodenet.pyz", result
    return NEEDS_ARCHIVE not in result


def test_the_archive_is_sent_once_and_only_its_owner_can_write_it(host, folder):
    assert not run(host)
    assert run(host, sends=True)
    written = {path.name: path.stat().st_mtime_ns for path in folder.iterdir()}
    assert run(host)
    assert {path.name: path.stat().st_mtime_ns for path in folder.iterdir()} == written
    assert sorted(name.partition(".")[0] for name in written) == [archive_sha256()] * 2
    assert [path.stat().st_mode & 0o777 for path in (folder, *folder.iterdir())] == [0o700, 0o600, 0o600]


def flip_a_byte(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


FAULTS = {"one bit": flip_a_byte, "empty": lambda path: path.write_bytes(b""),
          "writable": lambda path: path.chmod(0o666), "other owner": lambda path: os.chown(path, 65534, 65534)}


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_a_file_that_cannot_be_trusted_is_replaced(host, folder, fault):
    run(host, sends=True)
    FAULTS[fault](next(folder.glob("*.bytecode")))
    assert not kept_code.read_bytecode(archive_sha256())
    assert run(host)
    assert kept_code.read_bytecode(archive_sha256())
    FAULTS[fault](next(folder.glob("*.pyz")))
    assert [run(host), run(host, sends=True), run(host)] == [False, True, True]


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["writable", "other owner"])
def test_a_folder_that_others_can_write_is_not_used(host, folder, fault):
    run(host, sends=True)
    FAULTS[fault](folder)
    assert [run(host), run(host, sends=True), run(host)] == [False, True, False]


def test_a_read_only_disk_only_costs_time(host, folder):
    with read_only(folder.parent):
        assert [run(host, sends=True), run(host)] == [True, False]


@pytest.mark.slow
def test_a_full_disk_only_costs_time(host, folder):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64k", "tmpfs", folder.parent], check=True)
    try:
        assert [run(host, sends=True), run(host)] == [True, False]
        assert not list(folder.iterdir())
    finally:
        subprocess.run(["umount", folder.parent], check=True)


def test_old_copies_are_deleted(folder):
    hashes = []
    for version in range(5):
        archive = CodeArchive(b"#%d\n" % version + b"PK\x05\x06" + bytes(18))
        kept_code.keep_archive(archive)
        kept_code.keep_bytecode(archive.sha256, {})
        os.utime(folder / f"{archive.sha256}.pyz", (version, version))
        hashes.append(archive.sha256)
    assert sorted(path.name.partition(".")[0] for path in folder.iterdir()) == sorted(hashes[2:] * 2)


def test_the_agent_uses_kept_bytecode_that_can_be_trusted_and_writes_none(tmp_path, folder):
    def status():
        script = 'mount --bind "$0" /run; exec "$@"'
        return subprocess.run(["unshare", "--mount", "sh", "-ec", script, folder.parent, sys.executable, "-IS", agent,
                               "--state-dir", tmp_path / "state", "status"], capture_output=True, check=True).stdout

    data, sha256 = agent_archive()
    agent = tmp_path / "agent.pyz"
    agent.write_bytes(data)
    from_source = status()
    assert not folder.exists()
    code = compile("def main(): print('kept')", "cli.py", "exec")
    kept_code.keep_bytecode(sha256, {"nodenet/module_utils/commands/cli.py": marshal.dumps(code)})
    assert status() == b"kept\n"
    bytecode = next(folder.iterdir())
    bytecode.chmod(0o666)
    assert status() == from_source
    bytecode.chmod(0o600)
    flip_a_byte(bytecode)
    assert status() == from_source


class Site:
    """One node with a /run of its own, which counts how often Python starts."""

    def __init__(self, folder, host):
        self.folder, self.kept = folder, folder / "run/nodenet-code"
        self.fleet = DrivenFleet(folder, {"node1": host}, node_name="node1", node_cluster=str(folder / "cluster.json"),
                                 ansible_python_interpreter=str(folder / "python"), persistence_units="never")
        self.fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=["node1"]))
        (folder / "run").mkdir()
        self.use(sys.executable)

    def use(self, python):
        (self.folder / "python").write_text(
            f"#!/bin/sh\necho >>{self.folder}/starts\n"
            f"""exec unshare --mount sh -ec 'mount --bind {self.folder}/run /run; exec {python} "$@"' sh "$@"\n""")
        (self.folder / "python").chmod(0o755)

    def play(self, *tasks):
        """Return how often Python has started for these tasks."""
        (self.folder / "starts").write_text("")
        playbook = self.fleet.write("play.yml", [{"hosts": "all", "gather_facts": False, "tasks": tasks}])
        self.fleet.run(str(playbook)).ok()
        return len((self.folder / "starts").read_text())


BLOCK = {"metal.nodenet.service_loop_block": {"cidrs": ["10.96.0.0/12"], "state_dir": "{{ node_state_dir }}"}}


@pytest.mark.slow
def test_an_audit_leaves_no_code_and_a_removal_deletes_it(tmp_path, host):
    site = Site(tmp_path, host)
    site.fleet.playbook("verify", ansible_become=False).failed("Drift on: node1")
    assert not site.kept.exists()
    assert site.play(BLOCK, BLOCK) == 3
    assert site.kept.exists()
    site.play({"metal.nodenet.node_agent": {"state": "absent", "state_dir": "{{ node_state_dir }}"}})
    assert not site.kept.exists()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")
def test_another_python_compiles_the_kept_archive_again(tmp_path, host):
    site = Site(tmp_path, host)
    site.play(BLOCK)
    site.use(binary("python3", "3.13.16"))
    assert site.play(BLOCK) == 1
    assert len(list(site.kept.glob("*.bytecode"))) == 2


@pytest.mark.slow
def test_async_become_delegation_and_no_log_work(tmp_path, host):
    site = Site(tmp_path, host)
    trace = {"metal.nodenet.packet_trace": {"destination": "127.0.0.1", "destination_port": 80}}
    site.play({**trace, "async": 60, "poll": 1, "register": "job", "vars": {"ansible_async_dir": str(tmp_path)}},
              {**BLOCK, "become": True, "become_method": "su", "delegate_to": "node1", "no_log": True,
               "register": "blocked"},
              {"ansible.builtin.assert": {"that": ["job.ends | length > 0", "blocked is changed"]}})
    assert "10.96.0.0/12" in host.save("ipv4")


@pytest.mark.play
def test_an_edited_checkout_never_runs_old_code(tmp_path, host):
    site = Site(tmp_path, host)
    copy = tmp_path / "collections/ansible_collections/metal/nodenet"
    for name in ("plugins", "roles", "meta"):
        shutil.copytree(TOP / name, copy / name, ignore=shutil.ignore_patterns("__pycache__"))

    def result():
        done = subprocess.run(
            ["ansible", "-i", "inventory.yml", "all", "-m", "metal.nodenet.node_agent", "-a",
             "state=forgotten state_dir=/nonexistent/kept"], cwd=tmp_path, check=True, capture_output=True, text=True,
            stdin=subprocess.DEVNULL, env={**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(copy.parents[2])})
        return json.loads(done.stdout.partition("=>")[2])

    assert "kept_because" in result()
    # Python's own cache would not notice an edit that keeps size and time.
    source = copy / "plugins/module_utils/commands/node_agent.py"
    before = source.stat()
    source.write_text(source.read_text().replace("kept_because", "KEPT_BECAUSE"))
    os.utime(source, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert "KEPT_BECAUSE" in result()
    assert len(list(site.kept.glob("*.pyz"))) == 2
