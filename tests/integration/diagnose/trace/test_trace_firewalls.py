# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The trace understands each rule of common firewalls, as the kernel lists it."""

from __future__ import annotations

import itertools
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.all_rules import read_all_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Branch, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import ANY, interface_names, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import UNKNOWN
from support.fakes.neighbours import FIREWALLS, load_firewall

#: Conditions on other traffic, and on the distance of the sender.
UNKNOWABLE = re.compile(r"limit rate|-m limit|ct count|hoplimit|-m hl")


def not_understood(family):
    rules, notes = read_all_rules(KernelState(), family)
    assert rules.models and not notes
    for table, protocol in itertools.product(rules.models.values(), (1, 6, 17, 58)):
        branch = Branch(Packets(single(0xCB007105), ANY, single(protocol), state=NEW,
                                in_interface=interface_names("eth0"), out_interface=interface_names("cni0")))
        for text in itertools.chain(*table.chains.values()):
            for verdict in (one for rule in table.compiled(text) for one in rule.run(branch)):
                if verdict.name == UNKNOWN or not all(UNKNOWABLE.search(condition.text)
                                                      for condition, _value in verdict.branch.assumptions):
                    yield text


@pytest.mark.parametrize("name", sorted({path.name.partition(".")[0] for path in FIREWALLS.iterdir()
                                         if path.suffix in (".nft", ".rules")}))
def test_all_rules_are_understood(nft_node, name):
    load_firewall(nft_node, name)

    def check():
        found = {*not_understood("ipv4"), *not_understood("ipv6")}
        assert not found, "\n".join(found)

    nft_node.run_inside(check)
