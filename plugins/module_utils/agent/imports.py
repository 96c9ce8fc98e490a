# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports what other files import only where they use it. Each program that can write rules imports this first.

A node compiles each import in each run, so an audit leaves out what a healthy node does not need. But a late import can
fail, for example if an upgrade has replaced the node agent, and that must not happen between a write and its undo.
``tests/unit/project/test_imports.py`` checks that this file and ``proxy_imports.py`` are complete.
"""

# ruff: noqa: F401
# pylint: disable=unused-import

from __future__ import annotations

import ansible_collections.metal.nodenet.plugins.module_utils.cluster.calico_locks
import ansible_collections.metal.nodenet.plugins.module_utils.cluster.mistakes
import ansible_collections.metal.nodenet.plugins.module_utils.cluster.transcript
import ansible_collections.metal.nodenet.plugins.module_utils.felix.nftables.state
import ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy.private_copy
import ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.native_edits
import ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.tool_limit
import ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.diff
import ansible_collections.metal.nodenet.plugins.module_utils.reconcile.additions.plan
import ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.apply
import ansible_collections.metal.nodenet.plugins.module_utils.reconcile.shared_table.dataplane
import ansible_collections.metal.nodenet.plugins.module_utils.stored.version_1
import ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.rows
import ansible_collections.metal.nodenet.plugins.module_utils.trace.parse.from_mixed
