# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A line below a pool states only effects that the traces have found."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import EntryKind
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node

NOT_OUTSIDE = "its addresses no longer count as the outside"
PODS_LOSE = "its pods lose the outside, unless that has a route to them"


@pytest.mark.parametrize(("old", "new", "expected"), [
    ({"10.244.0.0/16": True}, {"10.244.0.0/16": True, "10.245.0.0/16": False}, {"10.245.0.0/16": [NOT_OUTSIDE]}),
    ({"10.244.0.0/16": False}, {"10.244.0.0/16": False, "10.245.0.0/16": True}, {"10.245.0.0/16": []}),
    ({"10.244.0.0/16": True}, {"10.244.0.0/16": True, "192.0.0.0/16": True},
     {"192.0.0.0/16": ["it no longer counts as the outside, so pods lose the hosts in 192.0.2.0/24"]}),
    ({}, {"10.244.0.0/16": True}, {"10.244.0.0/16": []}),
    ({"10.244.0.0/16": True}, {"10.244.0.0/17": False}, {"10.244.0.0/16": [PODS_LOSE], "10.244.0.0/17": [PODS_LOSE]})],
    ids=["beside masquerading", "without masquerading", "covering", "first", "replaced"])
def test_a_new_pool_has_only_its_traced_effects(tmp_path, old, new, expected):
    def modules(pools):
        entries = [{"cidr": cidr, "masquerade": is_masqueraded} for cidr, is_masqueraded in pools.items()]
        return ForkedModules(host, {"calico_masq": {"families": ["ipv4"], "state_dir": "/nonexistent/plan",
                                                    "pools": entries}})

    with node() as host:
        host.add_interface("eth0", ["192.0.2.11/24"])
        if old:
            modules(old).results(check=False)
        record_plan(modules(new).plan(), tmp_path, "node1", Gate(["losses"]))
    # The node forwards nothing, so the effect of its pools is unknown.
    entries = [entry for entry in read_fleet(tmp_path, ["node1"], {}).entries if entry.kind != EntryKind.UNTRACED]
    assert {entry.names[0]: [effect.text for effect in entry.effects] for entry in entries} == expected
