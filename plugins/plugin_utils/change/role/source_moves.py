# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Changes the source addresses of pods in an order in which no ingress filter drops a pod.

Two nodes can each get a new address, and each have a filter, so no order of the batches would do. A run therefore has
these steps, but only if such an address changes:

1. ``ask``: the filters that the run does not write must already let the new addresses in. Otherwise it fails.
2. ``hold``: all other filters let them in, also those of later batches of ``serial``.
3. The batches are written. Each filter still holds the addresses that the variables no longer have.
4. ``release``: when all nodes are written, the filters drop these. After a failure, the next run does that.

A rollback has only the step ``hold``. The next run releases the addresses of the run that was undone.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import value_at
from ....module_utils.cluster.pod_sources import NAT_ADDRESS, SOURCE_OPTIONS, sources_of
from ....module_utils.messages import first_names
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ....module_utils.state_dir import DEFAULT_PATH
from ...common.command_state import STATE
from ...common.node.listed_sources import read_listed, sources_of_tasks
from ...common.node.run_addresses import OPTION, chooses_sources
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.run_store import once_per_run
from ...common.runtime.delegation import as_delegate
from ...common.runtime.private_names import hide_source, task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.runtime.time_limit import NodeTimeout, set_timeout
from ...common.selection.tags import INGRESS_TAG
from ...common.terminal import show_warning
from ...common.variables.settings import Variables
from ..conductor.rounds import share_senders
from ..journal.entries import JournalStep, current_entries
from ..journal.permission import why_not
from ..journal.result import batch_failures
from ..look.clearance import note_refusal
from ..look.host_record import HostRecord
from ..look.host_settings import HostSettings
from ..look.host_steps import HostSteps
from ..look.modules import NodeModules
from ..records.store import ReviewStore
from ..report.containers import CONTAINER_GROUP

ASK, HOLD, RELEASE = "ask", "hold", "release"
_SOURCES = "sources"


class FleetSources(NamedTuple):
    """What is known when a use of the role begins."""

    listed: Sequence[str]
    filters: Sequence[str]
    #: Whether nodes that the command does not write can still use earlier addresses.
    is_partial: bool


class HostSources(NamedTuple):
    """What the last look has found on one host."""

    review: str
    #: The addresses that the host gives to pods now, and after its write.
    before: Sequence[str]
    after: Sequence[str]
    #: Those that its filter has; None without a filter.
    admitted: Sequence[str] | None


def _noted() -> dict[str, HostSources]:
    return {host: HostSources(*fields) for host, fields in STATE.host_sources.all().items()}


def _fleet_sources(task: Any, variables: Variables, settings: HostSettings, review: str) -> FleetSources:
    def read(_path: str) -> FleetSources:
        listed = read_listed(task, variables, settings.export.path if settings.export else "")
        earlier = {host: noted for host, noted in _noted().items() if noted.review != review}
        addresses = set(listed.addresses).union(sources_of_tasks(), *(noted.after for noted in earlier.values()))
        in_play = set(variables.raw["ansible_play_hosts_all"])
        fleet = FleetSources(sorted(addresses), listed.filters, not settings.has_all_modules or any(
            host in in_play or host not in earlier for host in listed.unread))
        STATE.fleet_sources.set(review, fleet)
        return fleet

    return once_per_run(f"sources of pods {review}", (), read)


def with_sources(task: Any, variables: Variables, settings: HostSettings, review: str) -> HostSettings:
    """Return the settings of a host with the sources that its filter must let in."""
    if INGRESS_MODULE not in settings.steps or not chooses_sources(settings.steps[INGRESS_MODULE].values):
        return settings
    fleet = _fleet_sources(task, variables, settings, review)
    return settings._replace(sources={"listed": list(fleet.listed), "is_partial": fleet.is_partial})


def note_sources(modules: NodeModules, variables: Variables) -> bool:
    """Note what a look has found. Return whether the use has the steps of this file, as far as that is known."""
    record, settings = modules.record, modules.settings
    if record.sources is None:
        return False
    used, admitted = record.sources["used"], record.sources["admitted"]
    before = set().union(*used.values())
    after = set().union(*(_after_write(modules, module) if module in record.work else used.get(module, ())
                          for module in SOURCE_OPTIONS))
    STATE.host_sources.set(settings.host, HostSources(record.review, sorted(before), sorted(after), admitted))
    if before != after or (settings.sources and not settings.sources["is_partial"]
                           and set(admitted or ()).difference(settings.sources["listed"])):
        fleet = _fleet_sources(task_of(modules.action), variables, settings, record.review)
        if fleet.filters or admitted is not None:
            STATE.moving_sources.set(record.review)
    return STATE.moving_sources.get() == record.review


def _after_write(modules: NodeModules, module: str) -> list[str]:
    values = dict(modules.options(module).values)
    values.setdefault(NAT_ADDRESS, value_at(modules.record.results[module].result, "detected", NAT_ADDRESS, "value"))
    return sources_of(module, values)


def source_items(variables: Mapping[str, Any], review: str, is_first: bool,
                 last_hosts: Sequence[str]) -> dict[str, dict[str, Any]]:
    """Return by host the item that the loop over the batches has before the canary, or after the last batch.

    ``last_hosts``: those that take part in the last batch. With other hosts, Ansible could run that item too early.
    """
    if STATE.moving_sources.get() != review or not variables["fleet_look"]["is_in_step"]:
        return {}
    action = HOLD if is_first else RELEASE
    hosts = [str(host) for host in (not is_first and last_hosts) or variables["ansible_play_batch"]]
    key = _key(variables, review, action)
    # A second canary includes these tasks again.
    if key in STATE.source_steps or not once_per_run(f"need of sources {key}", (),
                                                     lambda _path: _Move(variables, review).needs(action)):
        return {}
    item = {"title": f"{action} the source addresses of pods", "tasks": f"{action}_sources.yml", "hosts": hosts}
    return dict.fromkeys(hosts, item)


def _key(variables: Mapping[str, Any], review: str, action: str) -> str:
    """Name a step. With ``serial``, each batch of the play has its own."""
    return f"{review} {action} {variables['ansible_play_batch'][0]}"


class _Move:
    """The sources in one use of the role. ``variables``: those of any of its hosts, as Ansible has passed them."""

    def __init__(self, variables: Mapping[str, Any], review: str) -> None:
        self._fleet, self._noted = FleetSources(*STATE.fleet_sources.get(review) or ((), (), True)), _noted()
        self._all, self._remaining, self.batch = (list(map(str, variables[f"ansible_play_{name}"]))
                                                  for name in ("hosts_all", "hosts", "batch"))
        self._looked = {host: noted for host, noted in self._noted.items() if noted.review == review}
        self._has_containers = CONTAINER_GROUP in variables["groups"]
        use = ReviewStore.read().use(review)
        self._review, self._is_check = review, bool(use and use.is_check)
        self._has_batches = bool(use and use.batches)

    @property
    def beginning(self) -> list[str]:
        """The addresses that the hosts of the running batch begin to use."""
        return sorted({address for host in self.batch if (noted := self._looked.get(host))
                       for address in set(noted.after).difference(noted.before)})

    @property
    def held(self) -> list[str]:
        """The addresses that pods may have during the run, although the variables lack them."""
        known = (address for noted in self._looked.values()
                 for address in (*noted.before, *noted.after, *(noted.admitted or ())))
        return sorted(set(known).difference(self._fleet.listed))

    @property
    def ended(self) -> list[str]:
        """Those of them that no pod has after the run."""
        return sorted(set(self.held).difference(*(noted.after for noted in self._noted.values())))

    def needs(self, action: str) -> bool:
        """Return whether the tasks before or after the batches may have something to do."""
        if action == RELEASE:
            return bool(self.ended) and not (self._is_check or self._fleet.is_partial)
        return bool(self.targets(ASK) or self.targets(HOLD) or (self.held and not self._is_check))

    def targets(self, action: str) -> list[str]:
        """Return the hosts that take a step now."""
        entries = current_entries()
        if any(why_not(entries, host, JournalStep.BATCH) for host in self.batch):
            return []
        if action == RELEASE:
            return sorted(self._filters().intersection(self._all)) if self.needs(RELEASE) and self._is_written() else []
        beginning = self.beginning
        lacking = {host for host in self._filters() if self._may_lack(host, beginning)}
        if action == HOLD:
            return [] if self._is_check else sorted(lacking.intersection(self._remaining))
        # The containers of Molecule stand in for real hosts, which it must not reach.
        return [] if self._has_containers else sorted(lacking.difference(self._remaining))

    def _filters(self) -> set[str]:
        return {*self._fleet.filters, *(host for host, noted in self._noted.items() if noted.admitted is not None)}

    def _may_lack(self, host: str, addresses: Collection[str]) -> bool:
        if host not in self._looked:
            return bool(addresses)
        admitted = self._looked[host].admitted
        return admitted is not None and not set(addresses).issubset(admitted)

    def _is_written(self) -> bool:
        """The hosts of a later batch of ``serial`` have not begun this use."""
        if self._has_batches or batch_failures(current_entries()) or len(self._remaining) < len(self._all):
            return False
        return all(record.review == self._review and not record.error for record in map(HostRecord.read, self._all))


def shares(variables: Mapping[str, Any], review: str, action: str) -> dict[str, list[str]]:
    """Return the hosts for which the process of each host of the batch takes a step."""
    key = _key(variables, review, action)

    def choose(_path: str) -> dict[str, list[str]]:
        move = _Move(variables, review)
        STATE.source_steps.set(key, move.ended if action == RELEASE else move.beginning)
        if action == HOLD:
            _hold_in_writes(move)
        present = [str(host) for host in variables["fleet_batch"]["hosts"] if host in move.batch]
        return share_senders(move.targets(action), (), present)

    return once_per_run(f"shares of sources {key}", (), choose)


def _hold_in_writes(move: _Move) -> None:
    held = move.held
    for record in map(HostRecord.read, move.batch if held else ()):
        if record.settings and record.settings.sources and not record.error:
            record.settings = record.settings._replace(sources={**record.settings.sources, "held": held})
            record.settings.steps[INGRESS_MODULE].values[OPTION][_SOURCES] = record.settings.sources
            record.save()


def take_source_step(plugin: Any, variables: Variables, review: str, action: str, host: str) -> dict[str, Any]:
    """Take a step on the host to which the task is delegated, and return the result of the task."""
    own, task = variables, task_of(plugin)
    if task.delegate_to:
        own = variables.of_values({**variables.raw["ansible_delegated_vars"][host], "inventory_hostname": host})
    own, settings = own.with_defaults(), HostRecord.read(host).settings
    set_timeout(plugin, str(variables.raw["inventory_hostname"]), NodeTimeout.of(own, 0, has_guard=False))
    request = {"action": action, "addresses": STATE.source_steps.get(_key(variables.raw, review, action)),
               "state_dir": settings.state_dir if settings else str(own.read("node_state_dir") or DEFAULT_PATH)}
    with as_delegate(plugin, variables):
        result = HostSteps(plugin, variables.raw).command(_SOURCES, {_SOURCES: request})
    error, names = error_of(result), first_names(result.get("addresses") or request["addresses"] or ())
    if error and action == HOLD and not result.get("unreachable_node"):
        return _refusal(task, variables, f"{host}: its ingress entries cannot let in {names}: {error}")
    if error:
        effect = "still let in" if action == RELEASE else "may keep out the pods that get the source"
        show_warning(f"{host}: its ingress entries {effect} {names}: {error}")
        return shown_as_skipped()
    if action == ASK and result["addresses"]:
        return _refusal(task, variables, f"pods would get the source {names}, which the ingress entries of {host} keep "
                        f"out, and this run does not write {host}. First run all nodes with --tags {INGRESS_TAG}")
    return {"changed": result["changed"]}


def _refusal(task: Any, variables: Variables, message: str) -> dict[str, Any]:
    note_refusal(map(str, variables.raw["ansible_play_batch"]), message)
    hide_source(task)
    return {"failed": True, "msg": message}


def note_undo(host: str, sources: Mapping[str, Any]) -> None:
    """Note the result of ``read_sources`` in a rollback."""
    used = sorted(set().union(*sources["used"].values()))
    STATE.host_sources.set(host, HostSources("", used, sources["restored"], sources["admitted"]))


def returning_sources(undoing: Collection[str], left_out: Collection[str]) -> list[str]:
    """Return the addresses that some hosts give back to pods, if a filter lacks any. ``left_out``: by ``--limit``."""
    noted = _noted()
    addresses = {address for host in undoing for address in set(noted[host].after).difference(noted[host].before)}
    if addresses and left_out:
        show_warning(f"pods get the source {first_names(sorted(addresses))} back. If {compact_hosts(left_out)} have "
                     "ingress entries, these keep such pods out until those hosts are rolled back, too")
    is_lacking = any(own.admitted is not None and not addresses.issubset(own.admitted) for own in noted.values())
    return sorted(addresses) if is_lacking else []


def hold_for_undo(steps: HostSteps, host: str, state_dir: str, addresses: Sequence[str]) -> dict[str, Any]:
    """Return the result of the task before a rollback."""
    if HostSources(*STATE.host_sources.get(host) or ()).admitted is None:
        return shown_as_skipped()
    result = steps.command(_SOURCES, {_SOURCES: {"action": HOLD, "addresses": addresses, "state_dir": state_dir}})
    if error := error_of(result):
        show_warning(f"{host}: its ingress entries cannot let in {first_names(addresses)}: {error}")
    return {"changed": bool(result.get("changed"))}
