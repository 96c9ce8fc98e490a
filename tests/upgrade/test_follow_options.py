# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Version 1 of the configuration that the role follow writes opens whole."""

from __future__ import annotations

import json
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.conntrack_settings import ConntrackOptions
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.options import FollowOptions, read_options
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir


def test_version_1_keeps_its_options_and_sets_no_timeouts(tmp_path: Path) -> None:
    state = StateDir(str(tmp_path))
    state.write(json.dumps({
        "servers": ["https://192.0.2.1:6443"], "server_name": "api", "ca_file": "/ca", "token_file": "/token",
        "certificate_file": "/crt", "key_file": "/key", "min_sync_period": 2.0, "sync_period": 20.0,
        "max_service_loss_percent": 40.0, "healthz_bind_address": "0.0.0.0:10256", "metrics_bind_address": "",
    }).encode(), "follow", "configuration.json")
    access = ApiAccess(("https://192.0.2.1:6443",), "/ca", "/token", "/crt", "/key", "api")
    assert read_options(state) == FollowOptions(access, 2, 20, 40, 60, "0.0.0.0:10256", "", {}, ConntrackOptions())
