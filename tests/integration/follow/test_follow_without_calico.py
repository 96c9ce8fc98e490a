# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico's modules on a node whose cluster has another pod network."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, calico_masq, service_loop_block
from support.fakes.cluster_api import PATHS
from support.harness.follower import followed_cluster, follower, write_options
from support.networks.followed_site import BALANCER, EXPORT, NODE, pod

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}]
RANGES = {"apiVersion": "crd.projectcalico.org/v1", "kind": "BGPConfiguration", "metadata": {"name": "default"},
          "spec": {"serviceClusterIPs": [{"cidr": "10.99.0.0/16"}]}}
WITHOUT_CALICO = {path: kind for path, kind in PATHS.items() if "calico" not in path}


def run(agent, module, objects=tuple(EXPORT), **options):
    export = agent.folder.parent / "export.json"
    export.write_text(json.dumps({"kind": "List", "items": objects}))
    result = agent.node.module(module=module, cluster=str(export), remote_src=True, node_name="node-1",
                               **agent.options, **options)
    assert not result.get("failed"), result["msg"]
    return result


def wait_for_status(program, outdated, waiting_for):
    def has_status():
        status = program.status
        return status and [sorted(status[key]) for key in ("outdated", "waiting_for", "errors")] == [
            outdated, waiting_for, []]

    program.wait(has_status, 30)


def stop(program):
    program.process.terminate()
    program.process.wait(30)


@pytest.mark.slow
def test_only_a_kind_that_the_cluster_has_had_is_outdated(nft_agent):
    kinds = ["BGPConfiguration", "IPPool"]
    run(nft_agent, service_loop_block)
    with followed_cluster(nft_agent, EXPORT, sync_period=1) as api:
        api.paths = WITHOUT_CALICO
        with follower(nft_agent) as program:
            wait_for_status(program, [], [])
            result = run(nft_agent, service_loop_block)
            assert result["followed"] and not result["changed"] and "outdated" not in str(result)
            stop(program)
        with follower(nft_agent) as program:
            wait_for_status(program, [], [])
            api.paths = PATHS
            api.put(RANGES)
            saved = nft_agent.folder / "follow/followed.json"
            program.wait(lambda: all(text in saved.read_text() for text in ("10.99.0.0/16", "IPPool")))
            api.paths = WITHOUT_CALICO
            api.disconnect()
            wait_for_status(program, kinds, [])
            stop(program)
        with follower(nft_agent) as program:
            wait_for_status(program, kinds, kinds)
    assert "10.99.0.0/16" in nft_agent.node.save("ipv4")


@pytest.mark.slow
def test_a_kind_that_only_the_applied_export_has_is_outdated(nft_agent):
    run(nft_agent, service_loop_block, [*EXPORT, RANGES])
    with followed_cluster(nft_agent, EXPORT, sync_period=1) as api:
        api.paths = WITHOUT_CALICO
        with follower(nft_agent) as program:
            wait_for_status(program, ["BGPConfiguration"], ["BGPConfiguration"])
    assert "10.99.0.0/16" in nft_agent.node.save("ipv4")


def test_a_newer_export_is_stored_only_if_it_gives_other_rules(nft_agent, tmp_path):
    write_options(nft_agent, tmp_path)
    options = {"pools": POOLS, "exclusions": "pools_and_hosts"}
    run(nft_agent, calico_masq, **options)
    assert not run(nft_agent, calico_masq, [NODE, BALANCER, pod(11)], **options)["changed"]
    other = {**NODE, "metadata": {"name": "node-2", "annotations": {"projectcalico.org/IPv4Address": "192.0.2.12/24"}}}
    assert run(nft_agent, calico_masq, [*EXPORT, other], **options)["remembered"]


def test_the_removal_of_the_agent_names_the_rules_that_nothing_restores(nft_agent):
    run(nft_agent, calico_masq, pools=POOLS)
    for check in (True, False):
        assert "calico_masq are lost at the next reboot" in str(nft_agent.install(check, state="absent")["warnings"])


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_pods_on_a_bridge_do_not_change_the_addresses_of_the_host(nft_agent, dataplane):
    host = nft_agent.node

    def add_pod(number):
        host.ip("link", "add", f"veth{number}", "up", "master", "cni0", "type", "veth")
        host.ip("address", "add", f"fe80::{number}/64", "dev", f"veth{number}", "nodad")

    def plan():
        return run(nft_agent, calico_host_ips, dataplane=dataplane, check=True)["plan_sha256"]

    # The link-local addresses of the other links would become valid during the test.
    host.exec("sh", "-ec", "sysctl -qw net.ipv6.conf.all.addr_gen_mode=1; ip -6 address flush scope link")
    host.ip("link", "add", "cni0", "type", "bridge")
    add_pod(10)
    reviewed = plan()
    add_pod(11)
    run(nft_agent, calico_host_ips, dataplane=dataplane, expect_plan=reviewed)
    # Felix adds these addresses.
    host.exec(*{"iptables": ["ipset", "add", "cali60this-host", "fe80::10"],
                "nftables": ["nft", "add element ip6 calico cali60this-host { fe80::10 }"]}[dataplane])
    assert not plan()
    host.ip("link", "delete", "veth10")
    assert not plan()
    host.ip("link", "set", "veth11", "nomaster")
    assert plan()
