# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The modules warn about mistakes in inline data and in cluster files, and the documented inline data works."""

from __future__ import annotations

import json

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster import reduce
from support.drivers.calico import rules
from support.samples.builders import endpoint_slice, service

MISSPELLED = [service(externalIps=["198.51.100.7"]), endpoint_slice("10.244.1.5")]
CALICO = {"apiVersion": "projectcalico.org/v3", "metadata": {"name": "default"}}


def warnings_of(result):
    assert not result.get("failed"), result["msg"]
    return "\n".join(result["warnings"])


@pytest.mark.slow
@pytest.mark.parametrize(("module", "options", "text"), [
    (kube_nat_chains, {"services": MISSPELLED[:1], "endpoint_slices": MISSPELLED[1:]}, "mean spec.externalIPs?"),
    (kube_nat_chains, {"services": [service()]}, "endpoint_slices is not set"),
    (calico_masq, {"pools": [{"cidr": "10.244.0.0/16"}]}, "mean masquerade: true?"),
    (calico_masq, {"pools": [{**CALICO, "kind": "IPPool", "spec": {"cidr": "10.244.0.0/16", "natoutgoing": True}}]},
     "mean spec.natOutgoing?"),
    (service_loop_block, {"bgp_configuration": {**CALICO, "kind": "BGPConfiguration",
                                                "spec": {"serviceClusterIps": []}}}, "mean spec.serviceClusterIPs?"),
    (floating_ip, {"mappings": [{"internal": "198.51.100.10", "external": "10.244.1.5"}]}, "Are they swapped?")])
def test_a_mistake_in_a_task_gets_a_warning(nft_node, module, options, text):
    assert text in warnings_of(nft_node.module(module=module, state="rendered", **options))


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_services_keep_their_endpoints_if_the_task_forgets_them(nft_node, mode):
    task = {"mode": mode, "services": [service()]}
    warnings_of(nft_node.module(**task, endpoint_slices=[endpoint_slice("10.244.1.5")]))
    before = nft_node.exec("nft", "-s", "list", "ruleset")
    for is_check in (True, False):
        assert "default/web would lose all endpoints" in nft_node.module(is_check, **task)["msg"]
    assert nft_node.exec("nft", "-s", "list", "ruleset") == before
    assert nft_node.module(**task, endpoint_slices=[])["changed"]
    assert "endpoint_slices is not set" in warnings_of(nft_node.module(**task))


@pytest.mark.slow
def test_the_key_of_an_ippool_in_a_short_pool_gets_a_suggestion(nft_node):
    result = nft_node.module(module=calico_masq, state="rendered", pools=[{"cidr": "10.0.0.0/8", "natOutgoing": True}])
    assert "Did you mean masquerade?" in result["msg"]


@pytest.mark.slow
def test_an_address_of_the_node_as_a_floating_ip_gets_a_warning(nft_node):
    nft_node.add_interface("eth7", ["192.0.2.77/24"])
    result = nft_node.module(True, floating_ip, mappings=[{"external": "192.0.2.77", "internal": "10.244.1.5"}])
    assert "is an address of this node" in warnings_of(result)


@pytest.mark.slow
def test_a_cluster_file_is_checked_before_it_is_reduced(nft_node, tmp_path, monkeypatch):
    path, shown = tmp_path / "cluster.json", []
    path.write_text(json.dumps({"kind": "List", "items": MISSPELLED}))
    assert "spec.externalIps" in warnings_of(nft_node.module(state="rendered", cluster=str(path), remote_src=True))
    monkeypatch.setattr(reduce, "show_warning", shown.append)
    reduce.reduce_files([str(path)], str(tmp_path), print)
    assert shown == [f"cluster: {path}: Service default/web: spec.externalIps is ignored. Did you mean "
                     "spec.externalIPs?"]


@pytest.mark.slow
def test_the_inline_example_of_the_documentation_runs_without_warnings(nft_node):
    options = yaml.safe_load(kube_nat_chains.EXAMPLES)[0]["metal.nodenet.kube_nat_chains"]
    assert options["services"] and not warnings_of(nft_node.module(**options))
    written = "\n".join(rules(nft_node, "nat"))
    assert all(text in written for text in ("-d 10.96.0.80/32", "--dport 30080", "--to-destination 10.244.2.7:8080"))
