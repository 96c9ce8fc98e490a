# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the hosts of the play the nodes of the cluster, if the input has no Nodes. See ``node_hosts``.

An inventory need not have the address of a host, so each host is asked. A look that needs the answers waits for them,
in the tasks of ``new_nodes.py``. Those also ask the hosts of later batches, and those that have no such entries. A
host beyond ``--limit`` is asked only if a node has kept nothing about it, so that a canary gets its final rules.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ...common.command_state import STATE
from ...common.node.run_addresses import OPTION, hosts_option, node_hosts
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.selection.host_pattern import hosts_beyond_limit
from ...common.terminal import show_warning
from ...common.variables.entry_lists import SEPARATOR, parts_of
from ...common.variables.settings import INGRESS, Variables
from ..look.host_settings import HostSettings
from ..look.host_steps import HostSteps, plain
from ..records.host_changes import HostChanges
from ..report.containers import CONTAINER_GROUP

_INSIDE = "inside"
#: These hosts are asked one after the other. For the rest, the addresses in the inventory count.
_MOST_BEYOND_LIMIT = 50


def _hosts_by_module(action: Any, settings: HostSettings, variables: Variables) -> dict[str, list[str]]:
    """Return the result of ``node_hosts`` for each module that has one."""
    exports = {module: cluster.file.path for module, cluster in settings.clusters.items()}
    return {module: hosts for module in settings.modules if not settings.is_removal and (hosts := node_hosts(
        settings.steps[module].values, exports.get(module, ""), task_of(action), variables)) is not None}


def waits_for_hosts(steps: HostSteps, settings: HostSettings, variables: Variables) -> bool:
    """Ask a host if its look needs the hosts of the play. Return whether the look must wait for some, and note them."""
    by_module, kept = _hosts_by_module(steps.action, settings, variables), None
    modules, needed = list(by_module), set().union(*by_module.values())
    if not needed:
        return False
    if settings.host not in STATE.shown_by_hosts:
        result = _ask(steps, settings.host, {"state_dir": settings.state_dir, "modules": modules})
        if error_of(result):
            # The look reports the error.
            return False
        kept = result["kept_hosts"]
    hosts = list(map(str, variables.raw["ansible_play_hosts"]))
    # The containers of Molecule stand in for real hosts, which it must not reach.
    if kept is not None and CONTAINER_GROUP not in variables.raw["groups"]:
        hosts += sorted(needed.difference(variables.raw["ansible_play_hosts_all"], kept))[:_MOST_BEYOND_LIMIT]
    missing = [host for host in hosts if host in needed and host not in STATE.shown_by_hosts]
    STATE.awaited_hosts.set(settings.host, missing)
    return bool(missing)


def hosts_to_ask(batch: Collection[str]) -> list[str]:
    """Return the hosts for which some of a batch wait, unless they were asked."""
    awaited = {host for waiting, hosts in STATE.awaited_hosts.all().items() if waiting in batch for host in hosts}
    hosts = sorted(host for host in awaited if host not in STATE.asked_hosts)
    for host in hosts:
        STATE.hosts_to_ask.add(host)
    return hosts


def ask_other_host(steps: HostSteps, host: str) -> None:
    """Ask the host to which a task is delegated, if a look waits for it."""
    is_due = host in STATE.hosts_to_ask and host not in STATE.asked_hosts
    if is_due and (error := error_of(_ask(steps, host, {"modules": []}))):
        show_warning(f"{host}: its addresses cannot be read, so the other hosts may take it for a server outside the "
                     f"cluster: {error}")


def add_hosts(action: Any, variables: Variables, settings: HostSettings) -> bool:
    """Give the hosts of the play to the modules that need them. Return False if there is no such module."""
    by_module = _hosts_by_module(action, settings, variables)
    for module, hosts in by_module.items():
        settings.steps[module].values[OPTION] = hosts_option(hosts, task_of(action), variables)
    return bool(by_module)


def closed_beyond_limit(changes: HostChanges, task: Any, variables: Variables) -> list[str]:
    """Return a warning if a host gets its first rules, and hosts that the run does not write may keep it out."""
    def has_entries(host: str) -> bool:
        # The files of a host outside the run can need another vault password.
        with suppress(AnsibleError):
            of_host = variables.raw["hostvars"][host]
            return any(of_host.get(name) for name in (INGRESS, *parts_of(INGRESS, of_host)))
        return True

    if not (variables.get("ansible_limit") and any(map(_has_first_rules, changes.modules))):
        return []
    beyond = sorted(hosts_beyond_limit(variables, task))
    is_of_play = any(name.partition(SEPARATOR)[0] == INGRESS for name in task.get_play().get_vars())
    hosts = beyond if is_of_play else list(filter(has_entries, beyond))
    return [f"if this node is new, {compact_hosts(hosts)} must be written before it can join. Their ingress entries "
            "keep it out until then, and --limit leaves them out"] if hosts else []


def _has_first_rules(module: ModuleResult) -> bool:
    kinds = {edit["kind"] for edit in module.ingress_edits}
    return "first_services" in module.causes or (module.starts_pod_service and kinds == {"added"})


def _ask(steps: HostSteps, host: str, request: Mapping[str, Any]) -> dict[str, Any]:
    """Note what a host shows, and return the result of the command."""
    STATE.asked_hosts.add(host)
    result = steps.command(_INSIDE, {_INSIDE: request})
    if _INSIDE in result:
        STATE.shown_by_hosts.set(host, plain(result[_INSIDE]))
    return result
