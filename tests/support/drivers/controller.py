# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the action plugins of the playbooks that only read, in their order, without the cost of ``ansible-playbook``.

The variables are a dictionary, and ``Node.run_module`` replaces Ansible's connection. So only a play shows whether a
playbook passes the right arguments, and what Ansible prints.
"""

from __future__ import annotations

import importlib
import importlib.util
import json
import multiprocessing
import os
import sys
import tempfile
from functools import cache
from pathlib import Path
from types import SimpleNamespace

from ansible import constants
from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import controller_directory
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.cluster_source import source_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime import inner_action, python
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import OF_NODE_CLUSTER, Variables

from support.harness.fleet import TOP
from support.harness.node import enter_namespace
from support.harness.playbooks import PlaybookRun, state_dir
from support.harness.preloading import import_package

_PLUGINS = "ansible_collections.metal.nodenet.plugins"
_RESULTS = "nodenet-results"


class Controller:
    """An inventory. ``nodes`` has None for a host that is unreachable, and ``of_hosts`` the variables of each host."""

    def __init__(self, folder, nodes, **variables):
        self.folder, self.nodes, self.variables = folder, dict(nodes), variables
        self.of_hosts = {name: {} for name in nodes}
        #: The network namespace of the controller.
        self.namespace = ""
        #: Runs in the process of an audit, before it reads nodes again.
        self.before_second_look = lambda: None

    @classmethod
    def of_site(cls, site):
        """Return the controller for the inventory that a ``TriedSite`` has written. It runs on the router."""
        group = site.fleet.read("inventory.yml")["nodes"]
        # The templates among them give what a controller has by default, or concern the connection.
        controller = cls(site.fleet.folder, site.fleet.nodes,
                         **{name: value for name, value in group["vars"].items() if "{{" not in str(value)})
        controller.of_hosts, controller.namespace = group["hosts"], site.hosts["router"].name
        return controller

    def write(self, name, content):
        """Write a JSON file to the folder, and return its path."""
        (self.folder / name).write_text(json.dumps(content))
        return self.folder / name

    def report(self, folder=".nodenet"):
        """Return the content of verify.json."""
        return json.loads((self.folder / folder / "verify.json").read_text())

    def run(self, playbook, *hosts, **variables):
        """Run the steps of a playbook in a new process, on these hosts or on all. ``variables`` override all others."""
        _import_controller()
        with tempfile.TemporaryDirectory() as run_folder, tempfile.TemporaryFile("w+", buffering=1) as output:
            def run_steps():
                sys.stdout = sys.stderr = output
                constants.DEFAULT_LOCAL_TMP = run_folder
                os.chdir(self.folder)
                if self.namespace:
                    enter_namespace(self.namespace)
                try:
                    getattr(_Play(self, playbook, list(hosts or self.nodes), variables), playbook)()
                except AnsibleActionFail as error:
                    print(error.message)
                    sys.exit(2)

            process = multiprocessing.get_context("fork").Process(target=run_steps)
            process.start()
            try:
                process.join()
            finally:
                process.kill()
            output.seek(0)
            return PlaybookRun(process.exitcode, output.read(), "")


class _HostVariables(dict):
    raw_get = dict.get


class _Play:
    """Each public method has the tasks of the playbook with its name."""

    def __init__(self, controller, playbook, hosts, extra):
        self._nodes, self._hosts, self._extra, self._host = controller.nodes, hosts, extra, hosts[0]
        self._before_second_look = controller.before_second_look
        self._hostvars = _HostVariables(
            {name: {"inventory_hostname": name, "node_state_dir": str(state_dir(controller.folder, name)),
                    "node_name": name, **controller.variables, **own, **extra}
             for name, own in controller.of_hosts.items()})
        self._of_play = {
            "fleet_playbook": playbook, "fleet_pod_access": True, "nodenet_results_dir": _RESULTS,
            "nodenet_results_only": True, "hostvars": self._hostvars, "ansible_play_hosts": hosts,
            "ansible_play_hosts_all": hosts, "groups": dict.fromkeys(("all", "nodes"), list(controller.nodes)),
            "playbook_dir": str(TOP / "playbooks"), "inventory_dir": str(controller.folder)}
        if hosts != list(controller.nodes):
            self._of_play["ansible_limit"] = ",".join(hosts)
        self._source, self._dest = source_in(self._variables()), controller_directory(self._variables())
        self._of_play.update(fleet_source=self._source, fleet_dest=self._dest)
        python.run_from_archive = self._run_module
        inner_action.load_plugin = lambda _outer, plugin, _module, arguments: self._load(plugin, arguments)

    def verify(self):
        options = {"connect": self._value("nodenet_connect"), "saves": self._value("nodenet_saves") or None}
        snapshot = self._audit(**options)
        if hosts := self._task("nodenet_second_look", snapshot=snapshot)["hosts"]:
            self._before_second_look()
            self._audit_hosts(hosts, snapshot, **options)
        survey = self._task("nodenet_plan_connections", snapshot=snapshot, results_dir=_RESULTS)
        while survey.get("has_requests"):
            for host in self._hosts:
                self._task("nodenet_try_connections", host, survey=survey["survey"])
            survey = self._task("nodenet_plan_connections", survey=survey["survey"])
        _fail_with(self._summarise(results_dir=_RESULTS, snapshot=snapshot, survey=survey.get("survey", ""))["failure"])

    def collect(self):
        snapshot = self._audit(collect=True)
        self._summarise(results_dir=_RESULTS, snapshot=snapshot)
        archive = self._task("_collect_archive", snapshot=snapshot, cluster=self._source, hosts=self._hosts,
                             dest=f"{self._dest}/collected.tar.gz")
        _fail_with(", ".join(archive["missing_hosts"]))

    def merge_reports(self):
        files = list(map(os.path.realpath, self._value("nodenet_reports")))
        self._task("plan_report", begin=True, audit=True, hosts=self._hosts, dest=self._dest, keep=files)
        _fail_with(self._summarise(merge=files)["failure"])

    def explain(self):
        options = {name: self._value(f"nodenet_{name}") for name in ("frontend", "via", "connect", "max_nodes")}
        step = self._task("_explain_step", **options, saves=self._value("nodenet_saves") or None, dest=self._dest,
                          cluster=self._source, **{name: self._variables().get(name) or ""
                                                   for name in ("source", "destination")})
        while step["unread"]:
            unread = step["unread"][0]
            step = self._task("_explain_step", unread["host"], question=step["question"], read=unread["node"],
                              cluster=self._source)
        if "reachable" not in step:
            step = self._task("_explain_step", question=step["question"])
        _fail_with("" if step["reachable"] else "The connection fails or may fail")

    def _audit(self, **options):
        snapshot = self._of_play["fleet_snapshot"] = self._task("nodenet_read_cluster")
        if "path" in snapshot and OF_NODE_CLUSTER not in snapshot:
            self._of_play["node_cluster"] = snapshot["path"]
        self._audit_hosts(self._hosts, snapshot, **options)
        return snapshot

    def _audit_hosts(self, hosts, snapshot, **options):
        for host in hosts:
            self._task("node_audit", host, snapshot=snapshot, tolerance=self._value("nodenet_recheck_delay"), **options)

    def _summarise(self, **arguments):
        return self._task("nodenet_summarise", hosts=self._hosts, dest=self._dest, **arguments)

    def _variables(self):
        values = {**self._hostvars[self._host], **self._of_play}
        return Variables(values, Templar(DataLoader(), variables=values), self._extra)

    def _value(self, name):
        return resolve(self._variables(), name)

    def _task(self, plugin, host="", /, **arguments):
        self._host = host or self._hosts[0]
        action = self._load(plugin, {name: value for name, value in arguments.items() if value is not None})
        return action.run(task_vars=self._variables().raw)

    def _load(self, plugin, arguments):
        task = _Task(action=plugin, args=dict(arguments), extra_vars=self._extra)
        connection = SimpleNamespace(_shell=SimpleNamespace(tmpdir=None), close=lambda: None)
        return _action_class(plugin.removeprefix("metal.nodenet."))(
            task, connection, None, DataLoader(), self._variables().templar, None)

    def _run_module(self, _action, module, arguments, _variables):
        node = self._nodes[self._host]
        if node is None:
            raise AnsibleConnectionFailure("the test has no such node")
        return node.run_module(importlib.import_module(f"{_PLUGINS}.modules.{module}"), arguments)


class _Task(SimpleNamespace):
    """What action plugins use of a task, of its play and of its variable manager."""

    async_val, check_mode, diff, delegate_to, vars, _uuid = 0, False, False, None, (), "play"

    def get_play(self):
        return self

    def get_search_path(self):
        return []

    get_variable_manager = get_play


def _fail_with(message):
    if message:
        raise AnsibleActionFail(message)


@cache
def _action_class(name):
    if not name.startswith("nodenet_"):
        return importlib.import_module(f"{_PLUGINS}.action.{name}").ActionModule
    spec = importlib.util.spec_from_file_location(name, Path(TOP, "playbooks/action_plugins", f"{name}.py"))
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module.ActionModule


@cache
def _import_controller():
    """Do once what the process of each run would repeat."""
    import_package("plugin_utils.diagnose")
    for name in ("node_audit", "cluster_snapshot", "plan_report", "_explain_step", "_collect_archive",
                 "nodenet_read_cluster", "nodenet_plan_connections", "nodenet_try_connections", "nodenet_summarise",
                 "nodenet_second_look"):
        _action_class(name)
