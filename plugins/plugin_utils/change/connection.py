# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns a lost connection into the failure of a task, which a rescue section can handle."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ansible.errors import AnsibleConnectionFailure
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import UNREACHABLE


def failing_if_lost(run: Callable[[], dict[str, Any]], variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of ``run``. Outside of the playbook apply, Ansible handles a lost connection as usual."""
    try:
        return run()
    except AnsibleConnectionFailure as error:
        if not variables.get("fleet_applying"):
            raise
        return {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable_node": True}
