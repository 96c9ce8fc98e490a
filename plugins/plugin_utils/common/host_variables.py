# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a task that runs once the variables of all hosts of its play."""

from __future__ import annotations

from collections.abc import Iterator

from .settings import Variables

#: The variables of the collection begin like this.
PREFIXES = ("nodenet_", "kube_nat_", "calico_nat_", "node_", "prerequisites_", "persistence_", "follow_")


def variables_by_host(variables: Variables) -> Iterator[tuple[str, Variables]]:
    """Yield each host with its variables, including those that the play sets. This is slow for many hosts."""
    hostvars = variables.raw["hostvars"]
    own = hostvars.raw_get(variables.raw["inventory_hostname"])
    # Only our variables are compared, because that can decrypt a value.
    of_play = {name: value for name, value in variables.raw.items()
               if name not in own or (str(name).startswith(PREFIXES) and value is not own[name]
                                      and value != own[name])}
    for host in variables.get("ansible_play_hosts_all"):
        yield host, variables.of_values({**hostvars.raw_get(host), **of_play})
