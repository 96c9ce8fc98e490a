# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The two tasks with which a playbook gathers facts, if a variable of the collection uses them."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import UNREACHABLE
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.python import run_on_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import (
    ACCESS,
    NO_ACCESS,
    POD,
    READS_THROUGH_PODS,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.host_variables import variables_by_host
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.preview_variables import preview_variable
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.references import References, has_fact
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import is_public


class ActionModule(Step):
    """Decide once whether facts are needed, and then gather them on each host."""

    ARGUMENTS = {"gather": {"type": "bool", "default": False},
                 # The variables that count. By default, all that users set.
                 "only": {"type": "list", "elements": "str"}}

    def step(self, gather: bool, only: list[str] | None) -> dict[str, Any]:
        """Return ``needed``, or the facts. After a ``problem``, each variable that uses facts is an error."""
        if not gather:
            return {"needed": self._are_needed(only)}
        try:
            return self._gather()
        except AnsibleConnectionFailure as error:
            return {"problem": f"they could not be gathered: {UNREACHABLE}: {error.message}"}
        except AnsibleError as error:
            return {"problem": f"they could not be gathered: {error.message}"}

    def _are_needed(self, only: list[str] | None) -> bool:
        # Through hostvars, one host can use the variables and facts of all others.
        hosts = [of_host.raw for _host, of_host in variables_by_host(self.variables)]
        words = References().of(only or filter(is_public, map(str, set().union(*hosts))), hosts)
        # The lookup template reads a file, which may use facts.
        return bool("template" in words and words & {"lookup", "query", "q"}) or any(
            has_fact(words, values) for values in hosts)

    def _gather(self) -> dict[str, Any]:
        if not self._may_connect():
            has_cached_facts = "module_setup" in (self.variables.raw.get("ansible_facts") or {})
            return {} if has_cached_facts else {"problem": "this run does not use the connection of the inventory"}
        result = run_on_node(self, "ansible.builtin.setup", {}, self.variables.raw)
        if result.get("failed"):
            raise AnsibleError(str(result.get("msg")))
        return {"ansible_facts": result["ansible_facts"]}

    def _may_connect(self) -> bool:
        variables = self.variables
        if variables.raw.get(READS_THROUGH_PODS):
            return variables.get(ACCESS) not in (POD, NO_ACCESS) and not variables.get("nodenet_saves")
        if variables.raw[PLAYBOOK] == "plan" and preview_variable(variables):
            return variables.get(ACCESS) != NO_ACCESS and not variables.get("nodenet_saves")
        return True
