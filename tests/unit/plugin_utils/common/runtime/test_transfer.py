# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Paths of the state directory on a node, as the controller computes them."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.transfer import remote_state_dir


def test_the_directory_is_not_checked_on_the_controller(tmp_path: Path) -> None:
    tmp_path.chmod(0o777)
    assert remote_state_dir({"state_dir": str(tmp_path)}).file("cache") == str(tmp_path / "cache")
    with pytest.raises(StateError, match="only root may write to it"):
        StateDir(str(tmp_path))


def test_a_relative_path_is_refused() -> None:
    with pytest.raises(AnsibleActionFail, match="state_dir: 'state' is not the absolute path"):
        remote_state_dir({"state_dir": "state"})
