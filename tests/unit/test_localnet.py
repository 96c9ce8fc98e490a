# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which rules have node ports on loopback addresses."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.route_localnet import LoopbackRules

COMMENT = '-m comment --comment "kubernetes service nodeports; NOTE: this must be the last rule in this chain"'
ALL_ADDRESSES = f"{COMMENT} -m addrtype --dst-type LOCAL -j KUBE-NODEPORTS"
SERVICE = '-d 127.0.0.9/32 -p tcp -m comment --comment "a -j KUBE-NODEPORTS" -m tcp --dport 80 -j KUBE-SVC-A'


@pytest.mark.parametrize(("chains", "expected"), [
    ([], False),
    ([[]], False),
    ([[SERVICE]], False),
    ([[SERVICE, ALL_ADDRESSES]], True),
    ([[], [ALL_ADDRESSES]], True),
    ([[f"! -d 127.0.0.0/8 {ALL_ADDRESSES}"]], False),
    ([[f"-d 127.0.0.1/32 {COMMENT} -j KUBE-NODEPORTS"]], True),
    ([[f"-d 192.0.2.127/32 {COMMENT} -j KUBE-NODEPORTS"]], False),
    ([["-m addrtype --dst-type LOCAL -j KUBE-NODE-PORT"]], False)])
def test_the_jump_to_the_node_ports_decides(chains, expected):
    backends = [{"nat": Table({"KUBE-SERVICES": rules}, {})} for rules in chains]
    assert LoopbackRules.of_tables(backends).has_node_ports == expected
