# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico's modules tell the effects of a plan beside a real Felix, and refuse if they cannot tell all of them."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import rows
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import everything
from support.samples.policy_nodes import RECORDINGS

POOL = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "default-ipv4-ippool"},
        "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}


@pytest.mark.slow
@pytest.mark.parametrize(("state", "module", "arguments", "subject", "effect"), [
    ("masq-member-deleted", calico_masq, {"pools": [POOL]}, "pods of the pool default-ipv4-ippool to the outside",
     "masqueraded"),
    ("floating-ip", floating_ip, {"mappings": [], "enabled": True}, "floating IP 203.0.113.7", "untranslated")],
    ids=["masquerading", "floating-ip"])
def test_recorded_nodes(nft_node, state, module, arguments, subject, effect):
    result = nft_node.run_module(module, {"saves": str(RECORDINGS / state / "node1"), "families": ["ipv4"],
                                          **arguments}, check=True)
    assert result["traffic"]["complete"]
    assert (subject, [effect]) in [(change["subject"], change["effects"]) for change in result["traffic"]["changes"]]
    assert "all but" not in str(result["traffic"])


def test_an_unfinished_comparison_refuses_before_anything_is_written(nft_node, monkeypatch):
    monkeypatch.setattr(rows, "MOST_STEPS", 0)
    before = everything(nft_node)
    arguments = {"module": calico_masq, "backend": "nft", "pools": [POOL]}
    assert nft_node.module(check=True, **arguments)["traffic"]["unfinished"].endswith("steps is used up")
    assert "refuse: not all connections were compared" in nft_node.module(refuse=["dropped"], **arguments)["msg"]
    assert everything(nft_node) == before
    assert nft_node.module(**arguments)["changed"]
