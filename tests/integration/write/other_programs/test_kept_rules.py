# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules of nftables mode that follow neither from options nor from the cluster file return after a flush."""

from __future__ import annotations

import json

import pytest
from support.fakes.cluster_api import cluster_api
from support.fakes.programs import kube_proxy
from support.harness.follower import follower, write_options
from support.samples.builders import endpoint_slice, kubernetes_node, service

REJECT, DROP = "localhost-nodeport-reject-tcp", "unallocated ClusterIPs"
SERVICE_CIDR = {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
                "spec": {"cidrs": ["10.96.0.0/16", "fd00:96::/112"]}}


def objects(version="v1.38.0"):
    addresses = [{"type": "InternalIP", "address": address} for address in ("192.0.2.11", "2001:db8::11")]
    port = {"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}
    return [kubernetes_node("node-1", addresses=addresses, version=version),
            service(ports=[port], type="NodePort"), endpoint_slice("10.244.1.5")]


def apply(agent, items, **options):
    path = agent.folder.parent / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": items}))
    result = agent.node.module(**{"cluster": str(path), "remote_src": True, "node_name": "node-1", "mode": "nftables",
                                  **agent.options, **options})
    assert not result.get("failed"), result["msg"]
    return result


def rules(agent):
    return sorted(agent.node.exec("nft", "list", "ruleset").splitlines())


def flush(agent):
    agent.node.exec("nft", "flush", "ruleset")


def stored(agent):
    return agent.folder / "applied/kube_nat_chains.json"


@pytest.fixture
def written(nft_agent):
    """The rules of a run that has kept the gate and the service CIDRs of the tables, which its input does not tell."""
    apply(nft_agent, [*objects(), SERVICE_CIDR], remember=False)
    assert apply(nft_agent, objects())["remembered"]
    lines = rules(nft_agent)
    assert REJECT in str(lines)
    assert str(lines).count(DROP) == 2
    return lines


@pytest.mark.slow
@pytest.mark.parametrize(("command", "damage"), [
    ("restore", "flush ruleset"),
    pytest.param("heal", "flush ruleset", marks=pytest.mark.slow),
    pytest.param("heal", "flush table ip kube-proxy", marks=pytest.mark.slow),
    pytest.param("heal", "delete table ip6 kube-proxy", marks=pytest.mark.slow)])
def test_the_agent_restores_what_the_module_wrote(nft_agent, written, command, damage):
    nft_agent.node.exec("nft", damage)
    nft_agent.ok(command)
    assert rules(nft_agent) == written
    assert not apply(nft_agent, objects())["changed"]


@pytest.mark.slow
def test_the_module_restores_them_too(nft_agent, written):
    flush(nft_agent)
    assert not apply(nft_agent, objects())["remembered"]
    assert rules(nft_agent) == written


@pytest.mark.slow
def test_follow_restores_them(nft_agent, written, tmp_path):
    with cluster_api(nft_agent.node, tmp_path / "pki") as api:
        api.replace(objects())
        api.errors["/apis/networking.k8s.io/v1/servicecidrs"] = 403
        write_options(nft_agent, tmp_path / "pki", sync_period=1)
        with follower(nft_agent) as program:
            program.wait_for_update()
            with program.paused():
                flush(nft_agent)
            program.wait(lambda: str(rules(nft_agent)).count("table ip") == 2)
            assert rules(nft_agent) == written


@pytest.mark.slow
def test_a_gate_that_was_off_stays_off(nft_agent):
    apply(nft_agent, objects("v1.37.3"))
    apply(nft_agent, objects(), layout="1.38")
    written = rules(nft_agent)
    assert REJECT not in str(written)
    for restore in (lambda: nft_agent.ok("restore"), lambda: apply(nft_agent, objects(), layout="1.38")):
        flush(nft_agent)
        restore()
        assert rules(nft_agent) == written


@pytest.mark.slow
def test_a_takeover_stores_another_gate_and_a_rollback_the_old_one(nft_agent, written, tmp_path):
    configuration = {"mode": "nftables", "featureGates": {"KubeProxyNFTablesLocalhostNodePorts": False}}
    nft_agent.armed()
    with kube_proxy(nft_agent.node, tmp_path, {
            "/configz": json.dumps({"kubeproxy.config.k8s.io": configuration}), "/proxyMode": "nftables",
            "/metrics": 'kubernetes_build_info{git_version="v1.38.0"} 1\n'}):
        apply(nft_agent, objects(), takeover=True, guard="run-1")
    assert nft_agent.guard("confirmed", "run-1")["changed"]
    flush(nft_agent)
    nft_agent.ok("restore")
    assert REJECT not in str(rules(nft_agent))
    assert nft_agent.guard("rolled_back", "run-1", undo_confirmed=True)["changed"]
    flush(nft_agent)
    nft_agent.ok("restore")
    assert rules(nft_agent) == written


@pytest.mark.slow
def test_objects_replace_the_stored_service_cidrs(nft_agent, written):
    apply(nft_agent, [*objects(), {**SERVICE_CIDR, "spec": {"cidrs": ["10.96.0.0/20"]}}])
    flush(nft_agent)
    apply(nft_agent, objects())
    assert ["10.96.0.0/20" in line for line in rules(nft_agent) if DROP in line] == [True]


@pytest.mark.slow
def test_a_configuration_of_format_3_is_completed_by_the_next_run(nft_agent, written):
    content = json.loads(stored(nft_agent).read_text())
    # Only a run with the node's copy of the cluster file is cached.
    options = {"cluster": content["params"]["cluster"], "cluster_sha256": content["cluster_sha256"]}
    content.pop("kept", None)
    stored(nft_agent).write_text(json.dumps({**content, "version": 3}))
    assert "nothing was missing" in nft_agent.ok("restore")
    assert apply(nft_agent, objects(), **options)["remembered"]
    assert (nft_agent.folder / "cache/result-kube_nat_chains.json").exists()
    again = apply(nft_agent, objects(), **options)
    assert not again["changed"]
    assert "plan" not in again["timings"]
    flush(nft_agent)
    nft_agent.ok("restore")
    assert rules(nft_agent) == written


@pytest.mark.slow
@pytest.mark.parametrize("kept", [[], {"localhost_gate": "yes"}, {"service_cidrs": ["all"]}])
def test_damaged_values_are_named(nft_agent, written, kept):
    stored(nft_agent).write_text(json.dumps({**json.loads(stored(nft_agent).read_text()), "kept": kept}))
    done = nft_agent.run("restore")
    assert done.returncode
    assert "is damaged: kept" in done.stderr
    assert rules(nft_agent) == written
