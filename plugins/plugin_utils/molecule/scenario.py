# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a user's scenario. They run the playbooks and scripts in ``playbooks/molecule/containers``."""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.kube_proxy.objects.cluster import read_cluster
from ...module_utils.kube_proxy.versions import PROXY_VERSIONS
from ...module_utils.messages import first_names
from ..common.report.junit import FAILURE, Case
from .base import BASE, BaseCheckout
from .causes import find_causes
from .checkout import Checkout, read_json
from .containers import Containers, on_each
from .earlier import EarlierNode
from .failed_checks import verify_failure
from .failure import Failure, StepFailed
from .isolation import write_json
from .junit import variable_cases, verify_cases, write_cases, write_error
from .nodes import find_nodes
from .plan import NO_RULES, Plan, make_plan, summary
from .playbook.flushes import add_canaries, missing_canaries, refuse_flushed_proxy, refuse_flushed_rules
from .playbook.own_tasks import export_of
from .playbook.play_record import ModuleTask
from .playbook.playbook_files import not_run
from .playbook.task_listing import TaskListing
from .review import ChangeReview, ReviewRefused, changing_tasks
from .review_files import ReviewFiles, ScenarioResult
from .run_cache import RunCache, clear_caches, command_of_molecule
from .sending import send_checks
from .settings import ScenarioError, Settings
from .variables import TRAITS, InventoryHost, variable_problems

#: Lines of a failed playbook that the JUnit file repeats.
_LAST_LINES = 60
#: Molecule skips this tag in the step idempotence, which runs the playbook of converge.
_OF_IDEMPOTENCE = "molecule-idempotence-notest"
_INVALID = (ValueError, KeyError, TypeError, AttributeError)


class Scenario:
    """One scenario of a project. ``molecule`` is the environment that Molecule sets, and ``show`` prints a line.

    ``skip_tags``: the tags that Molecule skips in this step.
    """

    def __init__(self, molecule: Mapping[str, str], show: Callable[[str], None], skip_tags: Sequence[str] = ()) -> None:
        if "MOLECULE_SCENARIO_DIRECTORY" not in molecule:
            raise ScenarioError("this playbook is a step of a Molecule scenario. Run: molecule test -s nodenet")
        self._directory, project, self._work = (
            Path(molecule[f"MOLECULE_{name}_DIRECTORY"]) for name in ("SCENARIO", "PROJECT", "EPHEMERAL"))
        self._head = Checkout(project, self._directory, self._work, show)
        self._containers = Containers(self._head, molecule.get("NODENET_DEBIAN_RELEASE", "bookworm"))
        self._revision, self._files = molecule.get(BASE, ""), ReviewFiles(self._head)
        self._show, self._skip_tags = show, skip_tags
        self._is_repetition = _OF_IDEMPOTENCE in skip_tags
        self._cases: list[Case] = []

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
                output = error.lines[-_LAST_LINES:] if isinstance(error, StepFailed) else ()
                write_error(self._directory, step, *str(error).splitlines(), *output)
            if self._revision:
                self._files.add_failure("idempotence" if self._is_repetition else step, Failure.of(error))
            raise
        if step == "verify":
            write_cases(self._directory, self._cases)
        elif step != "destroy":
            write_error(self._directory, "verify", f"it has not run. The last step was {step}",
                        "Molecule also stops there if the step idempotence finds a change")
        return changed

    def create(self) -> bool:
        """Start and connect the containers."""
        if self._revision:
            self._files.save(ScenarioResult())
        self._containers.create(self._plan)
        return True

    def converge(self) -> bool:
        """Run apply or the user's playbook. It has changed something if it says so, or if the rules then differ."""
        containers, reviews = self._containers, self._revision and not self._is_repetition
        if reviews:
            self._files.save(ScenarioResult())
        for warning in self._plan.warnings:
            self._show(f"WARNING: {warning}")
        # Other variables can choose other hosts.
        is_outdated = not containers.fit(self._plan)
        if is_outdated:
            containers.create(self._plan)
        if reviews:
            self._review_change()
        hosts = {node.host: node.name for node in self._plan.nodes}
        # Fresh containers change in any case.
        before = self._rules() if containers.content and not reviews else {}
        output = self._write(self._head, hosts, self._plan.expectation_lists)
        self._listing(self._head).check(self._plan)
        if reviews:
            self._note_not_run()
        containers.note(_digest(self._plan))
        # Molecule reads the recap in the same way.
        has_changed = is_outdated or re.search("changed=[1-9]", output) is not None or before != self._rules()
        if has_changed and self._is_repetition and self._revision:
            self._files.add_failure("idempotence", _second_change(output))
        return has_changed

    def _rules(self) -> dict[str, str]:
        return on_each((node.name for node in self._plan.nodes),
                       lambda node: self._containers.run(node, "rules.py", "print"))

    def _listing(self, checkout: Checkout) -> TaskListing:
        return TaskListing(checkout, self._containers, self._skip_tags)

    def _note_not_run(self) -> None:
        """Let the review name the changed files that the last playbook has left out."""
        head = self._head
        ran = {Path(name).resolve() for names in head.record.files.values() for name in names}
        self._files.add_not_run(not_run(self._base.changed_files(), ran, head.settings, head.project))

    def _write(self, checkout: Checkout, hosts: Mapping[str, str], lists: Sequence[str]) -> str:
        """Run the playbook of a checkout on some hosts, each with its Node. Return its output."""
        containers, plan = self._containers, self._plan
        servers = {host: containers.server_of(node) for host, node in hosts.items()}
        containers.note("an unfinished playbook")
        if self._is_repetition:
            return checkout.converge(servers, lists, self._skip_tags)
        stand_ins = plan.stand_ins if checkout is self._head else plan.earlier_stand_ins
        containers.write_proxy_rules(stand_ins)
        add_canaries(containers, plan.canaries)
        output = checkout.converge(servers, lists, self._skip_tags)
        missing = missing_canaries(containers, plan.canaries)
        if checkout is self._head:
            refuse_flushed_proxy({host: missing[node] for host, node in hosts.items() if node in missing}, output,
                                 checkout.settings)
        if checkout.settings.playbook:
            refuse_flushed_rules(containers, hosts, output, self._show)
        containers.write_proxy_rules({node: options for node, options in stand_ins.items() if node in missing})
        return output

    def _review_change(self) -> None:
        """Give the containers the rules of the base, and review the working tree on them."""
        containers, plan = self._containers, self._plan
        review = ChangeReview(self._head, self._base, plan)
        try:
            if problem := self._earlier["problem"] or self._write_base():
                if containers.content:
                    containers.create(plan)
                case = review.leave_out(f"The base {self._base.commit[:12]} cannot converge, so the scenario can only "
                                        f"test fresh containers. The cause: {self._base.as_in_head(problem)}")
            else:
                hosts = {node.host: containers.server_of(node.name) for node in plan.nodes}
                written = on_each((node.name for node in plan.nodes), lambda node: containers.ask(node, "written"))
                tasks = self._tasks_of_base.read(self._base.commit)
                case = review.run(hosts, {node.host: written[node.name] for node in plan.nodes},
                                  [ModuleTask(node.host, *task) for node in plan.nodes
                                   for task in tasks.get(node.name, ())], self._skip_tags)
        except ReviewRefused as refusal:
            self._cases.append(refusal.case)
            self._note_not_run()
            raise
        write_json(self._base.work / "case.json", case)

    def _write_base(self) -> str:
        """Return why the containers cannot get the rules of the base. After a refusal, they still have them."""
        containers, commit, plan = self._containers, self._base.commit, self._plan
        if containers.content == commit and self._tasks_of_base.read(commit) is not None:
            return ""
        if containers.content:
            containers.create(plan)
        nodes = {node.name: old for node in plan.nodes if (old := self._earlier_nodes.get(node.name))}
        if not nodes:
            return "it has none of the hosts with a container"
        self._show(f"Writing the rules of the base {commit[:12]}")
        containers.note("the pods of the base")
        containers.connect(plan.earlier_network)
        try:
            self._write(self._base, {old.host: name for name, old in nodes.items()},
                        [name for old in nodes.values() for name in old.lists])
        except ScenarioError as error:
            return str(error)
        containers.connect({name: plan.network[name] for name in plan.earlier_network})
        self._tasks_of_base.write(commit, {name: [task[1:] for task in self._base.record.tasks if task.host == old.host]
                                           for name, old in nodes.items()})
        containers.note(commit)
        return ""

    def verify(self) -> bool:
        """Send the packets of all checks, and print the summary."""
        plan = self._plan
        if self._containers.content != _digest(plan):
            raise ScenarioError("the containers do not exist, or do not have the present hosts, addresses and "
                                f"variables. Run molecule converge first, with the same {BASE}")
        if not any(node.gets_rules for node in plan.nodes) and not plan.checks.all:
            raise ScenarioError(NO_RULES)
        sent, causes = send_checks(plan, self._containers), {}
        try:
            causes = find_causes(plan, self._containers, [check for check, _result in sent])
        except ScenarioError as error:
            self._show(f"The failed connections cannot be traced: {error}")
        failed = [*plan.checks.failed, *sent]
        if self._revision and (reviewed := read_json(self._base.work / "case.json")):
            self._cases.append(Case(*reviewed))
        self._cases += verify_cases(plan, failed, causes)
        for line in summary(plan):
            self._show(line)
        if failed:
            review = self._files.read() if self._revision else None
            failure = verify_failure(failed, causes, review.entries if review else ())
            for line in failure.details:
                self._show(line)
            raise StepFailed(failure)
        if self._revision:
            self._files.add_success(f"Verify has passed all {len(plan.checks.all)} checks")
        return False

    def destroy(self) -> bool:
        """Remove the containers, and the copy of the base. This is the last screen of a run, so repeat its result."""
        shutil.rmtree(self._work / "base", ignore_errors=True)
        clear_caches(self._work, self._work / "base")
        changed, result = self._containers.destroy(), self._files.take()
        if result and self._revision:
            self._show("\n".join([result.title, *result.warnings, *result.cause, *result.remarks,
                                  f"See {self._files.path}"]))
        return changed

    @cached_property
    def _base(self) -> BaseCheckout:
        return BaseCheckout(self._head, self._revision)

    @property
    def _tasks_of_base(self) -> RunCache:
        """The tasks that have written the rules of the base, by Node, without their field ``host``."""
        return RunCache(self._base.work, "written tasks")

    @cached_property
    def _earlier(self) -> dict[str, Any]:
        """The ``nodes`` of the base, or the ``problem`` with them. They are read once for all steps."""
        base = self._base
        known: dict[str, Any] = read_json(base.work / "earlier_nodes.json") or {}
        if known.get("commit") != base.commit:
            known = {"commit": base.commit, "nodes": {}, "problem": ""}
            try:
                base.copy()
                known["nodes"] = _nodes_of(base, self._listing(base))
            except (ScenarioError, ValueError) as error:
                known["problem"] = str(error)[:2000] or repr(error)
            write_json(base.work / "earlier_nodes.json", known)
        return known

    @cached_property
    def _earlier_nodes(self) -> dict[str, EarlierNode]:
        return {name: EarlierNode(*fields) for name, fields in self._earlier["nodes"].items()} if self._revision else {}

    @cached_property
    def _hosts(self) -> dict[str, InventoryHost]:
        """All steps of one command of Molecule test the same variables."""
        cache, key = RunCache(self._work, "hosts"), command_of_molecule()
        hosts: dict[str, InventoryHost] | None = cache.read(key)
        if hosts is None:
            hosts = self._head.read_hosts()
            if key:
                cache.write(key, hosts)
        return hosts

    def host_variables(self) -> dict[str, dict[str, Any]]:
        """Return the variables of each host, as Ansible evaluates them. Raises ``ScenarioError`` for wrong ones."""
        hosts = self._hosts
        by_host, by_problem = defaultdict(list), defaultdict(list)
        for name, host in hosts.items():
            for problem in variable_problems(host, self._head.settings):
                by_host[name].append(problem)
                by_problem[problem].append(name)
        if by_problem:
            self._cases += variable_cases(by_host)
            raise ScenarioError("\n".join(["the inventory has wrong variables:", *(
                f"{first_names(names)}: {problem}" for problem, names in by_problem.items())]))
        return _variables_of(hosts)

    @cached_property
    def _plan(self) -> Plan:
        head, settings, earlier = self._head, self._head.settings, self._earlier_nodes
        pods = {name: (old.host, addresses) for old in earlier.values() for name, addresses in old.named_pods.items()}

        def plan_of(hosts: Mapping[str, InventoryHost]) -> Plan:
            items = head.read_cluster(hosts, pods, [old.host for old in earlier.values()])
            return make_plan(items, _variables_of(hosts), settings, earlier)

        try:
            self.host_variables()
            return plan_of(self._listing(head).with_tasks(self._hosts, plan_of))
        except ClusterFileError as error:
            raise ScenarioError(str(error)) from None
        except _INVALID as error:
            raise ScenarioError(f"the export or a variable has an invalid or missing value: {error!r}. The playbook "
                                "metal.nodenet.plan names its object and field") from None


def _variables_of(hosts: Mapping[str, InventoryHost]) -> dict[str, dict[str, Any]]:
    return {name: host["variables"] for name, host in hosts.items()}


def _nodes_of(base: BaseCheckout, listing: TaskListing) -> dict[str, EarlierNode]:
    """Raises ``ScenarioError`` or ``ValueError`` only for invalid input. Any other error is a bug."""
    hosts: Mapping[str, InventoryHost] = base.read_hosts()
    items = []
    try:
        hosts = listing.with_tasks(
            hosts, lambda listed: make_plan(base.read_cluster(listed), _variables_of(listed), base.settings))
        items = base.read_cluster(hosts)
        variables = json.loads(base.as_in_head(json.dumps(_variables_of(hosts), ensure_ascii=False)))
        export = export_of(items, variables)
        nodes = find_nodes(export, variables, Settings(is_made_up=base.settings.is_made_up))
        return {node.name: EarlierNode.of(export, node) for node in nodes}
    except _INVALID:
        # The checks take valid input for granted. The code that writes rules says what is wrong with it.
        read_cluster(items, list(PROXY_VERSIONS.values())[-1])
        if problem := next((text for host in hosts.values() for text in variable_problems(host, base.settings)), ""):
            raise ScenarioError(problem) from None
        raise


def _second_change(output: str) -> Failure:
    """``output``: that of the step idempotence."""
    cause = "a second run of the playbook changes something"
    if tasks := changing_tasks(output.splitlines()):
        return Failure(f"{cause}, in these tasks: {first_names(tasks)}",
                       [f"If a task must change each time, give it the tag {_OF_IDEMPOTENCE}"])
    return Failure(cause)


def _digest(plan: Plan) -> str:
    """Return a text that changes with the containers, and with the variables that converge applies to them."""
    # The traits have parts of files, which the playbook itself can write.
    content = [plan.network, {node.host: {**node.variables, TRAITS: None} for node in plan.nodes}]
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()
