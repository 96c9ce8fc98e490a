# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit of a floating IP whose pod has moved since the export."""

from __future__ import annotations

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_audit as command
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, node_audit
from support.drivers.audits import alarms
from support.networks.tried_site import routed_pod

pytestmark = pytest.mark.slow

EXTERNAL, OLD, NEW = "198.51.100.10", "10.244.1.30", "10.244.1.31"


@pytest.mark.parametrize(("rule", "pod", "has_drift", "codes"), [
    (NEW, NEW, False, ["not-compared"]), (None, NEW, False, []), (None, OLD, True, None),
    ("10.244.1.99", NEW, True, None)], ids=["new-address", "other-node", "rule-deleted", "rule-edited"])
def test_the_pods_of_the_node_decide_whether_a_rule_has_drifted(nft_node, rule, pod, has_drift, codes):
    """The export has the pod at its old address."""
    options = {"node_name": "node1", "families": ["ipv4"]}
    nft_node.ip("route", "add", "default", "via", "192.0.2.1")
    nft_node.exec("sysctl", "-w", "net.ipv4.ip_forward=1")
    written = nft_node.module(module=floating_ip, mappings=[{"external": EXTERNAL, "internal": rule}] if rule else [],
                              **options)
    assert not written.get("failed"), written
    params = ArgumentSpecValidator(**ARGUMENTS["floating_ip"]).validate({
        **options, "state_dir": "/nonexistent", "mappings": [{"external": EXTERNAL, "endpoint": "mail/smtp-0"}],
        "named_pods": {"mail/smtp-0": ["node1", {"ipv4": OLD}, True]}, "pod_addresses": [OLD]}).validated_parameters
    with routed_pod(nft_node, pod):
        response = nft_node.run_module(node_audit, {"request": command.pack(
            command.AuditRequest({"floating_ip": params}, {}))})["response"]
    result = command.unpack(response)["modules"]["floating_ip"]
    assert result["changed"] == has_drift, result
    assert has_drift or list(alarms(result)) == codes


def test_a_node_with_a_named_pod_returns_its_state(nft_node):
    """A live audit asks for the state when rules differ, and ``collect`` always does."""
    params = ArgumentSpecValidator(**ARGUMENTS["floating_ip"]).validate({
        "node_name": "node1", "families": ["ipv4"], "state_dir": "/nonexistent",
        "mappings": [{"external": EXTERNAL, "endpoint": "mail/smtp-0"}],
        "named_pods": {"mail/smtp-0": ["node2", {"ipv4": "10.244.2.30"}, True]}}).validated_parameters
    result = nft_node.run_module(node_audit, {"request": command.pack(
        command.AuditRequest({"floating_ip": params}, {}, keep_state=True))})
    assert command.unpack(result["response"])["state"]
