# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves a snapshot of the cluster for a playbook."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail

from ..inner_action import run_action
from ..settings import Variables, snapshot_options


def save_snapshot(action: Any, variables: Variables, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of ``cluster_snapshot``. ``arguments``: its source and the options that no user sets."""
    options = snapshot_options(arguments, variables)
    try:
        return run_action(action, "cluster_snapshot", options.values, variables.raw)
    except AnsibleActionFail as error:
        raise AnsibleActionFail(options.name_variables(error.message)) from None
