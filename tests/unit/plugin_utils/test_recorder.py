# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the recorder of changes tells the audit when the API server fails."""

from __future__ import annotations

import json
import time

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit import change_log, recorder


def test_a_failed_watch_does_not_count_as_a_list(tmp_path, monkeypatch):
    def get(_path, query):
        if query.get("watch"):
            raise ValueError("the watch fails")
        raise KeyboardInterrupt

    path, read_at = tmp_path / "log", time.monotonic()
    path.write_text(json.dumps(["sha", read_at - 1, ["Service"]]) + "\n")
    job = {"kinds": {"Service": ["/api/v1/services", "1", []]}, "api": {"page_size": 10}}
    with path.open("a") as file, pytest.raises(KeyboardInterrupt):
        recorder._KindRecorder(job, "Service", [], file.fileno()).run("server", get)
    monkeypatch.setattr(change_log, "_PATIENCE", 0)
    assert "has not answered" in change_log.ChangeLog(str(path)).wait_for(read_at)
