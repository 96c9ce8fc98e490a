# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Commands that a user can paste. They repeat the options with which the running playbook reaches the nodes."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ansible import constants as C
from ansible import context
from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import load_extra_vars

from ....module_utils.agent.installed_agent import agent_path
from ....module_utils.harms.accepted_names import accept_option
from ....module_utils.state_dir import StateDir
from ...common.runtime.awx import is_awx_job
from ...common.variables.settings import Variables
from ...common.variables.variable_origin import variables_of_play

_OPTIONS = {"inventory": "-i", "remote_user": "--user", "private_key_file": "--private-key",
            "become_user": "--become-user", "vault_ids": "--vault-id", "vault_password_files": "--vault-password-file",
            "connection_password_file": "--connection-password-file", "become_password_file": "--become-password-file"}
_FLAGS = {"ask_pass": "--ask-pass", "become_ask_pass": "--ask-become-pass", "ask_vault_pass": "--ask-vault-pass"}
#: The extra variables that are repeated. Others may be secrets.
_VARIABLES = ("nodenet_hosts", "nodenet_dir", "node_state_dir", "ansible_user", "ansible_port", "ansible_become",
              "ansible_connection", "ansible_python_interpreter")
_REMOTE_USER = "remote_user"


class Reach(NamedTuple):
    """What a later command needs to reach a host as the play of a role has. The inventory does not have it."""

    #: Those of ``_VARIABLES`` that the play sets, and its keyword ``remote_user``.
    variables: Mapping[str, Any] = {}
    #: The number of hosts in the inventory. A command for all of them needs no limit.
    inventory_size: int = 0

    @classmethod
    def of(cls, variables: Variables, task: Any) -> Reach:
        """Return that of the host of a task."""
        of_play = task.get_variable_manager().get_vars(play=task.get_play(), task=task)
        names = {*variables_of_play(variables, task), *(name for name in of_play if name.startswith("ansible_"))}
        values = {name: variables.get(name) for name in _VARIABLES if name in names and name not in variables.extra}
        if task.remote_user and "ansible_user" not in values:
            values[_REMOTE_USER] = task.remote_user
        return cls(json.loads(json.dumps(values, default=str)), len(variables.raw["groups"]["all"]))


class UndoCommand(NamedTuple):
    """A command that undoes a run on some hosts."""

    run_id: str
    hosts: Sequence[str]
    command: str
    #: The same without a limit.
    unlimited: str

    def only_on(self, hosts: Sequence[str]) -> UndoCommand:
        """Return the command for some of its hosts."""
        if len(hosts) == len(self.hosts):
            return self
        return self._replace(hosts=hosts, command=_limited(self.unlimited, ",".join(sorted(hosts))))


def undo_commands_for(run_id: str, reach_by_host: Mapping[str, Reach]) -> list[UndoCommand]:
    """Return the commands that undo a run on these hosts, and contact no others. There is usually one."""
    groups: dict[str, list[str]] = {}
    for host, reach in reach_by_host.items():
        groups.setdefault(json.dumps(reach, sort_keys=True), []).append(host)
    return [undo_command(run_id, hosts, reach_by_host[hosts[0]]) for hosts in groups.values()]


def undo_command(run_id: str, hosts: Sequence[str], reach: Reach | None = None) -> UndoCommand:
    """Return the command for hosts that have the same reach."""
    variables, inventory_size = reach or Reach()
    command = rollback_command(run_id, () if len(hosts) == inventory_size else hosts, variables)
    return UndoCommand(run_id, hosts, command, _unlimited(run_id, variables))


def rollback_command(run_id: str, hosts: Sequence[str] = (), of_play: Mapping[str, Any] | None = None) -> str:
    """Return the command that undoes a run on these hosts, by default on those of the running playbook."""
    limit = ",".join(sorted(hosts)) or context.CLIARGS.get("subset")
    command = _unlimited(run_id, of_play or {})
    return _limited(command, limit) if limit else command


def with_takeover(undo: UndoCommand) -> str:
    """Return the command that also restores the rules of a running kube-proxy or Felix."""
    option = ", node_takeover: true" if is_awx_job() else " -e node_takeover=true"
    return _limited(undo.unlimited + option, ",".join(sorted(undo.hosts)))


def accepting_command(run_id: str, names: Sequence[str]) -> str:
    """Return the command that undoes a run on the hosts of the running playbook, and accepts these names."""
    option = f', nodenet_accept: "{",".join(names)}"' if is_awx_job() else f" {accept_option(names)}"
    command, limit = _unlimited(run_id, {}) + option, context.CLIARGS.get("subset")
    return _limited(command, limit) if limit else command


def _unlimited(run_id: str, of_play: Mapping[str, Any]) -> str:
    if is_awx_job():
        more = "".join(f", {name}: {value}" for name, value in of_play.items() if name != _REMOTE_USER)
        return f"start a job for metal.nodenet.rollback with the variable nodenet_rollback_run: {run_id}{more}"
    return shlex.join(["ansible-playbook", *_connection_options(of_play), "metal.nodenet.rollback",
                       "-e", f"nodenet_rollback_run={run_id}"])


def _limited(command: str, limit: str) -> str:
    return f"{command}, and the limit {limit}" if is_awx_job() else f"{command} --limit {shlex.quote(limit)}"


def confirm_command(run_id: str, hosts: Sequence[str], state_dir: str) -> str:
    """Return the command that confirms a run on these hosts."""
    arguments = f"state=confirmed run_id={run_id} state_dir={shlex.quote(state_dir)}"
    if is_awx_job():
        return f"run the module metal.nodenet.commit_guard on {','.join(hosts)} with {arguments}"
    return shlex.join(["ansible", *_connection_options({}), ",".join(hosts), "--become", "-m",
                       "metal.nodenet.commit_guard", "-a", arguments])


def console_command(run_id: str, python: str, state_dir: str) -> str:
    """Return the command with which root rolls back an unconfirmed run on the node. ``python`` is shell text."""
    agent = agent_path(StateDir(state_dir, remote=True))
    return f"{python} {shlex.join([agent, '--state-dir', state_dir, 'roll-back', '--run', run_id])}"


def _connection_options(of_play: Mapping[str, Any]) -> Iterator[str]:
    given = {**context.CLIARGS, **of_play}
    for name, option in _OPTIONS.items():
        values = given.get(name) or []
        for value in [values] if isinstance(values, str) else values:
            yield from (option, str(value))
    for name, default in (("connection", C.DEFAULT_TRANSPORT), ("become_method", C.DEFAULT_BECOME_METHOD)):
        if given.get(name, default) != default:
            yield from (f"--{name.replace('_', '-')}", given[name])
    yield from (flag for name, flag in _FLAGS.items() if given.get(name))
    for text in given.get("extra_vars", ()):
        if text.startswith("@"):
            yield from ("-e", text)
    for name, value in {**of_play, **load_extra_vars(DataLoader())}.items():
        if name in _VARIABLES and isinstance(value, (str, int, list)):
            is_word = isinstance(value, str) and re.fullmatch(r"[\w./,:-]+", value)
            yield from ("-e", f"{name}={value}" if is_word else json.dumps({name: value}))
