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
      - Files on the controller with the objects of the cluster, as the playbook C(metal.nodenet.export) writes them.
        See C(docs/input.md).
    type: list
    elements: path
  remote_src:
    description:
      - Read O(cluster) from the node instead of the controller. It must be a single file with JSON, and can be
        compressed with gzip.
    type: bool
    default: false
"""
