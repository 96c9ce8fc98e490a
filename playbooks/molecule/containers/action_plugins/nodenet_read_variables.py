# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the variables of all hosts to a file. Only read_variables.yml uses it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import with_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.own_playbook import OwnPlaybook
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.variables import TRAITS, read_host


class ActionModule(ActionBase):
    """Write the file that the option ``dest`` names. ``playbook`` is the user's own, or empty."""

    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Evaluate the variables of each host in this process, so that no host needs a connection plugin."""
        hostvars = (task_vars or {})["hostvars"]
        hosts, playbook = {}, None
        if own := self._task.args["playbook"]:
            playbook = OwnPlaybook(own, self._task.get_variable_manager(), self._loader, self._templar)
        for host in hostvars:
            raw = {**hostvars.raw_get(host), "hostvars": hostvars}
            variables = playbook.with_play_variables(host, raw) if playbook else raw
            hosts[host] = read_host(host, variables, with_variables(self._templar, variables))
            if playbook:
                hosts[host]["variables"][TRAITS] = playbook.traits(host, raw)
                hosts[host]["misspelled"] = playbook.without_used(
                    {name: meant for name, meant in hosts[host]["misspelled"].items() if name in raw}, raw)
        if playbook and hosts and (key := playbook.listing_key(hostvars.raw_get(next(iter(hosts))))):
            for read in hosts.values():
                read["needs_listing"] = key
        path = Path(self._task.args["dest"])
        # Values can come from a vault.
        path.touch(mode=0o600)
        path.write_text(json.dumps(hosts, default=str), encoding="utf-8")
        return {"changed": True}
