# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits without Ansible."""

from __future__ import annotations

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import WATCH, LogEntry, key_of
from ansible_collections.metal.nodenet.plugins.module_utils.audit.unmatched import Unmatched
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    audit_node,
    compress,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import node_audit


def audit_request(items, **options):
    """Return the request that compares kube-proxy's state on node1 with these objects."""
    params = ArgumentSpecValidator(**ARGUMENTS["kube_nat_chains"]).validate(
        {"cluster": "cluster.json", "node_name": "node1", "state_dir": "/nonexistent", **options}).validated_parameters
    return AuditRequest({"kube_nat_chains": {**params, "cluster": "cluster.json", "cluster_sha256": "0"}},
                        {"0": compress_items(items)})


def audit_saved(items, path, **options):
    """Return the result for saved files."""
    return audit_node(audit_request(items, saves=str(path), **options))["modules"]["kube_nat_chains"]


def audit_live(one, items, **options):
    """Return the result for a node."""
    response = one.run_module(node_audit, {"request": pack(audit_request(items, **options))})["response"]
    return unpack(response)["modules"]["kube_nat_chains"]


def changes_between(*states, how=WATCH):
    """Return the changes that lead through states of a cluster. Those after state number N have the time N."""
    keyed = [{key_of(item): item for item in state} for state in states]
    return [LogEntry(at, key[0], how, key, new.get(key)) for at, (old, new) in enumerate(zip(keyed, keyed[1:]))
            for key in {**old, **new} if old.get(key) != new.get(key)]


def with_changes(request, changes, start=0):
    """Return a request in which the cluster has changed. All states since ``start`` are right."""
    return request._replace(snapshot="0", changes=[compress(changes)] if changes else [], starts=[start])


def late_changes_explain(response, changes, known=0, start=0):
    """Return whether the controller accepts the differences of a node that had only the first ``known`` changes."""
    assert response["differs"]
    unmatched = unpack(pack(response["unmatched"]))
    return unmatched is not None and Unmatched(*unmatched).match(changes, known, start)


def alarms(result):
    """Return the subjects of each finding that is more than a note or a remark about the input, by code."""
    return {one["code"]: one["subject"] or one["evidence"] for one in result["findings"]
            if one["severity"] != "note" and one["code"] != "warning"}
