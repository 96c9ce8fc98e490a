# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Replaces the JUnit file of a user's scenario if Ansible ends before it has run the step, as it does with --tags."""

from __future__ import annotations

import atexit
import os
import sys
from pathlib import Path
from typing import Any

# This is the first code of a step, so the cache has all of the collection that Ansible loads for it.
sys.path.append(str(Path(__file__).parents[1] / "containers/site"))

import compile_cache  # noqa: F401  # pylint: disable=unused-import
from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.junit import write_error

DOCUMENTATION = r"""
name: nodenet_molecule_junit
type: aggregate
short_description: Replace the JUnit file of a Molecule step that did not run
description:
  - Writes an error to the JUnit file of the scenario if Ansible ends before it has run the step.
"""


class CallbackModule(CallbackBase):
    """Ansible loads this plugin with the playbooks beside this directory."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_molecule_junit"

    def v2_playbook_on_start(self, playbook: Any) -> None:
        """Plan to write an error. There is no event for a playbook that Ansible refuses."""
        # Molecule reads through a pipe, so the lines of a long step would appear only at its end.
        sys.stdout.reconfigure(line_buffering=True)
        if directory := os.environ.get("MOLECULE_SCENARIO_DIRECTORY"):
            atexit.register(write_error, Path(directory), Path(playbook._file_name).stem,
                            "Ansible has ended before it ran the step")

    def v2_runner_on_ok(self, result: Any) -> None:
        """Keep the file that the step has written."""
        atexit.unregister(write_error)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Keep the file that the step has written."""
        atexit.unregister(write_error)
