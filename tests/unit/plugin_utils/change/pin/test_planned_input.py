# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan still matches its input on another controller, and after changes that concern no rule."""

from __future__ import annotations

import gzip
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items, reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import is_planned_input, write_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import sha256_of
from support.samples.builders import service
from support.samples.calico_clusters import assemble


def snapshot(folder: Path, items: list[Any], level: int | None = None) -> str:
    """Write a snapshot over the last one, so that a plan has only its checksums."""
    data = compress_items(reduce_items(items))
    (folder / "snapshot.json.gz").write_bytes(data if level is None else gzip.compress(gzip.decompress(data), level))
    return str(folder / "snapshot.json.gz")


def plan_of(path: str) -> dict[str, Any]:
    return write_plan(f"{path}.plan", {"snapshot": {"sha256": sha256_of(path), "path": path}})


def test_the_conditions_of_nodes_do_not_outdate_a_plan(tmp_path: Path) -> None:
    items = assemble("healthy", tmp_path)
    plan = plan_of(snapshot(tmp_path, items))
    status = next(item for item in items if item["kind"] == "Node")["status"]
    status["conditions"] = [{"type": "MemoryPressure", "status": "True"}]
    assert sha256_of(snapshot(tmp_path, items)) != plan["snapshot"]["sha256"]
    assert is_planned_input(plan, snapshot(tmp_path, items))
    status["addresses"] = [{"type": "InternalIP", "address": "192.0.2.99"}]
    assert not is_planned_input(plan, snapshot(tmp_path, items))


def test_a_plan_stays_valid_on_a_controller_that_compresses_differently(tmp_path: Path) -> None:
    plan = plan_of(snapshot(tmp_path, [service()], level=1))
    assert is_planned_input(plan, snapshot(tmp_path, [service()]))
    assert not is_planned_input(plan, snapshot(tmp_path, [service("other")]))


def test_an_invalid_item_counts_as_input(tmp_path: Path) -> None:
    plan = plan_of(snapshot(tmp_path, [service(), {"metadata": {}}]))
    assert not is_planned_input(plan, snapshot(tmp_path, [service()]))
