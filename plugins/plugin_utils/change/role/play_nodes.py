# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a look the addresses of the other hosts. See ``node_hosts`` for which of them a module needs.

An inventory need not have the address of a host, so each host is asked. A look that needs the answers waits for them,
in the tasks of ``new_nodes.py``. Those also ask the hosts of later batches, and those that have no such entries. A
host outside the run is asked only if a node has kept nothing about it, so that a canary gets its final rules.

If all hosts are Nodes of an export and are looked at together, nobody is asked first. Each look relies on what its node
has kept, and returns the node's own addresses. Only if the two differ are the looks repeated.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.inside.links import HostShown
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ...common.command_state import STATE
from ...common.node.run_addresses import OPTION, hosts_option, node_hosts, shown_in_looks
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.selection.host_pattern import hosts_beyond_limit
from ...common.terminal import show_warning
from ...common.variables.entry_lists import SEPARATOR, parts_of
from ...common.variables.settings import INGRESS, Variables
from ..look.host_record import HostRecord
from ..look.host_steps import HostSteps, plain
from ..look.modules import NodeModules
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore
from ..report.containers import CONTAINER_GROUP
from .protections import free_strategy

_INSIDE = "inside"
#: These hosts are asked one after the other. For the rest, the addresses in the inventory count.
_MOST_BEYOND_LIMIT = 50


class HostsOfLook:
    """The other hosts in the look of one host."""

    def __init__(self, modules: NodeModules, variables: Variables) -> None:
        self._modules, self._settings, self._variables = modules, modules.settings, variables
        self._task, settings = task_of(modules.action), modules.settings
        self._exports = exports = {module: cluster.file.path for module, cluster in settings.clusters.items()}
        self._by_module = {module: hosts for module in settings.modules if not settings.is_removal and (
            hosts := node_hosts(settings.steps[module].values, exports.get(module, ""), self._task, variables))}
        self._needed = {host for hosts in self._by_module.values() for host in (*hosts.exported, *hosts.others)}
        # The containers of Molecule stand in for real hosts, which it must not reach.
        self._has_containers = CONTAINER_GROUP in variables.raw["groups"]

    def prepare(self) -> bool:
        """Set the options of the first look. Return whether it must wait for other hosts."""
        raw, record = self._variables.raw, self._modules.record
        is_together = (len(raw["ansible_play_batch"]) >= len(raw["ansible_play_hosts"])
                       and not free_strategy(self._task.get_play()))
        record.uses_kept_hosts = bool(self._by_module) and is_together and all(
            hosts.export and not hosts.others for hosts in self._by_module.values())
        waits = bool(self._needed) and not record.uses_kept_hosts and self._ask_first()
        self.add_options(is_final=not (waits or record.uses_kept_hosts), with_shown=not record.uses_kept_hosts)
        return waits

    def add_options(self, is_final: bool = True, with_shown: bool = True) -> bool:
        """Give the hosts to the modules that need them. Return False if there is no such module."""
        for module, hosts in self._by_module.items():
            self._settings.steps[module].values[OPTION] = {
                **hosts_option(hosts, self._task, self._variables, hosts.shown() if with_shown else {}),
                "may_lack": self._has_containers or not is_final}
        return bool(self._by_module)

    def compare(self) -> bool:
        """Note what the first look has shown, and whether a filter lacks that. Return whether this look must wait.

        Each look stores its own part before it reads the others, so one of any two looks finds their difference.
        """
        answer, record, host = self._modules.hosts, self._modules.record, self._settings.host
        if not (answer and self._settings.export):
            return record.uses_kept_hosts
        export, shown = self._exports.get(INGRESS_MODULE, self._settings.export.path), HostShown(*answer["shown"])
        STATE.shown_in_looks.set(host, [export, shown])
        waits = record.uses_kept_hosts and self._await(self._askable(answer["kept"]).difference(answer["kept"]))
        is_new = any(key.startswith(f"{record.review} ") and its_export == export and kept.get(host) != shown.senders
                     for key, (its_export, kept) in STATE.kept_hosts.all().items())
        if is_new or (record.uses_kept_hosts and self._is_outdated(export, answer["kept"])):
            with ReviewStore.locked() as store:
                looks = store.looks_of(record.review)
                looks.has_waiting = looks.needs_verdict = looks.has_new_addresses = True
            return record.uses_kept_hosts
        return waits

    def _is_outdated(self, export: str, kept: Mapping[str, Any]) -> bool:
        """Most nodes have kept the same, so only the first of them compares it with the looks so far."""
        digest = hashlib.sha256(json.dumps([export, kept], sort_keys=True).encode()).hexdigest()
        if (key := f"{self._modules.record.review} {digest}") in STATE.kept_hosts:
            return False
        STATE.kept_hosts.set(key, [export, kept])
        return any(kept.get(host) != shown.senders for host, shown in shown_in_looks(export).items())

    def _ask_first(self) -> bool:
        host, kept = self._settings.host, self._needed
        outside = self._needed.difference(self._variables.raw["ansible_play_hosts_all"])
        if not all(other in STATE.shown_by_hosts for other in (host, *outside)):
            result = _ask(self._modules.steps, host,
                          {"state_dir": self._settings.state_dir, "modules": list(self._by_module)})
            if error_of(result):
                # The look reports the error.
                return False
            kept = result["kept_hosts"]
        return self._await([other for other in self._askable(kept) if other not in STATE.shown_by_hosts])

    def _askable(self, kept: Collection[str]) -> set[str]:
        """Return the needed hosts of the run, and some outside it of which the node has kept nothing."""
        raw = self._variables.raw
        outside = [] if self._has_containers else sorted(self._needed.difference(raw["ansible_play_hosts_all"], kept))
        return self._needed.intersection(map(str, raw["ansible_play_hosts"])).union(outside[:_MOST_BEYOND_LIMIT])

    def _await(self, hosts: Collection[str]) -> bool:
        STATE.awaited_hosts.set(self._settings.host, sorted(hosts))
        return bool(hosts)


def hosts_to_ask(batch: Collection[str]) -> list[str]:
    """Return the hosts for which some of a batch wait, unless they were asked."""
    awaited = {host for waiting, hosts in STATE.awaited_hosts.all().items() if waiting in batch
               for host in _without_looked(waiting, hosts)}
    hosts = sorted(host for host in awaited if host not in STATE.asked_hosts)
    for host in hosts:
        STATE.hosts_to_ask.add(host)
    return hosts


def _without_looked(waiting: str, hosts: Collection[str]) -> Collection[str]:
    """Leave out the hosts whose looks have shown all that a waiting host needs."""
    if not HostRecord.read(waiting).uses_kept_hosts:
        return hosts
    return [host for host in hosts if host not in STATE.shown_in_looks]


def ask_other_host(steps: HostSteps, host: str) -> None:
    """Ask the host to which a task is delegated, if a look waits for it."""
    is_due = host in STATE.hosts_to_ask and host not in STATE.asked_hosts
    if is_due and (error := error_of(_ask(steps, host, {"modules": []}))):
        show_warning(f"{host}: its addresses cannot be read, so the other hosts may take it for a server outside the "
                     f"cluster: {error}")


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
