# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan from the time of version 4 of the cluster snapshot still matches its input, which now keeps more."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items, reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.plan_file import is_planned_input
from support.calico_clusters import assemble

#: That of the snapshot that the code of version 4 has made of the recorded cluster with this mask.
SHA256 = "e08c22819cb20010bb37a78745ba517c2070eae7923f3e5adf0ed737be156f31"


def test_the_plan_matches_the_same_objects_and_no_others(tmp_path):
    items = assemble("healthy", tmp_path)
    settings = next(item for item in items if item["kind"] == "FelixConfiguration")["spec"]
    plan, snapshot = {"snapshot": {"sha256": SHA256, "format": 4}}, tmp_path / "snapshot.json.gz"
    for field, matches in (("nftablesMarkMask", True), ("iptablesMarkMask", False)):
        settings[field] = 0xff000000
        snapshot.write_bytes(compress_items(with_markers(reduce_items(items), kinds_read(items))))
        assert is_planned_input(plan, str(snapshot)) == matches
