# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks at one node: gets the result of each step without a write, and the joint effect of the modules."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.announcements.fleet_answers import without_later_hosts
from ....module_utils.announcements.link_answer import LINK_ANSWERS, LinkAnswer
from ....module_utils.expectations.results import (
    EXPECTED,
    EntryPaths,
    EntryProblem,
    NodePaths,
    as_json,
    module_with_objects,
)
from ....module_utils.felix.ip_pools import read_pools
from ....module_utils.harms.harm import Harm, harms_in
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS, FoundCauses
from ....module_utils.reconcile.result import CAUSES, OFFER, edits_in
from ....module_utils.runs.module_exit import WRONG_CLUSTER
from ...common.command_state import STATE
from ...common.node.exported_pods import pool_networks_in
from ...common.node.run_addresses import OPTION
from ...common.report.results import OUTLOOK, error_of
from ...common.runtime.private_names import task_of
from ...common.variables.settings import KUBE_PROXY, Options
from ..journal.entries import enter
from ..journal.records import RolledBackAlone
from ..journal.written import note_addresses
from ..judge.evidence import MAPPINGS, POOLED_ADDRESSES
from ..judge.floating_ips import places_by_objects
from ..judge.node_traffic import node_traffic
from ..pin.module_changes import with_options
from .host_export import HostExport, name_clients
from .host_record import HostRecord, StepResult
from .host_settings import STOP_HEALING, HostSettings
from .host_steps import GUARD, HostSteps, plain, with_cached_cluster
from .loss_facts import add_dropped_entries, add_export_facts, note_unchanged_services, own_exported_pods
from .offers import note_offer

_Results = Mapping[str, Mapping[str, Any]]


class NodeModules:
    """The steps of the host of a task."""

    def __init__(self, steps: HostSteps, record: HostRecord, settings: HostSettings) -> None:
        self.steps, self.record, self.settings = steps, record, settings
        self.action, self.host = steps.action, settings.host
        #: The arguments that each module has got on the node.
        self.sent: dict[str, Mapping[str, Any]] = {name: known.sent for name, known in record.results.items()
                                                   if name in MODULE_ORDER}
        #: From a first look with an export: what the node shows to other hosts, and what it has kept of them.
        self.hosts: dict[str, Any] | None = None

    @cached_property
    def export(self) -> HostExport:
        """The export that the modules read."""
        return HostExport(self.settings)

    def options(self, module: str) -> Options:
        """Return the options that the variables give a module."""
        return self.settings.steps[module]

    def results(self) -> dict[str, dict[str, Any]]:
        """Return the result of each module in the last look."""
        return {name: self.record.results[name].result for name in self.settings.modules}

    def sysctl_harms(self) -> list[Harm]:
        """Return the harms of the other steps in the last look."""
        return [harm for step, known in self.record.results.items() if step not in MODULE_ORDER
                for harm in harms_in(known.result)]

    def look(self, is_check: bool, is_first: bool = False) -> None:
        """Put the result of each step into the record, and write nothing. Raises ``AnsibleError``.

        Without ``is_check``, a module that has nothing to change runs for real, and so records its input.
        ``is_first``: raise ``KeptByProxy`` or ``HasStoredParts`` instead, if the node needs other steps.
        """
        record, settings, start = self.record, self.settings, time.monotonic()
        steps = {step: self._for_look(step) for step in settings.steps if step != STOP_HEALING}
        has_saves = any(options.values.get("saves") for options in steps.values())
        request = self._notes_request(is_check, has_saves)
        for_real_run: dict[str, Any] = {} if is_check or has_saves else {
            "effects": self._effects_request(settings.modules), "exported_pods": own_exported_pods(settings)}
        results, fields = self.steps.execute(
            steps, settings.clusters, is_check, None if has_saves else self._outlook_request, noted_runs=request,
            selection=self._selection_request(is_first, has_saves), **for_real_run,
            sources=self._sources_request(has_saves),
            plain_names=self._names_request(has_saves), hosts=self._hosts_request(is_first, has_saves))
        self._keep_hosts(plain(fields["hosts"]))
        record.used_names = plain(fields["used_names"])
        self._keep_notes(plain(fields["noted_runs"]), request)
        record.seconds, record.python = time.monotonic() - start, self.steps.python
        record.outlook, record.other_guard = plain(fields["outlook"]), plain(fields["other_guard"])
        record.effect_warnings, record.built_in = plain(fields["effect_warnings"]), plain(fields["built_in"])
        record.untried, record.sources = plain(fields["untried"]), plain(fields["sources"])
        if fields.get("machine") and not (has_saves or settings.is_removal):
            STATE.machine_identities.set(self.host, str(fields["machine"]))
        record.work = [step for step, known in results.items()
                       if step in fields["checked"] or known.result.get("changed")]
        for module in settings.modules:
            results[module] = self._note_module(module, steps[module], results[module], module in fields["checked"])
        record.results = {step: StepResult(*plain(known)) for step, known in results.items()}

    def _selection_request(self, is_first: bool, has_saves: bool) -> dict[str, Any] | None:
        """Return what the node needs to answer for the modules that no variable switches on or off."""
        if has_saves:
            return None
        settings = self.settings
        return {"state_dir": settings.state_dir, "asks_for_proxy": is_first and settings.may_keep_proxy,
                "asks_for_stored": is_first and settings.asks_for_stored, "without_input": list(settings.without_input)}

    def _keep_hosts(self, answer: dict[str, Any] | None) -> None:
        self.hosts = self.hosts or answer

    def _hosts_request(self, is_first: bool, has_saves: bool) -> dict[str, Any] | None:
        """Return what the node needs to answer with :attr:`hosts`. The filters of other hosts may need it."""
        is_needed = is_first and self.settings.export and not (has_saves or self.settings.is_removal)
        return {"state_dir": self.settings.state_dir} if is_needed else None

    def _sources_request(self, has_saves: bool) -> dict[str, Any] | None:
        """Return the argument of ``read_sources``."""
        is_needed = self.settings.modules and not (has_saves or self.settings.is_removal)
        return {"state_dir": self.settings.state_dir} if is_needed else None

    def _names_request(self, has_saves: bool) -> dict[str, Any] | None:
        """Return the argument of ``read_used_names``."""
        return None if has_saves else {"state_dir": self.settings.state_dir, "names": self.settings.gate.lasting}

    def _notes_request(self, is_check: bool, has_saves: bool) -> dict[str, Any]:
        """Return the argument of ``read_noted_runs``. A removal always looks in check mode."""
        reports = bool(self.record.command) and (self.settings.is_removal or not is_check)
        return {} if has_saves else {"state_dir": self.settings.state_dir, "reports": reports}

    def _keep_notes(self, runs: list[dict[str, Any]], request: Mapping[str, Any]) -> None:
        """Keep the notes of the node, and let the result report its own rollbacks."""
        self.record.noted_runs = runs
        for run in runs:
            if run["is_untold"] and request["reports"]:
                enter(RolledBackAlone(run["run_id"], run["reason"]), self.host)

    def _note_module(self, module: str, options: Options, known: StepResult, is_check: bool) -> StepResult:
        """Keep what the look has learned from a module, and return its result with what the controller adds."""
        sent, result = known
        self.sent[module] = sent
        if module == KUBE_PROXY:
            note_offer(self.host, result.pop(OFFER, None))
        # The node has corrected the first two options, and the write must also have the third.
        self.options(module).values.update({name: sent[name] for name in ("remember", "kube_proxy_mode", "pod_pools")
                                            if name in sent})
        self.record.has_wrong_cluster |= bool(result.pop(WRONG_CLUSTER, False))
        note_addresses(self.host, result, is_check=is_check)
        if module == KUBE_PROXY:
            note_unchanged_services(self.settings, result)
        add_dropped_entries(module, self.settings, sent, result)
        result = self.with_contradictions(module, result)
        if self.settings.window.separates_endpoints and not result.get("failed"):
            result = with_options(module, options.values, result)
        return StepResult(sent, result)

    def _for_look(self, step: str) -> Options:
        values, variables = self.settings.steps[step]
        demands: dict[str, Any] = {}
        if step == INGRESS_MODULE and self.settings.sources:
            # The write needs them, too.
            values[OPTION] = {**values.get(OPTION, {}), "sources": self.settings.sources}
        if step == KUBE_PROXY:
            demands.update(other_nodes=values.get("other_nodes", {}), pod_pools=self._listed_pools())
        if step == KUBE_PROXY and self.settings.window.separates_endpoints:
            demands["review"] = True
        if step in MODULE_ORDER and self.settings.server:
            demands["keep_reachable"] = self.settings.server
        return Options({**values, **demands}, variables)

    def _listed_pools(self) -> list[str]:
        """Return the pools that the variables give ``calico_masq``. That module reports invalid ones."""
        masquerade = self.settings.steps.get("calico_masq")
        try:
            pools = read_pools(masquerade.values.get("pools") or ())[0] if masquerade else []
        except (ValueError, TypeError):
            return []
        return [pool.network.text for pool in pools]

    def with_contradictions(self, module: str, result: dict[str, Any]) -> dict[str, Any]:
        """Return the result of a module with the warnings about options that contradict the export."""
        warnings = [] if result.get("failed") else self.export.warnings(module, self.options(module).values)
        return {**result, "warnings": [*(result.get("warnings") or ()), *warnings]} if warnings else result

    def _outlook_request(self, sent: _Results) -> dict[str, Any]:
        return {"compares_all": self.settings.has_gate, "expectations": self.expectation_request(sent),
                "built_in": self._built_in_request(sent) if self._tries else None,
                "effects": self._effects_request(sent), "is_pinned": bool(self.settings.window.plan_name)}

    def _effects_request(self, modules: Iterable[str]) -> dict[str, Any] | None:
        """Return what the node needs to trace the effects of entries; None without a module of Calico."""
        if all(module == KUBE_PROXY for module in modules):
            return None
        return {"sysctls": self.export.sysctls(), "state_dir": self.settings.state_dir}

    def expectation_request(self, sent: _Results) -> dict[str, Any] | None:
        """Return what the node needs to look up the expectations. ``sent``: the arguments of each module."""
        if not self.settings.expectations.entries or not sent:
            return None
        return {**self.export.request(sent), "counts_triable": self._tries}

    @property
    def _tries(self) -> bool:
        """Whether a write with trials can follow the look."""
        return self.settings.window.tries_connections and not task_of(self.action).check_mode

    def _built_in_request(self, sent: _Results) -> dict[str, Any]:
        """Return what the node needs to find its built-in connections. Each run sends it, so it reads no file."""
        return {"node_names": self.settings.node_names(module_with_objects(sent)),
                "pools": pool_networks_in(sent.get("calico_masq", {}).get("pools"))}

    def guard_status(self) -> dict[str, Any]:
        """Return the result of ``commit_guard`` with ``state: gathered``."""
        return self.steps.check(GUARD, self.guard_options({"state": "gathered"}))

    def guard_options(self, arguments: Mapping[str, Any]) -> Options:
        """Return the options of ``commit_guard`` on this node."""
        return Options({**arguments, "state_dir": self.settings.state_dir},
                       {"state_dir": "node_state_dir", "timeout": "nodenet_commit_confirm_timeout"})

    def outlook(self, results: _Results, is_gate: bool = False) -> dict[str, Any] | None:
        """Return the result of ``review/outlook.py`` after a look; None if it would add nothing.

        ``is_gate``: losses are refused, so all destinations must be compared.
        """
        entries = self.settings.expectations.entries
        changing = [name for name, result in results.items() if result.get("plan_sha256")]
        compares_all = is_gate and (len(changing) > 1 or bool(node_traffic(results, None).unfinished))
        if not (compares_all or entries) and results.keys() <= {KUBE_PROXY}:
            return None
        outlook: dict[str, Any] = {}
        if not any(arguments.get("saves") for arguments in self.sent.values()):
            outlook = self._read_outlook(results, compares_all)
        if entries and EXPECTED not in outlook:
            problem = EntryProblem(error_of(outlook) or "saved rules cannot show it", False, is_broken=bool(changing))
            outlook[EXPECTED] = as_json(NodePaths([EntryPaths(entry, problems=[problem]) for entry in entries]))
        return outlook or None

    def _read_outlook(self, results: _Results, compares_all: bool) -> dict[str, Any]:
        outlook = self.record.outlook
        if not outlook or (compares_all and not self.settings.has_gate):
            sent, edits = {name: with_cached_cluster(values) for name, values in self.sent.items()}, edits_in(results)
            planned = [name for name, result in results.items() if edits and name in sent and not result.get("failed")]
            outlook = self.steps.command(OUTLOOK, {
                "runs": [{"module": name, "options": sent[name]} for name in planned], "edits": edits,
                "compares_all": compares_all, "expectations": self.expectation_request(sent),
                "effects": self._effects_request(sent)})
        if "after" not in outlook:
            return outlook
        mapped = self.export.mapped_pods(self.sent)
        outlook = {**outlook, MAPPINGS: self.export.mappings(self.sent, mapped),
                   POOLED_ADDRESSES: self.export.pooled_addresses(self.sent, mapped, outlook)}
        answers = [LinkAnswer(*fields) for fields in outlook.get(LINK_ANSWERS, ())]
        if any(answer.old_nodes for answer in answers):
            outlook[LINK_ANSWERS] = list(map(list, without_later_hosts(answers, self._later_batches())))
        if outlook["pods"]:
            outlook["pods"] = places_by_objects(outlook["pods"], self.host, self.sent.values())
            outlook["pod_names"] = mapped.names(outlook["after"][FLOATING_IPS])
        return outlook

    def _later_batches(self) -> list[str]:
        """Return the hosts that ``serial`` puts after the batch of this one."""
        hosts, batch = (list(map(str, self.steps.task_vars.get(name, ())))
                        for name in ("ansible_play_hosts", "ansible_play_batch"))
        return hosts[hosts.index(batch[-1]) + 1:] if batch and batch[-1] in hosts else []

    def with_causes(self, results: Mapping[str, dict[str, Any]],
                    outlook: Mapping[str, Any] | None) -> dict[str, dict[str, Any]]:
        """Return the results of the modules with that of ``review/causes.py``, for verdict and summary."""
        first = next(iter(edits_in(results)), None)
        if not first or any(sent.get("saves") for sent in self.sent.values()):
            return dict(results)
        outlook = outlook or self._read_outlook(results, compares_all=False)
        causes: FoundCauses = outlook.get(CAUSES) or FoundCauses(unfinished=error_of(outlook))
        add_export_facts(causes, self.settings, self.sent, outlook, bool(results.get(KUBE_PROXY, {}).get("followed")))
        if use := causes.get("use"):
            name_clients(use, {sent.get("cluster_sha256") or "" for sent in self.sent.values()})
        return {**results, first: {**results[first], CAUSES: causes}}
