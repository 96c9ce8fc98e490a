# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_explain_step``. Only a step with the option ``read`` connects to a host."""

from __future__ import annotations

import json
import os
from dataclasses import replace
from functools import cache, cached_property, partial
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from ..module_utils.commands.node_audit import pack
from ..module_utils.diagnosis.cause import Cause
from ..module_utils.diagnosis.check import tracebacks_to
from ..module_utils.kube_proxy.arguments import ProxyParams
from ..module_utils.messages import one_line, short_repr
from ..module_utils.netfilter.errors import NetfilterError
from ..module_utils.probes.model import ProbeRequest, ProbeResponse
from ..module_utils.reconcile.drift import RUN_FAILED
from ..module_utils.sender.attempts import TCP, UDP
from ..modules import _explain_step, cluster_snapshot
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.bundles.contents import has_members
from ..plugin_utils.common.cluster.file import no_garbage_collection
from ..plugin_utils.common.cluster.sources import find_on_controller, load_cluster
from ..plugin_utils.common.files import make_report_folder, write_private
from ..plugin_utils.common.report.output import print_report, show
from ..plugin_utils.common.report.results import NODE_UNREACHABLE, error_of
from ..plugin_utils.common.runtime.delegation import as_delegate
from ..plugin_utils.common.runtime.python import run_on_node
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.runtime.vault import use_vault_passwords
from ..plugin_utils.common.selection.host_pattern import ignored_pattern
from ..plugin_utils.common.terminal import escaping, show_warning
from ..plugin_utils.common.variables.access import wants_pod
from ..plugin_utils.common.variables.kubespray import kubespray_node_name
from ..plugin_utils.common.variables.option_variables import replacing_options
from ..plugin_utils.common.variables.settings import KUBE_PROXY, Variables, audit_options, cluster_paths
from ..plugin_utils.common.variables.unloaded_variables import check_unloaded
from ..plugin_utils.common.variables.variable_values import check_playbook_values
from ..plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ..plugin_utils.diagnose.explain.page import render_answer
from ..plugin_utils.diagnose.explain.path.follow import Follower
from ..plugin_utils.diagnose.explain.path.nodes import proxy_params, state_request
from ..plugin_utils.diagnose.explain.probes import Probes
from ..plugin_utils.diagnose.explain.progress import Progress
from ..plugin_utils.diagnose.explain.question.api import read_objects
from ..plugin_utils.diagnose.explain.question.floating_ips import MappingsOf, NodeMapping
from ..plugin_utils.diagnose.explain.question.inventory import inventory_mappings
from ..plugin_utils.diagnose.explain.question.names import Names, parse_names, parse_target
from ..plugin_utils.diagnose.explain.question.question import Question, look_up
from ..plugin_utils.diagnose.explain.resolving import NameLookup
from ..plugin_utils.diagnose.explain.rule_search import RuleSearch
from ..plugin_utils.diagnose.pod_access.client import delete_pods
from ..plugin_utils.diagnose.pod_access.connection import use_pod

_LONGEST_WATCH = 600
_SOURCES = ("file", "objects", "api")
#: The variables that explain.yml passes to options.
_VARIABLES = {option: f"nodenet_{option}" for option in ("frontend", "via", "connect", "watch", "max_nodes", "saves")}


class ActionModule(ActionBase):
    """Start a question, read and trace a node for it, or give the answer."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Do the step and return the module's result."""
        super().run(tmp, task_vars)
        self._variables = task_vars or {}
        use_vault_passwords(self._loader)
        _result, arguments = self.validate_argument_spec(
            argument_spec=documented_arguments(_explain_step.DOCUMENTATION), required_by={"read": "question"},
            mutually_exclusive=[("source", "question")], required_one_of=[("source", "question")])
        options = json.loads(json.dumps(arguments, default=str))
        try:
            with no_garbage_collection(), tracebacks_to(Display().vvv):
                progress = Progress.load(options["question"]) if options["question"] else self._start(options)
                result: dict[str, Any] = {}
                if options["read"]:
                    with as_delegate(self, Variables.of_task(self, self._variables)):
                        result = self._read(progress, options["read"], options["cluster"])
                progress, unread = self._advance(progress, options["cluster"])
                unread = unread or progress.watch(self._host_of, _show)
                if not unread:
                    progress.follow_sightings()
                    progress, unread = self._advance(progress, options["cluster"])
                result.update(question=progress.name,
                              unread=[{"node": node, "host": host} for node, host in unread.items()])
                if not unread and not options["read"]:
                    delete_pods()
                    result.update(_answer(progress))
                progress.save()
        except (NetfilterError, ValueError, OSError) as error:
            # Do not log the cause, which can contain secrets.
            raise AnsibleActionFail(replacing_options(_VARIABLES)(str(error))) from None
        return {"changed": False, **result}

    def _advance(self, progress: Progress, cluster: dict[str, Any]) -> tuple[Progress, dict[str, str]]:
        """Return the progress and the hosts to read next. Begin again if a node has the address as a floating IP."""
        while True:
            unread = progress.advance(self._host_of, self._params_of)
            if not progress.search.has_news:
                return progress, unread
            progress.search.has_news = False
            progress = replace(self._ask({**progress.options, "cluster": cluster}, progress.search), name=progress.name)

    def _start(self, options: dict[str, Any]) -> Progress:
        variables = Variables.of_task(self, self._variables)
        _refuse_service(variables, options["destination"])
        check_playbook_values(variables)
        check_unloaded(variables, self._loader)
        # This refuses a wrong value also if no node is read.
        wants_pod(variables.get)
        problem = ignored_pattern(variables, self._task)
        if problem:
            show_warning(problem)
        saves, connect = options["saves"], options["connect"]
        if not 0 <= options["watch"] <= _LONGEST_WATCH:
            raise ValueError(f"watch: {options['watch']} is not a number of seconds from 0 to {_LONGEST_WATCH}")
        if saves and options["watch"]:
            raise ValueError("watch: no node is accessed with saved files")
        if options["max_nodes"] < 1:
            raise ValueError(f"max_nodes: {options['max_nodes']} is not a positive number")
        if saves and not has_members(saves):
            raise ValueError(f"saves: {short_repr(saves)} is not a directory or an archive")
        if saves and connect:
            raise ValueError("connect: a real connection needs the node, which is not accessed with saved files")
        return self._ask(options, RuleSearch(options["via"] or ""))

    def _ask(self, options: dict[str, Any], search: RuleSearch) -> Progress:
        """Look up source and destination, with the floating IPs that the search has found so far."""
        names = parse_names(options["source"] or "", options["destination"] or "")
        saves, connect = options["saves"], options["connect"]
        question, items = self._look_up(names, options["cluster"], search, options["frontend"], options["via"])
        has_no_address = question.destination.problem and not question.destination.awaits_search
        if options["watch"] and question.source.node:
            raise ValueError(f"watch: {question.source.title} is in the cluster. Use nodenet_connect for it")
        if options["watch"] and (has_no_address or question.frontend.protocol not in (TCP, UDP)):
            raise ValueError(f"watch: {question.destination.title} has no address for TCP or UDP")
        probes = Probes.of(question, options["watch"]) if connect or options["watch"] else None
        return Progress(Follower(question), saves, probes, options["max_nodes"], options["dest"],
                        self._name_lookup(names, question, items, saves), search=search,
                        options={name: value for name, value in options.items() if name != "cluster"})

    def _name_lookup(self, names: Names, question: Question, items: list[Any], saves: str | None) -> NameLookup | None:
        if not names.target.host_name:
            return None
        if saves or not self._host_of(question.source.node):
            raise names.target.error(f"{names.target.host_name} is resolved on {question.source.node}, which this run "
                                     "does not access. Give ADDRESS:PORT")
        return NameLookup(names, question, items)

    def _question(self, cluster: dict[str, Any], search: RuleSearch, names: Names) -> Question:
        return self._look_up(names, cluster, search)[0]

    def _look_up(self, names: Names, cluster: dict[str, Any], search: RuleSearch, frontend: str = "",
                 via: str = "") -> tuple[Question, list[Any]]:
        """Return the question, and the objects of the cluster."""
        problems: list[str] = []

        @cache
        def mappings_of(address: str) -> list[NodeMapping]:
            hosts = ((node, self._variables_of(node)) for node in self._hosts_by_node)
            return [*inventory_mappings(address, hosts, problems), *search.mappings]

        items, notes = self._objects(names, cluster, mappings_of)
        question = look_up(names, items, frontend, via, notes, mappings_of)
        return question._replace(notes=[*question.notes, *problems]), items

    def _objects(self, names: Names, cluster: dict[str, Any], mappings_of: MappingsOf) -> tuple[list[Any], list[str]]:
        """Return the objects of the cluster, and notes about them."""
        given = {name: cluster[name] for name in _SOURCES if cluster.get(name) is not None}
        variables = Variables.of_task(self, self._variables)
        if not given and variables.read("node_cluster"):
            given = {"file": cluster_paths(variables.get("node_cluster"), variables)}
        if len(given) != 1:
            raise ValueError("set exactly one of nodenet_cluster_file, nodenet_cluster_objects and "
                             "nodenet_cluster_api, or use the inventory plugin metal.nodenet.cluster")
        spec = documented_arguments(cluster_snapshot.DOCUMENTATION)
        checked = ArgumentSpecValidator({name: spec[name] for name in given}).validate(given)
        if checked.error_messages:
            raise ValueError(f"cluster: {'; '.join(checked.error_messages)}")
        [(name, value)] = checked.validated_parameters.items()
        if name == "api":
            return read_objects(names, value, mappings_of)
        return load_cluster(find_on_controller(self, name, value)) if name == "file" else value, []

    def _read(self, progress: Progress, node: str, cluster: dict[str, Any]) -> dict[str, Any]:
        has_pod = use_pod(self, Variables.of_task(self, self._variables), self._variables, node)
        if lookup := progress.lookup:
            ask = partial(self._question, cluster, progress.search)
            progress.follower = lookup.follower(self._send(lookup.request), ask)
            progress.lookup = None
            return {}
        if node in progress.requests:
            progress.results[node] = self._send(progress.requests.pop(node))
            return {}
        state_dir = audit_options(KUBE_PROXY, self._variables_of(node)).values.get("state_dir")
        result = self._run_on_node("node_audit", request=pack(state_request(progress.follower.question, state_dir)))
        if result.get("failed"):
            reason = one_line(error_of(result))
            progress.receive(node, Cause(NODE_UNREACHABLE if result.get("unreachable") else RUN_FAILED,
                                         f"the node could not be read: {reason}",
                                         fix=(RUN_FAILED if has_pod else NODE_UNREACHABLE).fix))
            return {"msg": reason, **shown_as_skipped()}
        progress.receive(node, result["response"])
        if progress.probes and node in progress.responses:
            progress.probes.on_node(progress.follower.question, node, self._send)
        return {}

    def _send(self, request: ProbeRequest) -> ProbeResponse | str:
        result = self._run_on_node("connection_probe", request=json.dumps(request))
        return error_of(result) or ProbeResponse.from_json(json.loads(result["response"]))

    def _run_on_node(self, module: str, **arguments: Any) -> dict[str, Any]:
        try:
            try:
                return run_on_node(self, f"metal.nodenet.{module}", arguments, self._variables)
            finally:
                self._remove_tmp_path(self._connection._shell.tmpdir)
        except AnsibleError as error:
            return {"failed": True, "unreachable": isinstance(error, AnsibleConnectionFailure), "msg": error.message}

    def _variables_of(self, node: str) -> Variables:
        host = self._host_of(node)
        return Variables.of_task(self, self._variables["hostvars"][host] if host else self._variables)

    def _params_of(self, node: str) -> ProxyParams:
        """Return the options of kube-proxy that an audit of this node would get from its variables."""
        options = audit_options(KUBE_PROXY, self._variables_of(node))
        try:
            return proxy_params(options.values)
        except ValueError as error:
            raise ValueError(f"{node}: {options.name_variables(str(error))}") from None

    def _host_of(self, node: str) -> str:
        """Return the host of the play that is this node; empty if there is none."""
        if node in self._variables["ansible_play_hosts_all"] and self._node_of(node) == node:
            return node
        return self._hosts_by_node.get(node, "")

    @cached_property
    def _hosts_by_node(self) -> dict[str, str]:
        # Computing the variables of all hosts is slow.
        return {self._node_of(host): host for host in self._variables["ansible_play_hosts_all"]}

    def _node_of(self, host: str) -> str:
        value = self._variables["hostvars"][host].get
        return str(value("node_name") or kubespray_node_name(value) or host)


def _show(text: str) -> None:
    # Only stderr is not buffered beside a pipe.
    show(text, on_stderr=True)


def _refuse_service(variables: Variables, destination: str) -> None:
    """Raise ``ValueError`` if the variable ``service`` asks for a destination. An inventory can have its own use."""
    if "destination" in variables.extra and "service" not in variables.extra:
        return
    try:
        service = str(variables.get("service"))
        parse_target(service)
    except (AnsibleError, ValueError):
        return
    if service != destination:
        raise ValueError(f"The variable service is no longer read. Use -e destination={service}")


def _answer(progress: Progress) -> dict[str, Any]:
    """Print the answer, write its page, and return it."""
    answer = answer_of(progress.follower, progress.probes)
    lines = format_answer(answer, Display().columns)
    if progress.dest:
        make_report_folder(progress.dest)
        page = os.path.join(progress.dest, "explain.html")
        write_private(page, render_answer(progress.follower.question, answer).encode())
        lines.append(f"Report:   {page}")
    print_report(lines)
    return {"answer": answer.word.value, "reachable": answer.reachable, "not_checked": list(answer.unchecked),
            "lines": lines,
            "findings": [{**finding.to_json(), "nodes": sorted(nodes)} for finding, nodes in answer.findings.items()]}
