# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The guards of a snapshot stop a run that writes, and are notes in an audit."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.snapshot import Guards, SnapshotFolder


@pytest.mark.parametrize("damaged", [False, True])
def test_lost_services_are_a_note_only_in_an_audit(tmp_path, damaged):
    folder, names = SnapshotFolder(str(tmp_path / "snapshots")), [f"default/web{number}" for number in range(13)]
    folder.accept(names, "")
    if damaged:
        (tmp_path / "snapshots/last.json").write_text("{")
    text = "cannot be read" if damaged else "3 of 13 services are missing"
    guards = Guards(audit=True)
    guards.lost_services(folder, names[3:], 20)
    assert [text in note for note in guards.notes] == [True]
    with pytest.raises(ClusterFileError, match=text):
        Guards(audit=False).lost_services(folder, names[3:], 20)
