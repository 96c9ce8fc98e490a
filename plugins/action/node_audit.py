# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``node_audit``."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Sequence
from functools import partial
from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from ..module_utils.audit.audit import ModuleAudit
from ..module_utils.cluster.file import read_file
from ..module_utils.cluster.workloads import Workloads
from ..module_utils.commands.node_audit import (
    TRACEBACKS,
    AuditRequest,
    AuditResponse,
    audit_node,
    decompress,
    nothing_stored,
    pack,
    unpack,
)
from ..module_utils.diagnosis.cause import NOT_DIAGNOSED
from ..module_utils.diagnosis.check import tracebacks_to
from ..module_utils.diagnosis.summary import NODE
from ..module_utils.finding import FAILED, Finding, worst_verdict
from ..module_utils.messages import printable, short_repr
from ..module_utils.netfilter.errors import NetfilterError
from ..module_utils.reconcile.result import SUMMARY, RunResult
from ..module_utils.runs.arguments import ARGUMENTS
from ..module_utils.state_dir import DEFAULT_PATH
from ..modules.node_audit import DOCUMENTATION
from ..plugin_utils.common.arguments import documented_arguments, given_options
from ..plugin_utils.common.bundles.saves import find_node
from ..plugin_utils.common.bundles.states import saved_state
from ..plugin_utils.common.cluster.file import load_items, no_garbage_collection
from ..plugin_utils.common.cluster.host_nodes import node_candidates
from ..plugin_utils.common.cluster.pod_names import name_endpoints
from ..plugin_utils.common.cluster.reduce import ReducedFile, reduce_files
from ..plugin_utils.common.cluster.sources import find_on_controller
from ..plugin_utils.common.command_state import STATE
from ..plugin_utils.common.node.mapped_pods import MappedPods
from ..plugin_utils.common.node.membership import find_candidates
from ..plugin_utils.common.node.selected_pods import SelectedPods
from ..plugin_utils.common.report.results import SUSPICIOUS_INPUT, UNREACHABLE, Recorder, error_of, without_index
from ..plugin_utils.common.run_store import once_per_run, run_folder
from ..plugin_utils.common.runtime.python import run_on_node
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.runtime.vault import use_vault_passwords
from ..plugin_utils.common.terminal import escaping
from ..plugin_utils.common.variables.option_variables import rewrite_messages
from ..plugin_utils.common.variables.settings import KUBE_PROXY, Variables
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown
from ..plugin_utils.diagnose.audit.busy import audit_once, audit_with_changes
from ..plugin_utils.diagnose.audit.collect import keep_node
from ..plugin_utils.diagnose.audit.collected import Collected, read_collected, services_digest
from ..plugin_utils.diagnose.audit.expectations import add_trials, expectation_order
from ..plugin_utils.diagnose.audit.labels import audit_with_labels
from ..plugin_utils.diagnose.audit.recent import read_recent
from ..plugin_utils.diagnose.audit.scope import AuditScope
from ..plugin_utils.diagnose.audit.second_look import note_look
from ..plugin_utils.diagnose.pod_access.connection import use_pod
from ..plugin_utils.diagnose.workloads.export_time import export_time
from ..plugin_utils.diagnose.workloads.store import stored_time, workloads_of_node

display = Display()
# Ansible imports this file once, and runs it for each host.
_ARGUMENTS = documented_arguments(DOCUMENTATION)


class ActionModule(ActionBase):
    """Check the options, audit the node, and take the changes of the cluster into account."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        self._variables = Variables.of_task(self, task_vars)
        warn_about_unknown(self._variables.raw)
        use_vault_passwords(self._loader)
        folder, host = self._variables.get("nodenet_results_dir"), str(self._variables.raw["inventory_hostname"])
        recorder = Recorder(str(folder), host, "node_audit") if folder else None
        try:
            super().run(tmp, task_vars)
            use_pod(self, self._variables, task_vars)
            with no_garbage_collection(), tracebacks_to(partial(display.vvv, host=host)):
                result = self._audit(self.validate_argument_spec(
                    argument_spec=_ARGUMENTS, mutually_exclusive=[("saves", "collect")])[1], host)
        except AnsibleConnectionFailure as error:
            result = {"failed": True, "verdict": FAILED, "msg": f"{UNREACHABLE}: {error.message}", "unreachable": True}
        except (AnsibleError, NetfilterError, ValueError) as error:
            result = {"failed": True, "verdict": FAILED, "msg": str(error)}
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        if recorder:
            recorder.write(result)
            if self._variables.is_on("nodenet_results_only"):
                STATE.finished.add(host)
                # The report shows the rest. Ansible keeps the results of all hosts in one process.
                return {"changed": False, "verdict": result["verdict"], **shown_as_skipped(result["verdict"] == FAILED)}
        return without_index(result)

    def _audit(self, arguments: dict[str, Any], host: str) -> dict[str, Any]:
        given = arguments["modules"]
        if arguments["tolerance"] < 0:
            raise ValueError(f"tolerance: {arguments['tolerance']} is negative. Use a number of seconds")
        scope = AuditScope.of(self._variables, arguments["snapshot"]) if given is None else AuditScope()
        of_roles = scope.options
        if not (given or of_roles or scope.stored):
            raise ValueError("there is nothing to compare, because all modules are switched off")
        options = self._options(
            arguments, {name: of_role.values for name, of_role in of_roles.items()} if given is None else given, host)
        request = AuditRequest({}, {}, scope.by_default, stored=scope.stored,
                               state_dir=str(self._variables.get("node_state_dir") or DEFAULT_PATH),
                               with_exposure=bool(self._variables.get("nodenet_results_dir")))
        results = self._results(request, options, arguments, host)
        note_look(host, results)
        for name, of_role in of_roles.items():
            if results.get(name, {}).get("findings"):
                results[name] = rewrite_messages(results[name], of_role.name_variables)
        return _task_result(results, [*map(SUSPICIOUS_INPUT.finding, arguments["snapshot"].get("notes") or ()),
                                      *scope.notes(results)])

    def _results(self, request: AuditRequest, options: dict[str, dict[str, Any]], arguments: dict[str, Any],
                 host: str) -> dict[str, dict[str, Any]]:
        """Return the result of each module. Invalid options fail only their own module."""
        results: dict[str, dict[str, Any]] = {}
        sources = {}
        for name, values in options.items():
            try:
                sources[name] = self._add_module(request, name, values)
            except ValueError as error:
                results[name] = ModuleAudit(name, RunResult(error=str(error))).to_json()
        folder = arguments["snapshot"].get("workloads")
        if request.modules and folder:
            request = request._replace(workloads=workloads_of_node(folder, *self._node_names(request, host)))
        if sources.get(KUBE_PROXY) and not arguments["saves"]:
            exported_at = self._export_time(options[KUBE_PROXY]["cluster"], arguments["snapshot"])
            request = request._replace(exported_at=exported_at)
        if request.modules or (request.stored and not options):
            export = next(filter(None, sources.values()), None)
            request = request._replace(expectations=expectation_order(self, self._variables, request.modules, export))
            results.update(_audit_saved(request) if arguments["saves"] else self._audit_node(request, arguments, host))
        if folder and KUBE_PROXY in results:
            _note_other_node(results[KUBE_PROXY], request, folder)
        _name_endpoints(results, sources)
        return results

    def _export_time(self, cluster: Any, snapshot: dict[str, Any]) -> float:
        """Return ``AuditRequest.exported_at`` for the option ``cluster``."""
        paths = find_on_controller(self, "cluster", cluster)
        if list(map(os.path.realpath, paths)) != [os.path.realpath(snapshot.get("path") or "")]:
            return export_time(paths, 0)
        if snapshot.get("changes") or snapshot.get("read_at"):
            return 0
        folder = snapshot.get("workloads")
        return export_time(str(snapshot.get("source")).split(", "), stored_time(folder) if folder else 0)

    def _node_names(self, request: AuditRequest, host: str) -> list[str]:
        """Return what the cluster may call this host. Without the option, only the node knows its name."""
        params = next(iter(request.modules.values()))
        candidates = params["node_candidates"] or []
        if params["node_name"]:
            return [*candidates, params["node_name"]]
        return [host.lower(), str(self._variables.get("ansible_host") or host), host.lower().partition(".")[0],
                *candidates]

    def _audit_node(self, request: AuditRequest, arguments: dict[str, Any], host: str) -> dict[str, Any]:
        log, tolerance = arguments["snapshot"].get("changes"), arguments["tolerance"]
        request = request._replace(keep_state=arguments["collect"])
        if log and not any(params["saves"] or params["remote_src"] for params in request.modules.values()):
            shared_file = os.path.join(run_folder(), f"{os.path.basename(log)}.recent")
            recent = read_recent(log, shared_file, time.monotonic() - tolerance)
            audit = partial(audit_with_changes, ask=self._ask, recent=recent, tolerance=tolerance)
            results, request = audit_with_labels(request, audit, log, arguments["snapshot"].get("workloads", ""))
        else:
            results, request = audit_once(request, self._ask)
        if arguments["collect"]:
            _keep(host, request, arguments["snapshot"].get("path", ""))
        if arguments["connect"] and not any(params["saves"] for params in request.modules.values()):
            for result in results.values():
                add_trials(result.get(SUMMARY, {}), request, self._ask)
        return results

    def _options(self, arguments: dict[str, Any], given: dict[str, Any], host: str) -> dict[str, dict[str, Any]]:
        """Return the options of each module that is compared."""
        snapshot = arguments["snapshot"]
        options = {}
        for name, values in given.items():
            if name not in ARGUMENTS or not isinstance(values or {}, dict):
                raise ValueError(f"modules: {short_repr(name)} is not one of {', '.join(ARGUMENTS)} with its options")
            found = {"cluster": snapshot.get("path") or self._variables.get("node_cluster") or None,
                     **given_options(ARGUMENTS[name]["argument_spec"], values or {})}
            if not found["cluster"]:
                del found["cluster"]
            is_collected = False
            if arguments["saves"]:
                saved = find_node(os.path.realpath(arguments["saves"]), str(found.get("node_name") or host))
                found["saves"], is_collected = saved.path, bool(saved.collected)
            # Other saved files do not contain the node's addresses.
            if name != "calico_host_ips" or not found.get("saves") or "addresses" in found or is_collected:
                options[name] = found
        return options

    def _add_module(self, request: AuditRequest, name: str, values: dict[str, Any]) -> ReducedFile | None:
        """Add a module with its cluster file to the request, and return that file. Raises ``ValueError``."""
        checked = ArgumentSpecValidator(**ARGUMENTS[name]).validate(values)
        if checked.error_messages:
            raise ValueError("; ".join(checked.error_messages))
        params = json.loads(json.dumps(checked.validated_parameters, default=str))
        paths, source = params["cluster"], None
        if paths and not params["remote_src"]:
            source = reduce_files(find_on_controller(self, "cluster", paths), run_folder(), display.vv)
            request.clusters[source.sha256] = read_file(source.path)
            params.update(MappedPods(params, source.path).arguments())
            params["node_candidates"] = self._candidates(source.path, params)
            names = params["node_candidates"] and [str(params["node_name"]), *params["node_candidates"]]
            params.update(SelectedPods(params, source.path).arguments(names))
        request.modules[name] = {**params, "cluster": ",".join(paths or ()) or None,
                                 "cluster_sha256": source.sha256 if source else None}
        return source

    def _candidates(self, cluster_file: str, params: dict[str, Any]) -> list[str]:
        if self._task.delegate_to or params["saves"]:
            return node_candidates(cluster_file, params["node_name"], self._variables, not self._task.delegate_to)
        return find_candidates(self, self._variables, cluster_file, params["node_name"])

    def _ask(self, request: AuditRequest) -> AuditResponse:
        """Run the module on the node."""
        request = request._replace(sent_at=time.time())
        result = run_on_node(self, "metal.nodenet.node_audit", {"request": pack(request)}, self._variables.raw)
        if result.get("failed"):
            raise ValueError(error_of(result))
        fields = unpack(result["response"])
        for traceback in fields.pop(TRACEBACKS, ()):
            display.vvv("\n".join(map(printable, traceback.split("\n"))), self._variables.raw["inventory_hostname"])
        response: AuditResponse = fields
        return response


def _task_result(results: dict[str, dict[str, Any]], notes: Sequence[Finding]) -> dict[str, Any]:
    # Reports read the findings of the modules.
    next(iter(results.values()))["findings"] += [note.to_json() for note in notes]
    findings = {json.dumps(finding): finding for result in results.values() for finding in result["findings"]}
    return {"changed": False, "verdict": worst_verdict({finding["severity"] for finding in findings.values()}),
            "findings": list(findings.values()), "modules": json.loads(json.dumps(results))}


def _name_endpoints(results: dict[str, dict[str, Any]], sources: dict[str, ReducedFile | None]) -> None:
    for name, source in sources.items():
        if source and results[name].get("traffic"):
            name_endpoints(results[name]["traffic"], source.pod_names)


def _note_other_node(result: dict[str, Any], request: AuditRequest, folder: str) -> None:
    """Add a note if the node has turned out to be another one than that whose pods it got."""
    node = result.get(SUMMARY, {}).get(NODE)
    if node and node != Workloads(*request.workloads or ()).node and workloads_of_node(folder, node):
        result["findings"].append(NOT_DIAGNOSED.finding(
            "pods and policies are not checked, because the Node has another name than the host. Set node_name"
        ).to_json())


def _keep(host: str, request: AuditRequest, snapshot: str) -> None:
    """Keep the input of an audit for the archive of ``collect``."""
    collected = Collected(list(map(decompress, request.states)), list(request.starts), request.entries(),
                          request.problem)
    if collected.changes:
        collected.services = once_per_run("services digest", [snapshot],
                                          lambda _name: services_digest(load_items(snapshot)))
    keep_node(host, next(iter(request.modules.values()), {}).get("node_name") or host, collected)


def _audit_saved(request: AuditRequest) -> dict[str, Any]:
    if not request.modules:
        return {KUBE_PROXY: nothing_stored().to_json()}
    saved = {one["saves"]: find_node(*os.path.split(one["saves"])) for one in request.modules.values()}
    for file in filter(None, (one.collected for one in saved.values())):
        # It has everything, so the modules treat it like the node.
        modules = {name: {**params, "saves": None} for name, params in request.modules.items()}
        audits = read_collected(file).audit(request._replace(modules=modules))
        return {audited.module: audited.to_json() for audited in audits}
    return audit_node(request._replace(stored=()), lambda path: saved_state(saved[path]))["modules"]
