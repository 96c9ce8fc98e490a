# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits without Ansible."""

from __future__ import annotations

import base64

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.commands.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    audit_node,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.modules import node_audit


def audit_request(items, **options):
    """Return the request that compares kube-proxy's state on node1 with these objects."""
    params = ArgumentSpecValidator(**ARGUMENTS["kube_nat_chains"]).validate(
        {"cluster": "cluster.json", "node_name": "node1", "state_dir": "/nonexistent", **options}).validated_parameters
    return AuditRequest({"kube_nat_chains": {**params, "cluster": "cluster.json", "cluster_sha256": "0"}},
                        {"0": base64.b64encode(compress_items(items)).decode()})


def audit_saved(items, path, **options):
    """Return the result for saved files."""
    return audit_node(audit_request(items, saves=str(path), **options))["modules"]["kube_nat_chains"]


def audit_live(one, items, **options):
    """Return the result for a node."""
    response = one.run_module(node_audit, {"request": pack(audit_request(items, **options))})["response"]
    return unpack(response)["modules"]["kube_nat_chains"]


def alarms(result):
    """Return the subjects of each finding that is more than a note or a remark about the input, by code."""
    return {one["code"]: one["subject"] or one["evidence"] for one in result["findings"]
            if one["severity"] != "note" and one["code"] != "warning"}
