# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the controller's recorder of changes without Ansible."""

from __future__ import annotations

import json
import os
import time
from contextlib import contextmanager

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.snapshot import Snapshot
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.change_log import ChangeLog
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.recorder import start_recorder
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.background.client import SOCKET


@contextmanager
def recording(folder, kinds=("Service", "EndpointSlice"), **connection):
    """Read a cluster, and yield the log of its changes as soon as the recorder has confirmed it once."""
    api, listings = {"kinds": list(kinds), "page_size": 500, "timeout": 60, **connection}, {}
    _server, items = read_api(**api, warnings=[], listings=listings)
    (folder / "snapshot.json").write_text(json.dumps({"kind": "List", "items": reduce_objects(items)}))
    path = start_recorder(str(folder), Snapshot(path=str(folder / "snapshot.json"), sha256="", is_new=True), api, {},
                          listings)
    try:
        log = ChangeLog(path)
        assert log.wait_for(time.monotonic()) == ""
        yield log
    finally:
        # This ends the recorder.
        os.unlink(folder / SOCKET)


def confirmed_changes(log):
    """Wait until the log is complete. Return name and source of each change."""
    assert log.wait_for(time.monotonic()) == ""
    return [(change.key[2], change.how) for change in log.changes]
