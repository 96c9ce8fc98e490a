# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the credential plugin of a kubeconfig, and ends it if it hangs. The package kubernetes would let it run."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Any


def with_time_limit(options: Mapping[str, Any], seconds: float) -> Mapping[str, Any]:
    """Return a result of ``connection_options`` whose plugin, if it has one, is started by this file."""
    if not plugin_of(options):
        return options
    [entry] = options["kubeconfig"]["users"]
    plugin = entry["user"]["exec"]
    limited = {**plugin, "command": sys.executable,
               "args": ["-I", "-S", __file__, str(seconds), plugin["command"], *(plugin.get("args") or ())]}
    users = [{**entry, "user": {**entry["user"], "exec": limited}}]
    return {**options, "kubeconfig": {**options["kubeconfig"], "users": users}}


def plugin_of(options: Mapping[str, Any]) -> str:
    """Return the command of the plugin in a result of ``connection_options``; empty if there is none."""
    with suppress(LookupError, TypeError):
        return str(options["kubeconfig"]["users"][0]["user"]["exec"]["command"])
    return ""


def _main(seconds: str, *command: str) -> int | str:
    # Only with a group of its own can its children be ended, too. But then it could not read from a terminal.
    has_group = not os.isatty(0)
    try:
        process = subprocess.Popen(command, process_group=0 if has_group else None)
    except OSError as error:
        return f"{command[0]}: {error.strerror}"
    try:
        return process.wait(float(seconds))
    except (subprocess.TimeoutExpired, KeyboardInterrupt):
        (os.killpg if has_group else os.kill)(process.pid, signal.SIGKILL)
        return f"{command[0]} was ended without a result"


if __name__ == "__main__":
    sys.exit(_main(*sys.argv[1:]))
