# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits with results of ``nodenet_connect``, for tests of reports."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.findings import with_measurements
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.measurement import Measurement
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.targets import peers_in
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings


def measured_audit(count, cut_off=(), small_mtu=(), names=(), detail="no reply in 2.5 s"):
    """Return an audit of the nodes node0000 and so on, and of those with these ``names``."""
    nodes = sorted([*(f"node{number:04}" for number in range(count)), *names])

    def measure(node, peer):
        if node in cut_off or peer in cut_off:
            return Measurement(peer, "fails", detail)
        if node in small_mtu or peer in small_mtu:
            return Measurement(peer, "works", large="fails", large_detail="packets of 1500 bytes vanish")
        return Measurement(peer, "works", large="works")

    return with_measurements(Audit(dict.fromkeys(nodes, HostFindings("1.34", ()))), {node: {"node": node, "measured": {
        "ipv4": [*(measure(node, peer)._asdict() for peer in peers_in(nodes, node, position)),
                 Measurement("", "works")._asdict()]}} for position, node in enumerate(nodes)})
