# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An address that comes to a node or leaves it, as with keepalived, is drift only if a connection depends on it."""

from __future__ import annotations

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, kube_nat_chains, node_audit
from support.fakes.programs import running
from support.harness.node import node
from support.networks.wired_node import run_ip
from support.samples.builders import endpoint_slice, service

OLD, NEW = "192.0.2.200/32 dev eth0", "192.0.2.201/32 dev eth0"


@pytest.fixture
def host():
    with node() as created:
        run_ip(created, ["link add eth0 up type bridge", "addr add 192.0.2.11/24 dev eth0", f"addr add {OLD}"])
        yield created


def written(host, tmp_path, module, **options):
    """Write the rules, and return a function that audits them. That returns whether they differ, and the codes."""
    name, options = module.__name__.rpartition(".")[2], {**options, "families": ["ipv4"], "state_dir": str(tmp_path)}
    assert host.module(module=module, remember=True, **options)["changed"]
    request = AuditRequest({name: ArgumentSpecValidator(**ARGUMENTS[name]).validate(options).validated_parameters}, {})

    def audit():
        result = unpack(host.run_module(node_audit, {"request": pack(request)})["response"])["modules"][name]
        assert not result.get("failed"), result
        return result["changed"], "addresses-moved" in [finding["code"] for finding in result["findings"]]

    return audit


@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
def test_the_set_of_host_addresses_may_lag(host, tmp_path, dataplane):
    audit = written(host, tmp_path, calico_host_ips, dataplane=dataplane)
    run_ip(host, [f"addr del {OLD}", f"addr add {NEW}"])
    assert audit() == (False, True)
    host.exec(*(("ipset", "flush") if dataplane == "iptables" else ("nft", "flush set ip calico cali40this-host")))
    assert audit() == (True, False)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("rule", ["INPUT -m set ! --match-set cali40this-host dst -j DROP",
                                  "OUTPUT -m set ! --match-set cali40this-host src -j DROP",
                                  "FORWARD -m set --match-set cali40this-host dst -j DROP"])
def test_the_set_may_not_lag_if_a_rule_uses_it(host, tmp_path, rule):
    audit = written(host, tmp_path, calico_host_ips)
    host.iptables("-A", *rule.split())
    run_ip(host, [f"addr del {OLD}", f"addr add {NEW}"])
    assert audit() == (True, False)


@pytest.mark.slow
def test_the_set_of_a_running_felix_may_not_lag(host, tmp_path):
    audit = written(host, tmp_path, calico_host_ips)
    run_ip(host, [f"addr add {NEW}"])
    with running("calico-node", host, tmp_path):
        assert audit() == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("has_node_port", [False, True])
def test_the_addresses_for_node_ports_may_lag_while_no_connection_needs_them(host, tmp_path, mode, has_node_port):
    fields = {"type": "NodePort", "ports": [{"name": "http", "port": 80, "nodePort": 30080}]} if has_node_port else {}
    audit = written(host, tmp_path, kube_nat_chains, services=[service(**fields)], mode=mode, node_name="node1",
                    endpoint_slices=[endpoint_slice("10.244.1.5")], nodeport_addresses=["192.0.2.0/24"])
    run_ip(host, [f"addr del {OLD}"])
    # The old rule takes the connections of pods to the node that has the address now.
    assert audit() == (has_node_port, not has_node_port)
    run_ip(host, [f"addr add {OLD}", f"addr add {NEW}"])
    assert audit() == (has_node_port, not has_node_port)
