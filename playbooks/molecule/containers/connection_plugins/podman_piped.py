# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A connection to podman containers with pipelining.

A task calls podman once, and five times with containers.podman.podman. These calls take most of the time of a task.
"""

from __future__ import annotations

DOCUMENTATION = r"""
name: podman_piped
short_description: Run tasks as root in a podman container, with pipelining
description:
  - Passes modules to Python through standard input. It ignores C(ansible_host) and C(ansible_user), which may
    describe a real node.
author:
  - the metal.nodenet authors
options:
  container:
    description: Name of the container.
    vars:
      - name: podman_piped_container
  server:
    description: Socket of C(files/commands.py) in the container. With it, a task does not call podman at all.
    vars:
      - name: podman_piped_server
extends_documentation_fragment:
  - connection_pipelining
"""

import subprocess
from pathlib import Path

from ansible.errors import AnsibleError
from ansible.plugins.connection import ConnectionBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.command_client import run_in_container


class Connection(ConnectionBase):
    """Runs each command with ``podman exec``, or through a server that it has started."""

    transport = "podman_piped"
    has_pipelining = True

    def _connect(self) -> Connection:
        self._connected = True
        return self

    def close(self) -> None:
        self._connected = False

    def reset(self) -> None:
        """Do nothing, because each command is a new connection."""

    def exec_command(self, cmd: str, in_data: bytes | None = None, sudoable: bool = True) -> tuple[int, bytes, bytes]:
        done = self._run("/bin/sh", "-c", cmd, stdin=in_data)
        return done.returncode, done.stdout, done.stderr

    def put_file(self, in_path: str, out_path: str) -> None:
        self._copy(f"of={out_path}", Path(in_path).read_bytes())

    def fetch_file(self, in_path: str, out_path: str) -> None:
        Path(out_path).write_bytes(self._copy(f"if={in_path}"))

    def _copy(self, operand: str, content: bytes | None = None) -> bytes:
        done = self._run("dd", "bs=64K", "status=none", operand, stdin=content)
        if done.returncode != 0:
            raise AnsibleError(f"cannot copy a file: {done.stderr.decode(errors='replace')}")
        return done.stdout

    def _run(self, *argv: str, stdin: bytes | None) -> subprocess.CompletedProcess[bytes]:
        if server := self.get_option("server"):
            try:
                return run_in_container(server, argv, stdin or b"")
            except OSError as error:
                raise AnsibleError(f"the container takes no commands: {error}. Give a task that stops all Python "
                                   "programs the tag molecule-notest") from None
        if not self.get_option("container"):
            raise AnsibleError("this host has no container. Give a task that is delegated to it the tag "
                               "molecule-notest")
        command = ["podman", "exec", *(["--interactive"] if stdin else []), self.get_option("container"), *argv]
        return subprocess.run(command, input=stdin or b"", capture_output=True, check=False)
