# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan from the time of version 3 of the cluster snapshot still matches its input, which now keeps more."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items, reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import is_planned_input
from support.samples.calico_clusters import assemble

#: That of the snapshot that the code of version 3 has made of the recorded cluster.
SHA256 = "67397b6fcf171b13f03e91ce90f634cf5584def5b3622f98573a2a6676eef719"


def test_the_plan_matches_the_same_objects_and_no_others(tmp_path):
    items = assemble("healthy", tmp_path)
    plan, snapshot = {"snapshot": {"sha256": SHA256, "format": 3}}, tmp_path / "snapshot.json.gz"
    snapshot.write_bytes(compress_items(with_markers(reduce_items(items), kinds_read(items))))
    assert is_planned_input(plan, str(snapshot))
    next(item for item in items if item["kind"] == "IPPool")["spec"]["natOutgoing"] ^= True
    snapshot.write_bytes(compress_items(with_markers(reduce_items(items), kinds_read(items))))
    assert not is_planned_input(plan, str(snapshot))
