# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which floating IPs a write treats as moving, so that their clients may wait for a route."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import Traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.outlook_fields import FLOATING_IPS
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import HostEvidence, Outlook
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.floating_ips import fleet_floating_ips
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import Verdict
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import VerdictNotes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.confirmation_order import ConfirmationOrder

ADDRESS, POD, EARLIER_POD = "203.0.113.7", "10.244.2.10", "10.244.2.9"


def host(before, after, is_released=False):
    old, new = ({FLOATING_IPS: {ADDRESS: pod} if pod else {}} for pod in (before, after))
    outlook = Outlook(old, new, (), (), True, (), {}, (), [ADDRESS] if is_released else [])
    return HostEvidence(Gate(), Traffic(0, {}, ()), outlook=outlook)


@pytest.mark.parametrize(("is_released", "before", "after", "hosts"), [
    (True, "", POD, ["node1", "node2"]), (True, EARLIER_POD, POD, ["node1", "node2"]),
    (False, EARLIER_POD, POD, ["node1", "node2"]), (True, POD, POD, ["node1"]), (False, POD, POD, None),
    (True, "", "", None)])
def test_a_floating_ip_also_moves_to_a_node_that_has_kept_an_old_rule(is_released, before, after, hosts):
    fleet = {"node1": host("10.244.1.10", "", is_released), "node2": host(before, after)}
    notes = VerdictNotes.of(Verdict(floating_ips=fleet_floating_ips(fleet, [])))
    assert notes.moves.get(ADDRESS) == hosts
    assert notes.released == ([] if after else [ADDRESS])


@pytest.mark.parametrize(("moves", "order", "swapped"), [
    (["ab"], "1000", []), (["ab", "bc", "cd"], "3210", []), (["ab", "ac", "ad"], "1000", []),
    (["ab", "ba"], "0000", ["ab", "ba"]), (["da", "ab", "ba", "bc"], "1102", ["ab", "ba"]),
    (["ab", "bc", "ca"], "0000", ["ab", "bc", "ca"]), (["ax", "xa"], "0000", [])])
def test_a_host_is_confirmed_after_those_that_get_its_addresses(moves, order, swapped):
    """Each address is named after its old and its new host."""
    notes = VerdictNotes(moves={move: list(move) for move in moves}, old_hosts={move: [move[0]] for move in moves})
    confirmations = ConfirmationOrder(list("abcd"), notes)
    positions = {name: position for position, hosts in enumerate(confirmations.rounds) for name in hosts}
    assert "".join(str(positions[name]) for name in "abcd") == order
    assert confirmations.swapped == swapped
