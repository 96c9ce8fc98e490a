# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Fails a command after its last task."""

from __future__ import annotations

import os
import shutil
import sys
from typing import NoReturn

import ansible.constants as C
from ansible.utils.display import Display

from ..scenario_log import add_to_scenario_log

#: Ansible's exit code if a task has failed.
_FAILED = 2


def exit_with_error(message: str) -> NoReturn:
    """Print an error, and end the process. Python ignores ``SystemExit`` in the functions that run at its exit."""
    try:
        Display().error(message)
        add_to_scenario_log(f"[ERROR]: {message}")
        shutil.rmtree(C.DEFAULT_LOCAL_TMP, ignore_errors=True)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(_FAILED)
