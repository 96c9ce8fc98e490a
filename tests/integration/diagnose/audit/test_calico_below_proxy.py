# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""After a reboot or a flush, kube-proxy inserts its jumps above those that the node agent has restored for Calico."""

from __future__ import annotations

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, node_audit, service_loop_block
from support.networks.wired_node import run_ip


@pytest.mark.parametrize(("module", "entries", "table", "chain"), [
    (floating_ip, {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}]}, "nat", "PREROUTING"),
    (service_loop_block, {"cidrs": ["10.96.0.0/12"]}, "filter", "FORWARD")], ids=["floating_ip", "service_loop_block"])
def test_only_jumps_of_kube_proxy_may_stand_above_those_of_calico(nft_agent, module, entries, table, chain):
    node, name = nft_agent.node, module.__name__.rpartition(".")[2]
    # A place is judged by its effect, so packets need routes on which they can arrive and leave.
    run_ip(node, ["link add uplink up type veth peer name router", "link set router up",
                  "addr add 100.64.0.11/24 dev uplink", "route replace default via 100.64.0.1",
                  "link add cali1 up type veth peer name pod", "link set pod up", "route add 10.244.1.5 dev cali1"])
    options = {**entries, "state_dir": str(nft_agent.folder)}
    assert node.module(module=module, remember=True, **options)["changed"]
    request = AuditRequest({name: ArgumentSpecValidator(**ARGUMENTS[name]).validate(options).validated_parameters}, {})

    def differs():
        result = unpack(node.run_module(node_audit, {"request": pack(request)})["response"])["modules"][name]
        assert not result.get("failed"), result
        return result["changed"]

    node.iptables("-t", table, "-N", "KUBE-SERVICES")
    node.iptables("-t", table, "-I", chain, "-j", "KUBE-SERVICES")
    assert not differs()
    node.iptables("-t", table, "-I", chain, "-j", "ACCEPT")
    assert differs()
    node.iptables("-t", table, "-D", chain, "1")
    node.iptables("-t", table, "-D", chain, "2")
    assert differs(), "the jump is missing"
