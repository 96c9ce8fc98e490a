# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module node_audit: verdicts and causes, and comparisons with all states of a changing cluster."""

from __future__ import annotations

import json
import os
import subprocess
import time

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    decompress,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis import diagnosis
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.check import Check
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, node_audit
from support.drivers.audits import audit_saved, changes_between, with_changes
from support.fakes.programs import kube_proxy, process
from support.harness.fleet import cluster
from support.harness.node import node
from support.samples.builders import service

PROXY = "kube_nat_chains"


def objects(*addresses):
    return cluster(addresses, services=2)["items"]


def request(items, modules=(PROXY,), **options):
    params = {name: ArgumentSpecValidator(**ARGUMENTS[name]).validate(
        {"cluster": "cluster.json", "node_name": "node1", "state_dir": "/nonexistent", **options}).validated_parameters
        for name in modules}
    return AuditRequest({name: {**one, "cluster": "cluster.json", "cluster_sha256": "0"}
                         for name, one in params.items()}, {"0": compress_items(items)})


def ask(one, asked, **more):
    return unpack(one.run_module(node_audit, {"request": pack(asked)}, **more)["response"])


def findings(one, items, **options):
    return {found["code"]: found for found in ask(one, request(items, **options))["modules"][PROXY]["findings"]
            if found["severity"] != "warning" and found["code"] != "not-diagnosed"}


@pytest.fixture
def apply(tmp_path):
    def run(one, items, **options):
        (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        result = one.module(cluster=str(tmp_path / "cluster.json"), remote_src=True, node_name="node1",
                            **{**({} if "module" in options else one.options), **options})
        assert not result.get("failed"), result["msg"]

    return run


@pytest.mark.slow
def test_all_modules_share_one_read(nft_node, shims):
    shims.add("iptables-save", 'echo "save $*" >> "$HERE/calls"; exec "$REAL" "$@"')
    asked = request(objects("10.244.1.5"), ARGUMENTS)
    asked.modules["egress_nat"]["entries"] = [{"from": "10.244.1.0/24", "to": ["198.51.100.10"], "address": "keep"}]
    asked.modules["ingress_filter"]["entries"] = [{"ports": [9100], "allow": []}]
    found = ask(nft_node, asked, environment=shims.environment)["modules"]
    assert [name for name, result in found.items() if result["changed"]] == list(ARGUMENTS)
    assert [line.strip() for line in shims.log("calls") if "version" not in line] == ["save"]


def test_a_node_returns_the_traceback_of_a_crashed_check(nft_node, monkeypatch):
    def crashing_check(_context, _mode):
        return {}["key"]

    assert "tracebacks" not in ask(nft_node, request(objects("10.244.1.5")))
    monkeypatch.setattr(diagnosis, "CHECKS", (Check("luck", of_node=crashing_check),))
    [traceback] = ask(nft_node, request(objects("10.244.1.5")))["tracebacks"]
    assert "diagnosis.py" in traceback and "in crashing_check" in traceback and traceback.endswith("KeyError: 'key'")


def test_old_endpoints_are_stale_since_the_last_sync_of_any_family(proxy_node, apply, tmp_path):
    apply(proxy_node, objects("10.244.1.5"))
    metrics = "".join(f'kubeproxy_sync_proxy_rules_last_timestamp_seconds{{ip_family="{family}"}} {time.time() - age}\n'
                      for family, age in (("IPv4", 7300), ("IPv6", 90000)))
    with kube_proxy(proxy_node, tmp_path, {"/metrics": metrics}):
        found = findings(proxy_node, objects("10.244.1.6"))
    assert list(found) == ["stale"]
    assert found["stale"]["evidence"] == "stale (kube-proxy last updated its rules 2 hours ago)"
    assert found["stale"]["subject"] == ["default/web0:http", "default/web1:http"]


@pytest.mark.slow
def test_a_flush_of_one_family_names_it(proxy_node, apply):
    apply(proxy_node, objects("10.244.1.5"))
    if proxy_node.mode == "nftables":
        proxy_node.exec("nft", "flush", "ruleset", "ip6")
    else:
        proxy_node.load("ipv6", "*nat\nCOMMIT\n*filter\nCOMMIT\n", flush=True)
    evidence = findings(proxy_node, objects("10.244.1.5"))["flushed"]["evidence"]
    assert "ipv6" in evidence and "ipv4" not in evidence


def test_a_node_without_any_table_does_not_deliver(proxy_node):
    found = findings(proxy_node, cluster(["10.244.1.5"])["items"], **proxy_node.options)
    assert found["not-delivered"]["subject"] == ["default/web0:http"]


@pytest.mark.slow
def test_a_rule_that_only_counts_has_no_effect(nft_node, apply):
    apply(nft_node, objects("10.244.1.5"), mode="nftables")
    nft_node.exec("nft", "insert rule ip kube-proxy services counter")
    assert list(findings(nft_node, objects("10.244.1.5"))) == ["changed", "no-traffic-effect"]


@pytest.mark.slow
def test_a_wrong_option_is_the_cause_in_each_mode(proxy_node, apply):
    apply(proxy_node, objects("10.244.1.5"), masquerade_bit=20)
    assert "use 20" in findings(proxy_node, objects("10.244.1.5"), masquerade_bit=14)["other-option"]["evidence"]


@pytest.mark.slow
def test_cilium_is_not_compared_unless_kube_proxy_has_rules(nft_node, apply):
    nft_node.add_interface("cilium_host", [])
    assert list(findings(nft_node, objects("10.244.1.5"))) == ["other-proxy"]
    apply(nft_node, objects("10.244.1.6"), takeover=True)
    assert list(findings(nft_node, objects("10.244.1.5"))) == ["stale"]


@pytest.mark.slow
def test_saved_files_and_gathered_state_exist_in_each_mode(proxy_node, apply, tmp_path):
    apply(proxy_node, objects("10.244.1.5"))
    assert "10.244.1.5" in str(proxy_node.module(state="gathered")["gathered"]["ipv4"])
    if proxy_node.mode == "nftables":
        (tmp_path / "node1.nft").write_text(proxy_node.exec("nft", "list", "ruleset"))
    else:
        (tmp_path / "node1.iptables-save").write_text(proxy_node.save("ipv4"))
    proxy_node.module(state="absent")
    assert findings(proxy_node, objects("10.244.1.5"), saves=str(tmp_path / "node1")) == {}
    assert list(findings(proxy_node, objects("10.244.1.6"), saves=str(tmp_path / "node1"))) == ["stale"]
    (tmp_path / "node1.nft").write_text("table ip kube-proxy {\n\tchain services {\n")
    result = audit_saved(objects("10.244.1.5"), tmp_path / "node1")
    # In iptables mode, the other file has the rules.
    assert "is incomplete" in (result["msg"] if proxy_node.mode == "nftables" else " ".join(result["warnings"]))


@pytest.mark.slow
@pytest.mark.parametrize("component", ["felix", "typha"])
def test_felix_is_recognised_as_a_subcommand(nft_node, tmp_path, component):
    (tmp_path / "calico").symlink_to("/bin/sh")
    (tmp_path / "component").write_text("echo started; read line")
    environment = {**os.environ, "FELIX_CHAININSERTMODE": "append", "FELIX_ETCDPASSWORD": "secret"}
    with process(nft_node, [str(tmp_path / "calico"), "component", component], cwd=tmp_path, env=environment,
                 stdin=subprocess.PIPE, stdout=subprocess.PIPE) as started:
        started.stdout.readline()
        task = {"module": calico_masq, "pools": [{"cidr": "10.244.0.0/16"}]}
        mode = nft_node.module(check=True, **task)["detected"]["insert_mode"]["value"]
        refused = "takeover: true" in nft_node.module(**task).get("msg", "")
        assert (mode, refused) == (("append", True) if component == "felix" else ("insert", False))
        assert "secret" not in str(decompress(ask(nft_node, request([])._replace(keep_state=True))["state"]))


@pytest.mark.slow
def test_felix_and_kube_proxy_may_use_different_backends(nft_node, apply, tmp_path):
    apply(nft_node, objects("10.244.1.5"))
    with node("legacy") as other:
        apply(other, objects("10.244.1.5"), module=calico_masq, backend="legacy")
        nft_node.exec("ipset", "restore", text=other.exec("ipset", "save"))
        for tool, family in (("iptables", "ipv4"), ("ip6tables", "ipv6")):
            nft_node.exec(f"{tool}-legacy-restore", "-w", text=other.save(family))

        def codes():
            results = ask(nft_node, request(objects("10.244.1.5"), [PROXY, "calico_masq"]))["modules"]
            return [one["code"] for result in results.values() for one in result["findings"]
                    if one["code"] not in ("warning", "not-diagnosed")]

        assert codes() == []
        nft_node.iptables("-N", "cali-old")
        nft_node.exec("iptables-legacy", "-w", "-t", "mangle", "-N", "KUBE-IPTABLES-HINT")
        assert codes() == ["old-backend"]


# --- a cluster that changes ---

def compare(one, states, start, module=PROXY):
    """Compare a node with the states from number ``start`` on."""
    result = ask(one, with_changes(request(states[0], [module]), changes_between(*states), start))["modules"][module]
    assert not result.get("failed"), result["msg"]
    return result.get("differences", {})


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_each_state_in_the_window_is_right_and_no_older_one(proxy_node, apply):
    without_web1 = [item for item in objects("10.244.1.7") if "web1" not in item["metadata"]["name"]]
    states = [objects("10.244.1.5"), objects("10.244.1.5", "10.244.1.6"), objects(), without_web1,
              objects("10.244.1.8")]
    for number, state in enumerate(states[:-1]):
        apply(proxy_node, state)
        assert compare(proxy_node, states, 0) == compare(proxy_node, states, number) == {}
        assert "default/web0:http" in compare(proxy_node, states, number + 1)["stale"]["names"]


@pytest.mark.slow
def test_services_and_families_can_be_in_different_states(proxy_node, apply):
    dual = service("dual", clusterIP="10.96.9.9", clusterIPs=["10.96.9.9", "fd00::9"], ipFamilies=["IPv4", "IPv6"])
    old, new = objects("10.244.1.5"), [*objects("10.244.1.6"), dual]
    apply(proxy_node, old)
    apply(proxy_node, [*old[:4], *new[4:]], families=["ipv4"])
    assert compare(proxy_node, [old, new], 0) == {}


@pytest.mark.slow
def test_damage_of_a_service_that_changes_is_found(nft_node, apply):
    states = [objects(f"10.244.1.{number}") for number in (5, 6, 7)]
    apply(nft_node, states[1])
    nft_node.iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    assert compare(nft_node, states, 0) == {"missing": {"count": 1, "names": ["default/web0:http"]}}


@pytest.mark.slow
def test_calico_may_have_any_state_in_the_window(nft_node, apply):
    *others, pool = objects()
    states = [[*others, {**pool, "spec": {**pool["spec"], "cidr": f"10.24{number}.0.0/16"}}] for number in range(3)]
    apply(nft_node, states[1], module=calico_masq)
    assert compare(nft_node, states, 0, "calico_masq") == {}
    assert "cali40masq-ipam-pools" in compare(nft_node, states, 2, "calico_masq")["changed"]["names"]
