# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a user's scenario. They run the playbooks and scripts in ``playbooks/molecule/containers``."""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.messages import first_names
from ..common.cluster.sources import load_cluster
from ..common.report.junit import FAILURE, Case
from ..common.variables.entry_lists import EXPECT, parts_of
from .checks import Check
from .isolation import (
    CONTAINER_FILES,
    converge_command,
    environment,
    isolated_playbook,
    repository_environment,
    write_json,
)
from .junit import variable_cases, verify_cases, write_cases, write_error
from .network import CLIENT_MARK, GATEWAY, GATEWAY_END, NODE_END, gateway_rules, port_of
from .plan import Plan, failures, make_plan, summary
from .settings import ScenarioError, Settings, read_settings
from .variables import TRAITS, InventoryHost, variable_problems

#: Checks that a container runs at the same time, each in a thread.
_BATCH = 100
#: The gateway's routing table for packets of its client.
_TABLE = 100
#: Lines of a failed playbook that the JUnit file repeats.
_LAST_LINES = 60
#: Without sources, apt updates its cache without a network. With the stamp, Ansible reports no change for that.
_OFFLINE_APT = ("rm -f /etc/apt/sources.list.d/*; : >/etc/apt/sources.list; mkdir -p /var/lib/apt/periodic; "
                "touch /var/lib/apt/periodic/update-success-stamp")
_HOW_TO_SKIP = (". If a task cannot work in a container, give it the tag molecule-notest, or add one of its tags to "
                "skip_tags in settings.yml. If a package is missing, add it to the file packages beside settings.yml")


class Scenario:
    """One scenario of a project. ``molecule`` is the environment that Molecule sets, and ``show`` prints a line.

    ``skip_tags``: the tags that Molecule skips in this step.
    """

    def __init__(self, molecule: Mapping[str, str], show: Callable[[str], None], skip_tags: Sequence[str] = ()) -> None:
        if "MOLECULE_SCENARIO_DIRECTORY" not in molecule:
            raise ScenarioError("this playbook is a step of a Molecule scenario. Run: molecule test -s nodenet")
        self._directory, self._project, self._work = (
            Path(molecule[f"MOLECULE_{name}_DIRECTORY"]) for name in ("SCENARIO", "PROJECT", "EPHEMERAL"))
        self._release = molecule.get("NODENET_DEBIAN_RELEASE", "bookworm")
        self._id = hashlib.sha256(bytes(self._directory)).hexdigest()[:8]
        self._show, self._skip_tags = show, skip_tags
        self._cases: list[Case] = []
        self._playbook_output: deque[str] = deque(maxlen=_LAST_LINES)

    def run(self, step: str, check_mode: bool = False) -> bool:
        """Run a step, and return whether it has changed something. The JUnit file passes only after a good verify."""
        # Molecule runs destroy after each result, which must stay.
        if step != "destroy":
            write_error(self._directory, step, "it was interrupted")
        try:
            if check_mode:
                raise ScenarioError("the scenario has no check mode. Use molecule test")
            if os.geteuid() != 0:
                raise ScenarioError("the scenario connects the networks of containers, which requires root")
            changed: bool = getattr(self, step)()
        except Exception as error:
            if any(case.outcome == FAILURE for case in self._cases):
                write_cases(self._directory, self._cases)
            else:
                write_error(self._directory, step, *str(error).splitlines(), *self._playbook_output)
            raise
        if step == "verify":
            write_cases(self._directory, self._cases)
        elif step != "destroy":
            write_error(self._directory, "verify", f"it has not run. The last step was {step}",
                        "Molecule also stops there if the step idempotence finds a change")
        return changed

    def create(self) -> bool:
        """Start and connect the containers."""
        plan = self._plan
        self.destroy()
        names = {GATEWAY: "gateway", **{node.name: port_of(position) for position, node in enumerate(plan.nodes)}}
        containers = {name: f"nodenet-{self._id}-{suffix}" for name, suffix in names.items()}
        # Linux limits a host name to 64 characters.
        hosts = {name[:64]: {"container": container, "container_init": name != GATEWAY}
                 for name, container in containers.items()}
        inventory = write_json(self._work / "containers.json", {"containers": {"hosts": hosts}})
        variables = write_json(self._work / "create.json", {
            "scenario_directory": str(self._directory), "checkout_id": self._id, "debian_release": self._release})
        self._run_playbook(["ansible-playbook", "-i", inventory, "-e", f"@{variables}",
                            str(CONTAINER_FILES / "create.yml")])
        network = [[name, containers[name], description] for name, description in plan.network.items()]
        self._run([sys.executable, str(CONTAINER_FILES / "files/network.py"),
                   write_json(self._work / "network.json", network)])
        self._exec(containers[GATEWAY], "nft", gateway_rules(plan.network[GATEWAY]))
        for version in GATEWAY_END:
            self._exec(containers[GATEWAY], "ip", f"-{version}", "rule", "add", "fwmark", str(CLIENT_MARK),
                       "table", str(_TABLE))
        for node in plan.nodes:
            self._exec(containers[node.name], "timeout", "120", "sh", "-c", f"{_OFFLINE_APT}; "
                       "until systemctl is-system-running | grep -qE 'running|degraded'; do sleep 0.2; done")
        write_json(self._work / "created.json", {"containers": containers, "layout": self._content()})
        return True

    def converge(self) -> bool:
        """Run apply or the user's playbook. It has changed something if it says so, or if the rules then differ."""
        (self._work / "converged.json").unlink(missing_ok=True)
        # Other variables can choose other hosts.
        is_outdated = (self._read("created.json") or {}).get("layout") != self._content()
        if is_outdated:
            self.create()
        containers = self._read("created.json")["containers"]
        hosts = {node.host: containers[node.name] for node in self._plan.nodes}
        before = [self._exec(container, "rules.py", "print") for container in hosts.values()]
        lists = [EXPECT, *(name for node in self._plan.nodes for name in parts_of(EXPECT, node.variables))]
        output = self._run_playbook(converge_command(self._settings, self._work, hosts, lists, self._skip_tags),
                                    self._of_repository, _HOW_TO_SKIP if self._settings.playbook else "")
        after = [self._exec(container, "rules.py", "print") for container in hosts.values()]
        write_json(self._work / "converged.json", _digest(self._plan))
        # Molecule reads the recap in the same way.
        return is_outdated or before != after or re.search("changed=[1-9]", output) is not None

    def verify(self) -> bool:
        """Send the packets of all checks, one node after the other, and print the summary."""
        plan = self._plan
        if self._read("converged.json") != _digest(plan):
            raise ScenarioError("the containers do not exist, or do not have the present hosts, addresses and "
                                "variables. Run molecule converge first")
        containers = self._read("created.json")["containers"]
        failed = list(plan.checks.failed)
        for position, node in enumerate(plan.nodes):
            # An earlier run must not decide where a packet goes.
            for name in (node.name, GATEWAY):
                self._exec(containers[name], "conntrack", "--flush")
            # The client outside sends everything to this node, and packets that the node returns go back to it.
            self._exec(containers[GATEWAY], "ip", "-batch", "-", stdin="".join(
                f"route replace default via {address} dev {port_of(position)} table {table}\n"
                for address in NODE_END.values() for table in (_TABLE, "main")))
            for sender in (node.name, GATEWAY):
                failed += self._send(containers[sender], [check for check in plan.checks.all
                                                          if (check.host, check.sender) == (node.host, sender)])
        self._cases += verify_cases(plan, failed)
        for line in summary(plan):
            self._show(line)
        if failed:
            headline, *details = failures(failed)
            for line in details:
                self._show(line)
            raise ScenarioError(headline)
        return False

    def destroy(self) -> bool:
        """Remove the containers, also those of earlier settings."""
        for name in ("created.json", "converged.json"):
            (self._work / name).unlink(missing_ok=True)
        containers = self._run(["podman", "ps", "--all", "--quiet", f"--filter=label=metal.nodenet={self._id}"]).split()
        if containers:
            self._run(["podman", "rm", "--force", "--time=0", *containers])
        return bool(containers)

    @cached_property
    def _settings(self) -> Settings:
        return read_settings(self._directory / "settings.yml", self._project)

    @cached_property
    def _of_repository(self) -> dict[str, str]:
        try:
            return repository_environment(self._project, self._settings)
        except ValueError as error:
            raise ScenarioError(str(error)) from None

    def _content(self) -> list[Any]:
        """Return what needs new containers if it changes."""
        packages = self._directory / "packages"
        return [*_layout(self._plan), packages.read_text(encoding="utf-8") if packages.is_file() else ""]

    def _read(self, name: str) -> Any:
        """Return what an earlier step has written, or None."""
        path = self._work / name
        return json.loads(path.read_text(encoding="utf-8")) if path.exists() else None

    def host_variables(self) -> dict[str, dict[str, Any]]:
        """Return the variables of each host, as Ansible evaluates them. Raises ``ScenarioError`` for wrong ones."""
        path = self._work / "host_variables.json"
        self._run(isolated_playbook(str(CONTAINER_FILES / "read_variables.yml"), self._settings, self._work, {},
                                    {"variables_file": str(path), "molecule_playbook": self._settings.playbook}),
                  "cannot read the inventory or the playbook. They are read without network access",
                  variables=self._of_repository)
        hosts: dict[str, InventoryHost] = self._read(path.name)
        path.unlink()
        by_host, by_problem = defaultdict(list), defaultdict(list)
        for name, host in hosts.items():
            for problem in variable_problems(host, self._settings):
                by_host[name].append(problem)
                by_problem[problem].append(name)
        if by_problem:
            self._cases += variable_cases(by_host)
            raise ScenarioError("\n".join(["the inventory has wrong variables:", *(
                f"{first_names(names)}: {problem}" for problem, names in by_problem.items())]))
        return {name: host["variables"] for name, host in hosts.items()}

    @cached_property
    def _plan(self) -> Plan:
        try:
            return make_plan(load_cluster(self._settings.cluster), self.host_variables(), self._settings)
        except ClusterFileError as error:
            raise ScenarioError(str(error)) from None
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ScenarioError(f"the export or a variable has an invalid or missing value: {error!r}. The playbook "
                                "metal.nodenet.plan names its object and field") from None

    def _send(self, container: str, checks: Sequence[Check]) -> Iterator[tuple[Check, str]]:
        """Yield the checks that fail, each with what has happened."""
        for start in range(0, len(checks), _BATCH):
            batch = checks[start:start + _BATCH]
            requests = json.dumps([check.request for check in batch])
            results = json.loads(self._exec(container, "packets.py", "results", stdin=requests))
            yield from ((check, result) for check, (ok, result) in zip(batch, results, strict=True) if not ok)

    def _exec(self, container: str, *argv: str, stdin: str = "") -> str:
        return self._run(["podman", "exec", *(["--interactive"] if stdin else []), container, *argv], stdin=stdin)

    def _run(self, argv: Sequence[str], problem: str = "", stdin: str = "",
             variables: Mapping[str, str] | None = None) -> str:
        try:
            done = subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False, cwd=self._project,
                                  env={**environment(self._project), **(variables or {})})
        except FileNotFoundError:
            raise ScenarioError(f"the scenario needs the command {argv[0]}. Install it") from None
        if done.returncode != 0:
            raise ScenarioError(f"{problem or ' '.join(argv) + ' failed'}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def _run_playbook(self, argv: Sequence[str], variables: Mapping[str, str] | None = None, advice: str = "") -> str:
        """Run a playbook, print its output as it comes, and return that. ``advice`` ends the message of a failure."""
        lines = []
        with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, cwd=self._project,
                              env={**environment(self._project), **(variables or {})}) as process:
            for line in process.stdout or ():
                lines.append(line)
                self._show(f"  | {line.rstrip()}")
        if process.returncode != 0:
            self._playbook_output += (re.sub("\x1b\\[[0-9;]*m", "", line.rstrip()) for line in lines)
            raise ScenarioError(f"the playbook {argv[-1]} has failed. Its output is above{advice}")
        return "".join(lines)


def _layout(plan: Plan) -> list[Any]:
    """Return what the containers are created from."""
    return [[node.name for node in plan.nodes], plan.network]


def _digest(plan: Plan) -> str:
    """Return a text that changes with the containers, and with the variables that converge applies to them."""
    # The traits have parts of files, which the playbook itself can write.
    content = [_layout(plan), {node.host: {**node.variables, TRAITS: None} for node in plan.nodes}]
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()
