# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Does for ``nodenet_access`` what no task can do."""

from __future__ import annotations

import atexit
from collections.abc import Callable
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import show_warning
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import (
    ACCESS,
    INVENTORY,
    NO_ACCESS,
    NOT_THROUGH_PODS,
    READS_THROUGH_PODS,
)

DOCUMENTATION = r"""
name: nodenet_pods
type: aggregate
short_description: Delete the pods of nodenet_access before Ansible ends
description:
  - Waits until the pods are deleted if a play ends before its report, or is interrupted.
  - Warns if a playbook that changes nodes is run with C(nodenet_access).
"""


class CallbackModule(CallbackBase):
    """Follow the plays."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_pods"

    #: Only a play that can use pods loads this function, which belongs to the diagnosis.
    _delete_pods: Callable[[], None] | None = None

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Warn before a play of the collection fails to connect. The modules warn about the other hosts."""
        if play.get_ds().get("hosts") != "{{ fleet_hosts }}":
            return
        if READS_THROUGH_PODS in play.vars:
            from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.client import delete_pods

            # After Ctrl-C, Ansible calls no callback.
            self._delete_pods = atexit.register(delete_pods)
            return
        manager = play.get_variable_manager()
        for host in manager._inventory.get_hosts(play.hosts)[:1]:
            if manager.get_vars(play=play, host=host).get(ACCESS) not in (None, INVENTORY, NO_ACCESS):
                show_warning(NOT_THROUGH_PODS)

    def v2_playbook_on_stats(self, _stats: Any) -> None:
        """Delete the pods of a play that has failed."""
        if self._delete_pods:
            self._delete_pods()
