# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connection of the tasks that a user's playbook delegates to localhost."""

from __future__ import annotations

DOCUMENTATION = r"""
name: local_offline
short_description: Run tasks on the controller, where they cannot connect to any socket
description:
  - A network namespace does not separate the sockets in the file system, such as that of a shared SSH session.
author:
  - the metal.nodenet authors
extends_documentation_fragment:
  - connection_pipelining
"""

import shlex
import sys
from pathlib import Path
from typing import Any

from ansible.plugins.connection import local

_NO_CONNECT = Path(__file__).parents[1] / "files/no_connect.py"


class Connection(local.Connection):
    """Runs each command through ``no_connect.py``."""

    def exec_command(self, cmd: str, in_data: bytes | None = None, sudoable: bool = True) -> Any:
        command = shlex.join([sys.executable, "-I", str(_NO_CONNECT), "/bin/sh", "-c", cmd])
        return super().exec_command(command, in_data, sudoable)
