# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An exact name accepts only the lost connections for which a review has printed it."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.accepted_names import (
    AcceptedNames,
    LostGroup,
    exact_name,
)

SHOWN = LostGroup("ipv4 shop/web tcp node 30080", "outside")


@pytest.mark.parametrize(("subject", "group", "host", "is_accepted"), [
    ("shop/web", SHOWN, "node2", True),
    ("shop/web", SHOWN, "node3", False),
    ("shop/cart", SHOWN, "node2", False),
    ("shop/web", SHOWN._replace(key="ipv6 shop/web tcp node 30080"), "node2", False),
    ("shop/web", SHOWN._replace(clients="pods"), "node2", False),
    ("shop/web", LostGroup(SHOWN.key), "node2", False)])
def test_an_exact_name_has_a_subject_connections_and_hosts(subject, group, host, is_accepted):
    names = AcceptedNames([exact_name("shop/web", [SHOWN], ["node1", "node2"])])
    assert bool(names.covering_group(subject, group, host)) == is_accepted
    assert names.covering([subject]) == set()


def test_a_name_for_all_clients_and_hosts_covers_each_of_them():
    name = exact_name("shop/web", [LostGroup(SHOWN.key)])
    assert AcceptedNames([name]).covering_group("shop/web", SHOWN, "node3") == {name}
