# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``explain_step``. Only a step with the option ``read`` connects to a host."""

from __future__ import annotations

import json
import os
from functools import cached_property
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import STATE, AuditRequest, pack
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line, short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.modules import cluster_snapshot, explain_step
from ansible_collections.metal.nodenet.plugins.plugin_utils.arguments import documented_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.bundles.contents import has_members
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.file import no_garbage_collection
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.sources import find_on_controller, load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.api import read_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.follow import Follower
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import Names, parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.page import render_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.progress import Progress, States
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question, look_up
from ansible_collections.metal.nodenet.plugins.plugin_utils.files import write_private
from ansible_collections.metal.nodenet.plugins.plugin_utils.kubespray import kubespray_node_name
from ansible_collections.metal.nodenet.plugins.plugin_utils.option_variables import replacing_options
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.output import print_report
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import error_of

_SOURCES = ("file", "objects", "api")
#: The variables that explain.yml passes to options.
_VARIABLES = {option: f"nodenet_{option}" for option in ("frontend", "via", "connect", "max_nodes", "saves")}


class ActionModule(ActionBase):
    """Start a question, read a node for it, or follow the connection over the nodes that were read."""

    TRANSFERS_FILES = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Do the step and return the module's result."""
        super().run(tmp, task_vars)
        self._variables = task_vars or {}
        _result, arguments = self.validate_argument_spec(
            argument_spec=documented_arguments(explain_step.DOCUMENTATION), required_by={"read": "question"},
            mutually_exclusive=[("source", "question")], required_one_of=[("source", "question")])
        options = json.loads(json.dumps(arguments, default=str))
        try:
            with no_garbage_collection():
                progress = Progress.load(options["question"]) if options["question"] else self._start(options)
                result = self._read(progress, options["read"]) if options["read"] else self._follow(progress)
                progress.save()
        except (NetfilterError, ValueError, OSError) as error:
            # Do not log the cause, which can contain secrets.
            raise AnsibleActionFail(replacing_options(_VARIABLES)(str(error))) from None
        return {"changed": False, **result}

    def _start(self, options: dict[str, Any]) -> Progress:
        names = parse_names(options["source"] or "", options["service"])
        saves, connect = options["saves"], options["connect"]
        if options["max_nodes"] < 1:
            raise ValueError(f"max_nodes: {options['max_nodes']} is not a positive number")
        if saves and not has_members(saves):
            raise ValueError(f"saves: {short_repr(saves)} is not a directory or an archive")
        if saves and connect:
            raise ValueError("connect: a real connection needs the node, which is not accessed with saved files")
        items, notes = self._objects(names, options["cluster"])
        question = look_up(names, items, options["frontend"], options["via"], notes)
        reason = "the source's node was not read" if question.source.node else "the source is outside the cluster"
        return Progress(question, saves, connect, options["max_nodes"], options["dest"],
                        probe={"outcome": "", "detail": reason} if connect else {})

    def _objects(self, names: Names, cluster: dict[str, Any]) -> tuple[list[Any], list[str]]:
        """Return the objects of the cluster, and notes about them."""
        given = {name: cluster[name] for name in _SOURCES if cluster.get(name) is not None}
        if len(given) != 1:
            raise ValueError("set exactly one of nodenet_cluster_file, nodenet_cluster_objects and "
                             "nodenet_cluster_api, or use the inventory plugin metal.nodenet.cluster")
        spec = documented_arguments(cluster_snapshot.DOCUMENTATION)
        checked = ArgumentSpecValidator({name: spec[name] for name in given}).validate(given)
        if checked.error_messages:
            raise ValueError(f"cluster: {'; '.join(checked.error_messages)}")
        [(name, value)] = checked.validated_parameters.items()
        if name == "api":
            return read_objects(names, value)
        return load_cluster(find_on_controller(self, name, value)) if name == "file" else value, []

    def _read(self, progress: Progress, node: str) -> dict[str, Any]:
        result = self._run_on_node("node_audit", request=pack(AuditRequest({}, {}, wanted=STATE)))
        if result.get("failed"):
            progress.errors[node] = one_line(error_of(result))
            return {"skipped": True, "msg": progress.errors[node]}
        progress.responses[node] = result["response"]
        if progress.connect and node == progress.question.source.node:
            progress.probe = self._probe(progress.question)
        return {}

    def _probe(self, question: Question) -> dict[str, str]:
        frontend = question.frontend
        result = self._run_on_node("connection_probe", source=question.address, destination=frontend.address,
                                   port=frontend.port, protocol=frontend.service.key.protocol)
        return {"outcome": result.get("outcome", ""), "detail": error_of(result) or result["detail"]}

    def _run_on_node(self, module: str, **arguments: Any) -> dict[str, Any]:
        try:
            return dict(self._execute_module(module_name=f"metal.nodenet.{module}", module_args=arguments,
                                             task_vars=self._variables))
        except AnsibleError as error:
            return {"failed": True, "msg": error.message}
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)

    def _follow(self, progress: Progress) -> dict[str, Any]:
        states = States(progress, self._host_of)
        follower = Follower(progress.question, states.get)
        paths = follower.paths()
        result = {"question": progress.name,
                  "unread": [{"node": node, "host": host} for node, host in states.unread.items()]}
        if states.unread:
            return result
        answer = answer_of(progress.question, paths, follower.notes, progress.probe)
        lines = format_answer(answer, Display().columns)
        if progress.dest:
            os.makedirs(progress.dest, mode=0o700, exist_ok=True)
            page = os.path.join(progress.dest, "explain.html")
            write_private(page, render_answer(progress.question, answer).encode())
            lines.append(f"Report:   {page}")
        return {**result, "answer": answer.word, "reachable": answer.reachable, "lines": lines, **print_report(lines)}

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
