# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out what a playbook gives to the modules' own tasks. Loops, conditions and facts decide that, so it runs.

That run has its own containers, and these tasks only note their options. A host without a container is taken to have
the tasks of the most similar one. If that gives it a container after all, the playbook runs again.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence

from ...change.role.scenario_tasks import ONLY_LISTS
from ..checkout import Checkout
from ..containers import Containers
from ..failure import StepFailed
from ..plan import Plan
from ..run_cache import RunCache
from ..settings import ScenarioError
from ..variables import TASKS, InventoryHost
from .own_tasks import HostWriters, with_writers

_Hosts = Mapping[str, InventoryHost]
_MOST_RUNS = 4


class TaskListing:
    """The tasks of one checkout. Methods raise ``ScenarioError``."""

    def __init__(self, checkout: Checkout, containers: Containers, skip_tags: Sequence[str]) -> None:
        self._checkout, self._containers, self._skip_tags = checkout, containers, skip_tags
        self._cache = RunCache(checkout.work, "tasks")

    def with_tasks(self, hosts: _Hosts, plan_of: Callable[[_Hosts], Plan]) -> _Hosts:
        """Return the hosts as :func:`with_writers` does, if their playbook needs that."""
        if not any("needs_listing" in host for host in hosts.values()):
            return hosts
        key = hashlib.sha256(json.dumps([hosts, repr(self._checkout.settings)], sort_keys=True).encode()).hexdigest()
        if (listed := self._cache.read(key)) is None:
            listed = self._list(hosts, plan_of)
            self._cache.write(key, listed)
        return {name: with_writers(host, HostWriters(*listed.get(name, ([], [])))) for name, host in hosts.items()}

    def _list(self, hosts: _Hosts, plan_of: Callable[[_Hosts], Plan]) -> dict[str, HostWriters]:
        seen: dict[str, HostWriters] = {}
        listed: dict[str, HostWriters] = {}
        for _run in range(_MOST_RUNS):
            plan = plan_of({name: with_writers(host, listed.get(name, HostWriters([], []) if listed else None))
                            for name, host in hosts.items()})
            if all(node.host in seen for node in plan.nodes):
                return listed
            seen.update(self._run(plan))
            listed = {**{host: seen[nearest] for host, nearest in plan.hosts.nearest.items()}, **listed, **seen}
        raise ScenarioError("the tasks of the playbook differ from host to host. Name the hosts to test in the setting "
                            "hosts")

    def _run(self, plan: Plan) -> dict[str, HostWriters]:
        checkout, containers = self._checkout, self._containers
        checkout.show("Listing what the playbook gives to the modules")
        containers.create(plan)
        containers.retire()
        servers, output = {node.host: containers.server_of(node.name) for node in plan.nodes}, list[str]()
        try:
            checkout.converge(servers, plan.expectation_lists, self._skip_tags, {ONLY_LISTS: "1"}, output.append)
        except StepFailed:
            # A task can need the rules of an earlier one. The real run reports any other failure.
            if not checkout.record.tasks:
                checkout.show("\n".join(output))
                raise
        return {host: HostWriters.of(checkout.record, host) for host in servers}

    def check(self, plan: Plan) -> None:
        """Fail if the last playbook has given a task other options than those that are tested."""
        for node in plan.nodes:
            for module, options in HostWriters.of(self._checkout.record, node.host).tasks:
                if [module, options] not in node.variables.get(TASKS, ()):
                    self._cache.remove()
                    raise ScenarioError(
                        f"on {node.host}, a task of {module} has got options that an earlier run of the playbook did "
                        "not give it, so nothing would test them. They must not depend on chance, on the time, or on "
                        "the rules of an earlier task")
