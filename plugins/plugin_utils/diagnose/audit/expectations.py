# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks one node about ``node_expect``. ``across/expectations.py`` judges the answers of all."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.audit.expected.records import TRACED, TRIED, ExpectationOrder, TracedEntries, TriedConnection
from ....module_utils.commands.node_audit import AuditRequest
from ....module_utils.diagnosis.summary import Fact, Summary
from ....module_utils.expectations.results import ExpectationRequest, as_json, from_json
from ....module_utils.expectations.trials.records import TrialSet
from ....module_utils.messages import one_line
from ....module_utils.sender.source import Source
from ...common.cluster.reduce import ReducedFile
from ...common.expected.host_entries import host_entries
from ...common.node.exported_pods import ExportedPods, named_clients
from ...common.node.mapped_pods import MappedPods
from ...common.run_store import once_per_run
from ...common.variables.settings import Variables


def expectation_order(action: Any, variables: Variables, modules: Mapping[str, Mapping[str, Any]],
                      export: ReducedFile | None) -> ExpectationOrder | None:
    """Return what a node must trace; None if no host has entries. Raises ``ValueError`` and ``ClusterFileError``.

    ``modules``: the parameters of those that the audit compares.
    """
    params = next(iter(modules.values()), None) or {"node_name": variables.get("node_name"), "node_candidates": ()}
    names = [str(name) for name in (variables.raw["inventory_hostname"], params["node_name"],
                                    *(params["node_candidates"] or ())) if name]
    own, of_others = host_entries(action, variables, names)
    if not (own or of_others):
        return None
    entries = [*(entry.expectation for entry in own), *of_others]
    exported = ExportedPods.in_file(export) if export else ExportedPods()
    mapped = MappedPods(modules.get("floating_ip", {}), export.path if export else "")
    clients = named_clients(entries, export.path if export else "")
    request = ExpectationRequest(own, names, **exported.needed_by(entries, names, clients),
                                 has_all_modules=False, of_other_hosts=of_others,
                                 without_pods=mapped.without_pods(exported.destinations_of(entries)))
    return ExpectationOrder(as_json(request), not variables.get("nodenet_select"))


def add_trials(summary: Summary, request: AuditRequest, ask: Callable[[AuditRequest], Any]) -> None:
    """Let a node open the connections that it has traced, and add the results to its summary.

    ``request``: that of its audit. ``ask`` runs the module on the node.
    """
    if TRACED not in summary or not request.expectations:
        return
    traced = TracedEntries.from_json(summary[TRACED][""])
    entries = [entry.expectation.text for entry in from_json(traced.paths).entries if entry.starts]
    if not entries:
        return
    order = request.expectations._replace(traced=traced.paths)
    try:
        connections, outside = ask(request._replace(expectations=order, states=(), keep_state=False))[TRIED]
        tried = [*(TriedConnection(*fields) for fields in connections),
                 *_from_controller(from_json(outside))]
    except (AnsibleError, ValueError) as error:
        tried = [TriedConnection(entry, gap=one_line(error)) for entry in entries]
    Fact(TRIED, [connection._asdict() for connection in tried]).add_to(summary)


def _from_controller(order: TrialSet) -> Iterator[TriedConnection]:
    """Try each target once in a run, because many nodes can name it."""
    # An audit without expectations loads none of this code.
    from ....module_utils.audit.expected.tried import try_entries

    def run(alone: TrialSet) -> Callable[[str], Sequence[TriedConnection]]:
        return lambda _path: try_entries(alone, lambda _entry, _family: [[Source("")]], lambda _trial, _stack: [])

    for entry in order.entries:
        for target in entry.targets:
            yield from once_per_run(f"try {entry.expectation.text} {target.connection('')}", (),
                                    run(order._replace(entries=[entry._replace(targets=[target])])))
