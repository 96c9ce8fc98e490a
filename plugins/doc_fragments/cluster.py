# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the options of modules that read a cluster file."""

from __future__ import annotations


class ModuleDocFragment:
    """Options of ``ModuleOptions`` in ``module_utils/reconcile/states.py``."""

    DOCUMENTATION = r"""
options:
  cluster:
    description:
      - Paths of files with the cluster's Kubernetes objects. A single file is usually enough. This is the output of
        C(kubectl get KINDS -A -o json) or a snapshot of M(metal.nodenet.cluster_snapshot). It can be JSON or YAML, and
        can be compressed with gzip. A file on the controller can be encrypted with Ansible Vault.
      - For kube-proxy's rules, the kinds are C(nodes,services,endpointslices). The Calico modules need
        C(nodes,felixconfigurations,clusterinformations). Add C(ippools) for M(metal.nodenet.calico_masq), C(pods) for
        M(metal.nodenet.floating_ip), and C(bgpconfigurations) for M(metal.nodenet.service_loop_block). See
        C(docs/exports.md).
      - A file can contain several documents, such as JSON lines. It can also be the output of C(kubectl get --watch),
        of which only the last state of each object counts. Deleted objects are recognised only with the option
        C(--output-watch-events) of kubectl.
      - In a directory or in a tar or zip archive, all files are read whose names end with C(.json), C(.jsonl),
        C(.ndjson), C(.yaml), C(.yml) or C(.txt), also with C(.gz). A warning names files without objects of the
        cluster. An empty JSON or YAML file is an error. Support bundles are recognised, see C(docs/files.md).
      - If several files have different states of an object, the task fails.
      - The same files can serve all modules. Each module reads the kinds that it needs.
      - The files are on the controller. Ansible removes the fields that no module reads, and copies the result to each
        node that does not have it yet. Set O(remote_src=true) for a file that is on the node.
    type: list
    elements: path
  remote_src:
    description:
      - Read O(cluster) from the node instead of the controller. It must be a single file with JSON, and can be
        compressed with gzip.
    type: bool
    default: false
  cluster_sha256:
    description:
      - Internal. SHA-256 checksum of the file O(cluster) on the node. The module fails if the file has another
        checksum.
      - The module's action plugin sets this option. Do not set it in a task.
    type: str
  node_candidates:
    description:
      - Internal. The Nodes that the inventory's name and C(ansible_host) of this host fit, by name, with or without a
        domain, or by address. If the cluster has no Node with the name of the host, the module uses the only one of
        them. It fails if there are several.
      - The module's action plugin sets this option, except with O(remote_src=true). Do not set it in a task.
    type: list
    elements: str
"""
