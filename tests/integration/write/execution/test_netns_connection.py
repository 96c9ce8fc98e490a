# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connection plugin ``netns`` with real network namespaces."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from support.harness.playbooks import PlaybookRun, run_playbook

pytestmark = pytest.mark.play

# Unique names, because several test processes can run at the same time.
BLUE, GREEN, LEFT = (f"nodenet-test-{name}-{os.getpid()}" for name in ("blue", "green", "left"))


def run(*argv: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, capture_output=True, text=True, check=True)


@pytest.fixture(scope="module")
def namespaces() -> Iterator[None]:
    """Create two namespaces that are connected by a veth pair."""
    remove()
    try:
        for name in (BLUE, GREEN):
            run("ip", "netns", "add", name)
        run("ip", "link", "add", "to-green", "netns", BLUE, "type", "veth", "peer", "name", "to-blue", "netns", GREEN)
        yield
    finally:
        remove()


def remove() -> None:
    for name in (BLUE, GREEN):
        if os.path.exists(f"/run/netns/{name}"):
            run("ip", "netns", "del", name)


def run_tasks(folder: pathlib.Path, hosts: dict[str, Any], tasks: list[dict[str, Any]]) -> PlaybookRun:
    connection = {"ansible_connection": "metal.nodenet.netns", "ansible_python_interpreter": sys.executable}
    (folder / "inventory.yml").write_text(json.dumps({"all": {"hosts": hosts, "vars": connection}}))
    (folder / "play.yml").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": tasks}]))
    return run_playbook(folder, "play.yml", environment={"PYTHONUNBUFFERED": "1"})


def check(task: dict[str, Any], *conditions: str) -> dict[str, Any]:
    """Return a task that fails unless its result, ``done``, meets the conditions."""
    return {**task, "register": "done", "failed_when": f"not ({' and '.join(conditions)})"}


@pytest.fixture
def leftover() -> Iterator[str]:
    """A restart of a container can leave an ordinary file in /run/netns."""
    path = pathlib.Path("/run/netns", LEFT)
    path.touch()
    yield LEFT
    path.unlink()


@pytest.mark.usefixtures("namespaces")
def test_tasks_run_in_the_namespace_of_their_host_or_it_is_unreachable(tmp_path: pathlib.Path, leftover: str) -> None:
    hosts = {BLUE: {"link": "to-green"}, GREEN: {"link": "to-blue"},
             "by-name": {"ansible_netns_name": GREEN, "link": "to-blue"},
             "by-host": {"ansible_host": GREEN, "link": "to-blue"},
             "nodenet-test-none": {}, leftover: {}, "invalid": {"ansible_netns_name": "a;id"}}
    # The Python of the tests may be in a folder that the user nobody cannot read.
    as_nobody = {"ansible_become": True, "ansible_become_method": "su", "ansible_become_user": "nobody",
                 "ansible_become_flags": "-s /bin/sh", "ansible_remote_tmp": "/tmp", "ansible_pipelining": True,
                 "ansible_python_interpreter": "/usr/bin/python3"}
    of_blue = [
        *(check({"ping": {}, "vars": {"ansible_pipelining": is_on}}, "done.ping == 'pong'") for is_on in (True, False)),
        check({"raw": "env"}, "'PATH=' in done.stdout", "'PYTHONUNBUFFERED' not in done.stdout"),
        check({"raw": "ip link", "delegate_to": GREEN}, "'to-blue' in done.stdout"),
        check({"command": "sh -c 'id -un; ip -o link'", "vars": as_nobody}, "'nobody' in done.stdout",
              "'to-green' in done.stdout"),
        check({"raw": "sh -c 'exit 255'"}, "done.rc == 255"),
        {"copy": {"content": "hello", "dest": str(tmp_path / "copied"), "mode": "0600"}}]
    done = run_tasks(tmp_path, hosts, [
        check({"raw": "ip -json link"}, "done.stdout | from_json | map(attribute='ifname') | sort == ['lo', link]"),
        {"block": of_blue, "when": f"inventory_hostname == '{BLUE}'"}])
    done.failed("There is no network namespace 'nodenet-test-none'", f"Cannot enter the network namespace '{LEFT}'",
                "is not a valid name of a network namespace")
    assert not any(done.count("failed").values()), done.text
    assert done.count("unreachable") == {host: int("link" not in variables) for host, variables in hosts.items()}
    assert (tmp_path / "copied").read_text() == "hello"
