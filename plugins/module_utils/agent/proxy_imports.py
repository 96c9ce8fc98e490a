# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The same as ``imports.py``, with the code for kube-proxy's rules, which the Calico modules do not carry."""

# ruff: noqa: F401
# pylint: disable=unused-import

from __future__ import annotations

import ansible_collections.metal.nodenet.plugins.module_utils.agent.imports
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.old_options
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.stale_flows
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.frontends
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.iptables
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.nftables
import ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.review.review
import ansible_collections.metal.nodenet.plugins.module_utils.reconcile.nftables.dataplane
