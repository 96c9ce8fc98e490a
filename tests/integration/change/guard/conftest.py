# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Arming a guard starts two Pythons: the check of the agent, and the timer. Only the tests of these pay for them."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import agent_check, timer


@pytest.fixture
def real_check() -> None:
    """Let a new guard try its agent."""


@pytest.fixture
def real_timer() -> None:
    """Let a new guard start its timer."""


@pytest.fixture(autouse=True)
def _cheap_guards(request: pytest.FixtureRequest, modules_without_forks: None) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        if "real_check" not in request.fixturenames:
            # Only the process of the agent is left out, not the record of its check.
            patch.setattr(agent_check, "_problem", lambda *_arguments: "")
        if "real_timer" not in request.fixturenames:
            patch.setattr(timer, "start", lambda *_arguments: None)
        yield
