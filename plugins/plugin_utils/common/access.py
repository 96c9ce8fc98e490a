# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``nodenet_access``: whether a host is reached through the inventory's connection or through a pod."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail

from ...module_utils.messages import short_repr

ACCESS = "nodenet_access"
INVENTORY, POD = "inventory", "pod"
#: Only a preview accepts this value. It then reads no node.
NO_ACCESS = "none"
#: The plays that can use pods set this variable.
READS_THROUGH_PODS = "fleet_pod_access"
NOT_THROUGH_PODS = (f"{ACCESS} applies only to the playbooks verify, explain, collect and nftables_readiness. This "
                    "play uses the connection of the inventory")
#: Returns a variable of one host; None if it is not set.
Value = Callable[[str], Any]


def wants_pod(value: Value) -> bool:
    """Return whether a host is to be read through a pod."""
    access = value(ACCESS)
    if access == NO_ACCESS:
        raise AnsibleActionFail(f"{ACCESS}: {NO_ACCESS} is only for the playbook plan with nodenet_proposed or "
                                "nodenet_proposed_deletions. To audit without access, set nodenet_saves")
    if access not in (None, INVENTORY, POD):
        raise AnsibleActionFail(f"{ACCESS}: {short_repr(access)} is neither {INVENTORY} nor {POD}")
    return bool(access == POD)
