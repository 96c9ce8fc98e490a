# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a task that runs once the variables of all hosts of its play."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from weakref import WeakKeyDictionary

from .settings import Variables

#: The variables of the collection begin like this.
PREFIXES = ("nodenet_", "kube_nat_", "calico_nat_", "node_", "prerequisites_", "persistence_", "follow_")
#: Several checks of one task need the same hosts.
_KNOWN: WeakKeyDictionary[Variables, dict[str, Variables]] = WeakKeyDictionary()


def variables_by_host(variables: Variables) -> Iterator[tuple[str, Variables]]:
    """Yield each host with its variables, including those that the play sets. The first call is slow."""
    if variables not in _KNOWN:
        _KNOWN[variables] = variables_of_hosts(variables, variables.get("ansible_play_hosts_all"))
    yield from _KNOWN[variables].items()


def variables_of_hosts(variables: Variables, hosts: Iterable[str]) -> dict[str, Variables]:
    """Return the variables that some hosts have in the play of a task. Raises ``AnsibleError``."""
    hostvars = variables.raw["hostvars"]
    own = hostvars.raw_get(variables.raw["inventory_hostname"])
    # Only our variables are compared, because that can decrypt a value.
    of_play = {name: value for name, value in variables.raw.items()
               if name not in own or (str(name).startswith(PREFIXES) and value is not own[name]
                                      and value != own[name])}
    return {host: variables.of_values({**hostvars.raw_get(host), **of_play}) for host in hosts}
