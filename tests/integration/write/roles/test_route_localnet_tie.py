# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The sysctl route_localnet is on only while a rule keeps other hosts away from the node's loopback addresses."""

from __future__ import annotations

import json

import pytest
from support.drivers import prepare_node
from support.drivers.audits import audit_live
from support.fakes.cluster_api import cluster_api
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.follower import follower, write_options
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

LOCALNET = "net.ipv4.conf.all.route_localnet"
CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
REMOVALS = pytest.mark.parametrize("change", [{"state": "absent"}, {"mode": "nftables"}], ids=["absent", "nftables"])


def value(host):
    return host.exec("sysctl", "-n", LOCALNET).strip()


def write(agent, **options):
    result = agent.node.module(**{**CLUSTER, **agent.options, **options})
    assert not result.get("failed"), result["msg"]
    return result


def prepare(agent, check=False, **options):
    result = agent.node.module(
        check, prepare_node, state_dir=str(agent.folder), install=False, br_netfilter=False, ip_forward=False,
        bridge_nf_call=False, sysctl_file=str(agent.folder.parent / "sysctl.conf"),
        modules_file=str(agent.folder.parent / "modules.conf"), **options)
    assert not result.get("failed"), result["msg"]
    return result


@pytest.fixture
def agent(nft_agent):
    nft_agent.node.exec("sysctl", "-qw", f"{LOCALNET}=0")
    return nft_agent


@pytest.fixture
def serving(agent):
    write(agent, localhost_nodeports=True)
    assert prepare(agent)["changed"]
    assert value(agent.node) == "1"
    return agent


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("options", "role", "expected"), [
    ({}, {}, "0"), ({}, {"route_localnet": "always"}, "1"), ({"nodeport_addresses": ["127.0.0.0/8"]}, {}, "1"),
    ({"localhost_nodeports": True, "backend": "legacy"}, {}, "1"),
    ({"localhost_nodeports": True}, {"route_localnet": "never"}, "0"),
    ({"localhost_nodeports": False}, {"route_localnet": "always"}, "0"),
    ({"localhost_nodeports": True, "mode": "nftables"}, {}, "0"),
    # In this version, only a kubelet writes the DROP.
    ({"localhost_nodeports": True, "layout": "1.24"}, {}, "0")])
def test_it_is_set_only_on_request_and_with_the_drop(agent, options, role, expected):
    write(agent, **options)
    assert prepare(agent, check=True, **role)["changed"] == prepare(agent, **role)["changed"] == (expected == "1")
    assert value(agent.node) == expected
    assert not prepare(agent, **role)["changed"]
    assert not (agent.folder.parent / "sysctl.conf").exists()


@REMOVALS
def test_it_comes_after_the_rules_and_goes_before_them(agent, tmp_path, change):
    shims = Shims(tmp_path / "shims")
    shims.add("iptables-restore", f"sysctl -n {LOCALNET} >>$HERE/values; exec $REAL \"$@\"")
    prepare(agent, localhost_nodeports=True)
    assert value(agent.node) == "0"
    write(agent, environment=shims.environment)
    assert value(agent.node) == "1"
    write(agent, environment=shims.environment, families=["ipv4"], **change)
    assert value(agent.node) == "0"
    assert len(shims.log("values")) >= 2 and {*shims.log("values")} == {"0"}


@REMOVALS
def test_a_rollback_brings_it_back_with_the_rules(serving, change):
    serving.armed()
    write(serving, guard="run-1", **change)
    assert value(serving.node) == "0"
    assert not serving.guard("rolled_back", "run-1").get("failed")
    assert value(serving.node) == "1"


@pytest.mark.slow
def test_it_returns_after_a_boot_only_with_the_rules(serving):
    with node() as rebooted:
        rebooted.exec("sysctl", "-qw", f"{LOCALNET}=0")
        serving.on(rebooted).ok("restore")
        assert value(rebooted) == "1"
        assert "block incoming localnet connections" in rebooted.save("ipv4")


@pytest.mark.slow
def test_the_follower_sets_it_after_a_boot_and_keeps_it_through_a_flush(agent, tmp_path):
    objects, path = [kubernetes_node("node1"), service(), endpoint_slice("10.244.1.5")], tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": objects}))
    assert agent.node.module(cluster=str(path), remote_src=True, node_name="node1", localhost_nodeports=True,
                             **agent.options)["changed"]
    prepare(agent)
    with node() as rebooted, cluster_api(rebooted, tmp_path / "pki") as api:
        rebooted.exec("sysctl", "-qw", f"{LOCALNET}=0")
        api.replace(objects)
        write_options(agent.on(rebooted), tmp_path / "pki", sync_period=2)
        with follower(agent.on(rebooted)) as program:
            for _flush in range(2):
                program.wait(lambda: "block incoming localnet" in rebooted.save("ipv4") and value(rebooted) == "1")
                rebooted.iptables("-F")


def test_healing_switches_it_off_while_it_cannot_restore_the_drop(serving, tmp_path):
    shims = Shims(tmp_path / "shims")
    shims.add("iptables-restore", "exit 1")
    serving.node.iptables("-F")
    assert serving.run("heal", environment=shims.environment).returncode != 0
    assert value(serving.node) == "0"
    serving.ok("heal")
    assert value(serving.node) == "1"


def test_the_value_of_a_running_kube_proxy_stays(serving, tmp_path):
    with running("kube-proxy", serving.node, tmp_path):
        prepare(serving, route_localnet="never")
    assert value(serving.node) == "1"


@pytest.mark.slow
@pytest.mark.parametrize("need", ["rule", "nftables", "file", "portmap"])
def test_a_value_that_another_program_needs_stays(agent, tmp_path, need):
    host = agent.node
    if need == "rule":
        host.iptables("-t", "nat", "-A", "PREROUTING", "-p", "tcp", "--dport", "81", "-j", "DNAT",
                      "--to-destination", "127.0.0.1:80")
    elif need == "nftables":
        host.exec("nft", "table ip own { chain pre { type nat hook prerouting priority 0; tcp dport 81 "
                         "dnat to 127.0.0.1:80; }; }")
    elif need == "portmap":
        host.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "127.0.0.1", "-j", "MASQUERADE")
    else:
        (tmp_path / "sysctl.conf").write_text(f"{LOCALNET} = 1\n")
    host.exec("sysctl", "-qw", f"{LOCALNET}=1")
    assert f"{LOCALNET} stays on, because" in str(prepare(agent)["warnings"])
    assert value(host) == "1"


def test_the_value_of_a_link_stays_and_does_not_keep_the_node_open(serving):
    host = serving.node
    host.add_interface("cni0", [])
    host.exec("sysctl", "-qw", "net.ipv4.conf.cni0.route_localnet=1")
    host.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "127.0.0.1", "-j", "MASQUERADE")
    write(serving, state="absent")
    assert (value(host), host.exec("sysctl", "-n", "net.ipv4.conf.cni0.route_localnet").strip()) == ("0", "1")


@pytest.mark.slow
def test_a_value_of_somebody_else_stays_behind_the_drop(agent):
    write(agent)
    agent.node.exec("sysctl", "-qw", f"{LOCALNET}=1")
    assert not prepare(agent)["changed"]
    assert value(agent.node) == "1"


@pytest.mark.slow
def test_an_audit_names_an_open_node(serving):
    def is_named():
        return "open-loopback" in str(audit_live(serving.node, [*CLUSTER["services"], *CLUSTER["endpoint_slices"]]))

    assert not is_named()
    serving.node.iptables("-F", "KUBE-FIREWALL")
    assert is_named()
