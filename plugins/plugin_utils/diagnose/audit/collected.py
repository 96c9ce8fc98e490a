# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the playbook ``collect`` stores of one node: all that its audit has used."""

from __future__ import annotations

import gzip
import hashlib
import json
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from ....module_utils.audit.audit import ModuleAudit, Read
from ....module_utils.audit.changes import Changes, LogEntry, entries_from_json
from ....module_utils.audit.stored import STORED
from ....module_utils.cluster.lenient import mappings_among
from ....module_utils.commands.node_audit import AuditRequest, audit_requested
from ....module_utils.files.content import InputFile
from ....module_utils.node_state.from_capture import CapturedState
from ....module_utils.node_state.parts.host import earlier_runs_fact
from ....module_utils.stored.formats import COLLECTED_NODE
from ...common.bundles.states import collected_fields
from ...common.cluster.reduce import without_secrets

#: Options of earlier runs that can contain whole objects. An audit inherits none of them.
_INPUTS = ("services", "endpoint_slices", "objects", "pools", "hosts", "bgp_configuration")


@dataclass
class Collected:
    """The reads of a node that decided its audit, and the changes of the cluster around them."""

    #: One or two results of ``capture``, and from when on a state of the cluster counts for each.
    states: list[dict[str, Any]] = field(default_factory=list)
    starts: list[float] = field(default_factory=list)
    changes: list[LogEntry] = field(default_factory=list)
    #: Why changes may be missing.
    problem: str = ""
    #: The :func:`services_digest` of the objects that the changes refer to.
    services: str = ""
    created: float = field(default_factory=time.time)

    def audit(self, request: AuditRequest) -> list[ModuleAudit]:
        """Repeat the audit. The changes count only if the comparisons have the objects that they refer to."""
        reads = [Read(CapturedState(state), start) for state, start in zip(self.states, self.starts)]
        comparisons, unknown, _notes = request.comparisons_on(reads[-1].node)
        first = comparisons[0]
        is_same_cluster = self.changes and services_digest(first.objects or ()) == self.services
        changes = Changes((first.params.cluster_sha256 or "") if is_same_cluster else "", self.changes, self.problem)
        return [audited._replace(result=audited.result._replace(collected=self.created))
                for audited in (*unknown, *audit_requested(request, comparisons, reads, changes))]

    def to_bytes(self) -> bytes:
        """Return the content of the node's file."""
        start = min(self.starts)
        # Of the changes before the reads, only the last one of each object matters.
        changes = [*{one.key: one for one in self.changes if one.time < start}.values(),
                   *(one for one in self.changes if one.time >= start)]
        return gzip.compress(json.dumps(COLLECTED_NODE.stamp({
            **vars(self), "states": list(map(_without_inputs, self.states)),
            "changes": [one._replace(value=one.value and without_secrets(one.value)) for one in changes]})).encode(), 6)


def read_collected(file: InputFile) -> Collected:
    """Read the file of a node. Raises ``ValueError`` and ``StateError``."""
    with collected_fields(file) as fields:
        found = Collected(**fields)
        found.changes = entries_from_json(found.changes)
    return found


def services_digest(objects: Iterable[Any]) -> str:
    """Return a hash of the Services and EndpointSlices among reduced objects."""
    return hashlib.sha256(json.dumps([one for one in objects if one["kind"] in ("Service", "EndpointSlice")],
                                     sort_keys=True).encode()).hexdigest()


def _without_inputs(state: dict[str, Any]) -> dict[str, Any]:
    facts: dict[str, Any]
    facts = {name: [{key: one for key, one in value[0].items() if key not in _INPUTS}, value[1]]
             if name.startswith(earlier_runs_fact("")) else value for name, value in state["facts"].items()}
    if STORED in facts:
        facts[STORED] = {module: content for module, content in facts[STORED].items()
                         if not _has_objects(content["params"])}
    return {**state, "facts": facts}


def _has_objects(params: dict[str, Any]) -> bool:
    """Return whether the options of a last-applied configuration have whole objects, which can hold secrets."""
    values = (params.get(name) for name in _INPUTS)
    return any("metadata" in item or "items" in item for value in values
               for item in mappings_among(value if isinstance(value, list) else [value]))
