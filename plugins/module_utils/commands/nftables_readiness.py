# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports what changes on this node when kube-proxy changes from iptables or IPVS mode to nftables mode."""

from __future__ import annotations

from collections import Counter
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..cluster.input import cluster_objects, with_one_file
from ..diagnosis.readiness.all_checks import UNKNOWN_MODE, check_switch
from ..diagnosis.readiness.switch import Switch
from ..finding import UNKNOWN, Finding, text_of
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.detect.ipvs import detect_ipvs
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..kube_proxy.options import NFTABLES
from ..netfilter.kernel.programs import node_path
from ..reconcile.context import RunContext
from ..reconcile.definition import EarlierRuns
from ..reconcile.detection import with_texts
from ..state_dir import StateDir


def readiness_arguments() -> dict[str, dict[str, Any]]:
    """Return the argument spec of the module ``nftables_readiness``."""
    spec = ProxyParams.argument_spec()
    shared = ("remote_src", "cluster_sha256", "node_name", "node_candidates", "state_dir")
    return {**{name: spec[name] for name in shared}, "cluster": {**spec["cluster"], "required": True}}


def check_readiness(given: dict[str, Any], warnings: list[str]) -> dict[str, Any]:
    """Return the module's result. ``warnings`` receives those of the input.

    Raises ``NetfilterError`` and ``ValueError``.
    """
    params = ProxyParams.from_some(with_one_file(given), check_mode=True)
    context = RunContext(params, KUBE_NAT_CHAINS.tables)
    context.read_ahead()
    # The report describes the node as it is, whoever has chosen its options.
    state_dir = StateDir(node_path(params.state_dir))
    earlier = EarlierRuns(last_configuration(state_dir, KUBE_NAT_CHAINS.name).params or {})
    found = detect_ipvs(params, context, earlier, None) or KUBE_NAT_CHAINS.detect(params, context, earlier, None)
    warnings += map(text_of, found.warnings)
    if found.not_compared:
        findings = [UNKNOWN_MODE.finding(text_of(found.not_compared))]
    else:
        objects = None if found.params.mode == NFTABLES else cluster_objects(found.params, found.objects, warnings)
        findings = check_switch(Switch(found.params, objects or (), context, warnings))
    changes = [finding for finding in findings if finding.severity != UNKNOWN]
    return {"changed": False, "ready": not findings, "mode": found.params.mode,
            "detected": with_texts(found.detected),
            "findings": list(map(_public, changes)), "counts": dict(Counter(finding.code for finding in changes)),
            "not_checked": [{"kind": finding.code, "reason": finding.evidence} for finding in findings
                            if finding.severity == UNKNOWN]}


def _public(finding: Finding) -> dict[str, Any]:
    return {"kind": finding.code, "text": finding.evidence, "action": finding.fix,
            "service": "".join(finding.subject), **finding.destination._asdict()}
