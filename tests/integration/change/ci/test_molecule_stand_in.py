# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules that stand in for kube-proxy in the scenario for users. A network namespace is the container."""

from __future__ import annotations

import json
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.kept_proxy import stand_in_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from support.samples.builders import service
from support.samples.kept_proxy_repository import FLOATING_IP, ITEMS, VARIABLES
from support.samples.user_repository import TOP


@pytest.fixture
def stand_in(nft_node, tmp_path):
    (tmp_path / "nodenet_utils").symlink_to(TOP / "plugins/module_utils")

    def run(action, items=ITEMS, **variables):
        (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        export = reduce_files([str(tmp_path / "cluster.json")], str(tmp_path), print)
        (options,) = make_plan(items, {"node1": {**VARIABLES, **variables}}, Settings()).stand_ins.values()
        _python, *arguments = stand_in_command(options, export.path, action)
        nft_node.exec("env", f"PYTHONPATH={tmp_path}", sys.executable, *arguments)

    return run


def test_the_rules_return_after_a_flush_and_leave_calico_nothing_to_change(nft_node, stand_in):
    def write_floating_ip():
        result = nft_node.module(module=floating_ip, mappings=[{"external": FLOATING_IP, "internal": "10.244.1.10"}])
        assert not result.get("failed"), result
        return result["changed"]

    variables = {"kube_nat_detect_local": {"cidrs": "10.244.0.0/16"}}
    stand_in("write", **variables)
    nft_node.iptables("-t", "nat", "-F")
    assert write_floating_ip()
    stand_in("restore", **variables)
    assert "--to-destination 10.244.1.5:53" in nft_node.save("ipv4")
    assert "! -s 10.244.0.0/16 -d 10.96.0.10/32" in nft_node.save("ipv4")
    assert not write_floating_ip()


@pytest.mark.slow
def test_rules_that_the_playbook_writes_stay_until_the_next_converge(nft_node, stand_in):
    assert nft_node.module(services=[service("own", clusterIP="10.96.7.7")], endpoint_slices=[])["changed"]
    stand_in("restore")
    assert "10.96.7.7" in nft_node.save("ipv4")
    stand_in("write")
    assert "10.96.7.7" not in nft_node.save("ipv4")
    nft_node.iptables("-t", "nat", "-F")
    stand_in("restore")
    assert "10.244.1.5:53" in nft_node.save("ipv4")


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "table"), [("nftables", "kube-proxy"), ("ipvs", "nat")])
def test_the_mode_follows_the_config_map(nft_node, stand_in, mode, table):
    stand_in("write", [*ITEMS, {
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
        "data": {"config.conf": f"kind: KubeProxyConfiguration\nmode: {mode}\n"}}])
    assert "10.244.1.5" in nft_node.exec("nft", "list", "table", "ip", table)
