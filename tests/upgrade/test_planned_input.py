# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan still matches its input after an upgrade, on another controller, and after changes that concern no rule."""

from __future__ import annotations

import hashlib

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.corrections import correction_items
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import (
    compress_document,
    compress_items,
    reduce_items,
)
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import CLUSTER_SNAPSHOT
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import is_planned_input
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import sha256_of
from support.samples.builders import service
from support.samples.calico_clusters import assemble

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


def test_the_conditions_of_nodes_do_not_outdate_a_plan(tmp_path):
    def write(name):
        (tmp_path / name).write_bytes(compress_items(reduce_items(items)))
        return str(tmp_path / name)

    items = assemble("healthy", tmp_path)
    path = write("planned.json.gz")
    plan = {"snapshot": {"sha256": sha256_of(path), "path": path, "format": CLUSTER_SNAPSHOT.version}}
    status = next(item for item in items if item["kind"] == "Node")["status"]
    status["conditions"] = [{"type": "MemoryPressure", "status": "True"}]
    assert sha256_of(write("pressure.json.gz")) != sha256_of(path)
    assert is_planned_input(plan, write("pressure.json.gz"))
    status["addresses"] = [{"type": "InternalIP", "address": "192.0.2.99"}]
    assert not is_planned_input(plan, write("moved.json.gz"))


@pytest.mark.parametrize("version", [4, 6, CLUSTER_SNAPSHOT.version])
@pytest.mark.parametrize("system", [3, 19, 255], ids=["linux", "macos", "python-3.13"])
def test_a_plan_stays_valid_on_a_controller_that_writes_another_gzip_header(tmp_path, version, system):
    items = reduce_items([service()])
    (tmp_path / "now.json.gz").write_bytes(compress_items(items))
    planned = bytearray(compress_document({CLUSTER_SNAPSHOT.key: version, "apiVersion": "v1", "kind": "List",
                                           "items": items}))
    planned[9] = system
    plan = {"snapshot": {"sha256": hashlib.sha256(planned).hexdigest(), "path": "deleted", "format": version}}
    assert is_planned_input(plan, str(tmp_path / "now.json.gz"))
    (tmp_path / "now.json.gz").write_bytes(compress_items(reduce_items([service("other")])))
    assert not is_planned_input(plan, str(tmp_path / "now.json.gz"))


def test_a_plan_of_0_12_matches_objects_that_now_get_a_correction(tmp_path):
    items = [service(externalIps=["192.0.2.1"])]
    planned = compress_document({CLUSTER_SNAPSHOT.key: 6, "apiVersion": "v1", "kind": "List",
                                 "items": reduce_items(items)})
    [correction] = correction_items(items)
    (tmp_path / "now.json.gz").write_bytes(compress_items([*reduce_items(items), correction]))
    plan = {"snapshot": {"sha256": hashlib.sha256(planned).hexdigest(), "path": "deleted", "format": 6}}
    assert is_planned_input(plan, str(tmp_path / "now.json.gz"))
