# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends a file to a node, unless the node already has it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.state_dir import DEFAULT_PATH, StateDir
from ....module_utils.stored.format import StateError


def remote_state_dir(arguments: Mapping[str, Any]) -> StateDir:
    """Return the state directory of a task's arguments. Raises ``AnsibleActionFail`` for an invalid path."""
    try:
        return StateDir(str(arguments.get("state_dir") or DEFAULT_PATH), remote=True)
    except StateError as error:
        raise AnsibleActionFail(str(error)) from error


def ensure_on_node(action: Any, local_path: str, sha256: str, remote_dir: str, remote_name: str) -> tuple[str, bool]:
    """Return the path of a file on the node, and whether the node already had it.

    If ``remote_dir/remote_name`` does not exist or has another SHA-256, the file is copied to the task's temporary
    directory, also in check mode. The module must move it from there, because Ansible copies files as the user of the
    connection, who may not be allowed to write to ``remote_dir``.
    """
    shell = action._connection._shell
    path = str(shell.join_path(remote_dir, remote_name))
    checksum = action._low_level_execute_command(f"sha256sum {shell.quote(path)}")
    # sha256sum prints a backslash before the checksum if it escapes characters of the name.
    if checksum["rc"] == 0 and str(checksum["stdout"]).lstrip().lstrip("\\").startswith(sha256 + " "):
        return path, True
    if shell.tmpdir is None:
        action._make_tmp_path()
    temporary = str(shell.join_path(shell.tmpdir, remote_name))
    action._transfer_file(local_path, temporary)
    action._fixup_perms2((shell.tmpdir, temporary))
    return temporary, False
