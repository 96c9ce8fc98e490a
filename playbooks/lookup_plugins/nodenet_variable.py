# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a template of a playbook the resolved value of a variable in ``variable_table.py``, or of ``fleet_source``."""

from __future__ import annotations

import os
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleLookupError
from ansible.plugins.lookup import LookupBase
from ansible_collections.metal.nodenet.plugins.filter.node_hosts import node_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import (
    batch_sizes,
    given_batch_sizes,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import controller_directory
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.cluster_source import source_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import READS_THROUGH_PODS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.entry_lists import parts_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import given_value, resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import OF_NODE_CLUSTER, Variables

_OWN_INPUTS = ("node_cluster", "kube_nat_cluster", "calico_nat_cluster", "kube_nat_services")


class LookupModule(LookupBase):
    """The only term is the name. With ``absolute``, paths start at the directory in which Ansible was started."""

    def run(self, terms: list[str], variables: Any = None, **options: Any) -> list[Any]:
        """Return a list with the value."""
        [name], given = terms, Variables(variables, self._templar)
        try:
            value = _COMPUTED[name](given) if name in _COMPUTED else resolve(given, name)
        except (AnsibleActionFail, ValueError) as error:
            raise AnsibleLookupError(str(getattr(error, "message", error))) from None
        if value and options.get("absolute"):
            return [list(map(_absolute, value)) if isinstance(value, list) else _absolute(value)]
        return [value]


def _absolute(path: str) -> str:
    return os.path.realpath(os.path.expanduser(path))


def _given(variables: Variables, name: str) -> Any:
    return given_value(name, variables.read(name))


def _hosts(variables: Variables) -> Any:
    # A job that AWX slices is a workflow, and each slice gets only a part of the inventory.
    is_slice = resolve(variables, "nodenet_slice")
    return node_hosts(variables.raw["groups"], _given(variables, "nodenet_hosts"), required=True,
                      is_slice="awx_workflow_job_id" in variables.raw if is_slice is None else is_slice)


def _batches(variables: Variables) -> list[int | str]:
    """The keywords of a playbook's first play do not see hostvars, so a play with batches must follow another one."""
    return batch_sizes(given_batch_sizes(variables, _hosts(variables), "nodenet_serial" in variables.raw))


def _archive(variables: Variables) -> str:
    return _absolute(resolve(variables, "nodenet_archive") or f"{controller_directory(variables)}/collected.tar.gz")


def _source(variables: Variables) -> dict[str, Any]:
    # Only playbooks that change nothing guess the cluster of a kubespray inventory from its groups.
    may_guess = READS_THROUGH_PODS in variables.raw and not _has_own_input(variables)
    return source_in(variables, may_guess)


def _has_own_input(variables: Variables) -> bool:
    snapshot = variables.raw.get("fleet_snapshot") or {}
    # The playbook itself has then set node_cluster.
    if "path" in snapshot and OF_NODE_CLUSTER not in snapshot:
        return False
    return any(name in variables.raw for name in _OWN_INPUTS) or bool(parts_of("kube_nat_services", variables.raw))


#: The values that depend on the run.
_COMPUTED = {"nodenet_hosts": _hosts, "nodenet_serial": _batches, "nodenet_dir": controller_directory,
             "nodenet_archive": _archive, "fleet_source": _source}
