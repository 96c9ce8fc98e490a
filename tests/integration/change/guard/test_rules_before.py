# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``commit_guard`` tells which modules had rules before a run."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import FLOATING, MASQ
from support.samples.guarded import NEW, OLD, run


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_rules_count_whoever_has_written_them(nft_agent, tmp_path, dataplane):
    agent, other = nft_agent, str(tmp_path / "other")
    agent.node.module(**OLD, mode=dataplane, state_dir=other)
    agent.node.module(module=calico_masq, **MASQ, dataplane=dataplane, state_dir=other)
    agent.armed()
    run(agent, floating_ip, **FLOATING, dataplane=dataplane)
    for state, options in [("rolled_back", {"check": True}), ("confirmed", {"check": True}), ("confirmed", {}),
                           ("confirmed", {}), ("rolled_back", {"undo_confirmed": True})]:
        assert agent.guard(state, "run-1", **options)["rules_before"] == ["kube_nat_chains", "calico_masq"]


@pytest.mark.slow
def test_a_new_node_has_no_rules_and_those_before_an_unknown_run_are_unknown(nft_agent):
    agent = nft_agent
    agent.node.iptables("-N", "KUBE-FIREWALL")
    agent.node.iptables("-A", "KUBE-FIREWALL", "-d", "127.0.0.0/8", "-j", "RETURN")
    agent.armed()
    run(agent, **NEW)
    assert agent.guard("rolled_back", "run-1")["rules_before"] == []
    assert agent.guard("rolled_back", "run-2")["rules_before"] is None
