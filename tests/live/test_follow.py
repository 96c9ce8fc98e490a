# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a cluster beside the real kube-proxy, which runs in another network namespace with the same API server.

After each change, both have the same rules, and audits beside kube-proxy find no difference. ``make live`` runs this
file.
"""

from __future__ import annotations

import json
import random
import time
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES
from conformance.saved_rules import sorted_rules, used_objects
from live.changes import NODE, NODE_ADDRESSES, POD_CIDRS, own_node, random_change
from live.kube_proxy import ALL_PROXIES, NFTABLES, Proxy, kube_proxy
from support.fakes.cluster_api import ClusterApi, cluster_api
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import Node, Result, node
from support.samples.builders import endpoint_slice, service

_CHANGES = 500


def _rules(one: Node, proxy: Proxy, family: str) -> dict[str, object]:
    """Return the rules by table and chain, and in nftables mode the sets and maps."""
    if proxy.mode == NFTABLES:
        return used_objects(parse_table(one.exec("nft", "list", "table", NFT_FAMILIES[family], "kube-proxy")))
    return {f"{table} {chain}": rules for table, chains in sorted_rules(one.save(family)).items()
            for chain, rules in chains.items()}


def _change_ports(api: ClusterApi, change: int) -> list[str]:
    """Give the first service ports that it never had, and return them.

    Events arrive in order, so a program that has written both ports has received all earlier changes.
    """
    port, target = 10000 + change, 20000 + change
    api.put(service(ports=[{"name": "http", "port": port, "protocol": "TCP"}]),
            endpoint_slice("10.244.1.5", port=target))
    return [str(port), str(target)]


def _differences(ours: Node, theirs: Node, proxy: Proxy, ports: list[str]) -> list[str]:
    """Return the chains that differ, with their rules on both nodes, and the ports that are missing on both."""
    found = []
    for family in FAMILIES:
        one, other = (_rules(each, proxy, family) for each in (ours, theirs))
        if family == IPV4:
            found += [f"no rule with port {port}" for port in ports if port not in str(one)]
        found += [f"{family} {name}: {one.get(name)} instead of {other.get(name)}"
                  for name in one.keys() | other.keys() if one.get(name) != other.get(name)]
    return found


def _audit(one: Node, api: ClusterApi, folder: Path) -> Result:
    """Run the module in check mode without any option."""
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": list(api.objects.values())}))
    result = one.module(check=True, cluster=str(folder / "cluster.json"), remote_src=True, node_name=NODE)
    assert not result.get("failed") and "not_compared" not in result, result
    return result


@pytest.mark.parametrize("proxy", ALL_PROXIES, ids="-".join)
def test_both_programs_have_the_same_rules_after_each_change(proxy: Proxy, tmp_path: Path) -> None:
    pick = random.Random("-".join(proxy))
    first = [own_node(), service(), endpoint_slice("10.244.1.5")]
    with node(proxy.backend) as ours, node(proxy.backend) as theirs:
        for one in (ours, theirs):
            one.add_interface("eth0", [f"{NODE_ADDRESSES[0]}/24", f"{NODE_ADDRESSES[1]}/64"])
        agent = Agent(ours, tmp_path)
        (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": first}))
        result = ours.module(cluster=str(tmp_path / "cluster.json"), remote_src=True, node_name=NODE, mode=proxy.mode,
                             layout=proxy.layout, detect_local={"cidrs": POD_CIDRS}, backend=proxy.backend,
                             **agent.options)
        assert not result.get("failed"), result["msg"]
        with cluster_api(ours, tmp_path / "pki") as api, cluster_api(theirs, tmp_path / "pki", api):
            api.replace(first)
            write_options(agent, tmp_path / "pki")
            with kube_proxy(theirs, proxy, tmp_path, NODE, clusterCIDR=",".join(POD_CIDRS)), follower(agent) as program:
                for change in range(_CHANGES):
                    random_change(pick, api)
                    ports = _change_ports(api, change)
                    end = time.monotonic() + 30
                    while found := _differences(ours, theirs, proxy, ports):
                        assert time.monotonic() < end, (change, found, program.log)
                        time.sleep(0.02)
                    if change % 10 == 0:
                        assert _audit(theirs, api, tmp_path)["diff"] == []
