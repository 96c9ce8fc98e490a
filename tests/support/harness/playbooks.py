# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ansible-playbook with network namespaces as hosts."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from support.harness.ansible_cli import run_ansible
from support.harness.node import Node


class PlaybookRun:
    """The result of one run of ansible-playbook."""

    def __init__(self, code: int, stdout: str, stderr: str) -> None:
        self.code = code
        self.stdout = stdout
        self.text = stdout + stderr
        #: The output without line breaks and indentation, to search for sentences.
        self.flat = re.sub(r"\s+", " ", self.text)

    def ok(self) -> PlaybookRun:
        """Fail the test if the run failed."""
        assert self.code == 0, self.text[-6000:]
        return self

    def failed(self, *messages: str) -> PlaybookRun:
        """Fail the test if the run succeeded, ended with a traceback, or did not print these messages."""
        assert self.code != 0, self.text[-6000:]
        assert "Traceback" not in self.text, self.text[-6000:]
        for message in messages:
            # ansible-core 2.18 prints a message only as YAML, which doubles its quotes.
            assert message in self.flat or message in self.flat.replace("''", "'"), (
                f"{message!r} is not in:\n{self.text[-6000:]}")
        return self

    def count(self, result: str) -> dict[str, int]:
        """Return the number of tasks with a result (``changed``, ``failed``, ...) by host, from the recap."""
        recap = self.stdout.rpartition("PLAY RECAP")[2]
        return {found[1]: int(found[2])
                for found in re.finditer(rf"^(\S+)\s+:.*\b{result}=(\d+)", recap, re.MULTILINE)}

    def changed(self, *hosts: str) -> bool:
        """Return whether a task changed something on one of these hosts (default: on any host)."""
        return any(count for host, count in self.count("changed").items() if not hosts or host in hosts)


def state_dir(folder: Path, host: str) -> Path:
    """Return the state directory of a host. Each has its own, because namespaces share the files of the machine."""
    return folder / "state" / host


def write_inventory(folder: Path, nodes: Mapping[str, Node], **variables: Any) -> None:
    """Write ``folder/inventory.yml`` with the group ``nodes`` and these variables."""
    hosts = {name: {"ansible_netns_name": node.name, "node_state_dir": str(state_dir(folder, name))}
             for name, node in nodes.items()}
    connection = {"ansible_connection": "metal.nodenet.netns", "ansible_python_interpreter": sys.executable}
    (folder / "inventory.yml").write_text(yaml.safe_dump(
        {"all": {"children": {"nodes": {"hosts": hosts, "vars": {**connection, **variables}}}}}))


def run_playbook(folder: Path, playbook: str, *options: str, environment: Mapping[str, str] | None = None,
                 namespace: str = "", **variables: Any) -> PlaybookRun:
    """Run a playbook with ``folder/inventory.yml``. ``variables`` become extra variables."""
    if variables:
        options += ("-e", json.dumps(variables))
    done = run_ansible("ansible-playbook", "-i", str(folder / "inventory.yml"), playbook, *options, folder=folder,
                       environment=environment, namespace=namespace)
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def write_plays(folder: Path, plays: Sequence[dict[str, Any]], nodes: Mapping[str, Node]) -> str:
    """Write an inventory with these nodes, and a playbook. Return the path of the playbook."""
    defaults = {"group/metal.nodenet.nodenet": {"state_dir": "{{ node_state_dir }}"}}
    playbook = folder / "playbook.yml"
    playbook.write_text(yaml.safe_dump(
        [{"gather_facts": False, "module_defaults": defaults, **play} for play in plays]))
    write_inventory(folder, nodes)
    return str(playbook)


def run_plays(folder: Path, plays: Sequence[dict[str, Any]], nodes: Mapping[str, Node], *options: str,
              environment: Mapping[str, str] | None = None, **variables: Any) -> PlaybookRun:
    """Run plays on these nodes. ``variables`` become extra variables."""
    return run_playbook(folder, write_plays(folder, plays, nodes), *options, environment=environment, **variables)


def changed(run: PlaybookRun) -> dict[str, int]:
    """Return the number of changed tasks by host. Fails the test if the run failed."""
    return run.ok().count("changed")


def failure(run: PlaybookRun) -> str:
    """Return the output of a failed run without line breaks. Fails the test if the run succeeded."""
    return run.failed().flat
