# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects of one recording of Felix, proposed on the cluster of another, give the rules of the first one."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import (
    CALICO_KINDS,
    with_markers,
    without_markers,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from conformance.felix.test_recordings import WITH_IPV6, WRITTEN_TWICE, Recording, assert_recorded, recorded_node
from fuzz.budget import sample
from support.drivers.calico import run
from support.drivers.proposals import proposed

_VERSION = "3.33"
_RECORDINGS = [Recording(path.parent, _VERSION) for path in sorted(Path(__file__).parent.glob(
    f"cases/*/{_VERSION}.ipset")) if path.parent.name != WRITTEN_TWICE]
#: A manifest cannot change the addresses of these kinds, so they are deleted and created again.
_WITH_STATUS = ("Node", "Pod")


def _objects(recording: Recording, folder: Path) -> list[Any]:
    items: list[Any] = json.loads(Path(recording.arguments(folder)["cluster"]).read_text(encoding="utf-8"))["items"]
    return items


def _identity(item: dict[str, Any]) -> tuple[str, ...]:
    """A pool with another CIDR is another object, because Calico rejects that change."""
    return item["kind"], item["metadata"]["name"], item.get("spec", {}).get("cidr", "")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("old", "new"), sample([
    pytest.param(old, new, id=f"{old.folder.name}-to-{new.folder.name}")
    for old, new in zip(_RECORDINGS, [*_RECORDINGS[1:], *_RECORDINGS[:1]])], 5))
@pytest.mark.slow
def test_a_proposal_renders_the_recorded_rules(old: Recording, new: Recording, tmp_path: Path) -> None:
    old_objects, new_objects = _objects(old, tmp_path), _objects(new, tmp_path)
    # The old objects have been applied with kubectl, too. So the fields that the new ones lack are removed.
    empty = with_markers([item for item in old_objects if item["kind"] == "ClusterInformation"], (*CALICO_KINDS, "Pod"))
    cluster = proposed(tmp_path, empty, *old_objects).after
    kept = {_identity(item) for item in new_objects if item["kind"] not in _WITH_STATUS}
    deleted = [item for item in without_markers(cluster) if _identity(item) not in kept]
    after = proposed(tmp_path, cluster, *new_objects, deleted=deleted).after

    arguments = new.arguments(tmp_path)
    Path(arguments["cluster"]).write_text(json.dumps({"kind": "List", "items": after}), encoding="utf-8")
    if new.folder.name == WITH_IPV6:
        arguments["families"] = list(FAMILIES)
    with recorded_node(new.config["interfaces"]) as machine:
        assert run(machine, **arguments)
        assert_recorded(machine, new)
