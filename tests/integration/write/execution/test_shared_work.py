# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of one execution do no work twice, and still see each change of the node."""

from __future__ import annotations

import gzip
import hashlib
import json
from collections import Counter

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster import file
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import ClusterFile, read_input
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import shared_reads
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import find_tools
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.pods.local import LOCAL_PODS, read_pods
from ansible_collections.metal.nodenet.plugins.module_utils.review import causes, outlook
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import rows
from support.harness.fleet import cluster
from support.harness.node import node
from support.samples.builders import service

POOL = {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}
OUTLOOK = {"compares_all": True, "expectations": None, "is_pinned": False, "effects": None}


def run_steps(agent, options, check=False, environment=None, **arguments):
    request = [{"name": name, "module": name, "options": {**agent.options, "families": ["ipv4"], **own}}
               for name, own in options.items()]
    return agent.node.run_module(steps, {"steps": request, **arguments}, check, environment)


def test_a_look_lists_the_rules_once(nft_agent, shims):
    shims.add("iptables-save", 'echo "save $*" >>$HERE/calls; exec $REAL "$@"')
    options = {"calico_masq": POOL, "service_loop_block": {"cidrs": ["10.96.0.0/12"]}}
    result = run_steps(nft_agent, options, True, shims.environment, outlook=OUTLOOK)
    assert result["outlook"]["traffic"]
    assert Counter(shims.log("calls")) == {"save --version": 1, "save ": 1}


def test_the_facts_that_the_modules_share_are_only_data(nft_agent, monkeypatch, tmp_path):
    outlook_of = outlook.outlook_of

    def recorded(whole, state, *arguments):
        (tmp_path / "facts").write_text(json.dumps([sorted(state.last_runs), state.facts]))
        return outlook_of(whole, state, *arguments)

    monkeypatch.setattr(outlook, "outlook_of", recorded)
    options = {"kube_nat_chains": {"services": [service()]}, "calico_masq": POOL,
               "floating_ip": {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]},
               "service_loop_block": {"cidrs": ["10.96.0.0/12"]},
               "egress_nat": {"entries": [{"from": "10.244.1.0/24", "to": ["198.51.100.128/25"], "address": "keep"}],
                              "pod_networks": ["10.244.0.0/16"]}}
    result = run_steps(nft_agent, options, True, outlook={**OUTLOOK, "compares_all": False})
    assert result["outlook"], [step.get("msg") for step in result["step_results"].values()]
    modules, facts = json.loads((tmp_path / "facts").read_text())
    assert modules == sorted(options)
    assert NETWORK.key in facts


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_a_change_by_another_program_is_seen(backend):
    def read_around_a_change():
        with shared_reads.enabled():
            tool = find_tools("ipv4", 10).by_backend[backend]
            assert "OTHER" not in tool.save(()).text
            host.iptables("-N", "OTHER")
            assert "OTHER" in tool.save(()).text

    with node(backend) as host:
        host.run_inside(read_around_a_change)


def test_the_own_table_is_listed_again_only_after_a_transaction():
    def read_around_a_change():
        with shared_reads.enabled():
            first = KernelState().table_text("ipv4", "nodenet")
            assert KernelState().table_text("ipv4", "nodenet") is first
            host.exec("nft", "add chain ip nodenet other")
            assert "other" in KernelState().table_text("ipv4", "nodenet")

    with node() as host:
        host.exec("nft", "add table ip nodenet")
        host.run_inside(read_around_a_change)


def test_only_a_look_shares_pods_and_links():
    def known():
        state = KernelState()
        return len(state.read(LOCAL_PODS)), "pod" in state.read(NETWORK).links

    def read_around_a_new_pod():
        with shared_reads.enabled():
            assert known() == (0, False)
            with shared_reads.only_looking():
                assert known() == (0, False)
                host.ip("link", "add", "pod", "type", "veth", "peer", "name", "eth0", "netns", pod.name)
                pod.ip("addr", "add", "10.244.1.5/32", "dev", "eth0")
                assert known() == (0, False)
                assert read_pods(is_stale=True)
                assert known() == (1, False)
            assert known() == (1, True)

    with node() as host, node() as pod:
        host.run_inside(read_around_a_new_pod)


def test_a_replaced_command_is_asked_again_for_its_version(tmp_path):
    link = tmp_path / "iptables-save"
    versions = []
    with shared_reads.enabled():
        for name in ("legacy", "nft"):
            (tmp_path / name).write_text(name)
            link.unlink(missing_ok=True)
            link.symlink_to(name)
            versions.append(shared_reads.version(str(link), lambda _path: link.read_text()))
    assert versions == ["legacy", "nft"]


@pytest.mark.slow
def test_the_review_of_one_module_compares_its_traffic_once(nft_agent, monkeypatch, tmp_path):
    compare_traffic = rows.compare_traffic

    def counted(*arguments):
        with open(tmp_path / "comparisons", "a", encoding="utf-8") as log:
            log.write("x")
        return compare_traffic(*arguments)

    run_steps(nft_agent, {"service_loop_block": {"cidrs": ["10.96.0.0/16"]}}, writes=True)
    monkeypatch.setattr(rows, "compare_traffic", counted)
    result = run_steps(nft_agent, {"service_loop_block": {"cidrs": ["10.96.0.0/12"]}}, True, outlook=OUTLOOK)
    assert result["outlook"]["nodenet_causes"]["rows"]
    assert (tmp_path / "comparisons").read_text() == "x"


def test_the_search_for_causes_plans_only_the_last_run(nft_agent, monkeypatch, tmp_path):
    plans_on = causes.plans_on

    def logged(whole, definition, params):
        with open(tmp_path / "plans", "a", encoding="utf-8") as log:
            log.write(" ".join(params["cidrs"]))
        return plans_on(whole, definition, params)

    run_steps(nft_agent, {"service_loop_block": {"cidrs": ["10.96.0.0/16"]}}, writes=True)
    monkeypatch.setattr(causes, "plans_on", logged)
    result = run_steps(nft_agent, {"service_loop_block": {"cidrs": ["10.96.0.0/12"]}}, True, outlook=OUTLOOK)
    assert result["outlook"]["nodenet_causes"]["rows"]
    assert (tmp_path / "plans").read_text() == "10.96.0.0/16"


@pytest.mark.slow
def test_a_look_parses_the_cluster_file_once(nft_agent, monkeypatch, tmp_path):
    parse_json = file.parse_json

    def counted(*arguments):
        with open(tmp_path / "parses", "a", encoding="utf-8") as log:
            log.write("x")
        return parse_json(*arguments)

    content = json.dumps(cluster(["10.244.1.5"])).encode()
    (tmp_path / "cluster.json").write_bytes(content)
    sent = {"cluster": str(tmp_path / "cluster.json"), "node_name": "node1",
            "cluster_sha256": hashlib.sha256(content).hexdigest()}
    monkeypatch.setattr(file, "parse_json", counted)
    result = run_steps(nft_agent, {"kube_nat_chains": sent, "calico_masq": sent}, True, outlook=OUTLOOK)
    assert result["outlook"]["traffic"]
    assert (tmp_path / "parses").read_text() == "x"


@pytest.mark.parametrize(("prompt", "parses"), [(b"", 1), (b"$ kubectl get nodes -o json\n", 4)])
def test_a_stored_copy_is_parsed_once_unless_it_has_more_than_json(monkeypatch, tmp_path, prompt, parses):
    parse_json, calls, objects = file.parse_json, [], cluster(["10.244.1.5"])
    path = tmp_path / "cache" / f"{'0' * 64}.json.gz"
    path.parent.mkdir()
    path.write_bytes(gzip.compress(prompt + json.dumps(objects).encode()))
    monkeypatch.setattr(file, "parse_json", lambda *arguments: calls.append(1) or parse_json(*arguments))
    with shared_reads.enabled():
        assert [read_input(ClusterFile(str(path)), []) for _module in range(2)] == [objects["items"]] * 2
    assert len(calls) == parses


def test_only_the_two_files_that_were_used_last_stay_parsed():
    calls = []
    with shared_reads.enabled():
        for content in b"a b a c a b".split():
            assert shared_reads.parsed(content, lambda content=content: calls.append(content) or content) == content
    assert calls == b"a b c b".split()
