# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The time of an export, from its file and from its objects."""

from __future__ import annotations

import os

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.export_time import (
    export_time,
    time_in_objects,
)

NODE = {"kind": "Node", "status": {"conditions": [{"lastHeartbeatTime": "1970-01-01T01:00:00Z"}, {}]}}
SERVICE = {"kind": "Service", "metadata": {"creationTimestamp": "1970-01-01T02:00:00Z"}}


def test_only_heartbeats_limit_the_time():
    assert time_in_objects([SERVICE, {"kind": "Node", "status": {"conditions": [{"lastHeartbeatTime": 5}]}}]) == 0
    assert (time_in_objects([NODE]), time_in_objects([NODE, SERVICE])) == (3960, 7560)


def test_a_copy_is_as_old_as_its_objects(tmp_path):
    path = tmp_path / "cluster.json"
    path.touch()
    os.utime(path, (5000, 5000))
    assert [export_time([str(path)], limit) for limit in (0, 3960, 7560)] == [5000, 3960, 5000]
    assert (export_time(["objects"], 0), export_time(["objects"], 3960)) == (0, 3960)
