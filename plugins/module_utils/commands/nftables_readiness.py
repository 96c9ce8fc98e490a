# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports what changes on this node when kube-proxy changes from iptables or IPVS mode to nftables mode."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.agent.earlier_runs import (
    last_configuration,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import (
    cluster_objects,
    node_name_of,
    with_one_file,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import MissingKindError
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.ipvs_switch import check_ipvs_node
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.nftables_mode import nftables_mode
from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.ipvs import detect_ipvs
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import IPVS, NFTABLES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.findings import (
    Finding,
    NotChecked,
    Result,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.report import check_node, merge
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.requirements import (
    calico_mode,
    crashing_sets,
    stale_chains,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import Detection, EarlierRuns
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir


def readiness_arguments() -> dict[str, dict[str, Any]]:
    """Return the argument spec of the module ``nftables_readiness``."""
    spec = ProxyParams.argument_spec()
    return {**{name: spec[name] for name in ("remote_src", "cluster_sha256", "node_name", "state_dir")},
            "cluster": {**spec["cluster"], "required": True}}


def check_readiness(given: dict[str, Any], warnings: list[str]) -> dict[str, Any]:
    """Return the module's result. ``warnings`` receives those of the input.

    Raises ``NetfilterError`` and ``ValueError``.
    """
    params = ProxyParams.from_some(with_one_file(given), check_mode=True)
    context = RunContext(params, KUBE_NAT_CHAINS.tables)
    context.read_ahead()
    # The report describes the node as it is, whoever has chosen its options.
    earlier = EarlierRuns(last_configuration(StateDir(params.state_dir), KUBE_NAT_CHAINS.name).params or {})
    found = detect_ipvs(params, context, earlier, None) or KUBE_NAT_CHAINS.detect(params, context, earlier, None)
    warnings += map(text_of, found.warnings)
    results = list(_check(found, context, warnings))
    findings = merge(one for one in results if isinstance(one, Finding))
    not_checked = [one for one in results if isinstance(one, NotChecked)]
    return {"changed": False, "ready": not results, "mode": found.params.mode,
            "findings": [one._asdict() for one in findings], "counts": dict(Counter(one.kind for one in findings)),
            "not_checked": [one._asdict() for one in not_checked], "detected": found.detected}


def _check(found: Detection[ProxyParams], context: RunContext, warnings: list[str]) -> Iterator[Result]:
    if found.not_compared:
        yield NotChecked("mode", text_of(found.not_compared))
        return
    yield from crashing_sets(context.node)
    if found.params.mode == NFTABLES:
        yield from stale_chains(context.rules_to_remove())
        return
    objects = cluster_objects(found.params, found.objects, warnings)
    yield from calico_mode(*nftables_mode(context.node, objects or (), node_name_of(found.params.node_name)))
    check = check_ipvs_node if found.params.mode == IPVS else check_node
    try:
        yield from check(found.params, objects or (), context, warnings)
    except MissingKindError as error:
        yield NotChecked("services", error.lack)
