# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts Ansible's variables to the typed settings of one host. No later step reads the variables.

Each variable is evaluated once, so a lookup has the same value in the write as in the verdict. Two things are read
again, because they can have secrets that must not be stored: the source of the cluster, and the probes.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any

from ansible import context
from ansible.errors import AnsibleActionFail

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.state_dir import DEFAULT_PATH
from ...common.cluster.reduce import ReducedFile
from ...common.node.rule_request import ModuleCluster, module_cluster
from ...common.report.results import CHANGES
from ...common.run_store import once_per_run
from ...common.runtime.private_names import task_of
from ...common.runtime.templating import as_text
from ...common.runtime.time_limit import NodeTimeout
from ...common.selection.tags import CALICO_NAT, KUBE_NAT, PERSISTENCE_ROLE, PREREQUISITES, WITH_RULES
from ...common.terminal import show_warning
from ...common.variables.access import NOT_THROUGH_PODS, wants_pod
from ...common.variables.near_misses import refuse_near_misses
from ...common.variables.preview_variables import preview_variable
from ...common.variables.resolver import resolve
from ...common.variables.settings import (
    KUBE_PROXY,
    SOURCE_VARIABLES,
    Options,
    Variables,
    cluster_option,
    is_given,
)
from ...common.variables.variable_origin import is_set_beside_inventory, variables_of_play
from ...common.variables.variable_table import variables_of
from ...common.variables.variable_values import check_node_values
from ..judge.gate_variables import gate_of
from ..look.connection import server_of
from ..look.host_record import HostRecord
from ..look.host_settings import HostExpectations, HostSettings
from ..look.host_steps import plain
from ..pin.enforce import EnforcedPlan
from ..pin.window import Window
from ..pin.window_settings import SERIAL, PlaySettings, WindowSettings, given_batch_sizes, resolve_settings
from ..records.store import ReviewStore
from ..report.outcome import plan_fails_on
from ..write.commands import Reach
from ..write.runs import controller_directory
from .api_route import with_api_route
from .cluster import ClusterFacts, read_snapshot, reads_node_cluster
from .filter_checks import refuse_blank_lists
from .ipv6 import note_ipv6
from .membership import is_left_out, with_export
from .play_hosts import host_expectations
from .protections import free_strategy, window_of_use
from .request import NODE, RoleRequest
from .steps import has_default_input, modules_without_input, read_steps, selected_modules
from .stored_removal import StoredParts, cover_stored, stored_modules

#: The switches with which the role ``node`` runs what another role stands for.
_SWITCHES: Mapping[str, Mapping[str, Any]] = {
    KUBE_NAT: {"node_kube_nat": True, "node_calico_nat": False, "node_persistence": False},
    CALICO_NAT: {"node_kube_nat": False, "node_calico_nat": True, "node_persistence": False},
    PREREQUISITES: {"node_prerequisites": True, "node_state": "present"},
    PERSISTENCE_ROLE: {"node_persistence": True, "node_state": "present"}}
_REMOVAL = {"kube_nat_state": "absent", "calico_nat_state": "absent"}
_NO_INPUT = ("No module has input on some hosts, so they get no rules. Set a list such as node_egress or "
             "calico_nat_floating_ip_mappings, or node_cluster for the rules of Services")
_KEPT_BY_PROXY = ("kube-proxy runs on some hosts and keeps their Services, so the collection writes none there. To "
                  "replace it, install the role follow first: see docs/follow.md")


class HostEntry:
    """The variables of the host of a task. Members raise ``AnsibleError``, ``ValueError`` and ``StateError``."""

    def __init__(self, action: Any, variables: Variables, request: RoleRequest, record: HostRecord) -> None:
        """``action``: the plugin of the task."""
        self._action, self._task, self.request, self._record = action, task_of(action), request, record
        #: The variables as Ansible has passed them.
        self.given = variables.evaluated_once()
        self.is_check = bool(self._task.check_mode)
        #: Whether :meth:`settings` has found that the host is no Node, and has given it no steps.
        self.is_left_out = False
        #: Whether the host has input for Services, and has left them to its kube-proxy.
        self.has_kept_proxy = False
        #: In a removal: what the node has stored. Empty until it has answered.
        self._stored: StoredParts = {}

    @cached_property
    def variables(self) -> Variables:
        """The variables with which the role ``node`` does what the request asks for."""
        values = {**_SWITCHES.get(self.request.role, {}), **(_REMOVAL if self.request.removes else {})}
        if directory := self._own_state_dir:
            values["node_state_dir"] = as_text(directory)
        return self.given.with_defaults().with_values(values)

    @cached_property
    def _own_state_dir(self) -> str:
        """The directory that replaces ``node_state_dir``. Modules, guard and node agent must share one."""
        own = self.request.role
        names = [f"{role}_state_dir" for role in (KUBE_NAT, CALICO_NAT, PERSISTENCE_ROLE)
                 if role == own or (own == NODE and f"{role}_state_dir" in self.given.extra)]
        directories = {name: str(value) for name in names if (value := self.given.with_defaults().read(name))}
        if len({*directories.values()}) > 1:
            raise ValueError(f"{' and '.join(directories)} differ, but modules, guard and node agent must share one "
                             "directory. Set node_state_dir instead")
        return next(iter(directories.values()), "")

    @cached_property
    def parts(self) -> list[str]:
        """The parts of the role that the tags select."""
        return self.request.selected_parts(self._task, self.given)

    @property
    def has_rules(self) -> bool:
        """Whether these parts can write rules. Only then does a use make or enforce a plan."""
        return not self.request.removes and not WITH_RULES.isdisjoint(self.parts)

    @cached_property
    def is_pinned(self) -> bool:
        """Whether the run must write only what a plan has shown.

        A check makes a new plan although the inventory names one. Otherwise nobody could renew that plan.
        """
        if not self.has_rules or self.request.plan_name:
            return False
        if self.is_check and not is_set_beside_inventory("nodenet_plan", self.given, self._task):
            return False
        if not (plan := resolve(self.given, "nodenet_plan")):
            return False
        # An earlier play of a check has begun to make this plan.
        return not (context.CLIARGS.get("check") and ReviewStore.read().saves(Path(plan).expanduser().resolve()))

    @property
    def _is_review(self) -> bool:
        """In a real command, the check of a first play is the beginning of a write."""
        return self.is_check and (bool(context.CLIARGS.get("check")) or not self.request.is_first_play)

    @property
    def makes_plan(self) -> bool:
        """Whether the use saves a review. A pinned run must not replace its own plan."""
        return self.is_check and self.has_rules and not self.is_pinned

    @cached_property
    def folder(self) -> str:
        """The value of ``nodenet_dir``, or its default."""
        return controller_directory(self.given)

    def fail_on(self) -> list[str]:
        """Return what fails a review besides refusals."""
        fail_on = sorted(plan_fails_on(resolve(self.given, "nodenet_fail_on")))
        if context.CLIARGS.get("check") or self.request.plan_name:
            return fail_on
        if fail_on and not self.is_check:
            show_warning(f"nodenet_fail_on: {CHANGES} fails only a review, and has no effect on this run")
        return []

    @cached_property
    def modules(self) -> list[str]:
        """The modules that tags and variables select."""
        has_cluster = self._has_planned_cluster() or has_default_input(self._task, self.variables)
        selected = selected_modules(self.variables, self.parts, self.request, has_cluster)
        return sorted({*selected, *stored_modules(self._stored, self.parts)}, key=MODULE_ORDER.index)

    def _has_planned_cluster(self) -> bool:
        if not (self.is_pinned and resolve(self.given, "nodenet_planned_input")):
            return False
        return EnforcedPlan(resolve(self.given, "nodenet_plan"), current_endpoints=False).has_snapshot

    def leave_services_to_proxy(self) -> None:
        """Continue as with ``node_kube_nat: false``, because the node has answered that kube-proxy keeps them."""
        if self.modules == [KUBE_PROXY] or is_given("kube_nat_services", self.variables):
            show_warning(_KEPT_BY_PROXY)
        self.variables = self.variables.with_values({"node_kube_nat": False})
        self.has_kept_proxy = KUBE_PROXY in self.modules
        del self.modules, self.window_settings

    def remove_stored(self, stored: StoredParts) -> None:
        """Continue a removal with all that the node has stored, whatever the variables say."""
        self._stored = stored
        del self.modules, self.window_settings

    def _may_keep_proxy(self, steps: Mapping[str, Options]) -> bool:
        """Return ``HostSettings.may_keep_proxy``."""
        variables, options = self.variables, steps.get(KUBE_PROXY, Options({}, {})).values
        if not self.has_rules or KUBE_NAT not in self.parts or variables.switch("node_kube_nat") is not None:
            return False
        takeover = variables.is_on("kube_nat_takeover", variables.is_on("node_takeover"))
        return not (takeover or options.get("saves") or options.get("state") == "absent")

    @cached_property
    def window_settings(self) -> WindowSettings:
        """The protections as the variables have them. A review describes and pins these."""
        play, forks = self._task.get_play(), int(self.given.get("ansible_forks") or 1)
        has_plan, throttle = self.is_pinned or self.makes_plan, int(self._task.throttle or 0)
        # These two say only where a review is.
        names = [name for name in (variables_of_play(self.given, self._task) if has_plan else ())
                 if name not in ("nodenet_dir", "nodenet_plan")]
        settings = resolve_settings(self.variables, self._batch_sizes, has_plan and self.request.role == NODE)
        settings = settings._replace(makes_plan=self.makes_plan, play=PlaySettings(
            names, plain(play.serial), len(self.given.raw["ansible_play_hosts_all"]),
            min(forks, throttle) if throttle > 0 else forks, free_strategy(play), self.request.is_whole_change))
        return window_of_use(settings, self.variables, self.modules, self.request.removes, self.is_pinned)

    def _batch_sizes(self) -> list[int | str] | None:
        """Return ``nodenet_serial``, which has one value for all hosts of a use of the role."""
        def read(_path: str) -> str:
            is_of_play = is_set_beside_inventory(SERIAL, self.given, self._task)
            return json.dumps(given_batch_sizes(self.given, self._task.get_play().hosts, is_of_play))

        sizes: list[int | str] | None = json.loads(
            once_per_run(f"{SERIAL} {self._record.review}", (), read))
        return sizes

    def settings(self, reads_source: bool = True) -> HostSettings:
        """Check the variables, and return the settings. Without ``reads_source``, only ``node_cluster`` is read."""
        refuse_near_misses(self.variables)
        window_settings = self.window_settings
        if self.is_check and not self.is_pinned:
            # The other variables may get their values only in the write.
            window_settings = window_settings.only(["nodenet_current_endpoints"])
        window = Window(window_settings)
        snapshot = self._snapshot(window, self._record.review) if reads_source else {}
        variables = self._with_snapshot(snapshot)
        self._check(variables)
        gate = gate_of(variables)._replace(is_review=self._is_review)
        steps = read_steps(self._task, variables, self.parts, self.request, gate, snapshot, self.modules)
        cover_stored(steps, self._stored)
        if reads_source:
            refuse_blank_lists(variables, steps)
        if reads_source and self._gives_something(steps):
            modules = {module: steps[module] for module in self.modules}
            self.is_left_out = is_left_out(self._action, variables, modules)
        if self.is_left_out:
            steps = {}
        settings = HostSettings(
            self._record.host, steps, self._clusters(steps), str(snapshot.get("source", "")),
            str(variables.read("node_state_dir") or DEFAULT_PATH), variables.is_on("node_takeover"), gate,
            HostExpectations(), window_settings, NodeTimeout(None, 0),
            with_api_route(server_of(self._action, variables), steps, variables),
            self.request.removes, self.request.role == NODE and WITH_RULES.issubset(self.parts),
            self._use_of_node(), may_keep_proxy=self._may_keep_proxy(steps), without_input=self._without_input,
            asks_for_stored=self._asks_for_stored)
        self._warn_about_cluster(settings.export, is_checked=bool(snapshot))
        note_ipv6(steps, variables, (ClusterFacts.of(file).has_ipv6 for file in self._exports(settings)))
        return settings._replace(
            timeout=NodeTimeout.of(variables, ClusterFacts.of(settings.export).services, not self.is_check),
            expectations=host_expectations(self._action, variables, settings) if self.has_rules and settings.modules
            else HostExpectations())

    @property
    def _asks_for_stored(self) -> bool:
        return self.request.removes and self.request.role == NODE and not self._stored

    @property
    def _without_input(self) -> list[str]:
        return modules_without_input(self.variables, self.parts, self.modules) if self.has_rules else []

    def _gives_something(self, steps: Mapping[str, Options]) -> bool:
        """A host that has left the cluster can still be cleaned."""
        return not self.request.removes and any(options.values.get("state") != "absent" for options in steps.values())

    def _check(self, variables: Variables) -> None:
        playbook = "plan" if self.is_check else "apply"
        if not self.has_rules:
            playbook = "remove" if self.request.removes else "prepare"
        # The source is checked once for all hosts.
        check_node_values(variables, self.modules, variables_of(playbook).difference(SOURCE_VARIABLES.values()))
        if not self.has_rules:
            return
        if name := preview_variable(variables):
            raise ValueError(f"{name} is set, but this run is for the objects that the cluster has. Apply the "
                             "manifests with kubectl, and remove this variable. Only metal.nodenet.plan previews them")
        if not self.modules and KUBE_PROXY in self._without_input:
            show_warning(_NO_INPUT)
        elif not self.modules and self.request.plan_name and self.given.switch("node_kube_nat") is False:
            raise ValueError("there is nothing to plan, because all modules are switched off")
        if wants_pod(variables.get):
            show_warning(NOT_THROUGH_PODS)

    def _snapshot(self, window: Window, occasion: str) -> Mapping[str, Any]:
        if self.request.removes or not reads_node_cluster(self.variables, self.modules):
            return {}
        return read_snapshot(self._action, self.variables, window, self.folder, occasion)

    def _with_snapshot(self, snapshot: Mapping[str, Any]) -> Variables:
        return self.variables.with_values({"node_cluster": as_text([snapshot["path"]])}) if snapshot else self.variables

    def _clusters(self, steps: Mapping[str, Options]) -> dict[str, ModuleCluster]:
        return {module: cluster for module in self.modules
                if module in steps and (cluster := module_cluster(self._action, self.given, steps[module]))}

    def _exports(self, settings: HostSettings) -> Iterator[ReducedFile]:
        """Yield the exports of the modules. A use without modules may run before the cluster exists."""
        yield from (cluster.file for cluster in settings.clusters.values())
        if not self.modules:
            with suppress(AnsibleActionFail):
                variables, files = with_export(self._action, self.variables)
                if cluster := module_cluster(self._action, variables, Options({"cluster": files}, {})):
                    yield cluster.file

    def _warn_about_cluster(self, file: ReducedFile | None, is_checked: bool) -> None:
        facts = ClusterFacts.of(file)
        for message in () if is_checked else facts.overlaps:
            show_warning(message)

    def _use_of_node(self) -> int | None:
        """Return how often the command has used the role ``node`` on the host, with this use; None in another role."""
        if self.request.role != NODE:
            return None
        return max(1, sum(review.rpartition("-")[0].endswith(f"-{NODE}") for review in self._record.reviews))

    def reach(self) -> Sequence[Any]:
        """Return the fields of the host's ``Reach``."""
        reach = Reach.of(self.given, self._task)
        own = {"node_state_dir": self._own_state_dir} if self._own_state_dir else {}
        return list(reach._replace(variables={**reach.variables, **own}))

    def with_current_objects(self, settings: HostSettings, occasion: str) -> HostSettings:
        """Return the settings with the objects that the source of the cluster has now."""
        snapshot = self._snapshot(settings.window, occasion)
        variables, steps = self._with_snapshot(snapshot), dict(settings.steps)
        for module in settings.clusters:
            values, names = steps[module]
            values = {**values, "cluster": plain(cluster_option(module, variables))}
            if "cluster_read_at" in values:
                values["cluster_read_at"] = snapshot["read_at"]
            steps[module] = Options(values, names)
        return settings._replace(steps=steps, clusters=self._clusters(steps))
