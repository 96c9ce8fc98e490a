# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs commands and playbooks for one state of the user's repository: the working tree, or a copy of the base."""

from __future__ import annotations

import json
import os
import re
import subprocess
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils.messages import first_names
from ..change.report.containers import VARIABLE, ContainerReview
from ..change.role.scenario_tasks import TASKS_FILE
from ..common.cluster.sources import load_cluster
from ..common.scenario_log import LOG_DESCRIPTOR
from ..common.variables.entry_lists import EXPECT
from .ansible_cfg import vault_variables
from .failure import FAILURE_FILE, FULL_OUTPUT, FailedTask, PlaybookOutput, StepFailed, playbook_failure
from .isolation import CONTAINER_FILES, converge_command, environment, isolated_playbook, repository_environment
from .made_up import PodPlaces, made_up_cluster
from .playbook.play_record import FILES_FILE, PlayRecord
from .playbook.shown_tasks import can_decrypt
from .settings import ScenarioError, Settings, find_settings, read_settings
from .variables import InventoryHost

#: Seconds for a command that is no playbook of the user.
TIME_LIMIT = 1200
_COLOURS = re.compile("\x1b\\[[0-9;]*m")


class Checkout:
    """A directory with inventory, export and playbook. Methods raise ``ScenarioError``."""

    def __init__(self, project: Path, scenario: Path, work: Path, show: Callable[[str], None]) -> None:
        """``scenario``: the directory of molecule.yml. ``work``: one for temporary files. ``show`` prints a line."""
        self.project, self.scenario, self.work, self.show = project, scenario, work, show
        #: That of the last playbook, also if it has failed.
        self.record = PlayRecord()

    @cached_property
    def settings(self) -> Settings:
        """The settings, with paths in this directory."""
        return read_settings(find_settings(self.scenario), self.project)

    @cached_property
    def search_paths(self) -> dict[str, str]:
        """The variables of the environment with which Ansible finds its roles, plugins and vault passwords."""
        try:
            return {**repository_environment(self.project, self.settings),
                    **vault_variables(self.project / "ansible.cfg")}
        except ValueError as error:
            raise ScenarioError(str(error)) from None

    def read_hosts(self) -> dict[str, InventoryHost]:
        """Return the variables of each host, as Ansible evaluates them."""
        path = self.work / "host_variables.json"
        command = isolated_playbook(str(CONTAINER_FILES / "read_variables.yml"), self.settings, self.work, {},
                                    {"variables_file": str(path), "molecule_playbook": self.settings.playbook})
        output: list[str] = []
        try:
            self.run_playbook(["timeout", "--verbose", str(TIME_LIMIT), *command], self.search_paths,
                              "the inventory or the playbook cannot be read without network access", output.append)
        except StepFailed:
            self.show("\n".join(output))
            raise
        hosts: dict[str, InventoryHost] = read_json(path)
        path.unlink()
        if problem := next((host["problem"] for host in hosts.values() if "problem" in host), ""):
            names = [name for name, host in hosts.items() if host.get("problem") == problem]
            raise ScenarioError(f"{first_names(names)}: {problem}")
        return hosts

    def read_cluster(self, hosts: Mapping[str, InventoryHost], earlier: PodPlaces | None = None,
                     earlier_hosts: Collection[str] = ()) -> list[Any]:
        """Return the objects of the export. Without one, return those of ``made_up_cluster``."""
        if self.settings.is_made_up:
            return made_up_cluster(hosts, earlier, earlier_hosts)
        return load_cluster(self.settings.cluster)

    def converge(self, servers: Mapping[str, str], lists: Sequence[str], skip_tags: Sequence[str],
                 variables: Mapping[str, str] | None = None, show: Callable[[str], None] | None = None) -> str:
        """Run its playbook on the containers of some hosts, and return the output. See ``converge_command``."""
        command = converge_command(self.settings, self.work, servers, [EXPECT, *lists], skip_tags)
        # A review within the playbook must offer no pin.
        about = json.dumps(ContainerReview([], True, []))
        return self.run_playbook(command, {**self.search_paths, VARIABLE: about, **(variables or {})}, show=show)

    def run(self, argv: Sequence[str], problem: str = "", stdin: str = "",
            variables: Mapping[str, str] | None = None) -> str:
        """Run a command, and return its output. ``problem`` begins the message of a failure."""
        try:
            done = subprocess.run(argv, input=stdin, capture_output=True, text=True, errors="surrogateescape",
                                  check=False, cwd=self.project, timeout=TIME_LIMIT,
                                  env={**environment(self.project), **(variables or {})})
        except FileNotFoundError:
            raise ScenarioError(f"the scenario needs the command {argv[0]}. Install it") from None
        except subprocess.TimeoutExpired:
            raise ScenarioError(f"{' '.join(argv)} has not ended within {TIME_LIMIT} seconds") from None
        if done.returncode != 0:
            raise ScenarioError(f"{problem or ' '.join(argv) + ' failed'}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def run_shown(self, argv: Sequence[str], variables: Mapping[str, str], problem: str) -> None:
        """Run a command that gets no variables of the user, and print its output. Raises ``StepFailed``."""
        with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, cwd=self.project, env={**environment(self.project), **variables}) as process:
            lines = _shown_lines(process.stdout or (), self.show)
        if process.returncode != 0:
            raise StepFailed(playbook_failure(problem, None, PlaybookOutput((), lines, can_decrypt=False)), lines)

    def run_playbook(self, argv: Sequence[str], variables: Mapping[str, str] | None = None, problem: str = "",
                     show: Callable[[str], None] | None = None) -> str:
        """Run a playbook, print its log as it comes, and return that. Raises ``StepFailed``.

        ``problem`` begins the message of a failure. ``show`` gets the lines instead of the terminal.
        """
        self.work.mkdir(parents=True, exist_ok=True)
        files = {FILES_FILE: self.work / "files.json", TASKS_FILE: self.work / "tasks.jsonl",
                 FAILURE_FILE: self.work / "failed_task.json"}
        for path in files.values():
            path.unlink(missing_ok=True)
            path.touch(mode=0o600)
        variables = {**environment(self.project), **(variables or {}),
                     **{name: str(path) for name, path in files.items()},
                     "ANSIBLE_CALLBACK_PLUGINS": str(CONTAINER_FILES / "callbacks")}
        status, output = self._run_ansible(argv, variables, show or self.show)
        self.record = PlayRecord.take(files[FILES_FILE], files[TASKS_FILE])
        task = json.loads(files[FAILURE_FILE].read_bytes() or "null")
        files[FAILURE_FILE].unlink()
        if boolean(os.environ.get(FULL_OUTPUT, ""), strict=False):
            self.show("\n".join(["Ansible's own output:", *(f"  > {line}" for line in output.full)]))
        if status != 0:
            failure = playbook_failure(problem or f"the playbook {Path(argv[-1]).name} has failed",
                                       task and FailedTask(*task), output)
            raise StepFailed(failure, [*output.log, *_shown_lines(failure.details, show or self.show)])
        return "\n".join(output.log)

    def _run_ansible(self, argv: Sequence[str], variables: Mapping[str, str],
                     show: Callable[[str], None]) -> tuple[int, PlaybookOutput]:
        """Return the exit code and the output. Ansible's own goes to a file without a name."""
        reading, writing = os.pipe()
        with TemporaryFile("w+", errors="replace") as full, open(reading, encoding="utf-8", errors="replace") as log:
            try:
                process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=full, stderr=full, cwd=self.project,
                                           env={**variables, LOG_DESCRIPTOR: str(writing)}, pass_fds=[writing])
            finally:
                os.close(writing)
            with process:
                lines = _shown_lines(log, show)
            full.seek(0)
            return process.returncode, PlaybookOutput(lines, _COLOURS.sub("", full.read()).splitlines(),
                                                      can_decrypt(variables))


def _shown_lines(stream: Iterable[str], show: Callable[[str], None]) -> list[str]:
    """Print lines as they come, and each warning only once. Return them without colours."""
    lines: list[str] = []
    for line in map(str.rstrip, stream):
        if not (line.startswith("[WARNING]") and line in lines):
            lines.append(_COLOURS.sub("", line))
            show(f"  | {line}")
    return lines


def read_json(path: Path) -> Any:
    """Return what an earlier step has written, or None."""
    return json.loads(path.read_text(encoding="utf-8")) if path.exists() else None
