# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the hosts of the play the nodes of the cluster, if the input has no Nodes.

An inventory need not have the address of a host, so each host is asked. A look that needs the answers waits for them,
in the tasks of ``new_nodes.py``. Those also ask the hosts of later batches, and those that have no such entries. A
host beyond ``--limit`` is asked only if a node has kept nothing about it, so that a canary gets its final rules.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from typing import Any

from ...common.host_notes import HostNotes
from ...common.node.run_addresses import OPTION, SHOWN_BY_HOSTS, hosts_of_play, needs_hosts
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.selection.host_pattern import hosts_beyond_limit
from ...common.terminal import show_warning
from ...common.variables.settings import Variables
from ..look.host_settings import HostSettings
from ..look.host_steps import HostSteps, plain
from ..report.containers import CONTAINER_GROUP

_INSIDE = "inside"
#: These hosts are asked one after the other. For the rest, the addresses in the inventory count.
_MOST_BEYOND_LIMIT = 50
#: The hosts for which the look of each host waits, as JSON.
_AWAITED = HostNotes("awaited-hosts")
#: The hosts that another one must ask, and those that were asked, also in vain.
_CHOSEN, _ASKED = HostNotes("hosts-to-ask"), HostNotes("asked-hosts")


def modules_without_nodes(settings: HostSettings) -> list[str]:
    """Return the modules that need the hosts of the play."""
    if settings.is_removal:
        return []
    exports = {module: cluster.file.path for module, cluster in settings.clusters.items()}
    return [module for module in settings.modules
            if needs_hosts(settings.steps[module].values, exports.get(module, ""))]


def waits_for_hosts(steps: HostSteps, settings: HostSettings, variables: Variables) -> bool:
    """Ask a host if its look needs the hosts of the play. Return whether the look must wait for some, and note them."""
    modules, kept = modules_without_nodes(settings), None
    if not modules:
        return False
    if settings.host not in SHOWN_BY_HOSTS:
        result = _ask(steps, settings.host, {"state_dir": settings.state_dir, "modules": modules})
        if error_of(result):
            # The look reports the error.
            return False
        kept = result["kept_hosts"]
    hosts = list(map(str, variables.raw["ansible_play_hosts"]))
    # The containers of Molecule stand in for real hosts, which it must not reach.
    if kept is not None and CONTAINER_GROUP not in variables.raw["groups"]:
        hosts += sorted(hosts_beyond_limit(variables, task_of(steps.action)).difference(kept))[:_MOST_BEYOND_LIMIT]
    missing = [host for host in hosts if host not in SHOWN_BY_HOSTS]
    _AWAITED.add(settings.host, json.dumps(missing))
    return bool(missing)


def hosts_to_ask(batch: Collection[str]) -> list[str]:
    """Return the hosts for which some of a batch wait, unless they were asked."""
    awaited = {host for waiting, text in _AWAITED.all().items() if waiting in batch for host in json.loads(text)}
    hosts = sorted(host for host in awaited if host not in _ASKED)
    for host in hosts:
        _CHOSEN.add(host)
    return hosts


def ask_other_host(steps: HostSteps, host: str) -> None:
    """Ask the host to which a task is delegated, if a look waits for it."""
    if host in _CHOSEN and host not in _ASKED and (error := error_of(_ask(steps, host, {"modules": []}))):
        show_warning(f"{host}: its addresses cannot be read, so the other hosts may take it for a server outside the "
                     f"cluster: {error}")


def add_hosts(action: Any, variables: Variables, settings: HostSettings) -> bool:
    """Give the hosts of the play to the modules that need them. Return False if there is no such module."""
    modules = modules_without_nodes(settings)
    for module in modules:
        settings.steps[module].values[OPTION] = hosts_of_play(task_of(action), variables)
    return bool(modules)


def _ask(steps: HostSteps, host: str, request: Mapping[str, Any]) -> dict[str, Any]:
    """Note what a host shows, and return the result of the command."""
    _ASKED.add(host)
    result = steps.command(_INSIDE, {_INSIDE: request})
    if _INSIDE in result:
        SHOWN_BY_HOSTS.add(host, json.dumps(plain(result[_INSIDE])))
    return result
