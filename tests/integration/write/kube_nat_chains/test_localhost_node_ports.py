# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The feature gate KubeProxyNFTablesLocalhostNodePorts.

No kube-proxy with this gate was recorded. ``add_rejects`` gives nft the commands that its source describes.
"""

from __future__ import annotations

import json
import socket

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node
from ansible_collections.metal.nodenet.plugins.modules import nftables_readiness, packet_trace
from support.drivers.audits import (
    alarms,
    audit_live,
    audit_request,
    audit_saved,
    changes_between,
    late_changes_explain,
    with_changes,
)
from support.fakes.programs import kube_proxy
from support.harness.debian_tools import nft_of_image
from support.samples.builders import endpoint_slice, kubernetes_node, service

GATE = "KubeProxyNFTablesLocalhostNodePorts"
ALL, NOT_TCP = ("tcp", "udp", "sctp"), ("udp", "sctp")
PORTS = {"tcp": 30080, "udp": 30053}


def objects(version="v1.38.0", protocols=tuple(PORTS), **configuration):
    addresses = [{"type": "InternalIP", "address": address} for address in ("192.0.2.11", "2001:db8::11")]
    items = [kubernetes_node("node1", addresses=addresses, version=version),
             service("api", clusterIP="10.96.0.1"), endpoint_slice("10.244.1.4", name="api", service_name="api")]
    for number, protocol in enumerate(protocols):
        port = {"name": "http", "port": 80, "protocol": protocol.upper(), "nodePort": PORTS[protocol]}
        items += [service(protocol, ports=[port], type="NodePort", clusterIP=f"10.96.0.1{number}"),
                  endpoint_slice("10.244.1.5", name=protocol, service_name=protocol, protocol=protocol.upper())]
    if configuration:
        items.append({"apiVersion": "v1", "kind": "ConfigMap",
                      "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
                      "data": {"config.conf": json.dumps({"mode": "nftables", **configuration})}})
    return items


def cluster(folder, items):
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    return {"cluster": str(folder / "cluster.json"), "remote_src": True, "node_name": "node1"}


def pages(version, metric=None, mode="nftables", **configuration):
    gate = "" if metric is None else f'kubernetes_feature_enabled{{name="{GATE}",stage="BETA"}} {metric}\n'
    return {"/configz": json.dumps({"kubeproxy.config.k8s.io": {"mode": mode, **configuration}}), "/proxyMode": mode,
            "/metrics": f'kubernetes_build_info{{git_version="{version}"}} 1\n{gate}'}


def add_rejects(node, protocols=ALL):
    lines = []
    for family, localhost in (("ip", "127.0.0.0/8"), ("ip6", "::1")):
        table = f"{family} kube-proxy"
        lines.append(f"add map {table} localhost-nodeport-reject-ports {{ type inet_proto . inet_service : verdict ; "
                     'comment "localhost NodePorts rejected by kube-proxy" ; }')
        for protocol in protocols:
            chain, counter = f"localhost-nodeport-reject-{protocol}", f"localhost-nodeport-rejected-{protocol}"
            lines += [f"add counter {table} {counter}", f"add chain {table} {chain}",
                      f'add rule {table} {chain} counter name "{counter}" reject']
            if family == "ip" and protocol in PORTS:
                lines.append(f"add element {table} localhost-nodeport-reject-ports "
                             f"{{ {protocol} . {PORTS[protocol]} : goto {chain} }}")
        lines.append(f"add rule {table} nodeport-endpoints-check {family} daddr {localhost} meta l4proto . th dport "
                     "vmap @localhost-nodeport-reject-ports")
    node.exec(nft_of_image(), "-f", "-", text="\n".join(lines) + "\n")


def ruleset(node):
    return node.exec("nft", "list", "ruleset")


def lines_of(node):
    return sorted(line.strip(" \t,}").removeprefix("elements = { ") for line in ruleset(node).splitlines())


@pytest.fixture
def old_node(nft_node, tmp_path):
    """A node with the tables of kube-proxy 1.37 without the gate."""
    assert nft_node.module(mode="nftables", **cluster(tmp_path, objects("v1.37.3")))["changed"]
    assert "localhost" not in ruleset(nft_node)
    return nft_node


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize(("answers", "protocols"), [
    (pages("v1.38.0", 1), ALL),
    (pages("v1.38.0", 1, nodePortAddresses=["primary", "localhost"]), NOT_TCP),
    *(pytest.param(*case, marks=pytest.mark.slow) for case in (
        (pages("v1.38.0"), ALL), (pages("v1.38.0", 0), ()), (pages("v1.38.0", featureGates={GATE: False}), ()),
        (pages("v1.37.3"), ()), (pages("v1.37.3", 1), ALL), (pages("v1.37.3", featureGates={GATE: True}), ALL)))])
def test_the_rules_are_those_of_the_running_kube_proxy(old_node, tmp_path, answers, protocols):
    with kube_proxy(old_node, tmp_path, answers):
        without = alarms(audit_live(old_node, objects()))
        add_rejects(old_node, protocols or ALL)
        result = audit_live(old_node, objects())
    healthy, wrong = (alarms(result), without) if protocols else (without, alarms(result))
    assert healthy == {}
    assert "localhost-nodeport-reject-udp" in wrong["missing" if protocols else "left-over"]
    assert "warning" not in {finding["code"] for finding in result["findings"]}


@pytest.mark.slow
@pytest.mark.parametrize(("protocols", "configuration"), [
    (ALL, {}), pytest.param(NOT_TCP, {}, marks=pytest.mark.slow),
    pytest.param(NOT_TCP, {"nodePortAddresses": ["primary", "localhost"]}, marks=pytest.mark.slow)])
def test_saved_rules_tell_the_gate_and_the_listener(old_node, tmp_path, protocols, configuration):
    add_rejects(old_node, protocols)
    saved, items = tmp_path / "node1.nft", objects(**configuration)
    saved.write_text(ruleset(old_node))
    result = audit_saved(items, tmp_path / "node1")
    assert alarms(result) == {}
    assert {"not-recorded"} <= {finding["code"] for finding in result["findings"]} <= {"not-recorded", "not-diagnosed"}
    assert alarms(audit_saved(objects(protocols=["tcp"], **configuration), tmp_path / "node1")) == {
        "stale": ["default/udp:http"], "not-delivered": ["localhost:30053"]}
    old_node.exec("nft", "delete element ip kube-proxy localhost-nodeport-reject-ports { udp . 30053 }")
    saved.write_text(ruleset(old_node))
    assert alarms(audit_saved(items, tmp_path / "node1"))["missing"] == ["localhost-nodeport-reject-ports"]


@pytest.mark.slow
def test_a_new_node_gets_these_rules_only_if_version_or_configuration_are_known(old_node, tmp_path):
    without = lines_of(old_node)
    add_rejects(old_node)
    with_gate = lines_of(old_node)
    for items, options, expected in (
            (objects(), {}, with_gate), (objects(""), {"layout": "1.38"}, with_gate), (objects(""), {}, without),
            (objects(featureGates={GATE: False}), {}, without),
            (objects("v1.37.3", featureGates={GATE: True}), {}, with_gate)):
        old_node.exec("nft", "flush", "ruleset")
        old_node.four_ways(lambda: ruleset(old_node), mode="nftables", **cluster(tmp_path, items), **options)
        assert lines_of(old_node) == expected


@pytest.mark.slow
def test_a_node_port_that_came_during_the_audit_is_no_drift(old_node, tmp_path):
    add_rejects(old_node)
    (tmp_path / "node1.nft").write_text(ruleset(old_node))
    before = objects(protocols=["tcp"])
    request = with_changes(audit_request(before, saves=str(tmp_path / "node1")), [])
    assert late_changes_explain(audit_node(request), changes_between(before, objects()))


@pytest.mark.slow
def test_a_rollback_restores_the_rules_with_their_counters(old_node, nft_agent, tmp_path):
    add_rejects(old_node)
    before = lines_of(old_node)
    with kube_proxy(old_node, tmp_path, pages("v1.38.0", 0)):
        nft_agent.armed()
        options = {**cluster(tmp_path, objects()), **nft_agent.options}
        assert old_node.module(takeover=True, guard="run-1", **options)["changed"]
    assert "localhost" not in ruleset(old_node)
    assert nft_agent.guard("rolled_back", "run-1")["changed"]
    assert lines_of(old_node) == before


@pytest.mark.slow
def test_a_table_without_these_rules_stays_as_it_is(old_node, tmp_path):
    assert not old_node.module(mode="nftables", layout="1.38", **cluster(tmp_path, objects()))["changed"]


@pytest.mark.slow
def test_a_replacement_maintains_the_rules_and_warns_that_nothing_listens(old_node, tmp_path):
    add_rejects(old_node, NOT_TCP)
    result = old_node.module(**cluster(tmp_path, objects()))
    assert not result["changed"]
    assert ["only while kube-proxy runs" in warning for warning in result["warnings"]] == [True]
    old_node.four_ways(lambda: ruleset(old_node), **cluster(tmp_path, objects(protocols=["tcp"])))
    assert "30053" not in ruleset(old_node)
    assert "chain localhost-nodeport-reject-udp" in ruleset(old_node)
    old_node.four_ways(lambda: ruleset(old_node), layout="1.36", nodeport_addresses=[], **cluster(tmp_path, objects()))
    assert "localhost" not in ruleset(old_node)


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("addresses", "is_rejected"), [
    ([], True), (["0.0.0.0/0"], True), (["127.0.0.2/32"], True), (["primary", "127.0.0.0/8"], False)])
def test_the_kernel_the_trace_and_the_effects_agree(old_node, tmp_path, addresses, is_rejected):
    options = {**cluster(tmp_path, objects()), "takeover": True, "nodeport_addresses": addresses}
    with kube_proxy(old_node, tmp_path, pages("v1.38.0", 1)):
        changes = old_node.module(check=True, **options)["traffic"]["changes"]
        assert old_node.module(**options)["changed"]
    assert any("localhost" in str(change) and "30080" in str(change) for change in changes) == is_rejected
    trace = old_node.run_module(packet_trace, {"source": "127.0.0.1", "destination": "127.0.0.1",
                                               "destination_port": 30080})
    assert ("reject" in str(trace["summary"])) == is_rejected
    with old_node.listen("127.0.0.1", 30080), old_node.new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
        client.settimeout(5)
        assert bool(client.connect_ex(("127.0.0.1", 30080))) == is_rejected
    assert not old_node.module(check=True, **options)["changed"]


@pytest.mark.slow
@pytest.mark.parametrize(("version", "addresses", "expected"), [
    ("v1.38.0", ["all", "localhost"], {"udp": False}), ("v1.38.0", [], {"tcp": True, "udp": False}),
    ("v1.37.3", ["all", "localhost"], {"tcp": False, "udp": False})])
def test_readiness_knows_which_node_ports_stay_on_localhost(nft_node, tmp_path, version, addresses, expected):
    with kube_proxy(nft_node, tmp_path, pages(version, mode="iptables", nodePortAddresses=addresses)):
        result = nft_node.module(module=nftables_readiness, **cluster(tmp_path, objects(version)))
    assert {finding["protocol"]: "[primary, localhost]" in finding["action"] for finding in result["findings"]
            if finding["kind"] == "localhost_node_port"} == expected
