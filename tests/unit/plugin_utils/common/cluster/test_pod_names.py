# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.pod_names import (
    name_endpoints,
    pod_names,
    read_pod_names,
    write_pod_names,
)


def test_endpoints_that_are_pods_have_names() -> None:
    endpoints: list[Any] = [{"addresses": ["10.0.0.1"], "targetRef": {"kind": "Pod", "name": "web-1"}},
                            {"addresses": ["10.0.0.2"], "targetRef": {"kind": "Node", "name": "node-1"}},
                            {"addresses": ["10.0.0.3"]}, None]
    assert pod_names([{"kind": "EndpointSlice", "endpoints": endpoints}, {"kind": "Service"}, 7]) == {
        "10.0.0.1": "web-1"}


def test_the_names_of_removed_pods_are_kept_until_the_next_change(tmp_path: Path) -> None:
    path = str(tmp_path / "pods.json")
    write_pod_names(path, {"10.0.0.1": "web-1"}, "a")
    for _run in range(2):
        write_pod_names(path, {"10.0.0.2": "web-2"}, "b")
        assert read_pod_names(path, "b") == {"10.0.0.1": "web-1", "10.0.0.2": "web-2"}
    write_pod_names(path, {"10.0.0.3": "web-3"}, "c")
    assert read_pod_names(path, "c") == {"10.0.0.2": "web-2", "10.0.0.3": "web-3"}
    assert read_pod_names(path, "b") == {}


def test_a_damaged_file_has_no_names(tmp_path: Path) -> None:
    (tmp_path / "pods.json").write_text('{"sha256": "a", "names": 7}')
    assert read_pod_names(str(tmp_path / "pods.json"), "a") == {}


def test_names_are_added_to_the_effects_on_connections() -> None:
    before, after = ([{"endpoint": endpoint}] for endpoint in ("10.0.0.1:80", "[fd00::1]:80"))
    text = "default/web:http 10.0.0.10:80 from pods: 10.0.0.1:80 100 %, source kept → [fd00::1]:80 100 %"
    traffic = {"changes": [{"before": before, "after": after, "text": text}]}
    name_endpoints(traffic, {"10.0.0.1": "web-1", "fd00::1": "web-2"})
    [change] = traffic["changes"]
    assert change["text"] == ("default/web:http 10.0.0.10:80 from pods: web-1 10.0.0.1:80 100 %, source kept → "
                              "web-2 [fd00::1]:80 100 %")
    assert (change["before"][0]["pod"], change["after"][0]["pod"]) == ("web-1", "web-2")
