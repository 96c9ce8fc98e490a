# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of the roles ``node``, ``kube_nat`` and ``calico_nat``, as any of their tasks can foresee them."""

from __future__ import annotations

import json
from functools import cached_property
from pathlib import Path
from typing import Any

import ansible.constants as C

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.system.localnet import BEFORE_RULES
from ...common.files import once_per_run
from ...common.node.role_arguments import persist_arguments, prepare_arguments
from ...common.runtime.awx import passes_on_statistics
from ...common.runtime.inner_action import module_defaults
from ...common.runtime.private_names import inherited_tags, task_of
from ...common.variables.evaluated_once import HAS_LOOK
from ...common.variables.resolver import resolve
from ...common.variables.role_defaults import HOST_DEFAULTS, ROLE_DEFAULTS
from ...common.variables.settings import CALICO_MODULES, KUBE_PROXY, Options, Variables, is_switched_on
from ...common.variables.variable_origin import is_set_beside_inventory
from ..look.host_record import HostRecord, ReviewStage
from ..look.host_steps import steps_of_node
from ..look.modules import Demands, NodeModules
from ..pin.window import Window
from ..pin.window_settings import SERIAL, TRIES, given_batch_sizes, role_settings
from ..records.store import ReviewStore

_GROUP = "group/metal.nodenet.nodenet"
#: The strategies that finish a task on all hosts of a batch before they start the next.
_IN_STEP = ("linear", "debug", "mitogen_linear")


def strategy_out_of_step(play: Any) -> str:
    """Return the strategy of a play if hosts can overtake each other with it; otherwise an empty text."""
    strategy = str(play.strategy).rpartition(".")[2]
    return "" if strategy in _IN_STEP else strategy


class RoleSteps(NodeModules):
    """The steps of the role to which a task belongs, on the host of that task."""

    IS_ROLE = True

    def __init__(self, action: Any, variables: Variables, record: HostRecord) -> None:
        """``action``: the plugin of the task."""
        self._task = task_of(action)
        self.name = "node" if variables.get("nodenet_node_options") else Path(variables.get("role_path")).name
        self.is_removal = bool(variables.raw.get("fleet_removes"))
        super().__init__(action, variables, record=record)

    def _values_of(self, variables: Variables) -> dict[str, Any]:
        # The tasks of a role register their results themselves.
        return {**ROLE_DEFAULTS, **variables.raw, "nodenet_role_options": True,
                "nodenet_node_options": self.name == "node"}

    def _arguments_of(self, module: str) -> dict[str, Any]:
        return module_defaults(self._task, self.variables.templar, _GROUP, f"metal.nodenet.{module}")

    @cached_property
    def is_pinned(self) -> bool:
        """Whether the run must write only what a plan has shown. The inventory names a plan only for apply."""
        if self.is_removal or not self.is_plan_given or not (plan := resolve(self.variables, "nodenet_plan")):
            return False
        # An earlier play of a check has begun to make this plan.
        is_check = self._task.check_mode and self.variables.raw.get("ansible_check_mode")
        return not (is_check and ReviewStore.read().saves(Path(plan).expanduser().resolve()))

    @cached_property
    def is_guarded(self) -> bool:
        """Whether rules may change only under a guard, with real connections. A removal is meant to end these."""
        return not self.is_removal and bool(resolve(self.variables, TRIES))

    @property
    def needs_verdict(self) -> bool:
        """Whether the variables ask for a verdict. A guarded write follows one."""
        return super().needs_verdict or self.is_guarded

    @cached_property
    def is_plan_given(self) -> bool:
        """Whether anything but the inventory sets ``nodenet_plan``."""
        return is_set_beside_inventory("nodenet_plan", self.variables, self._task)

    @cached_property
    def report_folder(self) -> str:
        """Where a check saves its review; empty if it saves none. A pinned run must not replace its own plan."""
        if not self._task.check_mode or self.is_removal or self.is_pinned:
            return ""
        folder = str(resolve(self.variables, "nodenet_dir"))
        if not folder and passes_on_statistics():
            # The plan is needed for its statistic.
            folder = f"{C.DEFAULT_LOCAL_TMP}/review"
        return folder and str(Path(folder).expanduser().resolve())

    @cached_property
    def window(self) -> Window:
        """What the plan that the role saves or enforces demands of the host. Raises ``ValueError``."""
        return Window(role_settings(self.variables, self.name, self.is_pinned, bool(self.report_folder),
                                    self._batch_sizes))

    def _batch_sizes(self) -> list[int | str] | None:
        """Return ``nodenet_serial``, which has one value for all hosts of a use of the role."""
        def read(_path: str) -> str:
            is_of_play = is_set_beside_inventory(SERIAL, self.variables, self._task)
            return json.dumps(given_batch_sizes(self.variables, self._task.get_play().hosts, is_of_play))

        sizes: list[int | str] | None = json.loads(
            once_per_run(C.DEFAULT_LOCAL_TMP, f"{SERIAL} {self.record.review}", (), read))
        return sizes

    def demands(self, is_look: bool = False) -> Demands:
        """Return what the running task requires of the modules. A check leaves refusals to its summary."""
        is_reviewed = bool(self._task.check_mode) and self.record.stage == ReviewStage.OPEN
        is_compared = is_reviewed or (is_look and self.is_pinned)
        return Demands(is_judged_later=is_look or is_reviewed, is_pinned=self.is_pinned,
                       review=is_compared and self.window.separates_endpoints)

    def result_without_write(self, module: str, options: Options) -> dict[str, Any] | None:
        """Return the result of a module in check mode; None if its task has its final result already."""
        known = self.record.results.get(module)
        if known and known.answers(options.values, is_check=False):
            return None
        return self.steps.result(module, options, is_check=True).result

    @property
    def is_review_only(self) -> bool:
        """Whether the task belongs to the entry point ``review``."""
        return bool(self.variables.raw.get(HAS_LOOK) == "review")

    def names(self) -> list[str]:
        """Return the modules that the look has expected."""
        return [step for step in self.record.steps if step in MODULE_ORDER]

    def _is_whole(self) -> bool:
        return self.name == "node" and self._has_tag("kube_nat") and self._has_tag("calico_nat")

    @property
    def use_of_node(self) -> int | None:
        """How often the command has used the role ``node`` on the host, with this use; None in another role."""
        if self.name != "node":
            return None
        return sum(review.rpartition("-")[0].endswith("-node") for review in self.record.reviews)

    def _prepares(self) -> bool:
        return BEFORE_RULES in self.record.steps

    def expected_steps(self) -> list[str]:
        """Return the steps that variables and tags select. Raises ``AnsibleError`` and ``ValueError``."""
        own = {"node": MODULE_ORDER, "kube_nat": (KUBE_PROXY,), "calico_nat": CALICO_MODULES}[self.name]
        modules = [module for module in own if self._has_tag("kube_nat" if module == KUBE_PROXY else "calico_nat")
                   and is_switched_on(module, self.variables)]
        if self.name != "node":
            return modules
        # The entry point ``review`` stands for the whole role in a later play.
        is_whole = not self.is_removal and (self.variables.is_on("node_rules_follow") or self.is_review_only)
        return steps_of_node(self.variables, modules, prepares=is_whole and self._has_tag("prerequisites"),
                             persists=is_whole and self._has_tag("persistence"))

    def removal_arguments(self) -> dict[str, dict[str, Any]]:
        """Return the arguments of the tasks in ``remove.yml`` that follow the rules, as far as tags select them."""
        if not self.is_removal:
            return {}
        variables, arguments = self.variables.of_values({**HOST_DEFAULTS, **self.variables.raw}), {}
        if self._has_tag("persistence"):
            given = {option: variables.read(f"persistence_{option}") for option in ("units", "unit_dir")}
            arguments["persist_rules"] = persist_arguments(
                {**given, "state": "absent", "state_dir": variables.read("node_state_dir")}, variables, of_node=False)
        if self._has_tag("prerequisites"):
            given = {option: variables.read(f"prerequisites_{option}") for option in ("sysctl_file", "modules_file")}
            arguments["prepare_node"] = prepare_arguments({**given, "state": "absent"}, variables, of_role=False)
        return arguments

    def _has_tag(self, tag: str) -> bool:
        """Return whether Ansible would run a task with this tag in the place of this task."""
        task, values = self._task.copy(), self.variables
        task.tags = [*inherited_tags(self._task), "nodenet", tag]
        return bool(task.evaluate_tags(set(values.get("ansible_run_tags") or ["all"]),
                                       set(values.get("ansible_skip_tags") or ()), all_vars=values.raw))
