# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The readiness report names the pools and the interface filter on which Felix crashes in its nftables dataplane."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.felix_crash import CHECKS
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.switch import Switch
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import RawValue
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from support.samples.builders import NEWEST


def calico(kind, name, **spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def pool(name, cidr, **spec):
    return calico("IPPool", name, cidr=cidr, **spec)


def felix(name="default", **spec):
    return calico("FelixConfiguration", name, **spec)


def check(objects, programs=(("calico-node", "pid 1"),), environment=None):
    node, warnings = NodeState(), []
    node.facts.update(programs=list(programs), felix=[("environment of Felix", environment or {})])
    params = ProxyParams.from_some({"node_name": "node1", "layout": NEWEST}, check_mode=True)
    switch = Switch(params, objects, RunContext(params, (), node), warnings)
    return [finding for subject in CHECKS for finding in subject.run(switch)], warnings


OUTER = pool("outer", "10.0.0.0/16", natOutgoing=True)
BALANCERS = pool("balancers", "10.0.9.0/24", allowedUses=["LoadBalancer"])
SIX = [pool("six", "fd00::/48"), pool("inner", "fd00:0:0:1::/64")]
FILTER = felix(iptablesNATOutgoingInterfaceFilter="eth+")


@pytest.mark.parametrize(("objects", "codes"), [
    ([OUTER, pool("inner", "10.0.0.0/24")], ["calico_nested_pools"]),
    ([pool("inner", "10.0.255.0/24", disabled=True), OUTER], ["calico_nested_pools"]),
    ([OUTER, pool("next", "10.1.0.0/16"), pool("same", "10.0.0.0/16"), SIX[0]], []),
    ([OUTER, BALANCERS], []),
    ([OUTER, BALANCERS, calico("ClusterInformation", "default", calicoVersion="v3.31.2")], ["calico_nested_pools"]),
    (SIX, ["calico_nested_pools"]), ([*SIX, felix(ipv6Support=False)], []),
    ([OUTER, FILTER], ["calico_interface_filter"]),
    ([OUTER, felix(iptablesNATOutgoingInterfaceFilter="eth0")], []),
    ([OUTER, FILTER, felix("node.node1", iptablesNATOutgoingInterfaceFilter="eth0")], []),
    ([pool("routed", "10.0.0.0/16"), FILTER], [])])
def test_only_what_nft_refuses_is_reported(objects, codes):
    findings, warnings = check(objects)
    assert ([finding.code for finding in findings], warnings) == (codes, [])


def test_the_findings_name_the_pools_and_the_source_of_the_filter():
    variable = "FELIX_IPTABLESNATOUTGOINGINTERFACEFILTER"
    (nested, interface), _warnings = check([OUTER, pool("a", "10.0.1.0/24"), pool("b", "10.0.2.0/24")], environment={
        "iptablesnatoutgoinginterfacefilter": RawValue(variable, "bond+")})
    assert "a (10.0.1.0/24) lies inside outer (10.0.0.0/16), b (10.0.2.0/24) lies inside outer" in nested.evidence
    assert "bond+ (environment of Felix" in interface.evidence


@pytest.mark.parametrize(("version", "crashes"), [
    ("v3.31.7", True), ("v3.32.2", True), ("master", True), ("v3.32.3", False), ("v3.32.10", False),
    ("v3.33.0", False), ("v3.33.1-2-gabcdef", False), ("v3.40.0", False)])
def test_nested_pools_count_only_before_the_fix(version, crashes):
    information = calico("ClusterInformation", "default", calicoVersion=version)
    findings, _warnings = check([OUTER, pool("inner", "10.0.0.0/24"), FILTER, information])
    assert [finding.code for finding in findings] == ["calico_nested_pools"] * crashes + ["calico_interface_filter"]
    assert bool(check([information])[1]) == crashes


def test_a_node_without_felix_cannot_crash():
    assert check([OUTER, pool("inner", "10.0.0.0/24"), FILTER], programs=()) == ([], [])


def test_pools_that_were_not_read_do_not_fail_the_node():
    findings, (warning,) = check([felix()])
    assert not findings
    assert "was not checked" in warning
