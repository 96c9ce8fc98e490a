# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the hosts of the play the nodes of the cluster, if the input has no Nodes.

An inventory need not have the address of a host, so each host is asked. A look that needs the answers waits for them,
in the tasks of ``new_nodes.py``. Those also ask the hosts of later batches, and those that have no such entries. No
host beyond ``--limit`` is asked.
"""

from __future__ import annotations

import json
from collections.abc import Collection
from typing import Any

from ...common.host_notes import HostNotes
from ...common.node.run_addresses import OPTION, SHOWN_BY_HOSTS, hosts_of_play, needs_hosts
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.terminal import show_warning
from ...common.variables.settings import Variables
from ..look.host_settings import HostSettings
from ..look.host_steps import HostSteps, plain

_INSIDE = "inside"
#: The hosts whose looks wait, and those that were asked, also in vain.
_WAITING, _ASKED = HostNotes("waiting-for-hosts"), HostNotes("asked-hosts")


def modules_without_nodes(settings: HostSettings) -> list[str]:
    """Return the modules that need the hosts of the play."""
    if settings.is_removal:
        return []
    exports = {module: cluster.file.path for module, cluster in settings.clusters.items()}
    return [module for module in settings.modules
            if needs_hosts(settings.steps[module].values, exports.get(module, ""))]


def ask_host(steps: HostSteps, host: str) -> str:
    """Note what a host shows, unless this command has done that. Return the error, if it cannot be read."""
    if host in SHOWN_BY_HOSTS:
        return ""
    _ASKED.add(host)
    result = steps.command(_INSIDE, {_INSIDE: True})
    if _INSIDE in result:
        SHOWN_BY_HOSTS.add(host, json.dumps(plain(result[_INSIDE])))
    return error_of(result)


def waits_for_hosts(settings: HostSettings, variables: Variables) -> bool:
    """Return whether a look that needs the hosts of the play must wait for some, and note that."""
    waits = any(host not in SHOWN_BY_HOSTS for host in variables.raw["ansible_play_hosts"])
    if waits:
        _WAITING.add(settings.host)
    return waits


def hosts_to_ask(variables: Variables, batch: Collection[str]) -> list[str]:
    """Return the hosts for which some of a batch still wait."""
    if _WAITING.all().keys().isdisjoint(batch):
        return []
    return [host for host in map(str, variables.raw["ansible_play_hosts"]) if host not in _ASKED]


def ask_other_host(steps: HostSteps, host: str) -> None:
    """Ask the host to which a task is delegated, if a look waits for it."""
    if _WAITING.all() and host not in _ASKED and (error := ask_host(steps, host)):
        show_warning(f"{host}: its addresses cannot be read, so the other hosts may take it for a server outside the "
                     f"cluster: {error}")


def add_hosts(action: Any, variables: Variables, settings: HostSettings) -> bool:
    """Give the hosts of the play to the modules that need them. Return False if there is no such module."""
    _WAITING.discard(settings.host)
    modules = modules_without_nodes(settings)
    for module in modules:
        settings.steps[module].values[OPTION] = hosts_of_play(task_of(action), variables)
    return bool(modules)
