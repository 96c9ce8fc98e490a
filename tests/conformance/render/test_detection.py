# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The recorded rules tell kube-proxy's options: rendering with the detected ones gives the same rules."""

from __future__ import annotations

from dataclasses import replace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.decide import Clues, Evidence
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.node_ports import NodePorts
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.sources import Source, decide_layout
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.read_options import (
    node_port_cidrs,
    options_from_rules,
    versions_from_rules,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.origin import Origin
from conformance.cases import Case, all_cases, cluster_for, options_for

_OPTIONS = ("layout", "detect_local", "masquerade_all", "masquerade_bit", "nodeport_addresses", "localhost_nodeports")
#: Features whose effect depends on the endpoints, so that the rules do not show the version: topology hints, the node's
#: IP in source ranges, duplicate endpoints, and labels that exclude Services.
_VERSION_UNKNOWN = {"r003", "r004", "r005", "r007", "r010", "r012", "r015", "r016", "r019", "r023",
                    "s08-load-balancer-ranges", "s11-dual-stack", "s14-hints"}


def _differs(case: Case, version: str, node_version: str | None) -> bool:
    """Return whether an audit with detected options reports a difference."""
    saves = {family: case.dump(version, family).read_text(encoding="utf-8") for family in FAMILIES}
    sources = [Source(Origin.RULES, versions_from_rules(saves))]
    if node_version:
        sources.append(Source(Origin.NODE_OBJECT, [node_version]))
    warnings: list[str] = []
    clues = Clues(Evidence(options_from_rules(saves), node_ports=NodePorts(node_port_cidrs(saves))))
    found = {"layout": decide_layout(sources, warnings)[0],
             **{name: clues.decide(name).known.value for name in _OPTIONS[1:]}}
    assert warnings == []
    detect_local = found["detect_local"] or {"mode": "", "cidrs": [], "interface": None}
    options = replace(
        options_for(case, version), version=PROXY_VERSIONS[found["layout"]], detect_local=detect_local["mode"],
        cidrs=detect_local["cidrs"], interface=detect_local["interface"] or "",
        **{name: found[name] for name in _OPTIONS[2:]})
    cluster = cluster_for(case, found["layout"])
    return any(plan_family(parse(saves[family]), desired_state(cluster, options, family)[0]) for family in FAMILIES)


@pytest.mark.parametrize(("case", "version"), [
    pytest.param(case, version, id=f"{case.name}-{version}") for case in all_cases() for version in case.versions])
def test_detected_options_give_the_recorded_rules(case: Case, version: str) -> None:
    assert not _differs(case, version, node_version=version)
    if case.name not in _VERSION_UNKNOWN:
        assert not _differs(case, version, node_version=None)
