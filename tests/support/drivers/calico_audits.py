# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits of the recorded Calico cluster with all modules that ``verify`` compares, without Ansible."""

from __future__ import annotations

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, audit_node
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads

CALICO_MODULES = ("calico_masq", "floating_ip", "service_loop_block")


def request_for(items, modules, **options):
    """Return the request that compares the rules of these modules with the objects of a cluster."""
    params = {name: ArgumentSpecValidator(**ARGUMENTS[name]).validate(
        {"cluster": "cluster.json", "state_dir": "/nonexistent", **options}).validated_parameters for name in modules}
    return AuditRequest({name: {**values, "cluster": "cluster.json", "cluster_sha256": "0"}
                         for name, values in params.items()},
                        {"0": compress_items(with_markers(reduce_objects(items), kinds_read(items)))},
                        [name for name in modules if name != "kube_nat_chains"],
                        workloads=ClusterWorkloads(items).of_node(options["node_name"]))


def findings_in(response):
    """Return the findings of all modules, each once."""
    return list({str(finding): finding for result in response["modules"].values()
                 for finding in result["findings"]}.values())


def audit_files(items, path, modules=("kube_nat_chains", *CALICO_MODULES)):
    """Return the findings about the saved files of a node. ``path``: that of the files without suffix."""
    return findings_in(audit_node(request_for(items, modules, saves=str(path), node_name=path.name)))
