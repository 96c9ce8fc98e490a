# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the pattern in ``nodenet_hosts``. Ansible itself ignores one that matches nothing, and reports success."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError
from ansible.inventory.manager import InventoryManager, split_host_pattern
from ansible.parsing.dataloader import DataLoader

from ..report.host_ranges import compact_hosts
from ..variables.settings import Variables


def pattern_problem(groups: Mapping[str, Sequence[str]], pattern: Any, limit: str | None) -> str:
    """Return why a pattern does not select the hosts that it names; empty if it does. ``limit``: that of the run."""
    problem = f"nodenet_hosts: {pattern!r}"
    texts = pattern if isinstance(pattern, list) else [pattern]
    if not all(isinstance(text, str) for text in texts) or not split_host_pattern(texts):
        return f"{problem} is not a pattern for hosts"
    inventory = _inventory(groups)
    # A group that exists is no mistake, even if it is empty.
    parts = [part.lstrip("!&") for part in split_host_pattern(texts)]
    unknown = [part for part in parts if part not in groups and not (part and _matches(inventory, [part]))]
    if unknown:
        return f"{problem}: no host or group of the inventory matches {', '.join(map(repr, unknown))}"
    if not _matches(inventory, texts):
        return f"{problem} matches no host"
    inventory.subset(limit)
    if not _matches(inventory, texts):
        return f"{problem} matches no host within --limit {limit!r}"
    return ""


def ignored_pattern(variables: Variables, task: Any) -> str:
    """Return a message if a variable of a host excludes hosts of the play; otherwise an empty text.

    Ansible selects the hosts of a play before it reads their variables. ``task``: Ansible's object.
    """
    if "nodenet_hosts" in variables.extra or "nodenet_hosts" in task.get_play().vars:
        return ""
    hosts, hostvars = variables.get("ansible_play_hosts_all"), variables.raw["hostvars"]
    patterns = {repr(pattern): pattern for host in hosts if (pattern := hostvars[host].get("nodenet_hosts"))}
    for text, pattern in patterns.items():
        selected = _matches(_inventory(variables.get("groups")), split_host_pattern(pattern))
        excluded = [host for host in hosts if host not in selected]
        if excluded:
            return (f"nodenet_hosts: {text} has no effect as a variable of a host or group, so this run includes "
                    f"{compact_hosts(excluded)}. Pass it with -e or in the vars of import_playbook, or use --limit")
    return ""


def count_beyond_limit(variables: Variables, task: Any) -> int:
    """Return the number of hosts that the play of a task would have without ``--limit``, and does not have."""
    return len(hosts_beyond_limit(variables, task))


def hosts_beyond_limit(variables: Variables, task: Any) -> set[str]:
    """Return the hosts that :func:`count_beyond_limit` counts."""
    if not variables.get("ansible_limit"):
        return set()
    selected = _matches(_inventory(variables.get("groups")), split_host_pattern(task.get_play().hosts))
    return selected - set(variables.get("ansible_play_hosts_all"))


def first_host(groups: Mapping[str, Sequence[str]], pattern: Any) -> str:
    """Return the first host of a valid pattern, whatever the limit of the run is; empty if it matches none."""
    return next((host.name for host in _inventory(groups).get_hosts(split_host_pattern(pattern))), "")


def _inventory(groups: Mapping[str, Sequence[str]]) -> InventoryManager:
    inventory = InventoryManager(DataLoader(), parse=False)
    for group, hosts in groups.items():
        inventory.add_group(group)
        for host in hosts:
            inventory.add_host(host, group=group)
    return inventory


def _matches(inventory: InventoryManager, patterns: list[str]) -> set[str]:
    try:
        return {host.name for host in inventory.get_hosts(patterns)}
    except AnsibleError:
        return set()
