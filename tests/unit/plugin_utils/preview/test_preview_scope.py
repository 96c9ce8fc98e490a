# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A preview that leaves out Services has the result of one that has all, and nothing that the node did before."""

from __future__ import annotations

import base64
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import PROXY_KINDS, markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.state_text import render_desired
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.without_rules import state_without_rules
from ansible_collections.metal.nodenet.plugins.module_utils.review.preview import PreviewRequest, preview
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.scope import difference, narrowed
from support.samples.builders import endpoint_slice, render, service

BUILT_IN = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
SHARED = {"externalIPs": ["203.0.113.1"]}


def cluster(services, endpoints):
    return [item for at in range(services) for item in (
        service(f"s{at}", clusterIP=f"10.96.1.{at + 1}", **(SHARED if at == services - 1 else {})),
        endpoint_slice(*(f"10.244.{at}.{pod + 1}" for pod in range(endpoints)), name=f"s{at}", service_name=f"s{at}"))]


def previewed(objects, mode="iptables", node=None):
    defaults = {name: spec.get("default") for name, spec in ProxyParams.argument_spec().items()}
    parts = objects._replace(same=[*objects.same, *markers(PROXY_KINDS)])
    request = PreviewRequest({"kube_nat_chains": {**defaults, "cluster": "-", "mode": mode, "families": ["ipv4"]}},
                             ["kube_nat_chains"], [base64.b64encode(compress_items(part)) for part in parts], False)
    result = preview(request, node or state_without_rules("node1", ["192.0.2.11"]))["modules"]["kube_nat_chains"]
    assert result["changed"], result
    return [entry["before"] + entry["after"] for entry in result["diff"]], result["traffic"]


@pytest.mark.parametrize(("mode", "services", "endpoints"), [
    ("iptables", 3, 0), ("iptables", 10, 100), ("iptables", 30, 100), ("nftables", 30, 100)])
def test_leaving_out_services_changes_no_result(mode, services, endpoints):
    """With 1000 endpoints, the new one makes the cluster large. The new Service shares an address with the last."""
    before = cluster(services, endpoints)
    objects = difference(before, [*before, service("web", **SHARED), endpoint_slice("10.244.99.1")])
    assert previewed(narrowed(objects), mode) == previewed(objects, mode)
    assert (len(narrowed(objects).same) < len(before)) == (services != 10)


def test_chains_that_kube_proxy_keeps_in_a_large_cluster_are_no_change():
    before = cluster(11, 100)
    objects = difference(before, [*before, service("web"), endpoint_slice("10.244.99.1")])
    state = capture(state_without_rules("node1", ["192.0.2.11"]))
    text = "".join(render_desired(render(before).state).values())
    built_in = "".join(f":{name} ACCEPT [0:0]\n" for name in BUILT_IN)
    text = re.sub(r"(?m)^\*\w+\n", rf"\g<0>{built_in}", text)
    state["parts"]["ipv4"]["backends"]["nft"][1] = text.replace("*nat\n", "*nat\n:KUBE-SEP-UNUSED - [0:0]\n")
    assert "UNUSED" not in str(previewed(objects, node=CapturedState(state)))
