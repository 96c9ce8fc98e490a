# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Commands that a user can paste. They repeat the options with which the running playbook reaches the nodes."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator, Sequence

from ansible import constants as C
from ansible import context
from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import load_extra_vars

from ...common.runtime.awx import is_awx_job

_OPTIONS = {"inventory": "-i", "remote_user": "--user", "private_key_file": "--private-key",
            "become_user": "--become-user", "vault_ids": "--vault-id", "vault_password_files": "--vault-password-file",
            "connection_password_file": "--connection-password-file", "become_password_file": "--become-password-file"}
_FLAGS = {"ask_pass": "--ask-pass", "become_ask_pass": "--ask-become-pass", "ask_vault_pass": "--ask-vault-pass"}
#: The extra variables that are repeated. Others may be secrets.
_VARIABLES = ("nodenet_hosts", "nodenet_dir", "node_state_dir", "ansible_user", "ansible_port", "ansible_become",
              "ansible_connection", "ansible_python_interpreter")


def rollback_command(run_id: str, hosts: Sequence[str] = ()) -> str:
    """Return the command that undoes a run on these hosts, by default on those of the running playbook."""
    limit = ",".join(hosts) or context.CLIARGS.get("subset")
    if is_awx_job():
        with_limit = f", and the limit {limit}" if limit else ""
        return f"start a job for metal.nodenet.rollback with the variable nodenet_rollback_run: {run_id}{with_limit}"
    return shlex.join(["ansible-playbook", *_connection_options(), "metal.nodenet.rollback",
                       "-e", f"nodenet_rollback_run={run_id}", *(["--limit", limit] if limit else [])])


def confirm_command(run_id: str, hosts: Sequence[str], state_dir: str) -> str:
    """Return the command that confirms a run on these hosts."""
    arguments = f"state=confirmed run_id={run_id} state_dir={shlex.quote(state_dir)}"
    if is_awx_job():
        return f"run the module metal.nodenet.commit_guard on {','.join(hosts)} with {arguments}"
    return shlex.join(["ansible", *_connection_options(), ",".join(hosts), "--become", "-m",
                       "metal.nodenet.commit_guard", "-a", arguments])


def _connection_options() -> Iterator[str]:
    given = context.CLIARGS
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
    for name, value in load_extra_vars(DataLoader()).items():
        if name in _VARIABLES and isinstance(value, (str, int, list)):
            is_word = isinstance(value, str) and re.fullmatch(r"[\w./,:-]+", value)
            yield from ("-e", f"{name}={value}" if is_word else json.dumps({name: value}))
