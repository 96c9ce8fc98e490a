# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The words for expectations in the headline, and for a port that a process loses."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import Change
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.causes import CausedChange
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.effect_lines import effect_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import Entry, EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.expectations import (
    CheckedExpectation,
    count_not_met,
)


def test_the_headline_tells_broken_expectations_from_unknown_ones():
    items = [[Entry(kind, "expectation", ())] for kind in (EntryKind.UNCHECKED, EntryKind.BROKEN, EntryKind.UNCHECKED)]
    expectations = [CheckedExpectation("", "", (), entries) for entries in (*items, [])]
    assert count_not_met(expectations) == ["1 expectation is broken by this run", "2 expectations are unknown"]


def test_a_port_that_a_process_loses_has_the_address_of_the_node():
    change = Change("dev/git:ssh", "tcp", "", "anywhere", (), (), (), "", "dev/git:ssh", is_loss=True, port=22,
                    host_ports=("22/tcp",), failure="displaced")
    changes = [change._replace(addresses=("10.96.0.22",)), change._replace(node_addresses=("192.0.2.11",))]
    [line] = effect_lines([CausedChange("node1", one) for one in changes], ["node1"])
    assert line.text == "dev/git 10.96.0.22:22, 192.0.2.11:22: a process of the node loses port 22/tcp"
