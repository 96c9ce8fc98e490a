# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``node_audit``: read a node once, and compare the rules of all modules. It stores nothing."""

from __future__ import annotations

import base64
import json
import zlib
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.agent.earlier_runs import read_earlier_runs
from ansible_collections.metal.nodenet.plugins.module_utils.agent.modules import MODULES
from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Comparison, earlier_runs_fact
from ansible_collections.metal.nodenet.plugins.module_utils.audit.drift import findings_of
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import parse_items
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import LOCAL_SOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.finding import NOTE, Finding, text_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import PROXY_ANSWERS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import RULE_IN_FRONT
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir

#: What the controller wants back: results; results, and the node state if something differs; only the node state.
RESULTS, STATE_ON_DRIFT, STATE = "results", "state on drift", "state"
BOTH = "results and state"
_MAX_BYTES = 1 << 30


class AuditRequest(NamedTuple):
    """What the action plugin sends to a node."""

    #: The validated parameters by module.
    modules: dict[str, dict[str, Any]]
    #: The reduced cluster files in Base64, by their SHA-256.
    clusters: dict[str, str]
    #: The modules that the user has not asked for.
    by_default: Sequence[str] = ()
    wanted: str = RESULTS

    def comparisons(self) -> dict[str, Comparison]:
        """Return what to compare, by module. Raises ``ClusterFileError``."""
        objects = {sha256: parse_items(sha256, base64.b64decode(data), trusted=True)
                   for sha256, data in self.clusters.items()}
        return {name: Comparison(MODULES[name], MODULES[name].options.from_params(params, check_mode=True),
                                 objects.get(params["cluster_sha256"]), name in self.by_default)
                for name, params in self.modules.items()}


def audit_node(request: AuditRequest, open_saved: Callable[[str], NodeState] | None = None) -> dict[str, Any]:
    """Return the results by module as ``modules``, and if it is wanted, the captured ``state``."""
    kernel = KernelState(read_only=True)
    for name, params in request.modules.items():
        if not params["saves"]:
            earlier = read_earlier_runs(StateDir(params["state_dir"]), name)
            kernel.facts[earlier_runs_fact(name)] = earlier.params, sorted(earlier.explicit)
    if request.wanted == STATE:
        return {"state": _capture(kernel)}
    saved: dict[str, NodeState] = {}
    results, suspect = {}, False
    for name, one in request.comparisons().items():
        node: NodeState = kernel
        if path := one.params.saves:
            # A node compiles each import in each run, and does not need these.
            from ansible_collections.metal.nodenet.plugins.module_utils.audit.incomplete import audit_incomplete
            from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
            node = saved[path] = saved.get(path) or (open_saved or SavedState)(path)
            if incomplete := audit_incomplete(one, node):
                results[name] = public_result(name, *incomplete)
                continue
        result, diagnose = one.audit(node)
        diagnosis = diagnose()
        results[name] = public_result(name, result, diagnosis)
        suspect = suspect or result.changed or concerns_services(diagnosis)
    if request.wanted == BOTH or (request.wanted == STATE_ON_DRIFT and suspect):
        return {"modules": results, "suspect": suspect, "state": _capture(kernel)}
    return {"modules": results, "suspect": suspect}


def concerns_services(diagnosis: Iterable[Finding]) -> bool:
    """Return whether there is an alarm that a change of the cluster could explain."""
    return any(one.subject and one.severity != NOTE for one in diagnosis)


def public_result(module: str, result: RunResult, diagnosis: Sequence[Finding] = ()) -> dict[str, Any]:
    """Convert a result of ``Comparison.compare`` to one with findings that JSON can hold."""
    is_evaluated = module == KUBE_NAT_CHAINS.name and all(one.code != "not-diagnosed" for one in diagnosis)
    findings = [finding for finding in findings_of(module, result)
                if not is_evaluated or finding.code != RULE_IN_FRONT.name]
    return {**result.to_json([*findings, *dict.fromkeys(diagnosis)]), "warnings": list(map(text_of, result.warnings))}


def pack(value: Any) -> str:
    """Return a value as one compressed text. Ansible neither inspects its parts nor takes them for templates."""
    return base64.b64encode(zlib.compress(json.dumps(value).encode(), 1)).decode()


def unpack(text: str) -> Any:
    """Convert a result of :func:`pack`. Raises ``ValueError``."""
    try:
        stream = zlib.decompressobj()
        data = stream.decompress(base64.b64decode(text), _MAX_BYTES)
    except zlib.error as error:
        raise ValueError(str(error)) from None
    if not stream.eof:
        raise ValueError(f"the data is incomplete, or has more than {_MAX_BYTES} bytes")
    return json.loads(data)


def _capture(node: NodeState) -> dict[str, Any]:
    """Capture the node with the facts that the modules ask for."""
    return capture(node, (PROXY_ANSWERS, LOCAL_SOURCES))
