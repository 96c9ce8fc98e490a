# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which nodes an audit reads again, because the pod of a floating IP is on none of them, or on several.

A missing pod is worth a second look only if no other node can have it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.announcements.fleet_answers import AnnouncementSummary
from ....module_utils.audit.link_answers import TOPIC as ANSWERS_TOPIC
from ....module_utils.audit.mapping_pods import TOPIC
from ....module_utils.cluster.workloads import POD, Workloads
from ....module_utils.diagnosis.summary import NODE, Fact, Summary
from ....module_utils.reconcile.result import SUMMARY
from ...common.cluster.host_nodes import node_index
from ...common.command_state import STATE
from ...common.report.groups import read_host
from ...common.report.results import results_folder
from ...common.variables.access import audits_saves
from ...common.variables.kubespray import node_hosts
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables
from ..across.mapping_pods import FIRST_LOOK, Suspicion, suspicions_in
from ..workloads.objects import ClusterWorkloads
from ..workloads.store import stored_objects

_MAPPINGS = "calico_nat_floating_ip_mappings"


def note_look(host: str, results: Mapping[str, Mapping[str, Any]]) -> None:
    """Note that a host has mappings with names. At a second look, add the first one's suspicions to its summary."""
    for summary in (result[SUMMARY] for result in results.values() if TOPIC in result.get(SUMMARY, ())):
        STATE.with_mapped_pods.add(host)
        if keys := STATE.pod_suspicions.get():
            Fact(FIRST_LOOK, keys).add_to(summary)


def plan_second_look(variables: Variables, snapshot: Mapping[str, Any]) -> list[str]:
    """Return the hosts to read again. Raises ``ReportError``, ``ClusterFileError`` and ``OSError``."""
    if audits_saves(variables) or not STATE.with_mapped_pods.all():
        return []
    look = _FirstLook(variables, snapshot)
    suspicions = [suspicion for suspicion in suspicions_in(look.summaries)
                  if not (suspicion.is_missing and look.may_be_elsewhere(suspicion))]
    STATE.pod_suspicions.set([suspicion.key for suspicion in suspicions])
    # The pod can be on any node by then.
    return STATE.with_mapped_pods.all() if suspicions else []


class _FirstLook:
    """The results of all hosts of the play."""

    def __init__(self, variables: Variables, snapshot: Mapping[str, Any]) -> None:
        self._variables, self._snapshot = variables, snapshot
        folder = results_folder(variables.get("nodenet_results_dir"))
        self._results = {str(host): read_host(folder / host) for host in variables.get("ansible_play_hosts_all")}
        self.summaries: dict[str, Summary] = {host: module.summary for host, modules in self._results.items()
                                              for module in modules if module.summary}

    def may_be_elsewhere(self, suspicion: Suspicion) -> bool:
        """Return whether a node whose pods the audit does not know can have a pod."""
        if suspicion.unknown or self._has_failed_host or self._is_limited:
            return True
        if not self._nodes:
            return bool(resolve(self._variables, "nodenet_slice") or suspicion.address in self._answered
                        or self._lacks_hosts())
        unread = self._nodes.difference(summary.get(NODE) for summary in self.summaries.values())
        return bool(unread) and (POD not in self._workloads.kinds or any(
            pod.title == suspicion.pod and pod.node in unread for pod in self._workloads.pods))

    @cached_property
    def _has_failed_host(self) -> bool:
        """A host has its fact unless the module ``floating_ip`` has failed, or all have."""
        return any(TOPIC not in self.summaries.get(host, ()) and (not modules or any(
            module.error for module in modules)) for host, modules in self._results.items())

    @cached_property
    def _left_out(self) -> Sequence[str]:
        """The hosts of the inventory that can be nodes, and are not in the play."""
        groups = self._variables.raw["groups"]
        return sorted(set(groups["all"]).difference(self._results, node_hosts(groups).split(",!")[1:]))

    @property
    def _is_limited(self) -> bool:
        return bool(self._variables.get("ansible_limit") and self._left_out)

    def _lacks_hosts(self) -> bool:
        """Return whether ``nodenet_hosts`` leaves out a host that can have the mapping. A stored one can be on any."""
        hostvars = self._variables.raw["hostvars"]

        def has_mappings(host: str) -> bool:
            return any(str(name).startswith(_MAPPINGS) for name in hostvars.raw_get(host))

        try:
            return bool(self._left_out) and (any(map(has_mappings, self._left_out))
                                             or not all(map(has_mappings, STATE.with_mapped_pods.all())))
        except AnsibleError:
            # The files of a host outside the run can need another vault password.
            return True

    @cached_property
    def _nodes(self) -> set[str]:
        """The names of the cluster's Nodes; none if the audit has no cluster."""
        return set(node_index(self._snapshot["path"]).names) if self._snapshot.get("path") else set()

    @cached_property
    def _workloads(self) -> Workloads:
        folder = self._snapshot.get("workloads")
        return ClusterWorkloads(*stored_objects(folder)).all if folder else Workloads()

    @cached_property
    def _answered(self) -> Collection[str]:
        """The floating IPs for which some machine answers on the link. It can be a node that the inventory lacks."""
        return {address for summary in self.summaries.values()
                for address in AnnouncementSummary(*summary.get(ANSWERS_TOPIC, {}).get("", ())).heard}
