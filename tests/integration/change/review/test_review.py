# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The option ``review`` separates a change from moving endpoints."""

from __future__ import annotations

import itertools

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.module_changes import change_keys
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, port_chain, service

ENDPOINTS = [[], [endpoint("10.244.1.5", node="here")], [endpoint("10.244.2.5", node="other"), "10.244.2.6"]]
SPECS = {
    "web": {}, "sticky": {"sessionAffinity": "ClientIP"},
    "inner": {"internalTrafficPolicy": "Local", "sessionAffinity": "ClientIP"},
    "outer": {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "healthCheckNodePort": 31000,
              "externalIPs": ["198.51.100.2"], "loadBalancerSourceRanges": ["203.0.113.0/24"],
              "ports": [{"name": "http", "port": 80, "nodePort": 30080}]}}


@pytest.fixture(params=[("iptables", "1.34"), ("nftables", "1.34"), ("iptables", "1.24"), ("nftables", "1.37")],
                ids="-".join)
def run(request):
    """Returns a function that runs the module. All services except ``steady`` get the given endpoints."""
    def module(endpoints, check=True, specs=None, **options):
        specs = {**SPECS, "steady": {}, **(specs or {})}
        services = {name: service(name, clusterIP=f"10.96.0.{at}", **specs[name]) for at, name in enumerate(specs, 1)}
        services["outer"]["status"] = {"loadBalancer": {"ingress": [{"ip": "198.51.100.1"}]}}
        result = one.module(check=check, **{
            "mode": module.mode, "layout": request.param[1], "node_name": "here", "families": ["ipv4"], "review": True,
            "detect_local": {"cidrs": ["10.244.0.0/16"]}, "services": list(services.values()), **options,
            "endpoint_slices": [endpoint_slice(*(["10.244.3.3"] if name == "steady" else endpoints), name=name,
                                               service_name=name) for name in specs]})
        assert not result.get("failed"), result
        return result.get("review")

    with node() as one:
        module.node, module.mode = one, request.param[0]
        yield module


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_the_review_is_the_same_for_any_endpoints(run):
    other_mode = "iptables" if run.mode == "nftables" else "nftables"
    changes = [{}, {"masquerade_all": True}, {"mode": other_mode, "layout": "1.34"}]
    seen = set()
    for old, new in itertools.pairwise([*ENDPOINTS, []]):
        run(old, check=False)
        for number, options in enumerate(changes):
            review = run(new, **options)
            assert bool(review["changes"]) == bool(options), review
            assert ("default/web:http" in review["moved"]) == ("mode" not in options)
            assert "default/steady:http" not in review["moved"]
            seen.add((number, review["desired_sha256"], *change_keys(review["changes"])))
    assert len(seen) == len(changes)


@pytest.mark.seeded(cases=2)
def test_changed_services_and_edited_rules_are_named(run):
    run(ENDPOINTS[1], check=False)
    if run.mode == "iptables":
        run.node.iptables("-t", "nat", "-I", port_chain("SVC", "default/steady:http"), "-j", "RETURN")
    else:
        run.node.exec("nft", "delete element ip kube-proxy service-ips { 10.96.0.5 . tcp . 80 }")
    review = run(ENDPOINTS[2], specs={
        "web": {"ports": [{"name": "http", "port": 81}]},
        "sticky": {**SPECS["sticky"], "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 7}}},
        "outer": {**SPECS["outer"], "loadBalancerSourceRanges": ["203.0.113.0/25"]}})
    assert {one[1] for one in review["changes"]} == {
        f"default/{name}:http" for name in ("web", "sticky", "outer", "steady")}
