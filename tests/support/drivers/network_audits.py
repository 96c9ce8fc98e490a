# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits several nodes together as ``verify`` does, with the checks across nodes, but without Ansible."""

from __future__ import annotations

import json
from datetime import datetime, timezone

from ansible_collections.metal.nodenet.plugins.module_utils.audit.audit import Read, audit
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import Changes
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import MORE_PARTS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import read_audit

from support.drivers.calico_audits import request_for
from support.packets.kernel_trace import inside


def captured(nodes):
    """Return what ``collect`` would store of each node, by name."""
    return {name: json.loads(json.dumps(inside(host, lambda: capture(KernelState(), MORE_PARTS))))
            for name, host in nodes.items()}


def states_of(captures):
    """Return the node states for results of :func:`captured`."""
    return {name: CapturedState(content) for name, content in captures.items()}


def audit_states(items, states, folder, module="kube_nat_chains"):
    """Return the ``Audit`` of node states by name. ``folder`` has the saved files, if any, and receives the results."""
    for name, state in states.items():
        saves = None if isinstance(state, CapturedState) else str(folder / name)
        request = request_for(items, [module], node_name=name, saves=saves)
        [audited] = audit(request.comparisons(), [Read(state)], Changes("", [], ""))
        (folder / "results" / name).mkdir(parents=True, exist_ok=True)
        (folder / "results" / name / "node_audit.json").write_text(
            json.dumps({"modules": {audited.module: audited.to_json()}}))
    return read_audit(folder / "results", states, {}, datetime.now(timezone.utc))


def alarms_of(report):
    """Return the findings that are more than notes by host and code. Parts that could not be read count, too."""
    return {(host, finding.code): finding for host, verdict in report.hosts.items() for finding in verdict.findings
            if finding.severity != "note" or "could not be" in finding.evidence}
