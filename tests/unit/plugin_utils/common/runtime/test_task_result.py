# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Results of tasks in versions of ansible-core that differ."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import COLLECTION
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime import task_result


@pytest.mark.parametrize(("version", "result"), [((2, 18), {"skipped": True}), ((2, 22), {"skipped": True}),
                                                 ((2, 23), {})])
def test_a_task_is_shown_as_skipped_until_that_is_deprecated(monkeypatch, version, result):
    monkeypatch.setattr(task_result, "_VERSION", version)
    assert (task_result.shown_as_skipped(), task_result.shown_as_skipped(False)) == (result, {})


def test_no_other_code_returns_skipped():
    paths = [*(COLLECTION / "plugins").rglob("*.py"), *(COLLECTION / "playbooks").rglob("*.py")]
    assert [path.name for path in paths if '"skipped":' in path.read_text()] == ["task_result.py"]
