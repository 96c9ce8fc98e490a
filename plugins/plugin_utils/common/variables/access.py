# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``nodenet_access``: whether a host is reached through the inventory's connection or through a pod."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail

from .resolver import PLAYBOOK, given_value, resolve
from .settings import Variables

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


def audits_saves(variables: Variables) -> bool:
    """Return whether the running playbook is verify, and reads the nodes from ``nodenet_saves``."""
    return variables.raw.get(PLAYBOOK) == "verify" and bool(resolve(variables, "nodenet_saves"))


def wants_pod(value: Value) -> bool:
    """Return whether a host is to be read through a pod."""
    access = given_value(ACCESS, value(ACCESS))
    if access == NO_ACCESS:
        raise AnsibleActionFail(f"{ACCESS}: {NO_ACCESS} is only for the playbook plan with nodenet_proposed or "
                                "nodenet_proposed_deletions. To audit without access, set nodenet_saves")
    return bool(access == POD)
