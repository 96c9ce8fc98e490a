# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets a task of the playbooks that only read reach its node through a pod.

The action plugin replaces its connection. Variables such as ``ansible_connection`` would not do: those of the user can
have a higher precedence, and facts would remain for later plays.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.plugins.connection import ConnectionBase
from ansible.plugins.loader import get_shell_plugin

from ....module_utils.messages import printable
from ...common.runtime.time_limit import limit_connection
from ...common.terminal import show_warning
from ...common.variables.access import ACCESS, NOT_THROUGH_PODS, READS_THROUGH_PODS, audits_saves, wants_pod
from ...common.variables.settings import Variables
from .client import RUN, START, ask
from .model import Output, PodError, Target
from .variables import api_of, of_other_hosts, settings_of, target_of


class PodConnection(ConnectionBase):
    """Runs commands as root in the pod of one node."""

    transport = _load_name = "nodenet_pod"
    has_pipelining = always_pipeline_modules = True
    allow_executable = False

    def __init__(self, play_context: Any, run: Callable[[str, bytes], Output]) -> None:
        shell = get_shell_plugin(shell_type="sh")
        shell.set_options(var_options={"ansible_remote_tmp": "/tmp"})
        super().__init__(play_context, shell=shell)
        self._run = run

    def get_option(self, option: str, hostvars: Any = None) -> Any:
        """Raise ``KeyError``, as for any option that a connection does not have."""
        raise KeyError(option)

    def exec_command(self, cmd: str, in_data: bytes | None = None, sudoable: bool = True) -> Output:
        """Run a shell command. Raises ``AnsibleError`` if the node has no usable pod."""
        try:
            return self._run(cmd.encode().decode(), bytes(in_data or b""))
        except PodError as error:
            raise AnsibleError(printable(str(error))) from None

    def put_file(self, in_path: str, out_path: str) -> None:
        """Copy a file into the container."""
        output = self.exec_command(f"cat >{self._shell.quote(out_path)}", Path(in_path).read_bytes())
        if output.exit_code:
            raise AnsibleError(f"{out_path} cannot be written in the pod: {output.stderr.decode(errors='replace')}")

    def fetch_file(self, in_path: str, out_path: str) -> None:
        """No task of the playbooks fetches a file."""
        raise AnsibleError("files cannot be fetched from a pod")

    def _connect(self) -> PodConnection:
        return self

    def close(self) -> None:
        """Do nothing, because each command has its own connection."""


def start_pods(variables: Variables) -> None:
    """Start the pods of all hosts at once, from a task that runs once. Raises ``AnsibleActionFail``."""
    if READS_THROUGH_PODS in variables.raw and not audits_saves(variables):
        values = map(of_other_hosts(variables), variables.raw["ansible_play_hosts"])
        _start(variables, [target_of(value) for value in values if wants_pod(value)])


def use_pod(action: Any, variables: Variables, task_vars: Any, node: str = "") -> bool:
    """Let an action plugin run its modules in a pod if its host asks for that, and return whether it does.

    ``node``: the Node of the host to which the task is delegated. Raises ``AnsibleActionFail``.
    """
    delegate = action._task.delegate_to if node else None
    value = of_other_hosts(variables)(delegate) if delegate else variables.get
    if not wants_pod(value):
        return False
    if READS_THROUGH_PODS not in variables.raw:
        show_warning(NOT_THROUGH_PODS)
        return False
    target = target_of(value, node)
    if node:
        _start(variables, [target])
    action._connection = PodConnection(action._play_context,
                                       lambda command, stdin: _ask(variables, RUN, target, command, stdin))
    limit_connection(action, variables)
    (task_vars["ansible_delegated_vars"][delegate] if delegate else task_vars)["ansible_python_interpreter"] = "python3"
    return True


def _start(variables: Variables, targets: list[Target]) -> None:
    try:
        _ask(variables, START, targets)
    except PodError as error:
        raise AnsibleActionFail(printable(f"{ACCESS}: {error}")) from None


def _ask(variables: Variables, method: str, *arguments: Any) -> Any:
    return ask(lambda: api_of(variables), settings_of(variables), method, *arguments)
