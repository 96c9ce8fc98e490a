# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Texts name a range and its exceptions instead of its fragments."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.accepted_names import lost_groups
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import read_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import loss_keys
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, Table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.address_names import (
    AddressName,
    describe_by_names,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import traffic_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import RulesChange
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.describe import Wording, describe_addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import complement, subtract, union
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges

SERVICES = "10.96.0.1 10.96.0.10 10.100.3.7 fd00:96::1 fd00:96::a"


def ranges(texts):
    return union(map(network_ranges, texts.split()))


def rules(family=IPV4, **tables):
    return RuleSet(family, tables, Addresses.of(family, {"eth0": ["192.0.2.11" if family == IPV4 else "fd00::11"]}))


@pytest.mark.parametrize(("whole", "missing", "text"), [
    ("10.96.0.0/12", SERVICES, "10.96.0.0/12 except the addresses of Services"),
    ("fd00:96::/108", SERVICES, "fd00:96::/108 except the addresses of Services"),
    ("10.96.0.0/12", "10.96.0.10", "10.96.0.0/12 except the addresses of some Services"),
    ("10.96.0.0/12", f"{SERVICES} 10.97.0.0/24", "10.96.0.0/12 except 10.97.0.0/24 and the addresses of Services"),
    ("10.244.0.0/16", "10.244.1.10", "10.244.0.0/16 except 10.244.1.10"),
    ("192.0.2.0/24", "192.0.2.11", "192.0.2.0/24"),
    ("10.0.0.11 10.0.0.12/30 10.0.0.16/30 10.0.0.20", "", "10.0.0.11-10.0.0.20"),
    ("10.1.0.0/24 10.3.0.0/24 10.5.0.0/24 10.7.0.0/24", "", "10.1.0.0/24, 10.3.0.0/24, 10.5.0.0/24 and 1 more")])
def test_a_range_is_named_with_its_exceptions(whole, missing, text):
    host = rules(IPV6 if ":" in whole else IPV4)
    assert describe_addresses(host, subtract(ranges(whole), ranges(missing)), Wording(ranges(SERVICES))) == text


@pytest.mark.parametrize(("whole", "missing", "text"), [
    ("10.96.0.0/12", SERVICES, "10.96.0.0/12"), ("fd00:96::/108", SERVICES, "fd00:96::/108"),
    ("10.244.0.0/23", "10.244.1.0 10.244.1.10", "most of 10.244.0.0/23")])
def test_an_exception_has_no_fragments(whole, missing, text):
    host, names = rules(IPV6 if ":" in whole else IPV4), [AddressName(complement(()), "the outside")]
    addresses = complement(subtract(ranges(whole), ranges(missing)))
    assert describe_by_names(host, addresses, names, Wording(ranges(SERVICES))) == f"the outside except {text}"


def test_losses_with_one_text_for_people_have_different_keys_and_codes():
    def filtering(*subnets):
        chain = [f"-m iprange --dst-range 10.0.{subnet}.11-10.0.{subnet}.20 -j DROP" for subnet in subnets]
        return rules(filter=Table({"FORWARD": chain}, {"FORWARD": "ACCEPT"}))

    odd, even = (read_traffic(traffic_of([RulesChange(filtering(), filtering(*range(first, 10, 2)))], lambda _rule: ""))
                 for first in (1, 0))
    assert odd.changes[0].subject == even.changes[0].subject == "parts of 10.0.0.0/20"
    assert loss_keys(odd) != loss_keys(even)
    assert list(lost_groups(odd.changes[0], "")) != list(lost_groups(even.changes[0], ""))
