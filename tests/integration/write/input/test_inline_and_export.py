# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Inline data replaces only its own objects of the export."""

from __future__ import annotations

import importlib
import json
import random

import pytest
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.resources import INLINE_INPUTS, follows_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER, Configuration
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.runs.rule_modules import definition_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import ROLE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables, role_options
from support.drivers.calico import everything
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

MASQ = "calico_masq"
POOLS = {"calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}
NODE = {**kubernetes_node("node1"), "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.11"}],
                                               "nodeInfo": {"kubeletVersion": "v1.34.3"}}}


def calico(kind, name="default", **spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


SNAT = calico("FelixConfiguration", natOutgoingAddress="192.0.2.11")


def entries(number):
    """Return the objects of each module, and the sets of variables that say the same."""
    address, external, blocked = f"10.{number}.1.5", f"198.51.100.{number}", f"10.96.{number}.0/24"
    web = service(f"web{number}", clusterIP=f"10.96.{number}.10", type="NodePort",
                  ports=[{"name": "http", "port": 80, "nodePort": 30000 + number}])
    endpoints = endpoint_slice(address, service_name=f"web{number}")
    cidrs = [f"10.{number}.0.0/16", f"fd00:{number}::/48"]
    pools = [calico("IPPool", f"pool{index}", cidr=cidr, natOutgoing=True) for index, cidr in enumerate(cidrs)]
    pod = {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1"}, "status": {"podIP": address}, "metadata": {
        "name": "web", "namespace": "shop", "annotations": {"cni.projectcalico.org/floatingIPs": f'["{external}"]'}}}
    bgp = calico("BGPConfiguration", serviceClusterIPs=[{"cidr": blocked}])
    return [([web, endpoints], [{"kube_nat_services": [web], "kube_nat_endpoint_slices": [endpoints]}]),
            (pools, [{"calico_nat_masq_pools": pools},
                     {"calico_nat_masq_pools": [{"cidr": cidr, "masquerade": True} for cidr in cidrs]}]),
            ([pod], [{"calico_nat_floating_ip_objects": [pod]},
                     {"calico_nat_floating_ip_mappings": [{"external": external, "internal": address}]}]),
            ([bgp], [{"calico_nat_service_loop_block_bgp_configuration": bgp},
                     {"calico_nat_service_loop_block_cidrs": [blocked]}])]


def configuration(draw):
    minor = draw.choice([27, 29, 31, 32])
    felix = {"floatingIPs": "Enabled", "natOutgoingAddress": "192.0.2.11",
             "chainInsertMode": draw.choice(["Insert", "Append"]),
             "serviceLoopPrevention": draw.choice(["Drop", "Reject"]),
             "natOutgoingExclusions": draw.choice(["IPPoolsOnly", "IPPoolsAndHostIPs"]),
             "nftablesMode": draw.choice(["Enabled", "Disabled"])}
    proxy = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
             "clusterCIDR": "10.244.0.0/16", "mode": draw.choice(["iptables", "nftables"])}
    return [NODE, proxy, calico("ClusterInformation", calicoVersion=f"v3.{minor}.0"),
            calico("FelixConfiguration", draw.choice(["default", "node.node1"]), **felix)]


def options(module, folder, export, inventory):
    """Return what the role node passes to a module, on a host that has another name than its Node."""
    folder.mkdir(exist_ok=True)
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": export}))
    values = {**ROLE_DEFAULTS, "node_state_dir": str(folder / "state"), "node_cluster": str(folder / "cluster.json"),
              "kube_nat_remote_src": True, "calico_nat_remote_src": True, **inventory}
    given = role_options(module, {}, Variables(values, Templar(None, variables=values))).values
    return json.loads(json.dumps({**given, "node_candidates": ["node1"]}))


def run(host, module, arguments, fails=False):
    plugin = importlib.import_module(f"ansible_collections.metal.nodenet.plugins.modules.{module}")
    result = host.run_module(plugin, arguments, False)
    assert bool(result.get("failed")) == fails, result.get("msg")
    return result


def converged_rules(folder, export, inventory):
    with node() as host:
        host.ip("addr", "add", "192.0.2.11/32", "dev", "lo")
        for is_first in (True, False):
            # No object of an export gives an egress entry.
            for module in (module for module in MODULE_ORDER if module not in ("egress_nat", "ingress_filter")):
                assert run(host, module, options(module, folder, export, inventory))["changed"] == is_first, module
        return everything(host), sorted(host.exec("nft", "-s", "list", "ruleset").splitlines())


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_inline_data_and_the_export_give_the_same_rules(tmp_path, seed):
    draw = random.Random(seed)
    whole = configuration(draw)
    mixed, inventory = list(whole), {"node_remember": draw.choice([True, False])}
    inline = draw.sample(range(4), draw.randint(1, 4))
    for index, ((objects, forms), (replaced, _forms)) in enumerate(zip(entries(244), entries(200))):
        whole += objects
        if index in inline:
            inventory.update(draw.choice(forms))
            mixed += draw.choice([replaced, []])
        else:
            mixed += objects
    assert converged_rules(tmp_path / "mixed", mixed, inventory) == converged_rules(tmp_path / "whole", whole, {})


@pytest.mark.slow
def test_an_export_without_the_kinds_of_calico_changes_nothing(tmp_path):
    inventory = {name: value for _objects, forms in entries(244) for name, value in forms[-1].items()}
    foreign = {**calico("IPPool", range="10.9.0.0/24"), "apiVersion": "whereabouts.cni.cncf.io/v1alpha1"}
    assert converged_rules(tmp_path / "with", [kubernetes_node("node1"), foreign], inventory) == converged_rules(
        tmp_path / "without", [], {**inventory, "node_cluster": None})


def test_a_detected_option_is_not_lost_with_its_kind(nft_node, tmp_path):
    run(nft_node, MASQ, options(MASQ, tmp_path, [NODE, SNAT], POOLS))
    assert "nat_outgoing_address" in run(nft_node, MASQ, options(MASQ, tmp_path, [NODE], POOLS), fails=True)["msg"]


@pytest.mark.slow
@pytest.mark.parametrize("remember", [False, True])
def test_the_review_names_the_object_that_an_earlier_run_has_ignored(nft_node, tmp_path, remember):
    nft_node.add_interface("wan0", ["203.0.113.11/24"])
    nft_node.ip("route", "add", "default", "via", "203.0.113.1")
    nft_node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
    arguments = options(MASQ, tmp_path, [NODE, SNAT], {**POOLS, "node_remember": remember, "node_name": "node1"})
    run(nft_node, MASQ, {**arguments, "cluster": None})
    (tmp_path / "plan").mkdir()
    record_plan(ForkedModules(nft_node, {MASQ: arguments}).plan(), tmp_path / "plan", "node1", Gate([]))
    [entry] = read_fleet(tmp_path / "plan", ["node1"], {}).entries
    assert entry.detail == "nat_outgoing_address not set → 192.0.2.11 (from FelixConfiguration default)"
    assert entry.effects


def test_older_inline_objects_are_noticed_beside_an_export(nft_node, tmp_path):
    def warns(version):
        pool = calico("IPPool", cidr=f"10.{version}.0.0/16", natOutgoing=True)
        pool["metadata"].update(uid="a", resourceVersion=str(version))
        result = run(nft_node, MASQ, options(MASQ, tmp_path, [NODE], {"calico_nat_masq_pools": [pool]}))
        return "older" in str(result.get("warnings"))

    assert [warns(version) for version in (8, 9, 5)] == [False, False, True]


@pytest.mark.parametrize("module", INLINE_INPUTS)
def test_the_follower_does_not_replace_inline_data(module):
    assert follows_cluster(Configuration(module, {"cluster": "file"}))
    for option in definition_of(module).options.inline_inputs():
        assert not follows_cluster(Configuration(module, {"cluster": "file", option: []}))
